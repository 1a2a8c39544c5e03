/** Small parts of a page: headings, tabs, buttons, badges and figures. */
import type { ComponentChildren } from "preact";
import { useTitle } from "./cluster.tsx";

export interface Children {
  readonly children?: ComponentChildren;
}

interface PageProps extends Children {
  readonly title: string;
  /** Link to the list that contains this page. */
  readonly parent?: { readonly label: string; readonly href: string };
  /** Shown next to the title, for example badges. */
  readonly status?: ComponentChildren;
  readonly actions?: ComponentChildren;
}

/** The root of every view. */
export function Page({ title, parent, status, actions, children }: PageProps) {
  useTitle(title);
  return (
    <div class="page">
      <div class="page-head">
        {parent && <a class="parent" href={parent.href}>{parent.label}</a>}
        <h1>
          <Name>{title}</Name>
        </h1>
        {status}
        <div class="actions">{actions}</div>
      </div>
      {children}
    </div>
  );
}

export function Section({ title, actions, children }: Children & { readonly title: string; readonly actions?: ComponentChildren }) {
  return (
    <section class="section">
      <div class="section-head">
        <h2>{title}</h2>
        <div class="actions">{actions}</div>
      </div>
      {children}
    </section>
  );
}

/** A long identifier, also with a few words or partitions around it. */
const LONG_IDENTIFIER = /^(?=[\w.:,;"@ -]{0,300}$).*[\w.-]{24}/;
/** The names of Kafka Streams differ in a number of ten digits before their last words: `…003-store-changelog`. */
const DISTINCT_END = /(?<=\d{7})\d{3}-.{0,26}$|.{10}$/;

/** Shows hostile text. Its direction marks do not affect the text around it. An identifier that does not fit loses its middle. */
export function Name({ children: text }: { readonly children: string }) {
  if (!LONG_IDENTIFIER.test(text)) return <bdi class="name" title={text.slice(0, 1_000)}>{text}</bdi>;
  const end = DISTINCT_END.exec(text)![0];
  // The style sheet draws the end. The whole text stays in one box, so that a copy of it has no line break.
  return (
    <bdi class="name" title={text} data-end={end}>
      <span>
        {text.slice(0, -end.length)}
        <span>{end}</span>
      </span>
    </bdi>
  );
}

export interface Tab {
  readonly label: string;
  readonly href: string;
  readonly isCurrent: boolean;
}

/** Tabs are links, so that each one has a URL. */
export function Tabs({ label, tabs }: { readonly label: string; readonly tabs: readonly Tab[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map((tab) => <a key={tab.label} href={tab.href} aria-current={tab.isCurrent ? "page" : undefined}>{tab.label}</a>)}
    </nav>
  );
}

interface ButtonProps extends Children {
  readonly kind?: "primary" | "danger" | "quiet" | undefined;
  readonly type?: "button" | "submit";
  readonly onClick?: (event: MouseEvent) => unknown;
  readonly disabled?: boolean;
  /** Name for screen readers, if the text alone is not enough. */
  readonly label?: string;
  /** Tooltip. */
  readonly title?: string;
}

export function Button({ kind, type = "button", label, ...rest }: ButtonProps) {
  return <button type={type} class={`button ${kind ?? ""}`} aria-label={label} {...rest} />;
}

export type Tone = "neutral" | "good" | "warning" | "bad" | "accent";

export const Badge = ({ tone = "neutral", children }: Children & { readonly tone?: Tone }) => (
  <span class={`badge ${tone}`}>{children}</span>
);

/** A row of `Stat` tiles. */
export const Stats = ({ children }: Children) => <dl class="stats">{children}</dl>;

export function Stat({ label, hint, children }: Children & { readonly label: string; readonly hint?: ComponentChildren }) {
  return (
    <div class="stat">
      <dt>{label}</dt>
      <dd class="figure">{children}</dd>
      {hint && <dd class="hint">{hint}</dd>}
    </div>
  );
}

/** A list of labels with their values. */
export function Facts({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="facts">
      {Object.entries(facts).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
