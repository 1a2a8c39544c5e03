/** The page of one subject: a version, or its difference from another version. */
import { diffLines } from "diff";
import { useMemo } from "preact/hooks";
import {
  api,
  apiPages,
  Await,
  Badge,
  Button,
  copy,
  Facts,
  href,
  Name,
  Notice,
  Page,
  param,
  plural,
  type Responses,
  Section,
  Select,
  setParams,
  useData,
} from "../ui/mod.ts";
import { FORMAT_NAMES, schemaLink, textOf, type Version } from "./model.ts";
import { RegisterButton } from "./register.tsx";
import "./schemas.css";

/** The time of a comparison grows with the square of this number. */
const CHANGED_LINES_MAX = 2_000;

export function SubjectPage({ subject }: { readonly subject: string }) {
  const loaded = useData(async (signal) => {
    const pages = await apiPages<Responses.Subject>(["subjects", subject], { signal });
    return { ...pages[0]!, versions: pages.flatMap(({ versions }) => versions).reverse() };
  }, [subject]);
  const status = loaded.data?.latest.deleted && <Badge tone="warning">Deleted</Badge>;
  return (
    <Page
      title={subject}
      parent={{ label: "Schemas", href: href(["schemas"]) }}
      status={status}
      actions={loaded.data && <RegisterButton base={loaded.data} />}
    >
      <Await loaded={loaded}>
        {({ compatibilityLevel, mode, latest, versions }) => {
          const version = param("version") || String(latest.version);
          const from = param("from") === version ? "" : param("from");
          const options = versions.map((one) => [String(one.version), `Version ${one.version}${one.deleted ? " (deleted)" : ""}`] as const);
          const others = [["", "Nothing"] as const, ...options.filter(([one]) => one !== version)];
          return (
            <>
              <Facts facts={{ Compatibility: compatibilityLevel, Mode: mode, "Latest version": latest.version }} />
              <div class="toolbar">
                <Select label="Show" options={options} value={version} onChange={(version) => setParams({ version })} />
                {versions.length > 1 && (
                  <Select
                    label="Compare with"
                    options={others}
                    value={from}
                    onChange={(from) => setParams({ version, from })}
                  />
                )}
              </div>
              <VersionView subject={subject} numbers={from === "" ? [version] : [version, from]} />
            </>
          );
        }}
      </Await>
    </Page>
  );
}

/** @param numbers the version to show, and optionally the version to compare it with. */
function VersionView({ subject, numbers }: { readonly subject: string; readonly numbers: readonly string[] }) {
  const loaded = useData(
    async (signal) => {
      const [shown, from] = await Promise.all(
        numbers.map((one) => api<Version>("GET", ["subjects", subject, "versions", one], { signal })),
      );
      return { shown: shown!, from, text: textOf(shown!) };
    },
    numbers,
    null,
  );
  return (
    <Await loaded={loaded}>
      {({ shown, from, text }) => (
        <>
          {shown.references.length > 0 && (
            <Section title="References">
              {shown.references.map(({ name, subject, version }) => (
                <p key={name}>
                  <Name>{name}</Name>:{" "}
                  <a href={schemaLink(subject, version)}>
                    <Name>{subject}</Name>, version {version}
                  </a>
                </p>
              ))}
            </Section>
          )}
          <Section
            title={`${FORMAT_NAMES[shown.schemaType]}, id ${shown.id}`}
            actions={<Button onClick={() => copy(text)}>Copy schema</Button>}
          >
            {from ? <Difference from={from} to={shown} /> : <pre>{text}</pre>}
          </Section>
        </>
      )}
    </Await>
  );
}

/** Returns the text with the references, because two versions may differ only in these. */
const comparedText = (one: Version): string =>
  one.references.map(({ name, subject, version }) => `// ${name}: ${subject}, version ${version}\n`).join("") + textOf(one);

function Difference({ from, to }: { readonly from: Version; readonly to: Version }) {
  const changes = useMemo(() => diffLines(comparedText(from), comparedText(to), { maxEditLength: CHANGED_LINES_MAX }), [from, to]);
  if (changes === undefined) return <Notice>More than {plural(CHANGED_LINES_MAX, "line")} differ. Show one version at a time.</Notice>;
  const lines = (kind: "added" | "removed") => plural(changes.reduce((sum, change) => sum + (change[kind] ? change.count : 0), 0), "line");
  return (
    <>
      <p class="muted" role="status">From version {from.version} to {to.version}: {lines("added")} added, {lines("removed")} removed</p>
      <pre class="difference">
        {changes.map(({ added, removed, value }, at) => {
          const [Tag, sign] = added ? ["ins", "+"] as const : removed ? ["del", "-"] as const : ["span", " "] as const;
          return <Tag key={at}>{value.replace(/[^\n]*\n/g, `${sign} $&`)}</Tag>;
        })}
      </pre>
    </>
  );
}
