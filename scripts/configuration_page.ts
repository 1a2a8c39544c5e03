/** Generates `docs/reference/configuration.md` from the declarations in `lib/config`: `bun run scripts/configuration_page.ts`. A test checks that the page is up to date. */
import { readFileSync } from "node:fs";
import {
  brokerChapters,
  explainSettings,
  type Explanation,
  loadSettings,
  PRECEDENCE,
  unsupportedRule,
  unsupportedSettings,
} from "../lib/config/mod.ts";

const HEAD = `# Configuration

This page is generated from the source code. To see the effective value of a setting on your machine, and its source, run:

    barnabas config explain log.retention.ms
    barnabas serve --check --config server.properties

## How to set them

${PRECEDENCE}. Settings marked as live can also be changed on a running broker. Such changes have the highest precedence.

- **Flags**: those of \`barnabas serve --help\`, and \`--set NAME=VALUE\` for every setting.
- **Environment**: \`BARNABAS_\` or \`KAFKA_\` and the name in capitals, as the image of Apache Kafka has it: a dot is \`_\`, an underscore \`__\`, a
  dash \`___\`. \`BARNABAS_\` has precedence, then Bitnami's \`KAFKA_CFG_\`. \`CLUSTER_ID\` is \`cluster.id\`. Empty variables are ignored.
- **File**: \`--config FILE\`, a \`server.properties\` with Java's syntax.
- **Installation**: \`--default NAME=VALUE\`, for images and packages.

Passwords and keys are refused in flags. They can [come from files](../operate/security.md#secrets).

The broker validates every value before it starts, including overridden ones, and reports all problems together. It refuses unknown flags, and logs
unknown names from other sources as ignored. It refuses those that look as if they define a cluster, a listener or security.
`;

const KAFKA_HEAD = `## Unsupported settings of Apache Kafka

A properties file or an environment for Apache Kafka 4.4.0 works unchanged. The broker logs every ignored setting with the reason. If the last column says
*checked*, the broker refuses to start with a value that it cannot follow.
`;

const cell = (text: string) => text.replaceAll("|", "\\|").replaceAll("\n", " ");
const code = (text: string) => text === "" ? "empty" : `\`${text}\``;

const aliasesOf = (related: readonly string[]) => related.flatMap((text) => /^"(.+)" is another name/.exec(text)?.[1] ?? []);

function row(
  { name, type, unit, accepted, live, doc, kafka, own, related, defaultInWords, noEffect, default: value }: Explanation,
): string {
  const more = [
    ...(noEffect === null ? [] : [`**No effect here**: ${noEffect}`]),
    ...aliasesOf(related).map((alias) => `Also \`${alias}\``),
    ...(own ? ["Not in Kafka"] : kafka === null ? [] : [`Kafka ${kafka}`]),
  ];
  const standard = code(value) + (defaultInWords === null ? "" : ` (${defaultInWords})`);
  const form = `${type}${unit === null ? "" : `, ${unit}`}: ${accepted}`;
  return `| \`${name}\` | ${cell(standard)} | ${cell(form)} | ${live ? "yes" : ""} | ${cell([doc, ...more].join(". "))} |`;
}

function table(rows: readonly Explanation[]): string {
  return `| name | default | accepted | live | description |\n|---|---|---|---|---|\n${rows.map(row).join("\n")}\n`;
}

/** Lists the unsupported settings: the names in Kafka 4.4.0, or the pattern for names of older versions and other programs. */
function unsupportedTable(ours: ReadonlySet<string>): string {
  const golden = readFileSync(new URL("../tests/support/golden/config/kafka-4.4.0-broker-configs.tsv", import.meta.url), "utf8");
  const theirs = golden.split("\n").slice(1).map((line) => line.split("\t")[0]!).filter((name) => name !== "" && !ours.has(name));
  const byRule = Map.groupBy(theirs, (name) => unsupportedRule(name));
  const rules = unsupportedSettings.map((rule) => ({ rule, names: (byRule.get(rule) ?? []).map(code) }));
  const lines = rules.map(({ rule: { names: { source }, why, group, judge }, names }) => {
    const shown = names.length > 0
      ? names.join(", ")
      : code(source.replaceAll("\\.", ".").replaceAll(/\(\?:|[()^$]/g, "").replaceAll("|", ", "));
    return `| ${group} | ${cell(shown)} | ${cell(why)} | ${judge === undefined ? "ignored" : "checked"} |`;
  });
  return `| about | names | why | values |\n|---|---|---|---|\n${lines.join("\n")}\n`;
}

export function configurationPage(): string {
  const all = explainSettings(loadSettings({}));
  const of = (name: string) => all.find((one) => one.of === "broker" && one.name === name)!;
  const chapters = brokerChapters.map(({ title, settings }) => `## ${title}\n\n${table(settings.map(({ name }) => of(name)))}`);
  const topics = `## Topic settings\n\nIf a topic has no value, the broker's default applies.\n\n${
    table(all.filter((one) => one.of === "topic"))
  }`;
  return [
    HEAD,
    ...chapters,
    topics,
    KAFKA_HEAD,
    unsupportedTable(new Set(all.filter((one) => one.of === "broker").flatMap(({ name, related }) => [name, ...aliasesOf(related)]))),
  ]
    .join("\n");
}

if (import.meta.main) await Bun.write("docs/reference/configuration.md", configurationPage());
