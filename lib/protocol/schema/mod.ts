/** Entry point of `schema`: declares Kafka messages. One declaration yields the TypeScript type and the codecs of all versions. */
export { advertisedVersions, type AnyApi, type Api, api, isFlexible, isServed } from "./api.ts";
export { bytesMin, elementMemory, type Layout, layoutOf, presentSlots, type Shape, type Slot, taggedSlots } from "./layout.ts";
export { type Codec, type Declaration, decode, decodePart, type Draft, encode, type Infer, type Message, message } from "./message.ts";
export type { Fields, ReadStruct, Type, WrittenStruct } from "./types.ts";
export {
  anyInt64,
  array,
  between,
  bool,
  bytes,
  explanation,
  float64,
  int16,
  int32,
  int64,
  int8,
  nullable,
  optional,
  records,
  since,
  string,
  struct,
  tagged,
  uint16,
  until,
  uuid,
} from "./types.ts";
