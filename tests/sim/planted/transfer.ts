/** Planted bugs in backup, restore and mirror. */
import type { PlantedBug } from "./types.ts";

const planted = (name: string, file: string, line: string, wrong: string, seedsMax: number): PlantedBug => (
  { name, suite: "transfer", file: `lib/transfer/${file}`, line, wrong, seedsMax }
);

export const PLANTED: readonly PlantedBug[] = [
  planted(
    "a copy lacks the retention that its topic inherits",
    "copy/topics.ts",
    "ofTarget.inherited[name] !== value",
    'name !== "retention.ms" && ofTarget.inherited[name] !== value',
    50,
  ),
  planted(
    "a copy continues without a comparison of its last records",
    "copy/continuation.ts",
    "  const from = Math.max(copy.startOffset, log.startOffset, lastBatch",
    '  if (endOffset > 0) return "continues";\n  const from = Math.max(copy.startOffset, log.startOffset, lastBatch',
    400,
  ),
  planted(
    "a running copy does not read its last batch again",
    "../protocol/records/copies.ts",
    "return !isRemoved && !(",
    "return false && !isRemoved && !(",
    1_000,
  ),
  {
    ...planted(
      "a mirror joins a topic that was created again",
      "mirror/positions.ts",
      ' || continuation === "unknown" && !isCopied',
      "",
      800,
    ),
    also: [{ file: "lib/transfer/copy/continuation.ts", line: " || baseSequence > 0 && baseSequence !== originOf(topicId)", wrong: "" }],
  },
  planted(
    "a mirror does not look for missed tombstones",
    "mirror/positions.ts",
    "if (offset !== null) stop(",
    "if (false) stop(",
    800,
  ),
  planted(
    "an import sends a batch that begins before the log start",
    "copy/import.ts",
    "if (lastOffset >= from) yield* batchesFrom(chunk.subarray(at, at + size), from);",
    "if (lastOffset >= from) yield chunk.subarray(at, at + size);",
    60,
  ),
  planted("a new backup directory is not synced", "backup/disk_files.ts", "    await this.#syncParents();\n", "", 800),
  {
    ...planted("pruning removes the last copy of a topic", "backup/catalog.ts", "topics.length + parts.length === 0", "!isCurrent", 200),
    also: [{ file: "lib/transfer/backup/directory.ts", line: "    checkPruning(before, after);\n", wrong: "" }],
  },
];
