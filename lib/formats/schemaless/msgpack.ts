/** Converts MessagePack to JSON. Source: https://github.com/msgpack/msgpack/blob/master/spec.md */
import { Decoder, decodeTimestampToTimeSpec, EXT_TIMESTAMP } from "@msgpack/msgpack";
import { checkDepth, checkValueCount, isoTime, keyJson, scalarJson, withItem } from "./scalars.ts";

export function msgpackJson(bytes: Uint8Array): string {
  const decoder = new Decoder({
    useBigInt64: true,
    // With their quotes, numeric keys also keep their order.
    mapKeyConverter: (key) => keyJson(jsonOf(key, 0)),
    extensionCodec: { tryToEncode: () => null, decode: extensionOf },
  });
  // The library allocates an array at its declared length, and has no option that limits the sum of these lengths.
  let declared = 0;
  for (const [method, valuesPerItem] of [["pushArrayState", 1], ["pushMapState", 2]] as const) {
    const begin = decoder[method].bind(decoder);
    decoder[method] = (size: number) => {
      declared += valuesPerItem * size;
      if (declared > bytes.length) throw new RangeError("a list or map is longer than the data");
      checkValueCount(declared);
      begin(size);
    };
  }
  return jsonOf(decoder.decode(bytes), 0);
}

function extensionOf(data: Uint8Array, type: number): unknown {
  const time = type === EXT_TIMESTAMP ? decodeTimestampToTimeSpec(data) : null;
  return (time && isoTime(time.sec, time.nsec)) ?? { '"extension"': type, '"data"': data };
}

function jsonOf(value: unknown, depth: number): string {
  checkDepth(depth);
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return scalarJson(value);
  if (Array.isArray(value)) return `[${value.map((item) => jsonOf(item, depth + 1)).reduce(withItem, "")}]`;
  return `{${Object.entries(value).map(([key, item]) => `${key}:${jsonOf(item, depth + 1)}`).reduce(withItem, "")}}`;
}
