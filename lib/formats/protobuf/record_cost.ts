/**
 * Checks a record before the library converts it. The library has no limit of its own: it creates all fields of each message, so two bytes can
 * cost thousands of steps. It also ignores wire types and the ends of nested messages.
 */

import {
  type DescEnum,
  type DescExtension,
  type DescField,
  type DescMessage,
  type JsonValue,
  type Registry,
  ScalarType,
} from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { isWrapperDesc } from "@bufbuild/protobuf/wkt";
import { isJsonObject, type Json, LosslessNumber, member } from "../json_text.ts";
import type { Spend } from "./limits.ts";

const DEPTH_MAX = 100;
const ANY = "google.protobuf.Any";
const { STRING, BYTES, INT64, UINT64, SINT64, FIXED64, SFIXED64, DOUBLE, FIXED32, SFIXED32, FLOAT } = ScalarType;
const LONGS: readonly unknown[] = [INT64, UINT64, SINT64, FIXED64, SFIXED64];

/** A field, or the key or value of a map. */
interface Slot {
  readonly name: string;
  readonly kind?: "field" | "extension";
  readonly proto?: DescField["proto"];
  readonly fieldKind?: DescField["fieldKind"];
  readonly scalar?: ScalarType | undefined;
  readonly enum?: DescEnum | undefined;
  readonly message?: DescMessage | undefined;
  readonly mapKey?: ScalarType;
  readonly delimitedEncoding?: boolean;
}

interface Shape {
  /** The cost of an empty message. */
  readonly steps: number;
  readonly byNumber: ReadonlyMap<number, Slot>;
  readonly byName: ReadonlyMap<string, DescField | DescExtension>;
}

/** A field with a message type was written as a group. */
export class UnexpectedGroup extends Error {}

const shapes = new WeakMap<DescMessage, Shape>();
const enumSteps = new WeakMap<DescEnum, number>();

export function shapeOf(type: DescMessage): Shape {
  if (!shapes.has(type)) {
    const { fields } = type;
    const text = fields.reduce((sum, field) => sum + field.name.length + (field.enum?.values[0]?.name.length ?? 0), 0);
    const defaults = fields.reduce((sum, field) => sum + field.proto.defaultValue.length, 0);
    shapes.set(type, {
      // Objects with many properties are slower.
      steps: 10 + fields.length * (fields.length > 60 ? 6 : 1.5) + text / 16 + defaults / 2,
      byNumber: new Map(fields.map((field) => [field.number, field])),
      byName: new Map(fields.flatMap((field) => [[field.name, field], [field.jsonName, field]])),
    });
  }
  return shapes.get(type)!;
}

/** Returns the cost of one value. The library searches the constants of an enum one by one, and parses the default of an extension each time. */
export function fieldSteps({ enum: type, scalar, kind, proto }: Slot): number {
  if (!type) return (LONGS.includes(scalar) || scalar === BYTES ? 15 : 7) + (kind === "extension" ? 2 * proto!.defaultValue.length : 0);
  if (!enumSteps.has(type)) {
    enumSteps.set(
      type,
      7 + type.values.length / 4 + Math.max(...type.values.map(({ jsonName }) => jsonName.length)) / 16,
    );
  }
  return enumSteps.get(type)!;
}

export class RecordCost {
  /** Whether `binary` has seen a field that its message does not declare. */
  hasUnknownFields = false;
  readonly #registry: Registry;
  readonly #spend: Spend;

  constructor(registry: Registry, spend: Spend) {
    [this.#registry, this.#spend] = [registry, spend];
  }

  /** @param parts the occurrences of one message, which the library merges. */
  binary(type: DescMessage, parts: readonly Uint8Array[], depth = 0): void {
    const { steps, byNumber } = shapeOf(type);
    this.#spend(steps * Math.max(1, parts.length));
    let [tags, extensions] = [0, 0];
    const values = this.#fields(parts, depth, (number) => {
      tags++;
      const field = byNumber.get(number);
      const extension = field ? undefined : this.#registry.getExtensionFor(type, number);
      if (extension) extensions++;
      else if (!field) this.hasUnknownFields = true;
      return field ?? extension;
    });
    this.#spend(extensions * (150 + tags));
    if (type.typeName !== ANY) return;
    if (
      type.file.proto.syntax !== "proto3" ||
      type.fields.map(({ name, scalar, fieldKind }) => name + scalar + fieldKind).join() !== `type_url${STRING}scalar,value${BYTES}scalar`
    ) {
      throw new Error(`the schema changes ${ANY}`);
    }
    const [url, value] = type.fields.map((field) => values.get(field)?.at(-1));
    const packed = this.#packedType(new TextDecoder().decode(url));
    if (packed) this.binary(packed, value ? [value] : [], depth + 1);
  }

  /** Returns a value as the library needs it: with 64-bit integers as strings, and other numbers as numbers. */
  json(value: Json, slot: Slot): JsonValue {
    const { name, message } = slot;
    const item = { name, message, scalar: slot.scalar, enum: slot.enum };
    this.#spend(fieldSteps(slot) + (message ? shapeOf(message).steps : 0));
    if (Array.isArray(value)) return value.map((inner) => this.json(inner, item));
    if (!isJsonObject(value)) {
      return this.#scalar(value, name, message && isWrapperDesc(message) ? message.fields[0].scalar : slot.scalar, message);
    }
    const url = member(value, "@type");
    const packed = message?.typeName === ANY && typeof url === "string" ? this.#packedType(url) : undefined;
    const type = packed ?? message;
    const entries = Object.entries(value);
    this.#spend(20 * entries.length + (packed ? 100 + shapeOf(packed).steps : 0));
    const slotOf = (key: string): Slot => {
      if (slot.fieldKind === "map") this.#scalar(key, name, slot.mapKey);
      if (slot.fieldKind === "map" || !type) return item;
      // Struct and Value have any keys. In an Any, "value" holds the JSON of a standard type.
      if (
        /^google\.protobuf\.(?:Struct|Value)$/.test(type.typeName) || (packed?.typeName.startsWith("google.protobuf.") && key === "value")
      ) {
        return { name, message: type };
      }
      if (key.startsWith("[")) this.#spend(150 + entries.length);
      return shapeOf(type).byName.get(key) ?? this.#registry.getExtension(key.slice(1, -1)) ?? { name };
    };
    return Object.fromEntries(entries.map(([key, inner]) => [key, this.json(inner, slotOf(key))]));
  }

  #scalar(value: Exclude<Json, object> | LosslessNumber, name: string, type: ScalarType | undefined, message?: DescMessage): JsonValue {
    if (value === null || typeof value === "boolean") return value;
    const text = value instanceof LosslessNumber ? value.value : String(value);
    if (message?.typeName === "google.protobuf.FieldMask") this.#spend(10 * text.length);
    if (!LONGS.includes(type)) return typeof value === "string" ? value : Number(text);
    if (text.length > 100) throw new Error(`the value of ${name} is not a 64-bit integer`);
    return text.replace(/\.0+$/, "");
  }

  #packedType(url: string): DescMessage | undefined {
    return this.#registry.getMessage(url.slice(url.lastIndexOf("/") + 1));
  }

  /** Checks all fields of a message or map entry. Returns the values of those that are not numbers. */
  #fields(parts: readonly Uint8Array[], depth: number, slotOf: (number: number) => Slot | undefined): Map<Slot, Uint8Array[]> {
    if (depth >= DEPTH_MAX) throw new Error(`messages are nested more than ${DEPTH_MAX} levels deep`);
    const values = new Map<Slot, Uint8Array[]>();
    for (const part of parts) {
      this.#spend(10 + (parts.length - 1) * part.length);
      for (const reader = new BinaryReader(part); reader.pos < reader.len;) {
        const [number, wireType] = reader.tag();
        const slot = slotOf(number);
        const expected = slot ? wireTypeOf(slot) : wireType;
        const bytes = wireType === WireType.LengthDelimited ? reader.bytes() : reader.skip(wireType, number);
        const isNumber = expected !== WireType.LengthDelimited && expected !== WireType.StartGroup;
        this.#spend((slot ? fieldSteps(slot) : 7) + bytes.length * (wireType === WireType.StartGroup ? 2 : slot?.message ? 0 : 0.4));
        if (!slot) continue;
        if (isNumber && wireType === WireType.LengthDelimited && slot.fieldKind === "list") {
          for (const packed = new BinaryReader(bytes); packed.pos < packed.len; packed.skip(expected)) this.#spend(fieldSteps(slot));
        } else if (wireType !== expected) {
          const Failure = wireType === WireType.StartGroup && slot.message ? UnexpectedGroup : Error;
          throw new Failure(`the field ${slot.name} has wire type ${wireType} instead of ${expected}`);
        }
        if (isNumber) continue;
        if (!values.has(slot)) values.set(slot, []);
        values.get(slot)!.push(wireType === WireType.StartGroup ? withoutEndTag(bytes, number) : bytes);
      }
    }
    for (const [{ name, fieldKind, message, mapKey, scalar, enum: constants }, items] of values) {
      if (fieldKind === "map") {
        const entry: Slot[] = [{ name, scalar: mapKey }, { name, scalar, message, enum: constants }];
        this.#spend(items.length * (fieldSteps(entry[1]!) + (message ? shapeOf(message).steps : 0)));
        for (const item of items) this.#fields([item], depth, (number) => entry[number - 1]);
      } else if (message && fieldKind === "list") items.forEach((item) => this.binary(message, [item], depth + 1));
      else if (message) this.binary(message, items, depth + 1);
    }
    return values;
  }
}

/** Returns a message in which the unexpected groups have a length instead. */
export function withLengths(fields: Shape["byNumber"], bytes: Uint8Array, spend: Spend, depth = 0): Uint8Array {
  if (depth >= DEPTH_MAX) throw new Error(`messages are nested more than ${DEPTH_MAX} levels deep`);
  spend(50 + 2 * bytes.length);
  const writer = new BinaryWriter();
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    spend(10);
    const [number, wireType] = reader.tag();
    const slot = fields.get(number);
    const isGroup = wireType === WireType.StartGroup;
    if (!slot?.message || slot.delimitedEncoding || (!isGroup && wireType !== WireType.LengthDelimited)) {
      writer.tag(number, wireType).raw(reader.skip(wireType, number));
      continue;
    }
    const inner = slot.fieldKind === "map" ? new Map([[2, { name: slot.name, message: slot.message }]]) : shapeOf(slot.message).byNumber;
    const content = isGroup ? withoutEndTag(reader.skip(wireType, number), number) : reader.bytes();
    writer.tag(number, WireType.LengthDelimited).bytes(withLengths(inner, content, spend, depth + 1));
  }
  return writer.finish();
}

function withoutEndTag(group: Uint8Array, number: number): Uint8Array {
  return group.subarray(0, -Math.ceil((35 - Math.clz32(number)) / 7));
}

function wireTypeOf({ delimitedEncoding, fieldKind, message, scalar }: Slot): WireType {
  if (delimitedEncoding) return WireType.StartGroup;
  if (message || fieldKind === "map" || scalar === STRING || scalar === BYTES) return WireType.LengthDelimited;
  if (scalar === DOUBLE || scalar === FIXED64 || scalar === SFIXED64) return WireType.Bit64;
  return scalar === FLOAT || scalar === FIXED32 || scalar === SFIXED32 ? WireType.Bit32 : WireType.Varint;
}
