/**
 * Runs a script against Raft cores. A script contains commands, a line of dashes, and the expected transcript. Commands:
 * - `nodes N [founders=M] [SETTING=VALUE]` (the nodes after the first M join as observers), `voters ID IDS` (ID proposes these voters)
 * - `elapse MS`, `quiet MS` (delivers and writes everything, without a transcript)
 * - `tick ID MS` (only this node notices that time has passed)
 * - `deliver [A>B] [COUNT]`, `drop [A>B]`
 * - `persist ID`, `settle [IDS]`, `propose ID TEXT`
 * - `crash ID [PARTS]` (the first parts of the current write reach the disk), `restart ID`, `replace ID` (starts with an empty disk), `compact ID`, `status`
 */
import type { Raft, RaftOptions } from "../../../lib/raft/mod.ts";
import { Cluster } from "./cluster.ts";

/** Returns the script with the actual transcript. @param build Creates another version of the core. */
export function play(script: string, build?: (options: RaftOptions) => Raft): string {
  const session = new Session(build);
  const blocks = script.trim().split(/\n\n+/).map((block) => {
    const lines = block.split("\n");
    const dashes = lines.indexOf("----");
    const commands = dashes < 0 ? lines : lines.slice(0, dashes);
    if (commands.every((line) => line.startsWith("#"))) return block;
    const output = commands.filter((line) => !line.startsWith("#")).flatMap((line) => session.run(line));
    return [...commands, "----", ...output.length > 0 ? output : ["nothing"]].join("\n");
  });
  return blocks.join("\n\n") + "\n";
}

class Session {
  #cluster!: Cluster;
  #lines: string[] = [];
  #silent = false;

  constructor(readonly build: ((options: RaftOptions) => Raft) | undefined) {}

  run(line: string): string[] {
    this.#lines = [];
    const [command, ...rest] = line.split(" ");
    this.#execute(command!, rest);
    return this.#lines;
  }

  #execute(command: string, rest: readonly string[]): void {
    const cluster = this.#cluster;
    const node = () => cluster.node(Number(rest[0]));
    switch (command) {
      case "nodes": {
        const size = Number(rest[0]);
        const { founders = size, ...settings } = Object.fromEntries(
          rest.slice(1).map((word) => word.split("=")).map(([key, value]) => [key, Number(value)]),
        );
        // Node 1 has the shortest election timeout, node 2 the next one, and so on.
        this.#cluster = new Cluster({
          size,
          founders,
          settings,
          random: (id) => (id - 1) / size,
          trace: (line) => this.#print(line),
          ...this.build === undefined ? {} : { build: this.build },
        });
        return;
      }
      case "elapse":
        return cluster.elapse(Number(rest[0]));
      case "tick":
        cluster.now += Number(rest[1]);
        return cluster.step(node(), { kind: "tick", now: cluster.now });
      case "deliver":
        return this.#each(rest, (at) => cluster.deliver(at));
      case "drop":
        return this.#each(rest, (at) => cluster.drop(at));
      case "persist":
        return cluster.persist(node());
      case "propose":
        return cluster.propose(node(), rest[1]!);
      case "voters":
        return cluster.changeVoters(node(), rest[1]!.split(",").map(Number));
      case "crash":
        return cluster.crash(node(), Number(rest[1] ?? 0));
      case "restart":
        return cluster.restart(node());
      case "replace":
        return cluster.replace(node());
      case "compact":
        return cluster.compact(node());
      case "settle":
        return this.#settle(rest.map(Number));
      case "quiet":
        this.#silent = true;
        for (let passed = 0; passed < Number(rest[0]); passed += 50) {
          cluster.elapse(50);
          this.#settle([]);
        }
        this.#silent = false;
        return;
      case "status":
        return this.#status();
      default:
        throw new Error(`Cannot run "${command}": no such command`);
    }
  }

  #print(line: string): void {
    if (!this.#silent) this.#lines.push(line);
  }

  /** Calls `act` for messages in flight, oldest first. `rest` can limit them to one link and a count. */
  #each(rest: readonly string[], act: (at: number) => void): void {
    const link = rest.find((word) => word.includes(">"));
    const matching = (): number[] =>
      this.#cluster.wire.flatMap((message, at) => link === undefined || link === `${message.from}>${message.to}` ? [at] : []);
    const limit = Number(rest.find((word) => !word.includes(">")) ?? Infinity);
    for (let left = Math.min(limit, matching().length); left > 0; left--) act(matching()[0]!);
  }

  /** Delivers messages and completes writes among `ids` (or all nodes) until nothing is left. Drops messages to other nodes. */
  #settle(ids: readonly number[]): void {
    const cluster = this.#cluster;
    const inside = (id: number) => ids.length === 0 || ids.includes(id);
    for (let rounds = 0; rounds < 1_000; rounds++) {
      for (const node of cluster.nodes) while (inside(node.id) && node.up && node.writes.length > 0) cluster.persist(node);
      if (cluster.wire.length === 0) return;
      const { from, to } = cluster.wire[0]!;
      if (inside(from) && inside(to)) cluster.deliver(0);
      else cluster.drop(0);
    }
    throw new Error("Cannot settle: messages never end");
  }

  #status(): void {
    for (const { id, up, raft, disk } of this.#cluster.nodes) {
      const { role, term, leader, commit, lastIndex, durableIndex, isLearner, voters } = raft.status;
      const quorum = voters.length === this.#cluster.nodes.length ? "" : ` voters ${voters}`;
      const log = [
        ...disk.snapshot === null ? [] : [`…${disk.snapshot.meta.index}`],
        ...disk.entries.map((entry) => `${entry.index}@${entry.term}`),
      ];
      const lease = raft.leaseUntil > this.#cluster.now ? ` lease ${Math.round(raft.leaseUntil - this.#cluster.now)} ms` : "";
      this.#print(
        `${id} ${up ? isLearner ? "learner" : role : "down"} term ${term} leader ${
          leader ?? "none"
        } commit ${commit} durable ${durableIndex} of ${lastIndex} disk [${log.join(" ")}]${lease}${quorum}`,
      );
    }
  }
}
