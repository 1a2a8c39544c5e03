/** Planted bugs in tiered storage. */
import type { PlantedBug } from "./types.ts";

const planted = (name: string, file: string, line: string, wrong: string, seedsMax = 60): PlantedBug => (
  { name, suite: "tiering", file: `lib/${file}`, line, wrong, seedsMax }
);

export const PLANTED: readonly PlantedBug[] = [
  planted(
    "records leave the disks before their manifest is written",
    "bucket/upload/writer.ts",
    "await manifests.write(draft);",
    "await this.#tiers.afterRound(catalog, round.tiered, (log) => round.isCompared(log));\nawait manifests.write(draft);",
  ),
  planted(
    "tiered topics use an outdated copy",
    "bucket/lineage/missing.ts",
    '!await store.hasPack(packName(neededManifest, ""))',
    "lastNumber < 0",
    300,
  ),
  planted(
    "records leave the disks although their upload has failed",
    "bucket/tiering/plan.ts",
    "unsafe?.baseOffset ?? endOf(copy)",
    "unsafe?.baseOffset ?? log.stableOffset",
  ),
  planted(
    "records leave the disks although their pack was not read back",
    "bucket/upload/read_back.ts",
    "(pack) => this.#flawOf(pack))) {\n        if (flaw !== null)",
    "() => Promise.resolve(null))) {\n        if (flaw !== null)",
    150,
  ),
  planted(
    "a takeover keeps the deletions of the other cluster",
    "bucket/upload/writer.ts",
    "reclaim(this.#context, draft, own);",
    "",
    200,
  ),
  planted(
    "a fenced cluster ends the tiering of topics that the bucket lacks",
    "bucket/tiering/tiers.ts",
    "if (this.#ends(log) || hasNoneLeft)",
    "if (this.#ends(log) || hasNoneLeft || copy === undefined)",
  ),
  planted("records from the bucket are not checked", "bucket/tiering/chunk_index.ts", " || !isBlock(part.block, bytes)", "", 300),
  planted(
    "a merge drops the records that have left the disk",
    "bucket/upload/uploader.ts",
    "[baseOffset, -1];",
    "[Math.min(end, Math.max(baseOffset, partition.localStartOffset)), -1];",
  ),
  planted(
    "a merge from the bucket forgets aborted transactions",
    "bucket/upload/uploader.ts",
    "if (firstOffset < offset) aborted",
    "if (firstOffset < offset && offset > partition.localStartOffset) aborted",
  ),
  planted(
    "a read from the bucket misses an aborted transaction that began earlier",
    "bucket/tiering/remote_reader.ts",
    "lastOffset >= fetchOffset && firstOffset < nextOffset",
    "firstOffset >= fetchOffset && firstOffset < nextOffset",
    150,
  ),
  planted(
    "an unclean leader does not catch up with the bucket",
    "bucket/tiering/tiers.ts",
    "Math.max(endOf(copy), tier!.startOffset)",
    "tier!.startOffset",
  ),
  planted(
    "retention counts uploaded records twice (KAFKA-20732)",
    "bucket/tiering/plan.ts",
    "sum + recordBytes(chunk), -retentionBytes",
    "sum + 2 * recordBytes(chunk), -retentionBytes",
  ),
  planted(
    "retention in the bucket looks at the first record of a chunk",
    "bucket/tiering/plan.ts",
    "Number(newestMs) >= oldestMs",
    "firstMs >= oldestMs",
    150,
  ),
  planted(
    "the last chunk of a partition never expires",
    "bucket/tiering/plan.ts",
    "for (const chunk of chunks) {",
    "for (const chunk of chunks.slice(0, -1)) {",
  ),
  planted(
    "after a restart, the local start becomes the log start (KAFKA-15351)",
    "replication/replica_set.ts",
    "if (tier !== undefined) opened.configure(settings, tier);",
    "if (tier !== undefined) opened.configure(settings, { ...tier, startOffset: Math.max(tier.startOffset, log.logStartOffset) });",
  ),
  planted(
    "a fetch below the local start is out of range",
    "broker/fetch/fetch_read.ts",
    "if (fetchOffset < partition.logStartOffset ||",
    "if (fetchOffset < partition.localStartOffset ||",
  ),
  planted(
    "a search by time prefers the disk to the bucket",
    "replication/partition/tiered_log.ts",
    "if (this.#tier === undefined) return local;",
    "if (this.#tier === undefined || local !== null) return local;",
  ),
  planted(
    "leader epochs in the bucket end at the local start",
    "replication/partition/tiered_log.ts",
    "Math.max(nextStart, this.startOffset)",
    "localStart",
  ),
  planted(
    "packs with deleted records are not replaced once their records have left the disk",
    "bucket/upload/plan.ts",
    "isDue?.(chunk.pack)",
    "chunk.baseOffset >= log.localStartOffset && isDue?.(chunk.pack)",
    100,
  ),
];
