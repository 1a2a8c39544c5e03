/**
 * Checks during the run that Raft never breaks its guarantees: one leader per term, equal logs, no lost committed entry. For this it
 * watches all messages, disks and applied entries. Source: Raft thesis, figure 3.2; docs/internals/hazards.md R1 to R5.
 */
import type { Entry, Message, SnapshotMeta } from "../../raft/mod.ts";
import type { World } from "../world.ts";
import type { DiskObserver, ModelDisk } from "./disk.ts";
import { LeaderStability } from "./leader_stability.ts";
import { sameEntry } from "./ledger.ts";

/** The parts of a running Raft node's state that the checks use. */
export interface ObservedCore {
  readonly role: string;
  readonly term: number;
  readonly commit: number;
  readonly lastIndex: number;
  readonly leaseUntil: number;
}

/** The parts of a node that are checked. */
export interface ObservedNode {
  readonly id: number;
  /** Null if the node uses the real storage, whose entries these checks cannot read. */
  readonly disk: ModelDisk | null;
  /** Null while no process runs. */
  readonly core: ObservedCore | null;
  readonly clock: { mono(): number };
  /**
   * Returns whether the entry that contains the unique text `recordId` would survive a power loss. Only nodes with real storage have this
   * method.
   */
  isDurable?(recordId: string): boolean;
}

/** Decodes a snapshot. Returns the index of its last entry and a fingerprint of its state, such as a hash. */
export type StateOf = (meta: SnapshotMeta, data: Uint8Array) => { readonly index: number; readonly state: number | string };

export class Oracles implements DiskObserver {
  readonly #world: World;
  #nodes: readonly ObservedNode[] = [];
  #majority = 1;
  readonly #committedEntries: Entry[] = [];
  /** For each entry index: the term in which a node first applied the entry. The entry was committed in this term or earlier. */
  readonly #committedIn: number[] = [];
  /** State after each entry, by entry index. It must be the same on all nodes. */
  readonly #states: (number | string)[] = [];
  readonly #stateOf: StateOf;
  readonly #leaderOfTerm = new Map<number, number>();
  /** The candidate for which a node has voted in a term. The key is `term * 16 + node id`. */
  readonly #votes = new Map<number, number>();
  /** All entries that were ever on a disk, by index and term. `before` is the term of the previous entry. */
  readonly #knownEntries = new Map<number, { readonly entry: Entry; readonly before: number }>();
  /**
   * Records the last entry of each append message, to check that a follower really has the entry that it acknowledges.
   * `#sentTerms[leaderTerm][index]` is the term of that entry.
   */
  readonly #sentTerms: number[][] = [];
  /** Highest term of each node, according to its messages. It must never decrease. */
  readonly #highestTerm: number[] = [];
  /** The term and log index of each node's latest acknowledgement to a leader. */
  readonly #acknowledgedEnds: { term: number; index: number }[] = [];
  /**
   * For each node whose disk was replaced: the last log index on the old disk.
   * Entries up to this index may have been committed before the replacement, so the node still counts toward their majority.
   */
  readonly #replaced: number[] = [];
  /** State of each node at the last check. */
  readonly #previous: { core: ObservedCore | null; term: number; commit: number }[] = [];
  #termMax = 0;
  /** The newest term with a leader. */
  #newestTerm = 0;
  /** Checks that a single faulty node cannot depose a healthy leader. Null if more than one node may have faults. */
  #stability: LeaderStability | null;

  /** @param flappingNode id of the only node with faults. 0 if all nodes may have faults. */
  constructor(world: World, flappingNode: number, stateOf: StateOf) {
    this.#world = world;
    this.#stateOf = stateOf;
    this.#stability = flappingNode === 0 ? null : new LeaderStability(world, flappingNode);
  }

  watch(nodes: readonly ObservedNode[]): void {
    this.#nodes = nodes;
    this.#majority = Math.floor(nodes.length / 2) + 1;
    for (const { id } of nodes) {
      this.#highestTerm[id] = 0;
      this.#acknowledgedEnds[id] = { term: 0, index: 0 };
      this.#previous[id] = { core: null, term: 0, commit: 0 };
    }
  }

  /** Turns off the check that a single faulty node cannot force the healthy nodes into a new election. */
  allowLeaderChanges(): void {
    this.#stability = null;
  }

  /** Number of committed entries. */
  get committed(): number {
    return this.#committedEntries.length;
  }
  get terms(): number {
    return this.#termMax;
  }
  entryAt(index: number): Entry | null {
    return this.#committedEntries[index - 1] ?? null;
  }

  checkMessage(node: ObservedNode, message: Message): void {
    const { kind, term } = message;
    const ownTerm = kind === "preVote" ? term - 1 : kind === "preVoteReply" && message.granted ? 0 : term;
    const { id, disk } = node;
    if (disk !== null && ownTerm > disk.term) {
      return this.#world.fail(`Node ${id} sends a ${kind} in term ${ownTerm}, but its disk has term ${disk.term}`);
    }
    if (ownTerm > 0) {
      if (ownTerm < this.#highestTerm[id]!) {
        return this.#world.fail(`Node ${id} went back from term ${this.#highestTerm[id]} to ${ownTerm}`);
      }
      this.#highestTerm[id] = ownTerm;
    }
    this.#stability?.sent(message, this.#majority);
    if (kind === "append") {
      const { prevIndex, prevTerm, entries } = message;
      const { length } = entries;
      (this.#sentTerms[term] ??= [])[prevIndex + length] = length > 0 ? entries[length - 1]!.term : prevTerm;
    } else if (kind === "appendReply" && message.success) this.#checkAcknowledgement(node, term, message.index);
    else if (kind === "vote") this.#checkVote(node, term, id);
    else if (kind === "voteReply" && message.granted) this.#checkVote(node, term, message.to);
  }

  #checkAcknowledgement({ id, disk }: ObservedNode, term: number, index: number): void {
    if (disk === null) return;
    const acknowledged = this.#acknowledgedEnds[id]!;
    if (term > acknowledged.term) this.#acknowledgedEnds[id] = { term, index };
    else if (index > acknowledged.index) acknowledged.index = index;
    if (index > disk.lastIndex) return this.#world.fail(`Node ${id} acknowledges entry ${index}, but its disk ends at ${disk.lastIndex}`);
    const expected = this.#sentTerms[term]?.[index] ?? this.entryAt(index)?.term;
    if (expected !== undefined && !disk.holds(index, expected)) {
      this.#world.fail(`Node ${id} acknowledges entry ${index} of term ${expected}, but its disk has term ${disk.termAt(index)} there`);
    }
  }

  #checkVote({ id, disk }: ObservedNode, term: number, candidate: number): void {
    const key = term * 16 + id;
    const known = this.#votes.get(key);
    if (known !== undefined && known !== candidate) {
      this.#world.fail(`Node ${id} votes for ${candidate} in term ${term}, but has voted for ${known} before`);
    }
    this.#votes.set(key, candidate);
    if (disk !== null && (disk.hardState?.term !== term || disk.hardState.votedFor !== candidate)) {
      this.#world.fail(`Node ${id} sends its vote for ${candidate} in term ${term} before the vote is durable`);
    }
  }

  /** Clears the recorded term, votes and acknowledgements of a node. Call this before the node's disk is replaced with an empty one. */
  diskReplaced({ node, lastIndex }: ModelDisk): void {
    this.#highestTerm[node] = 0;
    this.#acknowledgedEnds[node] = { term: 0, index: 0 };
    this.#replaced[node] = lastIndex;
    for (const key of this.#votes.keys()) if (key % 16 === node) this.#votes.delete(key);
  }

  entryWritten(node: number, entry: Entry, before: number, replaces: Entry | null): void {
    const key = entry.index * 1_000_000 + entry.term;
    const known = this.#knownEntries.get(key);
    if (known === undefined) this.#knownEntries.set(key, { entry, before });
    else if (known.before !== before || !sameEntry(known.entry, entry)) {
      this.#world.fail(`Two logs differ in entry ${entry.index} of term ${entry.term}, or in the entry before`);
    }
    const committed = this.entryAt(entry.index);
    if (committed !== null && !sameEntry(committed, entry)) {
      // The node replaces a committed entry, which is correct only in the rare case that `#checkOverwrite` describes.
      if (replaces !== null && sameEntry(replaces, committed)) this.#checkOverwrite(node, committed);
    }
  }

  /**
   * Checks that it is safe for a node to overwrite a committed entry, which a delayed append from an old leader can cause.
   * It is safe only if the node's copy did not count toward the commit and a majority still has the entry.
   */
  #checkOverwrite(node: number, { index, term }: Entry): void {
    const others = this.#nodes.filter(({ id, disk }) => id !== node && disk!.holds(index, term)).length;
    const committedIn = this.#committedIn[index]!;
    const acknowledged = this.#acknowledgedEnds[node]!;
    const wasCounted = acknowledged.term >= committedIn && acknowledged.index >= index || this.#leaderOfTerm.get(committedIn) === node;
    if (wasCounted || others < this.#majority) this.#world.fail(`Node ${node} overwrites committed entry ${index}`);
  }

  snapshotWritten(node: number, meta: SnapshotMeta, data: Uint8Array, drops: readonly Entry[]): void {
    const entry = this.entryAt(meta.index);
    if (entry === null || entry.term !== meta.term) {
      return this.#world.fail(`Node ${node} stores a snapshot of ${meta.index} in term ${meta.term}, which is not committed`);
    }
    const disk = this.#nodes[node - 1]!.disk!;
    if (meta.index < disk.snapshotIndex) this.#world.fail(`Node ${node} stores snapshot ${meta.index} over ${disk.snapshotIndex}`);
    const { index, state } = this.#stateOf(meta, data);
    if (index !== meta.index) this.#world.fail(`Node ${node} stores a snapshot for entry ${meta.index} with the state of entry ${index}`);
    this.checkState(node, index, state);
    for (const dropped of drops) {
      const committed = this.entryAt(dropped.index);
      if (committed !== null && sameEntry(committed, dropped)) {
        this.#world.fail(`Node ${node} loses committed entry ${dropped.index} to a snapshot`);
      }
    }
  }

  /** Checks a node after a restart: the entries that it considers committed must really be committed. */
  checkRecovered(disk: ModelDisk): void {
    const { node } = disk;
    const index = Math.min(disk.hardState?.commit ?? 0, disk.lastIndex);
    const committed = this.entryAt(index);
    if (committed !== null && !disk.holds(index, committed.term)) {
      this.#world.fail(
        `Node ${node} restarts with entry ${index} of term ${
          disk.termAt(index)
        } as committed, but the committed entry has term ${committed.term}`,
      );
    }
  }

  /**
   * Checks that a node applies entries in order, and only entries that are safely committed.
   * @param after index of the previous entry that the node applied.
   */
  checkApplied(node: ObservedNode, entry: Entry, after: number): void {
    const { index } = entry;
    if (index !== after + 1) return this.#world.fail(`Node ${node.id} applies entry ${index} after entry ${after}`);
    if (node.disk !== null && !node.disk.holds(index, entry.term)) {
      return this.#world.fail(`Node ${node.id} applies entry ${index}, which is not on its disk`);
    }
    const known = this.#committedEntries[index - 1];
    if (known === undefined) this.#commit(node, entry);
    else if (!sameEntry(known, entry)) {
      this.#world.fail(
        `Node ${node.id} applies entry ${index} of term ${entry.term}, but the committed entry has term ${known.term}`,
      );
    }
  }

  #commit(node: ObservedNode, entry: Entry): void {
    const { index, term } = entry;
    if (index !== this.#committedEntries.length + 1) {
      return this.#world.fail(`Node ${node.id} applies entry ${index}, but only ${this.#committedEntries.length} are committed`);
    }
    this.#committedEntries.push(entry);
    this.#committedIn[index] = node.core?.term ?? term;
    let holders = 0;
    for (const { id, disk } of this.#nodes) if (disk === null || disk.holds(index, term) || index <= (this.#replaced[id] ?? 0)) holders++;
    if (holders < this.#majority) this.#world.fail(`Node ${node.id} applies entry ${index}, which only ${holders} disk(s) have`);
    this.#checkLeases(node.core?.term ?? term);
  }

  /** Checks that the state after entry `index` is the same as on the other nodes. */
  checkState(node: number, index: number, state: number | string): void {
    const known = this.#states[index] ??= state;
    if (known !== state) this.#world.fail(`Node ${node} has a different state after entry ${index} than another node`);
  }

  /** Checks that an acknowledged entry is on the disks of a majority. @param recordId text in the entry. */
  checkDurable(recordId: string): void {
    const holders = this.#nodes.filter((node) => node.isDurable?.(recordId) === true).length;
    if (holders < this.#majority) this.#world.fail(`"${recordId}" was acknowledged, but only ${holders} disk(s) have it`);
  }

  checkRole(node: ObservedNode): void {
    const core = node.core!;
    this.checkCore(node);
    if (core.role !== "leader") return;
    const other = this.#leaderOfTerm.get(core.term);
    if (other === node.id) return;
    if (other !== undefined) return this.#world.fail(`Term ${core.term} has leaders ${other} and ${node.id}`);
    this.#leaderOfTerm.set(core.term, node.id);
    // A node that was paused may learn late that it has won an election. If there is a newer leader by then, this node cannot commit, so
    // there is nothing to check.
    if (core.term < this.#newestTerm) return;
    this.#newestTerm = core.term;
    if (core.lastIndex < this.committed) {
      this.#world.fail(`Node ${node.id} leads term ${core.term} without committed entry ${this.committed}`);
    }
    this.#checkLeases(core.term);
    this.#stability?.checkElected(node.id, core.term);
  }

  /** Checks that no leader of an earlier term still has a valid lease. With a lease, it could answer reads with outdated data. */
  #checkLeases(term: number): void {
    for (const { id, core, clock } of this.#nodes) {
      if (core === null || core.role !== "leader" || core.term >= term || core.leaseUntil <= clock.mono()) continue;
      this.#world.fail(`Node ${id} holds a lease of term ${core.term} while term ${term} has a leader`);
    }
  }

  /** Checks a node after each message: its term and its commit index must not decrease. */
  checkCore({ id, core }: ObservedNode): void {
    if (core === null) return;
    const previous = this.#previous[id]!;
    if (previous.core === core && (core.term < previous.term || core.commit < previous.commit)) {
      this.#world.fail(
        `Node ${id} went back from term ${previous.term}, commit ${previous.commit} to term ${core.term}, commit ${core.commit}`,
      );
    }
    previous.core = core;
    previous.term = core.term;
    previous.commit = core.commit;
    if (core.term > this.#termMax) this.#termMax = core.term;
    if (core.term < this.#newestTerm) this.#checkLeases(this.#newestTerm);
    if (core.commit > core.lastIndex) this.#world.fail(`Node ${id} has commit index ${core.commit}, but its log ends at ${core.lastIndex}`);
  }
}
