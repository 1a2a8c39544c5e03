/** Imitates the controller's use of the Raft log store. Stores entries, votes and snapshots, and sometimes replaces the last entries. */
import { EXIT_SOFTWARE } from "../../io/mod.ts";
import { nodeId } from "../../protocol/mod.ts";
import type { Entry } from "../../raft/types.ts";
import { formatRecordId } from "../disk/types.ts";
import { Violation } from "../world.ts";
import { Actor } from "./actor.ts";
import type { RunningNode, StorageRun } from "./run.ts";
import { type Knobs, NODE_ID } from "./settings.ts";

const PERSIST_MS = 10_000;
const VOTERS = [nodeId(NODE_ID)];
const encoder = new TextEncoder();

export class RaftClient extends Actor {
  readonly #knobs: Knobs;
  #writing = false;

  constructor(run: StorageRun, operations: number, knobs: Knobs) {
    super(run, "raft", "raft", operations, knobs);
    this.#knobs = knobs;
  }

  protected get isBusy(): boolean {
    return this.#writing;
  }
  protected override lost(): void {
    this.#writing = false;
  }

  protected override act(node: RunningNode): void {
    if (this.#writing || this.left === 0) return;
    this.left--;
    this.#writing = true;
    if (this.draws.chance(this.#knobs["snapshotChance"] ?? 0.1)) this.#snapshot(node);
    else this.#persist(node);
  }

  #persist(node: RunningNode): void {
    const { draws, run: { raft } } = this;
    const { state } = raft;
    const term = (state.hardState?.term ?? 1) + (draws.chance(0.1) ? 1 : 0);
    const committed = Math.max(state.hardState?.commit ?? 0, state.snapshot?.index ?? 0);
    // Sometimes replaces uncommitted entries, as a node does when it gets different ones from a new leader.
    const from = draws.chance(0.1) ? committed + 1 + draws.below(raft.lastIndex - committed + 1) : raft.lastIndex + 1;
    const entries: Entry[] = [];
    const recordIds: string[] = [];
    for (let index = from; index < from + draws.below(4); index++) {
      const recordId = formatRecordId(this.run.nextRecordId());
      recordIds.push(recordId);
      entries.push({
        index,
        term,
        kind: "command",
        data: encoder.encode(recordId + "r".repeat(draws.below(this.#knobs["dataBytes"] ?? 100))),
      });
    }
    const last = entries.at(-1)?.index ?? raft.lastIndex;
    const commit = Math.max(committed, Math.min(from - 1, last) - draws.below(3));
    const hardState = entries.length === 0 || draws.chance(0.5) ? { term, votedFor: VOTERS[0]!, commit: Math.min(commit, from - 1) } : null;
    raft.persistAsked(hardState, entries);
    this.watch(node, node.storage.raft.persist(hardState, entries, node.io.deadlines.in("raft.persist", PERSIST_MS)), () => {
      this.#writing = false;
      this.run.counts.raft++;
      raft.done();
      if (this.run.pastFaults.has("syncLies")) return;
      for (const recordId of recordIds) {
        if (!this.run.disk.isDurable(recordId)) throw new Violation("A Raft entry is reported as durable but is not");
      }
    }, (error) => {
      if (!this.run.isExplained(error)) throw new Violation(`Cannot store Raft entries: ${error.stack}`);
      // It is unknown whether the entries are on disk, so the process exits, as a real broker does.
      node.io.fatal(EXIT_SOFTWARE, `Raft cannot persist: ${error.message}`);
    });
  }

  #snapshot(node: RunningNode): void {
    const { draws, run: { raft } } = this;
    const { state } = raft;
    const committed = Math.max(state.hardState?.commit ?? 0, state.snapshot?.index ?? 0);
    // Sometimes stores a snapshot that is newer than all local entries, as a node does that was down for a long time.
    const installed = draws.chance(0.1);
    const index = installed ? raft.lastIndex + 1 + draws.below(5) : committed;
    if (index <= (state.snapshot?.index ?? 0)) {
      this.#writing = false;
      return;
    }
    const term = state.entries.find((entry) => entry.index === index)?.term ?? state.hardState?.term ?? 1;
    const meta = { index, term, voters: VOTERS };
    raft.snapshotAsked(meta);
    const data = encoder.encode(formatRecordId(this.run.nextRecordId()) + "s".repeat(draws.below(2000)));
    this.watch(node, node.storage.raft.saveSnapshot(meta, data, node.io.deadlines.in("raft.snapshot", PERSIST_MS)), () => {
      this.#writing = false;
      this.run.counts.raft++;
      raft.done();
    }, (error) => {
      this.#writing = false;
      if (!this.run.isExplained(error)) throw new Violation(`Cannot store a Raft snapshot: ${error.stack}`);
      raft.snapshotFailed();
    });
  }
}
