/** Converts between records in Confluent's wire format and Protobuf's JSON mapping. A record starts with the indexes of its message type. */

import { type DescFile, type DescMessage, fromBinary, fromJson, type Registry, toBinary, toJsonString } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { InvalidPayload } from "../format.ts";
import { parseJson } from "../json_text.ts";
import { explained, recordBudget } from "./limits.ts";
import { RecordCost, shapeOf, UnexpectedGroup, withLengths } from "./record_cost.ts";

/** Returns the file whose messages the indexes count. A file that has nothing but one public import stands for the imported file. */
export function recordFile(file: DescFile): DescFile {
  const isWrapper = file.messages.length + file.enums.length === 0 && file.dependencies.length === 1;
  return isWrapper && file.proto.publicDependency.length === 1 ? file.dependencies[0]! : file;
}

export function decodeRecord(file: DescFile, registry: Registry, payload: Uint8Array): string {
  const reader = new BinaryReader(payload);
  const type = explained(InvalidPayload, "the record does not start with valid message indexes", () => readType(file, reader));
  return explained(InvalidPayload, `the record is not a valid ${type.typeName}`, () => {
    let bytes = payload.subarray(reader.pos);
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

function readType(file: DescFile, reader: BinaryReader): DescMessage {
  const count = reader.sint32();
  if (count < 0) throw new Error("their count is negative");
  let type: DescMessage | undefined;
  for (let level = 0; level < count; level++) {
    const index = reader.sint32();
    const messages: DescMessage[] = type?.nestedMessages ?? file.messages;
    const wanted = (type?.proto.nestedType ?? file.proto.messageType)[index];
    // A map entry is never a record, so its index comes from a client that does not count map entries.
    type = messages.find(({ proto }) => proto === wanted) ?? messages[index];
    if (!type) throw new Error(`the schema has no message with the index ${index}`);
  }
  return type ?? findType(file, undefined);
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
