/**
 * Checks that a small message cannot make the decoder use much memory (HAZARDS N4). The decoder must reject such a message, or keep its memory
 * below a fixed multiple of the message size.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { MEMORY_PER_BYTE_MAX } from "../../../../lib/protocol/mod.ts";
import type { HeapGrowth } from "./heap_growth.ts";

/** Number of arrays to test, those that need the most memory per byte first. Testing all arrays takes ten seconds. */
const ARRAYS = 10;

test("no message takes far more memory than its frame", async () => {
  const command = [process.execPath, join(import.meta.dir, "heap_growth.ts"), String(process.env["ARRAYS"] ?? ARRAYS)];
  const child = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
  const [text, code] = await Promise.all([new Response(child.stdout).text(), child.exited]);
  expect(code).toBe(0);
  const measured = JSON.parse(text) as readonly HeapGrowth[];
  expect(measured.length).toBeGreaterThanOrEqual(ARRAYS);
  // Without the limit, the first array would need too much memory. This shows that the test covers the limit.
  expect(measured[0]!.estimate).toBeGreaterThan(MEMORY_PER_BYTE_MAX);
  expect(measured.filter(({ grownBytes, bytesMax }) => grownBytes >= bytesMax)).toEqual([]);
}, 60_000);
