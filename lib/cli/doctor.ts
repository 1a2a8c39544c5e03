/** `barnabas doctor`: prints the diagnosis of a node, after it has also checked the advertised addresses from this machine. */
import { type Diagnosis, type Finding, type Fix, fix, nodesText, withOwnProbes } from "../diagnosis/doctor/mod.ts";
import { type HttpApi, LOCAL_FLAG, openApi, problemIn, URL_FLAG } from "./http/api.ts";
import { LOGIN_ADVICE } from "./http/url.ts";
import type { Context } from "./framework/context.ts";
import { command, type CommandTable, isGroup } from "./framework/declare.ts";
import { causeOf } from "./framework/errors.ts";
import { CheckFailed, CommandFailed, ExitCode } from "./framework/exit.ts";
import { type Output, visible } from "./framework/output.ts";
import { counted } from "../base/mod.ts";
import { shellWord } from "./framework/values.ts";

export const doctorCommand = (commands: CommandTable) =>
  command({
    name: "doctor",
    summary: "list what is wrong with a node or cluster, and how to fix it",
    details: `Asks one node, which asks all others. Also works without a majority. Changes nothing.
A node that is still starting answers only with --local or --url.
Run it where your clients run: it also checks the advertised addresses from this machine.

The exit code is 0 if nothing is wrong, 1 if there are errors or warnings, and 69 if no node answers.
Groups that are stuck or far behind are listed, but do not change the exit code.`,
    connects: true,
    timeout: "15s",
    json: "nodes (those that have answered), findings (id, severity, nodes, problem, impact, fixes), notes",
    flags: { "url": URL_FLAG, "local": LOCAL_FLAG },
    arguments: {},
    examples: [
      { command: "barnabas doctor", does: "the node on this machine, and its cluster" },
      {
        command: "barnabas doctor --bootstrap kafka-1.example:9092,kafka-2.example:9092 --json",
        does: "through any node that runs, for a script",
      },
    ],
    async run(context, { flags }) {
      const { io, out } = context;
      const api = await openApi(context, flags);
      const answer = await ask(api);
      if ("problem" in answer) {
        await out.result({ nodes: [], findings: [answer], notes: [] }, () => findingText(out, answer));
        throw new CommandFailed("", ExitCode.unreachable);
      }
      const { nodes, notes, reachable, findings: general } = await withOwnProbes(io, answer);
      const bootstrap = api.url === null ? api.address : reachable[0] ?? "HOST:PORT";
      const addressed = (one: Fix) => withAddress(commands, context, one, bootstrap);
      const findings = await Promise.all(general.map(async (one) => ({ ...one, fixes: await Promise.all(one.fixes.map(addressed)) })));
      await out.result(
        { nodes, findings, notes },
        () => [...findings.map((one) => findingText(out, one)), summary(nodes, findings)].join("\n"),
      );
      if (!out.isJson) { for (const note of notes) out.note(`Note: ${visible(note)}`); }
      // One forgotten group must not block a script that waits for a healthy cluster.
      if (findings.some(({ id }) => id !== "groups-stuck" && id !== "groups-far-behind")) throw new CheckFailed();
    },
  });

/** Returns the node's diagnosis, or a finding that explains why there is none. */
async function ask(api: HttpApi): Promise<Diagnosis | Finding> {
  const url = api.address;
  const otherUrl = fix("Ask a node that runs or starts at its HTTP admin API (admin.listener)", "barnabas doctor --url HOST:PORT");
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
    const reply = await api.send("/v1/diagnosis");
    const { status, text } = reply;
    if (status === 200 && text.startsWith('{"nodeId":')) return JSON.parse(text) as Diagnosis;
    if (status === 401 || status === 403) return noAnswer(`${url} refuses the request: ${problemIn(reply) ?? status}`, [logIn]);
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
    if (api.url === null) {
      if (!(error instanceof CommandFailed)) throw error;
      return noAnswer(error.message, error.exitCode === ExitCode.unreachable ? [otherUrl, start, report] : [logIn, otherUrl]);
    }
    if (cause === "ECONNRESET") {
      return noAnswer(`${url} has closed the connection. It may be the address for Kafka clients, or need TLS`, [otherUrl, logIn]);
    }
    return noAnswer(`No node answers at ${url}: ${cause}`, cause === "ECONNREFUSED" ? [start, otherUrl, report] : [otherUrl, report]);
  }
}

/** Adds the address and the client properties of this run to a command that connects. Its defaults may lead to another cluster. */
async function withAddress(commands: CommandTable, { common }: Context, step: Fix, bootstrap: string): Promise<Fix> {
  const words = step.command?.split(" ") ?? [];
  const [program, first = "", second] = words;
  const node = program === "barnabas" ? await commands[first]?.load() : undefined;
  const called = node !== undefined && isGroup(node) ? node.commands.find(({ name }) => name === second) : node;
  if (called?.connects !== true) return step;
  const hasAddress = words.some((word) => ["--bootstrap", "--url", "--local", "--bucket"].includes(word));
  const flags = [
    ["--bootstrap", hasAddress ? null : bootstrap],
    ["--command-config", common["command-config"]],
    ["--profile", common.profile],
    ...common["command-property"].map((property) => ["-X", property]),
  ];
  const added = flags.flatMap(([name, value]) => value ? [name, shellWord(value)] : []);
  return fix(step.action, [...words, ...added].join(" "));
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
