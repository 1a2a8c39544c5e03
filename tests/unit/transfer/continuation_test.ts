import { expect, test } from "bun:test";
import { encodeBatch } from "../../../lib/protocol/mod.ts";
import { differingKeyIn } from "../../../lib/transfer/copy/continuation.ts";
import type { Log } from "../../../lib/transfer/mod.ts";

/** Each word is one offset: `a1` gives the key `a` a value, `a` is its tombstone, and `-` was compacted. */
function logOf(text: string): Log {
  const words = text.split(" ");
  const batches = words.flatMap(([key, value], baseOffset) => {
    const record = { key: Buffer.from(key!), value: value === undefined ? null : Buffer.from(value), timestamp: 1 };
    return key === "-" ? [] : [encodeBatch({ baseOffset, records: [record] })];
  });
  return { startOffset: 0, endOffset: words.length, chunksFrom: () => batches };
}

test.each([
  ["a1 b1 a2 c1 d1", "- b1 a2 c1 d1", null],
  ["- b1 a2 c1 d1", "a1 b1 a2 c1 d1", null],
  ["a1 b1 c1", "- - c1 a2 b", null],
  ["a1 a b1", "- - b1", null],
  ["- - b1", "a1 a b1", null],
  ["b1 a1 - c1 d1", "b1 - - c1 d1", 1],
  ["a1 b1 c1 d1", "a1 b2 c1 d1", 1],
  ["a1 - c1 d1", "- a1 c1 d1", 1],
  ["a1 - c1 d1", "a1 b1 c1 d1", 1],
])("differingKeyIn() compares the copy %s with %s", async (copy, original, offset) => {
  for (const keysMax of [1, 100]) expect(await differingKeyIn(logOf(copy), logOf(original), keysMax)).toBe(offset);
});
