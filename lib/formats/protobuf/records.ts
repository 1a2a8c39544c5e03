/** Converts between records in Confluent's wire format and Protobuf's JSON mapping. A record starts with the indexes of its message type. */

import { type DescFile, type DescMessage, fromBinary, fromJson, type Registry, toBinary, toJsonString } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { InvalidPayload } from "../format.ts";
import { parseJson } from "../json_text.ts";
import { explained, recordBudget } from "./limits.ts";
import { RecordCost, shapeOf, UnexpectedGroup, withLengths } from "./record_cost.ts";

/** The cost of throwing an error. */
const ERROR_STEPS = 500;

/** Returns the file whose messages the indexes count. A file that has nothing but one public import stands for the imported file. */
export function recordFile(file: DescFile): DescFile {
  const isWrapper = file.messages.length + file.enums.length === 0 && file.dependencies.length === 1;
  return isWrapper && file.proto.publicDependency.length === 1 ? file.dependencies[0]! : file;
}

export function decodeRecord(file: DescFile, registry: Registry, payload: Uint8Array): string {
  const reader = new BinaryReader(payload);
  const candidates = explained(InvalidPayload, "the record does not start with valid message indexes", () => readTypes(file, reader));
  let bytes = payload.subarray(reader.pos);
  const type = chooseType(candidates, registry, bytes);
  return explained(InvalidPayload, `the record is not a valid ${type.typeName}`, () => {
    const spend = recordBudget();
    spend(bytes.length / 2);
    const cost = new RecordCost(registry, spend);
    try {
      cost.binary(type, [bytes]);
    } catch (error) {
      if (!(error instanceof UnexpectedGroup)) throw error;
      // The text of a descriptor declares each group as a message.
      bytes = withLengths(shapeOf(type).byNumber, bytes, spend);
      cost.binary(type, [bytes]);
    }
    return toJsonString(type, fromBinary(type, bytes), { registry, useProtoFieldName: true, alwaysEmitImplicit: true });
  });
}

export function encodeRecord(file: DescFile, registry: Registry, json: string, messageName: string | undefined): Uint8Array {
  const type = findType(file, messageName);
  const indexes: number[] = [];
  for (let inner: DescMessage | undefined = type; inner; inner = inner.parent) {
    indexes.unshift((inner.parent?.proto.nestedType ?? file.proto.messageType).indexOf(inner.proto));
  }
  const writer = new BinaryWriter();
  for (const number of indexes.join() === "0" ? [0] : [indexes.length, ...indexes]) writer.sint32(number);
  return explained(InvalidPayload, `the JSON is not a valid ${type.typeName}`, () => {
    const spend = recordBudget();
    spend(json.length * 0.9);
    const value = new RecordCost(registry, spend).json(parseJson(json, InvalidPayload), { name: type.name, message: type });
    return writer.raw(toBinary(type, fromJson(type, value, { registry }))).finish();
  });
}

/** The types that the indexes of a record can mean. Python and Go count map entries, JavaScript does not, and Java counts declared ones. */
interface Candidates {
  readonly all: readonly DescMessage[];
  /** The type that Java's deserializer would use. An index that names a map entry counts as in JavaScript. */
  readonly usual: DescMessage | undefined;
}

function readTypes(file: DescFile, reader: BinaryReader): Candidates {
  const count = reader.sint32();
  if (count < 0) throw new Error("their count is negative");
  let index = count === 0 ? 0 : reader.sint32();
  let usual = count === 0 ? findType(file, undefined) : file.messages[index];
  let all = usual ? [usual] : [];
  for (let level = 1; level < count && all.length > 0; level++) {
    index = reader.sint32();
    const wanted = usual?.proto.nestedType[index];
    usual = usual?.nestedMessages.find(({ proto }) => proto === wanted) ?? usual?.nestedMessages[index];
    // A stored text with `map<>` does not show how many entries came before a message in the producer's file.
    all = all.flatMap(({ nestedMessages, proto }) => {
      const entryCount = proto.nestedType.length - nestedMessages.length;
      return nestedMessages.filter((_, position) => position <= index && index <= position + entryCount);
    });
  }
  if (all.length === 0) throw new Error(`the schema has no message with the index ${index}`);
  return { all, usual };
}

/** Returns the usual type, unless only another one has all fields of the record. */
function chooseType({ all, usual }: Candidates, registry: Registry, bytes: Uint8Array): DescMessage {
  if (all.length === 1) return all[0]!;
  const spend = recordBudget();
  const fits = (type: DescMessage) => {
    const cost = new RecordCost(registry, spend);
    try {
      cost.binary(type, [bytes]);
      return !cost.hasUnknownFields;
    } catch (error) {
      if (error instanceof InvalidPayload) throw error;
      spend(ERROR_STEPS);
      return false;
    }
  };
  if (usual && fits(usual)) return usual;
  const fitting = all.filter((type) => type !== usual && fits(type));
  const [first, second] = fitting.length > 0 ? fitting : usual ? [usual] : all;
  if (!second) return first!;
  const advice = "in the producer's file, declare nested messages before the map fields";
  throw new InvalidPayload(`the record can be a ${first!.typeName} or a ${second.typeName}, as clients count maps differently: ${advice}`);
}

function findType(file: DescFile, name: string | undefined): DescMessage {
  if (!file.messages[0]) throw new InvalidPayload("the schema declares no message: use another schema");
  if (name === undefined) return file.messages[0];
  const types = [...nestedTypes(file)].filter((type) => type.kind === "message");
  const type = types.find(({ typeName }) => typeName === name.replace(/^\./, "") || typeName === `${file.proto.package}.${name}`);
  if (type) return type;
  const names = types.slice(0, 10).map(({ typeName }) => typeName).join(", ");
  throw new InvalidPayload(`the schema has no message "${name.slice(0, 100)}": use one such as ${names}`);
}
