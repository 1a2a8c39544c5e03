/** Planted bugs in the cluster metadata and in the storage of the Raft log. */
import type { PlantedBug } from "./types.ts";

const PROPOSALS = "lib/controller/commands/proposals.ts";
const STORE = "lib/storage/raft/raft_store.ts";
const suite = "metadata";

export const PLANTED: readonly PlantedBug[] = [
  // ── decisions ──
  {
    name: "a change is acknowledged when its leader resigns",
    suite,
    file: PROPOSALS,
    line: "for (const { reject } of waiting) reject(error);",
    wrong: "for (const { resolve } of waiting) void error, resolve();",
  },
  {
    name: "a new leader decides before it has applied all entries",
    suite,
    file: PROPOSALS,
    line: "    for (const entry of unapplied) {",
    wrong: "    for (const entry of unapplied.slice(0, 0)) {",
  },
  {
    name: "the speculative state misses the latest proposal",
    suite,
    file: PROPOSALS,
    line: "      for (const record of records) this.#machine.replay(speculative, record);",
    wrong: "",
  },
  {
    name: "producer ids beyond the reserved block are allocated",
    suite,
    file: "lib/controller/commands/producer_ids.ts",
    line: "    this.#end = first + this.#blockSize;",
    wrong: "    this.#end = first + this.#blockSize + 1;",
  },
  // ── the image and its snapshot ──
  {
    name: "a snapshot forgets which producer ids were allocated",
    suite,
    file: "lib/state/metadata/encoding/snapshot.ts",
    line: '  if (state.nextProducerId > 0) yield { type: "producerIdsReserved", next: producerId(state.nextProducerId) };',
    wrong: "  void producerId;",
  },
  {
    name: "partitions of deleted topics are still counted",
    suite,
    file: "lib/state/metadata/state.ts",
    line: "    this.#partitionCount -= topic.partitions.length;",
    wrong: "",
  },
  // ── storage of the Raft log ──
  {
    name: "entries after an installed snapshot are written behind the replaced ones",
    suite,
    file: STORE,
    line: "if (!this.#given.takeSnapshot(meta)) this.#mustDiscardStaleEntries = true;",
    wrong: "this.#given.takeSnapshot(meta);",
  },
  {
    name: "a Raft write is acknowledged before it is durable",
    suite,
    file: STORE,
    line: '    await this.#io.deadlines.guard(this.#own(deadline), { path: "wal" }, written);',
    wrong: '    void this.#io.deadlines.guard(this.#own(deadline), { path: "wal" }, written).catch(() => {});',
  },
];
