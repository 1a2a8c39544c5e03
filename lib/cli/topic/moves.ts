/** `barnabas topic move`, `set-replicas`, `moves` and `cancel-move`: move partitions to other nodes. */
import type { Responses } from "../../admin/mod.ts";
import { sleep } from "../../io/mod.ts";
import { type HttpApi, openApi, URL_FLAG } from "../http/api.ts";
import { listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { counted, sizeText, sumOf } from "../../base/mod.ts";
import { parseTopicPartitions } from "../framework/values.ts";

type Move = Responses.Move;
type Result = Responses.ChangedMoves["results"][number];

const POLL_MS = 250;
/** Time between two lines of progress. */
const REPORT_MS = 5_000;
const ROWS_MAX = 20;

const WAIT = { type: "boolean", help: "show the progress until the moves have ended. Ctrl-C does not cancel them" } as const;
const RESULTS = "an array of topic, partition, replicas, and problem (null if the change was accepted)";

/** The operations on moves. */
class Moves {
  readonly #context: Context;
  readonly #http: HttpApi;

  constructor(context: Context, http: HttpApi) {
    this.#context = context;
    this.#http = http;
  }

  async change(method: string, path: string, body?: object): Promise<readonly Result[]> {
    return (await this.#http.json<Responses.ChangedMoves>(`/v1${path}`, "results", { method, body })).results;
  }

  async list(topic: string | null): Promise<readonly Move[]> {
    const query = new URLSearchParams({ limit: "1000", ...topic !== null && { topic } });
    const moves: Move[] = [];
    for (let page: Responses.MovePage | null = null; page?.nextCursor !== null;) {
      if (page !== null) query.set("cursor", page.nextCursor);
      page = await this.#http.json<Responses.MovePage>(`/v1/moves?${query}`, "moves");
      moves.push(...page.moves);
    }
    return moves;
  }

  /** Waits until none of the chosen moves is left. Returns those that were running at first. */
  async wait(isChosen: (move: Move) => boolean): Promise<readonly Move[]> {
    const { io, out } = this.#context;
    let first: readonly Move[] | null = null;
    for (let reportAt = io.clock.mono() + POLL_MS;;) {
      const left = (await this.list(null)).filter(isChosen);
      first ??= left;
      if (left.length === 0) {
        out.note("The moves have ended");
        return first;
      }
      if (io.clock.mono() >= reportAt) {
        out.note(progressOf(left));
        reportAt = io.clock.mono() + REPORT_MS;
      }
      await sleep(io.timers, POLL_MS);
    }
  }

  /** Prints the results of a change, and waits for the accepted ones if asked to. @param verb what happens to each partition. */
  async report(results: readonly Result[], verb: string, waits: boolean): Promise<void> {
    const { out } = this.#context;
    const accepted = results.filter(({ problem }) => problem === null);
    const lines = accepted.slice(0, ROWS_MAX).map((row) => `${nameOf(row)} ${verb} ${row.replicas!.join(",")}\n`);
    const more = accepted.length > ROWS_MAX ? `… and ${accepted.length - ROWS_MAX} more: see --json\n` : "";
    await out.result(results, () => results.length === 0 ? "Nothing to change\n" : lines.join("") + more);
    for (const row of results) if (row.problem !== null) out.error(`${nameOf(row)}: ${row.problem.detail}`);
    const names = new Set(accepted.map(nameOf));
    const cancelled = waits ? await this.#cancelled(await this.wait((move) => names.has(nameOf(move)))) : [];
    if (cancelled.length > 0) throw new CommandFailed(`The move was cancelled for ${listed("partition", cancelled.map(nameOf))}`);
    if (accepted.length < results.length) throw new CommandFailed("");
  }

  /** Returns the ended moves whose partition has its former replicas. */
  async #cancelled(moves: readonly Move[]): Promise<readonly Move[]> {
    const replicas = new Map<string, string>();
    for (const topic of new Set(moves.map(({ topic }) => topic))) {
      const query = new URLSearchParams({ limit: "1000" });
      for (let page: Responses.Topic | null = null; page?.nextCursor !== null;) {
        if (page !== null) query.set("cursor", page.nextCursor);
        page = await this.#http.json<Responses.Topic>(`/v1/topics/${encodeURIComponent(topic)}?${query}`, "partitions");
        for (const one of page.partitions) replicas.set(nameOf({ topic, partition: one.partition }), setText(one.replicas));
      }
    }
    return moves.filter((move) => setText(move.from) !== setText(move.to) && replicas.get(nameOf(move)) === setText(move.from));
  }
}

const nameOf = ({ topic, partition }: Pick<Move, "topic" | "partition">): string => `${topic}-${partition}`;

const setText = (nodes: readonly number[]): string => nodes.toSorted((a, b) => a - b).join();

function progressOf(moves: readonly Move[]): string {
  const sum = (name: "totalBytes" | "copiedBytes") => sizeText(sumOf(moves, (move) => move[name]));
  const stuck = moves.find(({ obstacle }) => obstacle !== null);
  const why = stuck === undefined ? "" : `. ${nameOf(stuck)} waits: ${stuck.obstacle}`;
  return `${counted(moves.length, "partition")} moving, ${sum("copiedBytes")} of ${sum("totalBytes")} copied${why}`;
}

export const move = command({
  name: "move",
  summary: "move partitions to other nodes",
  details: `The new replicas copy the partition at the speed of the setting move.bytes.per.second, while clients continue. The
other replicas are then deleted. Replaces a running move of the same partition. Asks first if a partition would have fewer replicas.`,
  connects: true,
  isDestructive: true,
  json: RESULTS,
  flags: { "to": { type: "string", value: "NODE,…", help: "the target replicas, preferred leader first" }, "wait": WAIT, "url": URL_FLAG },
  arguments: { partitions: { label: "TOPIC:PARTITION,…", help: "the partitions", many: true, completes: "topic" } },
  examples: [{ command: "barnabas topic move orders:0,3-5 --to 4,2,3 --wait", does: "node 4 becomes the preferred leader" }],
  async run(context, { flags, args }) {
    if (!/^\d{1,9}(,\d{1,9})*$/.test(flags.to ?? "")) throw new UsageError('Flag "--to" needs the ids of nodes, such as --to 4,2,3');
    const replicas = flags.to!.split(",").map(Number);
    const wanted = args.partitions.flatMap((text) => {
      const { topic, partitions } = parseTopicPartitions("PARTITION", text);
      if (partitions === null) throw new UsageError(`Name the partitions of "${topic}", such as ${topic}:0,3-5`);
      return partitions.map((partition) => ({ topic, partition, replicas }));
    });
    const moves = new Moves(context, await openApi(context, flags));
    await moves.report(await moves.change("POST", "/moves", { moves: wanted }), "moves to", flags.wait);
  },
});

export const setReplicas = command({
  name: "set-replicas",
  summary: "change the replication factor of topics",
  details: `Adds or removes replicas while clients continue, and spreads them over the racks and the nodes.
Asks before it removes replicas.`,
  connects: true,
  isDestructive: true,
  json: RESULTS,
  flags: {
    "to": { type: "integer", value: "N", min: 1, help: "new number of replicas of each partition" },
    "validate-only": { type: "boolean", help: "show the new replicas without changing anything" },
    "wait": WAIT,
    "url": URL_FLAG,
  },
  arguments: { names: { label: "TOPIC", help: "its name", many: true, completes: "topic" } },
  examples: [{ command: "barnabas topic set-replicas orders payments --to 3 --wait", does: "after one node has grown into three" }],
  async run(context, { flags, args }) {
    if (flags.to === null) throw new UsageError('Flag "--to" is missing: give the new number of replicas');
    const moves = new Moves(context, await openApi(context, flags));
    const changeAll = async (validateOnly: boolean) => {
      const results: (readonly Result[])[] = [];
      for (const name of args.names) {
        const path = `/topics/${encodeURIComponent(name)}/replication-factor`;
        results.push(await moves.change("PUT", path, { replicationFactor: flags.to, validateOnly }));
      }
      return results.flat();
    };
    // The check comes first, so that a wrong name changes no topic.
    const planned = await changeAll(true);
    if (flags["validate-only"]) await moves.report(planned, "would move to", false);
    else await moves.report(await changeAll(false), "moves to", flags.wait);
  },
});

export const listMoves = command({
  name: "moves",
  summary: "show the progress of moving partitions",
  connects: true,
  json: "an array of topic, partition, from, to, totalBytes, copiedBytes, and obstacle (why the move waits, or null)",
  flags: { "wait": WAIT, "url": URL_FLAG },
  arguments: { topic: { label: "TOPIC", help: "default all topics", optional: true, completes: "topic" } },
  examples: [{ command: "barnabas topic moves", does: "all moves, including those that the cluster has started itself" }],
  async run(context, { flags, args }) {
    const { out } = context;
    const moves = new Moves(context, await openApi(context, flags));
    const found = await moves.list(args.topic);
    const table = () =>
      out.table(
        [{ title: "PARTITION" }, { title: "FROM" }, { title: "TO" }, { title: "COPIED", align: "right" }, { title: "OF", align: "right" }, {
          title: "WAITS",
        }],
        found.map((
          one,
        ) => [nameOf(one), one.from.join(","), one.to.join(","), sizeText(one.copiedBytes), sizeText(one.totalBytes), one.obstacle ?? ""]),
      );
    await out.result(found, () => found.length === 0 ? "No partition is moving\n" : `${table()}\n${progressOf(found)}\n`);
    if (flags.wait && found.length > 0) await moves.wait(({ topic }) => topic === (args.topic ?? topic));
  },
});

export const cancelMove = command({
  name: "cancel-move",
  summary: "return moving partitions to their former replicas",
  connects: true,
  json: RESULTS,
  flags: { "all": { type: "boolean", help: "cancel the moves of all topics" }, "url": URL_FLAG },
  arguments: { partitions: { label: "TOPIC[:PARTITION,…]", help: "the partitions", many: true, optional: true, completes: "topic" } },
  examples: [{ command: "barnabas topic cancel-move orders", does: "all moving partitions of the topic" }],
  async run(context, { flags, args }) {
    if (flags.all === args.partitions.length > 0) throw new UsageError("Name the partitions, or use --all");
    const queries = flags.all ? [{}] : args.partitions.flatMap((text) => {
      const { topic, partitions } = parseTopicPartitions("PARTITION", text);
      return partitions?.map((partition) => ({ topic, partition: String(partition) })) ?? [{ topic }];
    });
    const moves = new Moves(context, await openApi(context, flags));
    const results: (readonly Result[])[] = [];
    for (const query of queries) results.push(await moves.change("DELETE", `/moves?${new URLSearchParams(query)}`));
    await moves.report(results.flat(), "returns to", false);
  },
});
