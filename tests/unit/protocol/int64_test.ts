/** Checks that every 64-bit field of every message keeps its exact value or rejects it, and never rounds. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import * as protocol from "../../../lib/protocol/mod.ts";
import {
  addInt64,
  decode,
  DecodeError,
  encode,
  EncodeError,
  type Int64,
  INT64_MAX,
  INT64_MIN,
  int64FromJson,
  int64ToJson,
  type Layout,
  layoutOf,
  type Message,
  parseInt64,
  Reader,
  type Shape,
  subtractInt64,
  toInt64,
  Writer,
} from "../../../lib/protocol/mod.ts";

const VALUES: readonly Int64[] = [
  -1,
  0,
  Number.MAX_SAFE_INTEGER,
  2n ** 53n + 1n,
  -(2n ** 53n) - 1n,
  1_767_225_600_000_000_001n,
  INT64_MAX,
  INT64_MIN,
];

type Path = readonly (string | 0)[];

/** Returns the path and type of every 64-bit field in a message layout. */
function* int64Fields(layout: Layout, above: Path = []): Iterable<{ readonly path: Path; readonly kind: "int64" | "anyInt64" }> {
  for (const { name, shape, present } of layout.slots) if (present) yield* within(shape, [...above, name]);
}
function* within(shape: Shape, path: Path): ReturnType<typeof int64Fields> {
  if (shape.kind === "int64" || shape.kind === "anyInt64") yield { path, kind: shape.kind };
  if (shape.kind === "struct") yield* int64Fields(shape.layout, path);
  if (shape.kind === "array") yield* within(shape.of, [...path, 0]);
}

/** Returns the smallest value of a layout that contains the field at `path`, set to `value`. */
function withField(layout: Layout, [name, ...rest]: Path, value: Int64): Record<string, unknown> {
  return Object.fromEntries(layout.slots.map((slot) => [slot.name, slot.name === name ? inside(slot.shape, rest, value) : slot.fallback]));
}
function inside(shape: Shape, path: Path, value: Int64): unknown {
  if (shape.kind === "struct") return withField(shape.layout, path, value);
  return shape.kind === "array" ? [inside(shape.of, path.slice(1), value)] : value;
}
const valueAt = (from: unknown, path: Path): unknown => path.reduce((at, name) => (at as Record<string, unknown>)[name], from);

const messages = Object.values(protocol as Readonly<Record<string, unknown>>).filter((value): value is Message<unknown> =>
  typeof value === "object" && value !== null && "codec" in value
);

describe("64-bit fields of messages", () => {
  test("are checked in all messages", () => {
    expect(messages.length).toBeGreaterThan(70);
  });
  for (const message of messages) {
    for (let version = message.minVersion; version <= message.maxVersion; version++) {
      const layout = layoutOf(message, version);
      const fields = [...int64Fields(layout)];
      if (fields.length === 0) continue;
      test(`${message.name} v${version} keeps or rejects each value`, () => {
        for (const { path, kind } of fields) {
          for (const value of VALUES) {
            const writer = new Writer();
            const write = () => encode(message, version, withField(layout, path, value), writer);
            if (kind === "anyInt64" || typeof value === "number") {
              write();
              expect(valueAt(decode(message, version, new Reader(writer.finishJoined())), path)).toBe(value);
            } else expect(write).toThrow(EncodeError);
          }
        }
      });
    }
  }
  test("that must fit a number are rejected with the field's name if the received value is larger", () => {
    const bytes = new Writer();
    encode(
      protocol.ListOffsets.response,
      1,
      { topics: [{ name: "t", partitions: [{ partitionIndex: 0, errorCode: 0, offset: 7 }] }] },
      bytes,
    );
    const reply = bytes.finishJoined();
    reply.set([0, 0x20, 0, 0, 0, 0, 0, 1], reply.length - 8);
    expect(() => decode(protocol.ListOffsets.response, 1, new Reader(reply))).toThrow(DecodeError);
    expect(() => decode(protocol.ListOffsets.response, 1, new Reader(reply))).toThrow(
      "topics[].partitions[].offset is 9007199254740993, and this field supports integers up to ±(2^53 - 1)",
    );
  });
});

describe("Int64", () => {
  const int64 = fc.oneof(
    fc.bigInt({ min: INT64_MIN, max: INT64_MAX }),
    fc.bigInt({ min: -(2n ** 54n), max: 2n ** 54n }),
    fc.constantFrom(INT64_MIN, INT64_MAX, 0n),
  );
  test("addInt64() and subtractInt64() are exact and wrap around at 64 bits", () => {
    fc.assert(fc.property(int64, int64, (a, b) => {
      expect(addInt64(toInt64(a), toInt64(b))).toBe(toInt64(BigInt.asIntN(64, a + b)));
      expect(subtractInt64(toInt64(a), toInt64(b))).toBe(toInt64(BigInt.asIntN(64, a - b)));
    }));
  });
  test("parseInt64() and the JSON functions restore the original value", () => {
    fc.assert(fc.property(int64, (value) => {
      expect(parseInt64(String(value))).toBe(toInt64(value));
      expect(int64FromJson(JSON.parse(JSON.stringify(int64ToJson(toInt64(value)))) as string | number)).toBe(toInt64(value));
    }));
  });
  test("parseInt64() rejects text that is not a 64-bit integer", () => {
    for (const text of ["", "1.5", "1e3", "0x1", "9223372036854775808", "-9223372036854775809", " 1"]) expect(parseInt64(text)).toBeNull();
  });
});
