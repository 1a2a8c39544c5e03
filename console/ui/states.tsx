/** The loading, empty and error states of a view. */
import type { ComponentChildren } from "preact";
import { ApiError } from "./api.ts";
import { type Loaded, refresh } from "./data.ts";
import { Button, type Children, type Tone } from "./parts.tsx";

export const Loading = () => <div class="state loading" role="status">Loading…</div>;

/** @param children says what to do next. */
export function Empty({ title, action, children }: Children & { readonly title: string; readonly action?: ComponentChildren }) {
  return (
    <div class="state">
      <strong>{title}</strong>
      <div>{children}</div>
      {action}
    </div>
  );
}

export function Notice({ tone = "neutral", children }: Children & { readonly tone?: Tone }) {
  return <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>{children}</div>;
}

const TITLES: Readonly<Record<number, string>> = { 401: "Login required", 403: "Not allowed", 404: "Not found" };
const statusOf = (error: Error): number => error instanceof ApiError ? error.status : -1;

export function Failure({ error }: { readonly error: Error }) {
  return (
    <div role="alert">
      <Empty title={TITLES[statusOf(error)] ?? "Cannot load the data"} action={<Button onClick={refresh}>Try again</Button>}>
        {error.message}
      </Empty>
    </div>
  );
}

/** Shows the result of `useData`. Old data stays visible during a temporary failure. */
export function Await<T>({ loaded, children }: { readonly loaded: Loaded<T>; readonly children: (data: T) => ComponentChildren }) {
  const { data, error } = loaded;
  if (error && (data === undefined || statusOf(error) in TITLES)) return <Failure error={error} />;
  if (data === undefined) return <Loading />;
  // The shell reports a node that does not respond.
  return (
    <>
      {error && statusOf(error) !== 0 && <Notice tone="warning">This data may be outdated. {error.message}</Notice>}
      {children(data)}
    </>
  );
}
