/** `barnabas doctor`: prints the diagnosis of a node, after it has also checked the advertised addresses from this machine. */
import { type Diagnosis, type Finding, type Fix, fix, nodesText, withOwnProbes } from "../admin/diagnosis/mod.ts";
import { ADMIN_URL_FLAG, chosenAdminUrl, getAdmin, LOGIN_ADVICE, problemIn } from "./admin_url.ts";
import type { Context } from "./framework/context.ts";
import { command, type CommandTable, isGroup } from "./framework/declare.ts";
import { causeOf } from "./framework/errors.ts";
import { CommandFailed, ExitCode } from "./framework/exit.ts";
import { type Output, visible } from "./framework/output.ts";
import { counted } from "./framework/values.ts";

export const doctorCommand = (commands: CommandTable) =>
  command({
    name: "doctor",
    summary: "list what is wrong with a node or cluster, and how to fix it",
    details: `Asks one node, which asks all others. Also works without a majority, and while the node starts. Changes nothing.
Run it where your clients run: it also checks the advertised addresses from this machine.

The exit code is 0 if nothing is wrong, 1 if there are errors or warnings, and 69 if the node does not answer.`,
    authenticates: true,
    json: "nodes (those that have answered), findings (id, severity, nodes, problem, impact, fixes), notes",
    flags: {
      "url": ADMIN_URL_FLAG,
      "timeout": { type: "duration", default: "15s", help: "timeout for the answer of the node" },
    },
    arguments: {},
    examples: [
      { command: "barnabas doctor", does: "the node on this machine, and its cluster" },
      { command: "barnabas doctor --url kafka-2.example:9644 --json", does: "through another node, for a script" },
    ],
    async run(context, { flags }) {
      const { io, out } = context;
      const answer = await ask(context, chosenAdminUrl(flags.url, context, "restart the node with --admin HOST:PORT"), flags.timeout);
      if ("problem" in answer) {
        await out.result({ nodes: [], findings: [answer], notes: [] }, () => findingText(out, answer));
        throw new CommandFailed("", ExitCode.unreachable);
      }
      const { nodes, notes, reachable, findings: general } = await withOwnProbes(io, answer);
      const findings = await Promise.all(general.map(async (finding) => (
        { ...finding, fixes: await Promise.all(finding.fixes.map((one) => withBootstrap(commands, one, reachable[0]))) }
      )));
      await out.result(
        { nodes, findings, notes },
        () => [...findings.map((one) => findingText(out, one)), summary(nodes, findings)].join("\n"),
      );
      if (!out.isJson) { for (const note of notes) out.note(`Note: ${visible(note)}`); }
      if (findings.length > 0) throw new CommandFailed("");
    },
  });

/** Returns the node's diagnosis, or a finding that explains why there is none. */
async function ask(context: Context, url: string, timeoutMs: number): Promise<Diagnosis | Finding> {
  const otherUrl = fix("Give the address of the HTTP admin API (admin.listener) of any node that runs", "barnabas doctor --url HOST:PORT");
  const logIn = fix(`If the node is secured, ${LOGIN_ADVICE}`, "barnabas doctor --command-config FILE");
  const noAnswer = (problem: string, fixes: readonly Fix[]): Finding => (
    {
      id: "no-answer",
      severity: "error",
      nodes: [],
      problem,
      impact: "Nothing was checked. If the node is down, it serves no clients",
      fixes,
    }
  );
  try {
    const { status, text } = await getAdmin(context, `${url}/v1/diagnosis`, timeoutMs);
    if (status === 200 && text.startsWith('{"nodeId":')) return JSON.parse(text) as Diagnosis;
    if (status === 401 || status === 403) return noAnswer(`${url} refuses the request: ${problemIn(status, text) ?? status}`, [logIn]);
    return noAnswer(`${url} answers with status ${status}, but not with a diagnosis: ${text.slice(0, 300).trim()}`, [otherUrl]);
  } catch (error) {
    const cause = causeOf(error);
    const start = fix(
      "If the node has exited, the last line of its log names the reason. Start it with its usual FLAGS",
      "barnabas serve FLAGS",
    );
    const report = fix(
      "If the node hangs or does not start, collect facts for a bug report",
      "barnabas debug bundle --admin none --data DIRECTORY",
    );
    if (cause === "ECONNRESET") {
      return noAnswer(`${url} has closed the connection. It may be the address for Kafka clients, or need TLS`, [otherUrl, logIn]);
    }
    return noAnswer(`No node answers at ${url}: ${cause}`, cause === "ECONNREFUSED" ? [start, otherUrl, report] : [otherUrl, report]);
  }
}

/** Adds the address of a broker to a command that needs one. The default address may belong to a failed node, or to another cluster. */
async function withBootstrap(commands: CommandTable, { action, command: line }: Fix, address: string | undefined): Promise<Fix> {
  const [program, first = "", second] = line?.split(" ") ?? [];
  const node = program === "barnabas" ? await commands[first]?.load() : undefined;
  const called = node !== undefined && isGroup(node) ? node.commands.find(({ name }) => name === second) : node;
  return fix(action, called?.connects === true && address !== undefined ? `${line} --bootstrap ${address}` : line);
}

function findingText(out: Output, { id, severity, problem, impact, fixes }: Finding): string {
  const label = severity === "error" ? out.style("red", "Error:") : out.style("yellow", "Warning:");
  const steps = fixes.map(({ action, command }) =>
    `  - ${visible(action)}${command === null ? "." : `:\n      ${out.style("bold", visible(command))}`}\n`
  );
  return `${label} ${visible(problem)} ${out.style("dim", `[${id}]`)}\n  ${visible(impact)}.\n${steps.join("")}`;
}

function summary(nodes: readonly number[], findings: readonly Finding[]): string {
  const errors = findings.filter(({ severity }) => severity === "error").length;
  const result = findings.length === 0
    ? "nothing is wrong"
    : `${counted(errors, "error")}, ${counted(findings.length - errors, "warning")}`;
  return `Checked ${nodesText(nodes)}: ${result}\n`;
}
