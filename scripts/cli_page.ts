/** `bun scripts/cli_page.ts`: generates docs/reference/cli.md from the command declarations. A test checks that the page is up to date. */
import { COMMANDS } from "../lib/cli/commands.ts";
import { type Command, flagsOf, isGroup } from "../lib/cli/framework/declare.ts";
import { EXIT_CODES } from "../lib/cli/framework/exit.ts";
import { flagLabel, flagNotes, usageOf } from "../lib/cli/framework/help.ts";

export async function cliPage(): Promise<string> {
  const shown = Object.entries(COMMANDS).filter(([, { hidden }]) => !hidden);
  const parts = await Promise.all(shown.map(async ([name, { summary, load }]) => {
    const node = await load();
    if (!isGroup(node)) return page(name, node);
    return [`## barnabas ${name}\n\n${sentence(summary)}\n`, ...node.commands.map((command) => page(`${name} ${command.name}`, command))]
      .join("\n");
  }));
  return [
    `# Command line

\`serve\`, \`doctor\`, \`debug\`, \`config explain\`, \`restore\`, \`mirror\` and the commands that have \`--url\` need Barnabas. \`sim\` needs no broker. The other commands, and \`health --bootstrap\`, work with any Kafka cluster.

- Data goes to standard output, messages to standard error. \`--quiet\` hides messages, \`--json\` prints data for programs.
- Colours and progress appear only on terminals. \`--no-color\` or \`NO_COLOR\` disables colours.
- Commands that can lose data name the cluster and the loss, and ask for confirmation on a terminal. Without a terminal they need \`--yes\`.
- \`--bootstrap\` (or \`--bootstrap-server\`), \`BARNABAS_BOOTSTRAP\` or a profile selects the cluster for every command. The default is 127.0.0.1:9092. Name several nodes, and any of them may be down.
- Settings for times and sizes may have units: \`retention.ms=7d\`, \`segment.bytes=1GiB\`.
- Commands that connect take TLS and logins from \`--command-config FILE\`, \`--profile NAME\` and \`--command-property NAME=VALUE\`: see [secured clusters](../operate/security/clients.md).
- Every command has \`--help\`. \`barnabas completion SHELL\` prints a completion script.

This page is generated from the source code by \`scripts/cli_page.ts\`.

| exit code | meaning |
|---|---|
${EXIT_CODES.map(([code, meaning]) => `| ${code} | ${meaning} |`).join("\n")}
`,
    ...parts,
  ].join("\n");
}

function page(path: string, command: Command): string {
  const level = path.includes(" ") ? "###" : "##";
  const args = Object.values(command.arguments);
  const flags = Object.entries(flagsOf(command)).filter(([name]) => !SAID_ABOVE.has(name));
  return [
    `${level} barnabas ${path}\n\n${sentence(command.summary)}\n\n\`\`\`\n${usageOf(path, command)}\n\`\`\`\n`,
    command.details === undefined ? "" : `\n\`\`\`text\n${command.details.trim()}\n\`\`\`\n`,
    args.length === 0
      ? ""
      : `\n| argument | |\n|---|---|\n${args.map(({ label, help }) => `| ${code(label)} | ${cell(help)} |`).join("\n")}\n`,
    flags.length === 0
      ? ""
      : `\n| flag | |\n|---|---|\n${
        flags.map(([name, flag]) => `| ${code(flagLabel(name, flag))} | ${cell([flag.help, ...flagNotes(flag)].join("; "))} |`).join("\n")
      }\n`,
    command.examples.length === 0
      ? ""
      : `\n\`\`\`sh\n${command.examples.map(({ does, command }) => `# ${does}\n${command}`).join("\n")}\n\`\`\`\n`,
  ].join("");
}

/** What every command has. */
const SAID_ABOVE = new Set(["help", "quiet", "no-color", "command-config", "profile", "command-property"]);

const sentence = (text: string): string => `${text[0]!.toUpperCase()}${text.slice(1)}.`;
const cell = (text: string): string => text.replaceAll("|", "\\|").replaceAll("<", "&lt;").replaceAll("*", "\\*");
const code = (text: string): string => `\`${text.replaceAll("|", "\\|")}\``;

if (import.meta.main) await Bun.write(new URL("../docs/reference/cli.md", import.meta.url), await cliPage());
