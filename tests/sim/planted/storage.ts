/** Planted bugs in the storage, which the storage suite must find. */
import type { PlantedBug } from "./types.ts";

const bug = (name: string, file: string, line: string, wrong: string, seedsMax?: number): PlantedBug => ({
  name,
  suite: "storage",
  file: `lib/storage/${file}`,
  line,
  wrong,
  ...(seedsMax === undefined ? {} : { seedsMax }),
});

export const PLANTED: readonly PlantedBug[] = [
  bug(
    "a group commit is acknowledged before its sync",
    "wal/wal.ts",
    '"wal.write"));\n      await this.#sync();\n',
    '"wal.write"));\n',
    50,
  ),
  bug(
    "the WAL's current file is trimmed too",
    "node_storage.ts",
    "this.#generations[0]! < before.generation",
    "this.#generations[0]! <= before.generation",
  ),
  bug("the commit queue never releases its bytes", "wal/wal.ts", "    this.#queuedBytes -= group.batchesBytes;\n", ""),
  bug(
    "the batches of a frame are not checked when the WAL is read",
    "wal/scan.ts",
    "return areValidEntries(entries, batches) ? { header, entries, batches, staysValid } : null;",
    "return { header, entries, batches, staysValid };",
  ),
  bug("segments are not synced before the checkpoint", "checkpoint/checkpoint.ts", "        await log.syncs.syncFiles();\n", ""),
  bug(
    "the directory entries of new segments are not synced",
    "log/segments/segment_store.ts",
    '    if (mode === "create") this.#namesDirty = true;\n',
    "",
  ),
  bug(
    "a large commit to a new segment forgets the records of the previous one",
    "log/partition_log.ts",
    "first !== undefined && first.position > 0 && ",
    "first !== undefined && ",
  ),
  bug(
    "a replaced file's directory is not synced",
    "directory/durable_file.ts",
    "  await io.disk.syncDirectory(directory, deadline);\n",
    "",
  ),
  bug("a start does not sync the last frame of the WAL", "checkpoint/recovery.ts", "    await file.sync(deadline);\n", ""),
  bug(
    "replayed bytes do not count for the next checkpoint",
    "node_storage.ts",
    "      this.#checkpoint.committed(replayedBytes, replayedAppends);\n",
    "",
  ),
  bug(
    "a checkpoint forgets a durable change that is not yet applied",
    "log/partition_log.ts",
    "      this.#state.beginChange(change, this.damage.range);\n",
    "",
    2_000,
  ),
  bug(
    "recovery does not restore the log start",
    "log/partition_log.ts",
    "      this.#state.moveStart(offset);\n      this.#dependencies.changed(this);\n",
    "",
  ),
  bug(
    "a truncation keeps one batch too many",
    "log/log_repair.ts",
    "isFound = lastOffsetOf(bytes, at) >= offset;",
    "isFound = lastOffsetOf(bytes, at) > offset;",
  ),
  bug(
    "a producer's last four batches are remembered",
    "log/producers/producer_rows.ts",
    "const BATCHES_KEPT = 5;",
    "const BATCHES_KEPT = 4;",
  ),
  {
    // One seed in many thousands finds this bug.
    ...bug(
      "only the last five batches of a producer are kept, durable or not",
      "log/producers/producer_rows.ts",
      "batches.length > BATCHES_KEPT && batches[BATCHES_KEPT]!.lastOffset < durableEnd",
      "batches.length > BATCHES_KEPT",
    ),
    script: "tests/sim/scripts/storage/producer_with_many_unsynced_batches.json",
  },
  bug(
    "producers are forgotten by a restart",
    "log/log_state.ts",
    "    this.producers.restore(producers, end, saved.committedProducers, saved.endedTransactions);\n",
    "",
  ),
  bug("a borrowed buffer is used without retaining it", "log/partition_log.ts", "      bufferRef.retain();\n", ""),
  bug(
    "Raft's term is not stored",
    "raft/raft_store.ts",
    "        if (hardState !== null) buffer.hardState(hardState);\n",
    "",
  ),
  {
    ...bug(
      "lost wakeup: the second append of a group commit",
      "",
      "    if (durableEndOffset < logEndOffset) this.#awaitSync();\n",
      "",
    ),
    file: "lib/replication/partition/partition.ts",
  },
  // ── followers ──
  bug(
    "recovery ignores that a follower's log has restarted at a later offset",
    "log/partition_log.ts",
    "      if (offset > this.#state.end) return await this.#reset(offset);\n",
    "",
  ),
  bug("a log that restarts keeps its leader epochs", "log/log_state.ts", "    this.#epochs.truncate(0);\n", ""),
  bug("a truncated log keeps its leader epochs", "log/log_state.ts", "    this.#epochs.truncate(this.#end);\n", ""),
  bug(
    "the gap before a copied batch is not in the WAL",
    "log/partition_log.ts",
    "this.#dependencies.commit(this, logEnd, this.#state.end, buffered.bytes);",
    "this.#dependencies.commit(this, readBatchHeader(bytes).baseOffset, this.#state.end, buffered.bytes);",
  ),
  bug(
    "gaps between copied batches count as damage",
    "log/log_state.ts",
    "    if (hasGaps) this.#sparseTo = Math.max(this.#sparseTo, end);\n",
    "",
  ),
  bug(
    "a follower's high watermark includes records that are not synced",
    "log/log_state.ts",
    "Math.min(this.#committedEnd, this.#durableEnd)",
    "this.#committedEnd",
  ),
  bug("a truncation keeps the latest states of producers", "log/producers/producers.ts", "    this.#return(this.#next);\n", ""),
  bug(
    "later batches change the producer states that a truncation needs",
    "log/producers/producers.ts",
    "producers.push([id, { ...producer, batches: producer.batches.slice() }]);",
    "producers.push([id, producer]);",
  ),
  // ── retention and compaction ──
  bug(
    "retention by size deletes one segment too many",
    "cleanup/retention.ts",
    "!isActive && excess >= segment.size && segment.size > 0;",
    "!isActive && excess > 0;",
  ),
  bug(
    "retention by age uses a segment's first record",
    "cleanup/retention.ts",
    "segment.newestMs(segments[index + 1])",
    "segment.firstTimestamp",
  ),
  bug(
    "retention deletes records of a compacted topic",
    "cleanup/retention.ts",
    "!cleanupPolicy.delete || ",
    "",
  ),
  bug(
    "segments below the log start are not deleted after a roll",
    "cleanup/maintenance.ts",
    "if (start <= log.logStartOffset && !log.hasSegmentsBelowStart) return;",
    "if (start <= log.logStartOffset) return;",
  ),
  bug(
    "compaction keeps the first record of a key",
    "cleanup/compaction.ts",
    "        latest.set(text, offset);",
    "        if (!latest.has(text)) latest.set(text, offset);",
  ),
  {
    // One seed in several thousand finds this bug.
    ...bug(
      "compaction reports more progress than it has made",
      "cleanup/compaction.ts",
      "const cleanedTo = group === groups.at(-1) ? coveredTo : log.cleanedTo;",
      "const cleanedTo = coveredTo;",
    ),
    script: "tests/sim/scripts/storage/compaction_stopped_between_groups.json",
  },
  {
    ...bug(
      "compaction removes tombstones without removing their keys",
      "cleanup/compaction_filter.ts",
      "    if (header.baseOffset >= this.#coveredTo) return whole(bytes, at);\n",
      "",
      4_000,
    ),
    also: [{ file: "lib/storage/cleanup/compaction_filter.ts", line: " && header.baseOffset < this.#log.purgeOffset", wrong: "" }],
  },
  bug(
    "a tombstone is removed too early",
    "cleanup/compaction_filter.ts",
    "hasHorizon && this.#isExpired(header);",
    "hasHorizon;",
    3_000,
  ),
  bug(
    "compaction ignores the minimum lag",
    "cleanup/compaction.ts",
    " || minCompactionLagMs > 0 && segment.newestMs(next) > nowMs - minCompactionLagMs",
    "",
    4_000,
  ),
  {
    // One seed in many thousands finds this bug.
    ...bug(
      "a reader keeps a file that compaction has replaced",
      "log/segments/segment_store.ts",
      "    this.forgetFiles(old);\n    this.#namesDirty = true;\n",
      "    this.#namesDirty = true;\n",
    ),
    script: "tests/sim/scripts/storage/many_readers_during_compaction.json",
  },
  // ── transactions ──
  bug(
    "a transaction ends before its marker is committed",
    "log/producers/undecided_transactions.ts",
    "    for (const { firstOffset } of this.#ended) if (firstOffset < first) first = firstOffset;\n",
    "",
  ),
  bug(
    "a restart forgets which transactions have an uncommitted marker",
    "log/log_state.ts",
    "      endedTransactions: this.producers.serializeEnded(end),\n",
    "",
  ),
  bug(
    "a checkpoint omits aborted transactions that are not in an index file",
    "log/segments/index_entries.ts",
    "return [this.abortedCount, this.abortedCrc, ...numbers];",
    "return [this.abortedCount, this.abortedCrc];",
  ),
  bug(
    "a truncation lists aborted transactions twice",
    "log/segments/index_entries.ts",
    "entry.lastOffset - this.#base < lastIndexed",
    "entry.lastOffset - this.#base < relativeOffset",
  ),
  {
    // One seed in several thousand finds this bug.
    ...bug(
      "a truncation returns to producer states that are older than the first segment",
      "log/log_repair.ts",
      "    if (!isComplete && statesAtEnd !== null) log.producers.correct(statesAtEnd);\n",
      "",
    ),
    script: "tests/sim/scripts/storage/truncation_after_deleted_segments.json",
  },
  bug(
    "the search for aborted transactions ends too early",
    "log/log_reads.ts",
    "isComplete = entry.stableOffset >= end;",
    "isComplete = entry.lastOffset >= end;",
  ),
  bug(
    "compaction changes an open transaction",
    "cleanup/compaction.ts",
    "Math.min(log.firstUnstableOffset, log.highWatermark, log.producerStates.committedOffset)",
    "Math.min(log.highWatermark, log.producerStates.committedOffset)",
  ),
  bug("an aborted transaction replaces earlier records of its keys", "cleanup/compaction.ts", "aborted.has(header) || ", ""),
  bug("compaction keeps records of aborted transactions", "cleanup/compaction_filter.ts", "this.#aborted.has(header) ? [] : ", ""),
  bug(
    "compaction removes the marker of a transaction before its records",
    "cleanup/compaction_filter.ts",
    "    if (this.#inTransaction.delete(header.producerId)) return whole(bytes, at);\n",
    "",
  ),
  bug(
    "the marker of a transaction is removed too early",
    "cleanup/compaction_filter.ts",
    "    if (!this.#isExpired(header)) return whole(bytes, at);\n",
    "",
  ),
  bug(
    "a lookup by timestamp finds the next record",
    "log/timestamp_search.ts",
    "if (maxTimestampOf(bytes, at) < target) return true;",
    "if (maxTimestampOf(bytes, at) <= target) return true;",
  ),
  bug(
    "a lookup of the largest timestamp finds the last of several records",
    "log/timestamp_search.ts",
    "record.offset >= range.least && record.timestamp > (largest?.timestamp ?? -1)",
    "record.offset >= range.least && record.timestamp >= (largest?.timestamp ?? -1)",
  ),
  bug(
    "a large commit does not sync the segments",
    "checkpoint/large_commits.ts",
    "        await Promise.all(parts.map(({ log }) => log.syncSegments()));\n",
    "",
  ),
  bug(
    "recovery repeats changes that are older than a log's state in the WAL",
    "checkpoint/recovery.ts",
    "if (log === null || sequence <= log.recoveredTo) return;",
    "if (log === null) return;",
  ),
  bug(
    "the next checkpoint contains the old state of a log although the WAL had a newer one",
    "log/partition_log.ts",
    "    if (recoveredTo >= 0) this.#dependencies.changed(this);\n",
    "",
  ),
  bug(
    "a large commit writes to a file whose name is not durable",
    "log/log_syncs.ts",
    "    await this.#store.syncNames().catch((error: unknown) => this.#failed(error, this.#state.segments));\n",
    "",
  ),
  bug(
    "a large commit writes to a directory whose name is not durable",
    "checkpoint/large_commits.ts",
    "        await syncFreshDirectories(this.#io, this.#topicsDirectory, parts.map(({ log }) => log));\n",
    "",
  ),
  bug(
    "a large commit syncs only the last segment, although older ones have records of the WAL",
    "log/log_syncs.ts",
    "    await this.#eachSegment((segment) => this.#store.sync(segment));\n",
    "    await this.#store.sync(this.#state.segments.at(-1)!);\n",
  ),
  bug("overlap: a log rolls during its truncation", "log/partition_log.ts", " || this.#state.phase.isTruncating", "", 2_000),
  {
    ...bug("overlap: a read during a truncation reports damage", "log/log_reads.ts", " && segment.truncations === truncations", ""),
    // The check for damage also repeats the read, because a truncation replaces the list of holes.
    also: [{ file: "lib/storage/log/log_damage.ts", line: "segment.holes !== holesBefore", wrong: "holesBefore.length > 0" }],
  },
  {
    ...bug(
      "overlap: a new log writes to the removed files of its predecessor",
      "checkpoint/recovery.ts",
      "      log.store.forgetFiles(log.segments);\n",
      "",
      2_000,
    ),
    // The first write to a segment also closes an older file of its name.
    also: [{
      file: "lib/storage/log/segments/segment_store.ts",
      line: "if (!segment.made) this.#dependencies.files.forget(",
      wrong: "if (false) this.#dependencies.files.forget(",
    }],
  },
  bug(
    "overlap: a checkpoint has the timestamp of a batch that is not durable",
    "log/log_state.ts",
    "int64ToJson(later.maxBefore), later.maxOffsetBefore",
    "saved[2], saved[3]",
    2_000,
  ),
];
