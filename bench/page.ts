/**
 * `npm run bench:page [-- FLAG …]`: measures Barnabas beside Apache Kafka, and writes docs/performance.md with its plots and results.
 * `--redraw` uses the stored results. `--out DIRECTORY` replaces docs. `--tiny` only checks that everything runs, and writes to a temporary directory.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { filesOf } from "./page/draw.ts";
import { measure } from "./page/measure.ts";
import { RESULTS_PATH } from "./page/results.ts";

const { values: flags } = parseArgs({ options: { tiny: { type: "boolean" }, redraw: { type: "boolean" }, out: { type: "string" } } });
const out = flags.out ?? (flags.tiny ? mkdtempSync(join(tmpdir(), "performance-")) : join(import.meta.dir, "../docs"));
const stored = join(out, RESULTS_PATH);
if (!flags.redraw) await Bun.write(stored, JSON.stringify(await measure(), null, 2) + "\n");
if (!await Bun.file(stored).exists()) throw new Error(`Cannot redraw: ${stored} does not exist. Run without --redraw first`);
for (const [path, text] of filesOf(await Bun.file(stored).json())) await Bun.write(join(out, path), text);
console.log(`Wrote ${join(out, "performance.md")}`);
