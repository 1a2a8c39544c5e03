/** `barnabas cluster balance` evens out the brokers, and `barnabas cluster remove` takes nodes out of the cluster. */
import type { Responses } from "../../admin/mod.ts";
import { sleep } from "../../io/mod.ts";
import { type HttpApi, openApi, URL_FLAG } from "../http/api.ts";
import { listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, ExitCode, UsageError } from "../framework/exit.ts";
import { type Output, visible } from "../framework/output.ts";
import { counted, sizeText, sumOf } from "../../base/mod.ts";

type NodeLoad = Responses.Balance["nodes"][number];

const POLL_MS = 500;
/** Time for which a command waits for a failed request or an obstacle to go away, for example during an election. */
const PATIENCE_MS = 10_000;

/** The requests of one command. */
class BalanceApi {
  readonly #context: Context;
  readonly #http: HttpApi;

  constructor(context: Context, http: HttpApi) {
    this.#context = context;
    this.#http = http;
  }

  balance(method: "GET" | "POST"): Promise<Responses.Balance> {
    return this.#http.json<Responses.Balance>("/v1/balance", "planned", { method });
  }

  async pin(topic: string, isPinned: boolean): Promise<void> {
    const path = `/v1/balance/pinned/${encodeURIComponent(topic)}`;
    await this.#http.json<Responses.Pin>(path, "isPinned", { method: isPinned ? "PUT" : "DELETE" });
  }

  async setLeaving(nodes: readonly number[], isLeaving: boolean): Promise<void> {
    const path = `/v1/removals${isLeaving ? "" : "/cancel"}`;
    await this.#http.json<Responses.Leaving>(path, "leaving", { method: "POST", body: { nodes } });
  }

  /**
   * Prints the progress until `progressOf` returns null, and returns the last response.
   * @param problemOf returns why there is no progress, or null.
   * @param afterwards says what happens to the work if the command ends early.
   */
  async follow(
    method: "GET" | "POST",
    progressOf: (balance: Responses.Balance) => string | null,
    problemOf: (balance: Responses.Balance) => string | null,
    afterwards: string,
  ): Promise<Responses.Balance> {
    const { io, out, interrupted } = this.#context;
    let printed = "";
    for (let progressAt = io.clock.mono(); !interrupted.aborted;) {
      const answer = await this.balance(method).catch((error: unknown) => {
        if (error instanceof CommandFailed && printed !== "") return error;
        throw error;
      });
      if (!(answer instanceof CommandFailed)) {
        const progress = progressOf(answer);
        if (progress === null) return answer;
        if (progress !== printed) out.note(printed = progress);
      }
      const problem = answer instanceof CommandFailed ? answer.message : problemOf(answer);
      if (problem === null) progressAt = io.clock.mono();
      else if (io.clock.mono() - progressAt >= PATIENCE_MS) {
        throw new CommandFailed(`${problem}. ${afterwards}`, answer instanceof CommandFailed ? answer.exitCode : ExitCode.failed);
      }
      await sleep(io.timers, POLL_MS);
    }
    throw new CommandFailed(`Interrupted. ${afterwards}`, ExitCode.interrupted);
  }
}

export const balance = command({
  name: "balance",
  summary: "even out replicas, bytes and leaders now, or show the plan",
  details: `The cluster does this by itself, unless "balance.enable" is false. This command starts at once, and shows the
progress. A topic whose replicas were placed by hand is pinned: it moves only if a node leaves or is gone.
If a broker is down, the command waits ${PATIENCE_MS / 1_000} s for it. See docs/operate/scaling.md.`,
  connects: true,
  endsWhenInterrupted: true,
  json: "nodes, runningCount, planned (topic, partition, from, to, bytes, reason), isComplete, waitsFor, obstacles, pinned",
  flags: {
    "dry-run": { type: "boolean", help: "only show the nodes and the planned moves" },
    "pin": { type: "list", value: "TOPIC", help: "only exclude this topic from balancing" },
    "unpin": { type: "list", value: "TOPIC", help: "only include this topic in balancing again" },
    "url": URL_FLAG,
  },
  arguments: {},
  examples: [
    { command: "barnabas cluster balance --dry-run", does: "what would move, and why" },
    { command: "barnabas cluster balance", does: "after a node has joined, without waiting" },
    { command: "barnabas cluster balance --unpin orders", does: "after partitions were moved by hand" },
  ],
  async run(context, { flags }) {
    const api = new BalanceApi(context, await openApi(context, flags));
    const changesPins = flags.pin.length + flags.unpin.length > 0;
    if (changesPins && flags["dry-run"]) throw new UsageError('Cannot combine "--dry-run" with "--pin" or "--unpin"');
    for (const topic of flags.pin) await api.pin(topic, true);
    for (const topic of flags.unpin) await api.pin(topic, false);
    const isOnlyShown = flags["dry-run"] || changesPins;
    const result = isOnlyShown ? await api.balance("GET") : await balanceNow(api, context);
    await context.out.result(result, () => report(context.out, result));
    if (!isOnlyShown && (result.isOutage || result.obstacles.length > 0)) throw new CommandFailed("");
  },
});

/** Runs moves until none is left. Waits a moment for a missing broker, because the command often follows the start of a node. */
function balanceNow(api: BalanceApi, { io: { clock } }: Context): Promise<Responses.Balance> {
  const patientUntil = clock.mono() + PATIENCE_MS;
  const progressOf = (now: Responses.Balance) => {
    if (hasMoves(now)) return movesText(now);
    return now.isOutage && clock.mono() < patientUntil ? "Waiting for a broker that is down or does not answer" : null;
  };
  const problemOf = (now: Responses.Balance) => now.isOutage && hasMoves(now) ? "A broker is down or does not answer" : null;
  return api.follow("POST", progressOf, problemOf, "Moves that have started continue");
}

export const remove = command({
  name: "remove",
  summary: "move the replicas of nodes away, and remove the nodes",
  details: `Shows the progress until the nodes are removed. Their processes then end by themselves. Also works for a node
that is down, and for the controller. The removal continues after Ctrl-C: repeat the command to follow it.
A removed node can only join again with an empty data directory.`,
  connects: true,
  isDestructive: true,
  endsWhenInterrupted: true,
  json: "nodes, state (removed, leaving or cancelled)",
  flags: {
    "cancel": { type: "boolean", help: "keep the nodes, and stop moving their replicas" },
    "no-wait": { type: "boolean", help: "only start the removal" },
    "url": URL_FLAG,
  },
  arguments: { nodes: { label: "NODE", help: "id of a node", many: true } },
  examples: [
    { command: "barnabas cluster remove 4 5", does: "shrink by two nodes, and move each replica only once" },
    { command: "barnabas cluster remove 4 --cancel", does: "keep the node after all" },
  ],
  async run(context, { flags, args }) {
    const invalid = args.nodes.find((text) => !/^\d{1,10}$/.test(text));
    if (invalid !== undefined) throw new UsageError(`Invalid NODE "${invalid}": write its id, as "barnabas cluster brokers" shows it`);
    const nodes = [...new Set(args.nodes.map(Number))];
    const api = new BalanceApi(context, await openApi(context, flags));
    await api.setLeaving(nodes, !flags.cancel);
    if (!flags.cancel && !flags["no-wait"]) {
      await api.follow(
        "GET",
        (now) => removalText(now, nodes),
        ({ obstacles, runningCount }) => runningCount > 0 ? null : obstacles.find(({ node }) => nodes.includes(node))?.message ?? null,
        `The removal continues: repeat this command to follow it, or add --cancel`,
      );
    }
    const [state, done] = flags.cancel
      ? ["cancelled", "Cancelled the removal of"]
      : flags["no-wait"]
      ? ["leaving", "Started the removal of"]
      : ["removed", "Removed"];
    await context.out.result({ nodes, state }, () => `${done} node ${nodes.join(" and node ")}\n`);
  },
});

/** Returns what the nodes still have, or null if they are removed. @throws {CommandFailed} */
function removalText({ nodes, obstacles }: Responses.Balance, ids: readonly number[]): string | null {
  const left = nodes.filter(({ id }) => ids.includes(id));
  const kept = left.find(({ isLeaving }) => !isLeaving);
  if (kept !== undefined) throw new CommandFailed(`The removal of node ${kept.id} was cancelled`);
  if (left.length === 0) return null;
  const states = left.map(({ id, replicaCount, logBytes, isVoter }) =>
    `Node ${id}: ${counted(replicaCount, "replica")}${logBytes ? ` (${sizeText(logBytes)})` : ""}${isVoter ? " and its vote" : ""} left`
  );
  return [states.join(". "), ...obstacles.filter(({ node }) => ids.includes(node)).map(({ message }) => visible(message))].join("\n");
}

const hasMoves = ({ runningCount, planned }: Responses.Balance): boolean => runningCount + planned.length > 0;

function movesText({ runningCount, planned, isComplete }: Responses.Balance): string {
  const bytes = sizeText(sumOf(planned, (move) => move.bytes));
  return `${counted(runningCount, "move")} running, ${isComplete ? "" : "at least "}${planned.length} planned (${bytes})`;
}

function stateOf({ isLeaving, isFenced, isBroker }: NodeLoad): string {
  if (isLeaving) return "leaving";
  if (isFenced) return "fenced";
  return isBroker ? "active" : "no broker";
}

function report(out: Output, balance: Responses.Balance): string {
  const { nodes, planned, isOutage, waitsFor, obstacles, pinned } = balance;
  const right = (title: string) => ({ title, align: "right" as const });
  const size = (bytes: number | null) => bytes === null ? null : sizeText(bytes);
  const isIdle = !hasMoves(balance);
  const idleText = isOutage || obstacles.length > 0 ? "No move is planned" : "The cluster is balanced";
  const isBrokerSilent = isOutage && (waitsFor === null || !nodes.some(({ isFenced }) => isFenced));
  const waitText = isBrokerSilent ? "Nothing is balanced while a broker does not answer" : waitsFor;
  const showsWait = isOutage || !isIdle;
  const notes = [
    isIdle ? idleText : movesText(balance),
    ...showsWait && waitText !== null ? [waitText] : [],
    ...obstacles.map(({ message }) => message),
    ...pinned.length === 0 ? [] : [`Balancing leaves out ${listed("pinned topic", pinned)}`],
  ];
  return [
    out.table(
      [right("NODE"), { title: "RACK" }, { title: "STATE" }, right("REPLICAS"), right("LEADS"), right("STORED"), right("FREE")],
      nodes.map((
        node,
      ) => [node.id, node.rack, stateOf(node), node.replicaCount, node.leaderCount, size(node.logBytes), size(node.freeBytes)]),
    ),
    out.table(
      [{ title: "PARTITION" }, { title: "FROM" }, { title: "TO" }, right("COPY"), { title: "REASON" }],
      planned.map((
        { topic, partition, from, to, bytes, reason },
      ) => [`${topic}-${partition}`, from.join(), to.join(), size(bytes), reason]),
    ),
    notes.map((note) => `${visible(note)}\n`).join(""),
  ].filter((part) => part !== "").join("\n");
}
