/** Planted bugs in the Raft core and its driver. Most of them have occurred in real systems. */
import type { PlantedBug } from "./types.ts";

const CORE = "lib/raft/raft.ts";
const STATE = "lib/raft/state.ts";
const FOLLOWER = "lib/raft/follower.ts";
const REPLICATION = "lib/raft/replication.ts";
const DRIVER = "lib/controller/quorum/raft_driver.ts";
const suite = "raft";

export const PLANTED: readonly PlantedBug[] = [
  // ── votes ──
  {
    name: "a vote for a candidate whose log is behind",
    seedsMax: 50,
    suite,
    file: "lib/raft/log.ts",
    line: "return !isBehind({ lastIndex, lastTerm }, this);",
    wrong: "return lastTerm + lastIndex >= 0;",
  },
  {
    name: "a candidate compared by the length of its log alone",
    seedsMax: 3_000,
    suite,
    file: "lib/raft/log.ts",
    line: "return !isBehind({ lastIndex, lastTerm }, this);",
    wrong: "return lastTerm >= 0 && lastIndex >= this.lastIndex;",
  },
  {
    name: "a vote although a leader is active",
    suite,
    file: CORE,
    line: "now < this.#leaderContact.endsAt",
    wrong: "false",
  },
  {
    name: "a restarted node votes for itself although it may have acknowledged a leader",
    suite,
    file: CORE,
    line: "else if (!this.#hasLeaderContact(now) && this.#mayLead(this.#log, now))",
    wrong: "else if (this.#mayLead(this.#log, now)) this.#campaign(now);",
  },
  {
    name: "a vote is sent before it is durable",
    suite,
    file: CORE,
    line: 'this.#state.ready.sendOncePersisted({ kind: "voteReply"',
    wrong: 'this.#state.ready.send({ kind: "voteReply"',
  },
  {
    name: "a second vote in the same term",
    suite,
    file: CORE,
    line: ": this.#state.votedFor === message.from;",
    wrong: ": true;",
  },
  {
    name: "a restart forgets a vote",
    suite,
    file: STATE,
    line: "this.votedFor = this.term === hardState?.term ? hardState.votedFor : null;",
    wrong: "this.votedFor = null;",
  },
  {
    name: "elections without a pre-vote",
    suite,
    file: CORE,
    line: "else this.#preCampaign(now);",
    wrong: "else if (this.#mayLead(this.#log, now)) this.#campaign(now);",
  },
  {
    name: "votes of an older term are counted",
    seedsMax: 3_000,
    suite,
    file: CORE,
    line: "if (message.term < this.#state.term) return this.#rejectStale(message, now);",
    wrong: 'if (message.term < this.#state.term && message.kind !== "voteReply") return this.#rejectStale(message, now);',
  },
  {
    name: "a leader without any answers does not resign",
    suite,
    file: CORE,
    line: "if (!replication.hasQuorumContact(now)) return this.#becomeFollower(this.#state.term, null, now);",
    wrong: "if (!replication.hasQuorumContact(now)) return;",
  },
  {
    name: "a leader does not resign although a majority does not answer",
    suite,
    file: CORE,
    line: "if (!replication.hasQuorumContact(now)) return this.#becomeFollower(this.#state.term, null, now);",
    wrong: "",
  },
  // ── replaced disks ──
  {
    name: "a node with a new disk votes at once",
    suite,
    file: STATE,
    line: "isNew || storedLearnerId !== 0",
    wrong: "storedLearnerId !== 0",
  },
  {
    name: "a learner votes after a restart",
    suite,
    file: STATE,
    line: "const learns = learnerId === 0 ? {} : { learnerId };",
    wrong: "const learns = {};",
  },
  // ── the log ──
  {
    name: "entries are acknowledged before they are durable",
    suite,
    file: FOLLOWER,
    line: "if (index <= durable) state.sendOnceTermDurable(reply);",
    wrong: "if (index >= 0) state.ready.send(reply);",
  },
  {
    name: "the leader counts its own entries before they are durable",
    suite,
    file: REPLICATION,
    line: "this.#reached(state.durable, match)",
    wrong: "this.#reached(state.log.lastIndex, match)",
  },
  {
    name: "a node applies entries that are not on its disk",
    suite,
    file: STATE,
    line: "const upTo = Math.min(this.commit, this.#durable);",
    wrong: "const upTo = this.commit;",
  },
  {
    name: "entries are appended without checking the previous one",
    suite,
    file: FOLLOWER,
    line: "if (prevIndex >= snapshotIndex && log.termAt(prevIndex) !== message.prevTerm) {",
    wrong: "if (prevIndex >= snapshotIndex && log.termAt(prevIndex) === null) {",
  },
  {
    name: "a snapshot is acknowledged before it is stored",
    suite,
    file: STATE,
    line: "    this.#durable = 0;",
    wrong: "    this.#durable = meta.index;",
  },
  {
    name: "an entry of an older term is committed by counting replicas",
    seedsMax: 3_000,
    suite,
    file: REPLICATION,
    line: "if (reached <= state.commit || state.log.termAt(reached) !== this.#term) return false;",
    wrong: "if (reached <= state.commit) return false;",
  },
  {
    name: "a write from before a truncation counts for new entries",
    seedsMax: 8_000,
    suite,
    file: STATE,
    line: "    if (term < this.#truncatedInTerm) return false;",
    wrong: "",
  },
  {
    name: "the durable commit index is ahead of the entries",
    seedsMax: 8_000,
    suite,
    file: STATE,
    line: "const commit = Math.min(this.commit, this.#durable);",
    wrong: "const commit = this.commit;",
  },
  // ── leases ──
  {
    name: "a lease starts when the answer arrives, not when the request was sent",
    suite,
    file: REPLICATION,
    line: "progress.contact(message.sentAt, message.success",
    wrong: "progress.contact(now, message.success",
  },
  // ── the driver ──
  {
    name: "messages are sent before the write that they depend on",
    suite,
    file: DRIVER,
    line: "    for (const message of ready.sendOncePersisted) write.messages.push(message);",
    wrong: "    for (const message of ready.sendOncePersisted) this.#peers?.send(message);",
  },
  {
    name: "messages of an old term are sent after the write",
    suite,
    file: DRIVER,
    line: "if (message.term >= this.#raft.term) this.#peers?.send(message);",
    wrong: "this.#peers?.send(message);",
  },
  {
    name: "a write is acknowledged when it starts",
    suite,
    file: DRIVER,
    line: "if (mark !== null) write.marks.push(mark);",
    wrong: 'if (mark !== null) this.#inputs.push({ kind: "persisted", ...mark, now: this.#io.clock.mono() });',
  },
  {
    name: "a failed write is treated as successful",
    suite,
    file: DRIVER,
    line: "        this.#fail(error);\n        break;",
    wrong: "",
  },
  {
    name: "a group commit writes its first term and vote instead of the last",
    suite,
    file: DRIVER,
    line: "if (hardState !== null) write.hardState = hardState;",
    wrong: "if (hardState !== null) write.hardState ??= hardState;",
  },
  {
    name: "a snapshot is installed before it is stored",
    suite,
    file: DRIVER,
    line: '    await this.#store.saveSnapshot(meta, data, this.#deadlineOf("raft.snapshot"));\n    this.#host.install(meta, data);',
    wrong: '    this.#host.install(meta, data);\n    await this.#store.saveSnapshot(meta, data, this.#deadlineOf("raft.snapshot"));',
  },
  {
    name: "a snapshot has the index of a later entry",
    seedsMax: 3_000,
    suite,
    file: DRIVER,
    line: "const meta = this.#raft.snapshotMeta(this.#appliedIndex);",
    wrong: "const meta = this.#raft.snapshotMeta(this.#raft.commit);",
  },
];
