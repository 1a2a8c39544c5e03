/** Generates messages from their schema, with boundary values, and records the positions of lengths and counts in the encoded bytes. */
import { type AnyMessage, encode, type Layout, layoutOf, type Shape, Writer } from "./protocol.ts";
import type { Draws } from "../../../lib/sim/random.ts";
import { INT64_MAX, INT64_MIN } from "../../../lib/protocol/mod.ts";
import { spliced } from "./mutate.ts";

/** Position of a length, a count or a number of tags. */
export interface LengthField {
  readonly at: number;
  readonly kind: "int16" | "int32" | "uvarint";
}

/** A writer that records the positions of lengths and counts. After a tagged field, the positions may be slightly wrong. */
class RecordingWriter extends Writer {
  lengthFields: LengthField[] = [];
  override uvarint(value: number): void {
    this.lengthFields.push({ at: this.byteLength, kind: "uvarint" });
    super.uvarint(value);
  }
  override count(value: number): void {
    this.lengthFields.push({ at: this.byteLength, kind: "int32" });
    super.count(value);
  }
  override compactCount(value: number): void {
    this.lengthFields.push({ at: this.byteLength, kind: "uvarint" });
    super.compactCount(value);
  }
  override string(value: string): void {
    this.lengthFields.push({ at: this.byteLength, kind: "int16" });
    super.string(value);
  }
  override compactString(value: string): void {
    this.lengthFields.push({ at: this.byteLength, kind: "uvarint" });
    super.compactString(value);
  }
  override bytes(value: Uint8Array): void {
    this.lengthFields.push({ at: this.byteLength, kind: "int32" });
    super.bytes(value);
  }
  override records(value: Uint8Array): void {
    this.lengthFields.push({ at: this.byteLength, kind: "int32" });
    super.records(value);
  }
}

export interface Encoded {
  readonly bytes: Uint8Array;
  readonly lengthFields: readonly LengthField[];
}

/** Values for specific targets. Returning null means any value. */
export interface ValueSource {
  text(draws: Draws): string;
  records(draws: Draws): Uint8Array;
  int32(draws: Draws, name: string): number | null;
}

/** Layouts by message and version. Computing one takes longer than checking an input. */
const layouts = new Map<string, Layout>();
const writer = new RecordingWriter();

export function encodedMessage(message: AnyMessage, version: number, draws: Draws, values: ValueSource | null = null): Encoded {
  const name = `${message.name} v${version}`;
  let layout = layouts.get(name);
  if (layout === undefined) layouts.set(name, layout = layoutOf(message, version));
  writer.lengthFields = [];
  encode(message, version, structOf(layout, { draws, values }, 0), writer);
  return { bytes: writer.finishJoined().slice(), lengthFields: writer.lengthFields };
}

const UVARINTS = [0, 1, 2, 3, 127, 128, 16_384, 1_000_001, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1];
const INT16S = [0, 1, -1, -2, 255, 32_767, -32_768];
const INT32S = [0, 1, 2, -1, -2, 65_536, 1_000_000, 1_000_001, 2 ** 31 - 1, -(2 ** 31)];

/** Replaces one length or count by another number. */
export function withOtherLength({ bytes, lengthFields }: Encoded, draws: Draws): Uint8Array {
  if (lengthFields.length === 0) return bytes;
  const { at, kind } = draws.pick(lengthFields);
  if (at >= bytes.length) return bytes;
  switch (kind) {
    case "int16": {
      const current = (bytes[at]! << 24 >> 16) | (bytes[at + 1] ?? 0);
      return spliced(
        bytes,
        at,
        Math.min(2, bytes.length - at),
        int16(draws.chance(0.3) ? current + draws.pick([-1, 1]) : draws.pick(INT16S)),
      );
    }
    case "int32": {
      const current = new DataView(bytes.buffer, bytes.byteOffset).getUint8(Math.min(at + 3, bytes.length - 1));
      return spliced(
        bytes,
        at,
        Math.min(4, bytes.length - at),
        int32(draws.chance(0.3) ? current + draws.pick([-1, 1]) : draws.pick(INT32S)),
      );
    }
    case "uvarint": {
      let size = 1;
      while (size < 5 && bytes[at + size - 1]! > 0x7f) size++;
      const current = bytes[at]! & 0x7f;
      const replacement = draws.chance(0.1)
        ? Uint8Array.of(current | 0x80, 0x80, 0)
        : uvarint(draws.chance(0.3) ? Math.max(0, current + draws.pick([-1, 1])) : draws.pick(UVARINTS));
      return spliced(bytes, at, Math.min(size, bytes.length - at), replacement);
    }
  }
}

const int16 = (value: number): Uint8Array => Uint8Array.of(value >> 8, value);
const int32 = (value: number): Uint8Array => Uint8Array.of(value >> 24, value >> 16, value >> 8, value);

function uvarint(value: number): Uint8Array {
  const bytes: number[] = [];
  for (; value > 0x7f; value = Math.floor(value / 128)) bytes.push((value & 0x7f) | 0x80);
  return Uint8Array.from([...bytes, value]);
}

interface Source {
  readonly draws: Draws;
  readonly values: ValueSource | null;
}

function structOf(layout: Layout, source: Source, depth: number): Record<string, unknown> {
  const value: Record<string, unknown> = {};
  for (const { name, present, shape, fallback, tag } of layout.slots) {
    // Give most tagged fields their default value, which is not encoded.
    const isDefault = !present || tag !== null && source.draws.chance(0.5);
    value[name] = isDefault ? fallback : valueOf(shape, name, source, depth);
  }
  return value;
}

const TEXTS = ["", "a", "orders", "__consumer_offsets", "ü", "\u0000", "👋", "x".repeat(200), "ö".repeat(130), "\uFEFF", "."];

function valueOf(shape: Shape, name: string, source: Source, depth: number): unknown {
  const { draws, values } = source;
  if (shape.nullable && draws.chance(0.2)) return null;
  switch (shape.kind) {
    case "struct":
      return structOf(shape.layout, source, depth);
    case "array": {
      const count = draws.chance(0.02) ? 40 : draws.below(depth < 2 ? 4 : 2);
      return Array.from({ length: count }, () => valueOf(shape.of, name, source, depth + 1));
    }
    case "bool":
      return draws.chance(0.5);
    case "int8":
      return draws.pick([0, 1, 2, -1, 127, -128]);
    case "int16":
      return draws.pick(INT16S);
    case "uint16":
      return draws.pick([0, 1, 9092, 65_535]);
    case "int32":
      return values?.int32(draws, name) ?? draws.pick(INT32S);
    case "int64":
      return draws.pick([0, 1, -1, -2, 2 ** 31, 2 ** 32, -(2 ** 32), Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER]);
    case "anyInt64":
      return draws.pick([0, 1, -1, -2, 2 ** 32, Number.MAX_SAFE_INTEGER, 2n ** 53n, INT64_MAX, INT64_MIN]);
    case "float64":
      return draws.pick([0, 0.5, -1, 1e300, Number.MAX_SAFE_INTEGER]);
    case "uuid":
      return Buffer.from(draws.chance(0.3) ? new Uint8Array(16) : draws.bytes(16)).toString("base64url");
    case "string":
      // Long texts in message fields for humans are shortened when encoded.
      if (values !== null && draws.chance(0.8)) return values.text(draws);
      return draws.chance(0.01) ? "z".repeat(32_767) : draws.pick(TEXTS);
    case "bytes":
      return draws.bytes(draws.chance(0.05) ? 3_000 : draws.below(10));
    case "records":
      if (values !== null) return values.records(draws);
      return draws.bytes(draws.chance(0.05) ? 3_000 : draws.below(30));
  }
}
