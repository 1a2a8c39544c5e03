/** `barnabas config explain`: describes settings and shows their effective values, without connecting to a cluster. */
import { explainSettings, explainUnknown, type Explanation, PRECEDENCE, settingNameOf } from "../../config/mod.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import { SETTING_FLAGS, settingFlags } from "../serve/serve_flags.ts";
import { loadFor } from "../serve/serve_settings.ts";

export const explainCommand = command({
  name: "explain",
  summary: "describe settings and show their effective values on this machine",
  details: `Without a name, lists all settings. Accepts the flags of serve, and reads the same environment and file. Precedence:
${PRECEDENCE}.`,
  json: "an array of name, of (broker or topic), doc, type, unit, accepted, default, value, from and more",
  flags: SETTING_FLAGS,
  arguments: { name: { label: "NAME", help: "setting name or environment variable", optional: true, completes: "broker-setting" } },
  examples: [
    { command: "barnabas config explain log.retention.ms", does: "one setting" },
    { command: "barnabas config explain --config server.properties", does: "all settings, with the values of that file" },
  ],
  async run({ host, out }, { flags, args }) {
    const { loaded, problems } = await loadFor(host, settingFlags(flags));
    // Accept the name of an environment variable too, such as `KAFKA_NODE_ID` for `node.id`.
    const name = args.name?.replace(/^(?:KAFKA|BARNABAS)_(\w+)$/, (_, variable: string) => settingNameOf(variable)) ?? null;
    const found = explainSettings(loaded, name ?? undefined);
    if (name !== null && found.length === 0) {
      const { isKafkas, text } = explainUnknown(name);
      if (!isKafkas) throw new CommandFailed(text, ExitCode.failed);
      await out.result([{ name, of: "kafka", doc: text }], () => `${text}\n`);
      return;
    }
    const columns = [{ title: "OF" }, { title: "NAME" }, { title: "VALUE" }, { title: "FROM" }, { title: "DESCRIPTION" }];
    await out.result(
      found,
      () =>
        name !== null
          ? found.map(explained).join("\n")
          : out.table(columns, found.map(({ of, name, value, from, doc }) => [of, name, value, from, doc])),
    );
    for (const problem of problems) out.error(problem);
    if (problems.length > 0) throw new CommandFailed("", ExitCode.config);
  },
});

/** Formats one setting for the terminal. */
export function explained(one: Explanation): string {
  const { name, of, doc, type, unit, accepted, value, from, overruled, setBy, live, related, kafka, own, noEffect } = one;
  const standard = `${one.default === "" ? "empty" : one.default}${one.defaultInWords === null ? "" : ` (${one.defaultInWords})`}`;
  const rows: readonly (readonly [string, readonly string[]])[] = [
    ["Effect", noEffect === null ? [] : [`none in Barnabas: ${noEffect}`]],
    ["Type", [`${type}${unit === null ? "" : `, ${unit}`}`]],
    ["Accepted", [accepted]],
    ["Default", [standard]],
    ["Value", [`${value === "" ? "empty" : value}, from ${from}`, ...overruled.map((other) => `not ${other.value}, from ${other.where}`)]],
    ["Set by", setBy],
    ["Changes", [live ? "while the broker runs" : "with a restart"]],
    ["Related", related],
    ["Kafka", [own ? "has no setting of this name" : kafka ?? "has the same"]],
  ];
  const lines = rows.flatMap(([label, texts]) => texts.map((text, at) => `  ${(at === 0 ? label : "").padEnd(8)}  ${text}`));
  return `${name}, a ${of} setting\n  ${doc}\n\n${lines.join("\n")}\n`;
}
