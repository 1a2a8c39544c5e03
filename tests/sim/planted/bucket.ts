/** Planted bugs in the copy to the bucket, and in the restore. */
import type { PlantedBug } from "./types.ts";

const planted = (name: string, file: string, line: string, wrong: string, seedsMax: number): PlantedBug => (
  { name, suite: "bucket", file: `lib/bucket/${file}`, line, wrong, seedsMax }
);

export const PLANTED: readonly PlantedBug[] = [
  planted(
    "a restore shows aborted records",
    "restore/batches.ts",
    "if (isVisible && header.recordCount > 0)",
    "if (header.recordCount > 0 && (isVisible || (header.attributes & 0x20) === 0))",
    40,
  ),
  planted(
    "a round with a failed upload counts as complete",
    "upload/round.ts",
    "areAllLed && records.every((log) => this.#isCopied(log))",
    "areAllLed",
    200,
  ),
  planted(
    "a restored cluster does not fence the old one",
    "restore/restorer.ts",
    "if (!isReadOnly) {",
    "if (!isReadOnly && loaded.damaged !== null) {",
    100,
  ),
  planted(
    "old disks write to the bucket",
    "lineage/standing.ts",
    'isAnnounced ? null : "ahead"',
    "isAnnounced ? null : null",
    100,
  ),
  planted("a cluster uses a foreign bucket", "lineage/standing.ts", '? "taken-over" : "foreign"', '? "taken-over" : null', 100),
  planted("a drill takes the bucket over", "restore/restorer.ts", "if (!isReadOnly) {", "if (ownerId !== null) {", 60),
  planted(
    "a writer ignores that its manifest exists",
    "objects/store.ts",
    "if (isCreated) return true;",
    "if (isCreated || number > 0) return true;",
    150,
  ),
  planted("deleted records stay in shared packs", "upload/plan.ts", "isDamaged || hasWaited(wastefulSinceMs)", "isDamaged", 40),
  planted(
    "one wrong reply counts as damage",
    "objects/store.ts",
    "if (isGood(result)) return result;",
    "if (pauseMs > 0) return result;",
    60,
  ),
  planted(
    "a recovery ignores the packs",
    "recovery/recovery.ts",
    "found !== null && isOwn(found) ?",
    "found !== null && !isOwn(found) ?",
    300,
  ),
  planted(
    "the sweep leaves orphans",
    "upload/sweep.ts",
    "manifestOfPack(name) !== lastNumber + 1",
    "manifestOfPack(name) === lastNumber",
    40,
  ),
  planted(
    "deletions expire before the undo time",
    "upload/writer.ts",
    "runMs + undoMs(this.#context) <= nowRunMs",
    "runMs <= nowRunMs",
    150,
  ),
  planted(
    "a restore keeps group offsets beyond the end",
    "restore/group_offsets.ts",
    "return offset <= end ? null :",
    "return offset <= Infinity ? null :",
    200,
  ),
  {
    ...planted(
      "the copy ignores tombstones that were purged before their upload",
      "upload/uploader.ts",
      "purgeOffset: partition.purgeOffset };",
      "purgeOffset: 0 };",
      800,
    ),
    also: [{ file: "lib/bucket/upload/survey.ts", line: "purgeOffset: partition.purgeOffset", wrong: "purgeOffset: 0" }],
  },
  planted(
    "records behind an open transaction count as copied",
    "upload/round.ts",
    "copiedTo(log) < log.awaitedOffset",
    "copiedTo(log) < log.stableOffset",
    300,
  ),
  planted(
    "positions do not wait for records behind an open transaction",
    "upload/round.ts",
    "ends: new Ends(awaited)",
    "ends: new Ends([])",
    100,
  ),
];
