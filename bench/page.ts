/**
 * `npm run bench:page [-- FLAG …]`: measures Barnabas beside Apache Kafka, and writes docs/reference/performance.md with its plots and results.
 * `--queues` measures only the share groups, which other runs leave as they are.
 * `--redraw` uses the stored results. `--out DIRECTORY` replaces docs/reference. `--tiny` only checks that everything runs, and writes to a temporary directory.
 */
import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { filesOf } from "./page/draw.ts";
import { measure } from "./page/measure.ts";
import { measureQueues } from "./page/queues.ts";
import { QUEUES_PATH, RESULTS_PATH } from "./page/results.ts";

const { values: flags } = parseArgs({
  options: { tiny: { type: "boolean" }, queues: { type: "boolean" }, redraw: { type: "boolean" }, out: { type: "string" } },
});
const docs = join(import.meta.dir, "../docs/reference");
const out = flags.out ?? (flags.tiny ? mkdtempSync(join(tmpdir(), "performance-")) : docs);
if (!flags.redraw) {
  const [path, results] = flags.queues ? [QUEUES_PATH, await measureQueues()] : [RESULTS_PATH, await measure()];
  await Bun.write(join(out, path), JSON.stringify(results, null, 2) + "\n");
}
/** Returns the results in `out`, or else those in docs/reference. */
const stored = (path: string) => [out, docs].map((folder) => join(folder, path)).filter(existsSync).map((file) => Bun.file(file).json())[0];
for (const [path, text] of filesOf(await stored(RESULTS_PATH), await stored(QUEUES_PATH))) await Bun.write(join(out, path), text);
console.log(`Wrote ${join(out, "performance.md")}`);
