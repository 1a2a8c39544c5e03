/** Protobuf schemas and records. See docs/internals/protobuf.md. */

import { toBinary } from "@bufbuild/protobuf";
import { base64Encode } from "@bufbuild/protobuf/wire";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import {
  type Incompatibility,
  InvalidSchema,
  type ParsedSchema,
  type ParseSchema,
  SCHEMA_LENGTH_MAX,
  type SchemaNames,
  type SchemaSource,
} from "../format.ts";
import { problemsReading } from "./compatibility.ts";
import { readTree } from "./from_descriptor.ts";
import { schemaBudget } from "./limits.ts";
import { link, type Linked } from "./link.ts";
import { normalize, withoutExtensions } from "./normalize.ts";
import { Parser } from "./parse.ts";
import { printFile } from "./print.ts";
import { decodeRecord, encodeRecord, recordFile } from "./records.ts";
import type { ProtoFile } from "./tree.ts";

export const parseProtobuf: ParseSchema = (source) => new ProtobufSchema(source);

class ProtobufSchema implements ParsedSchema {
  readonly canonical: string;
  readonly #references: SchemaSource["references"];
  readonly #tree: ProtoFile;
  readonly #linked: Linked;

  constructor(source: SchemaSource) {
    this.#references = source.references;
    this.#checkLength(source.text);
    this.canonical = printFile(readTree(source.text, schemaBudget()));
    [this.#tree, this.#linked] = this.#load(this.canonical);
  }

  normalized(): string {
    const text = printFile(normalize(this.#tree, this.#linked.symbols));
    this.#load(text);
    return text;
  }

  defects(): readonly string[] {
    return this.canonical === "" ? ["the schema is empty: declare a message"] : this.#linked.defects;
  }

  formatted(format: string): string | undefined {
    if (format === "ignore_extensions") return printFile({ ...this.#tree, body: withoutExtensions(this.#tree.body) });
    return format === "serialized" ? base64Encode(toBinary(FileDescriptorProtoSchema, this.#linked.file.proto)) : undefined;
  }

  problemsReading(writer: this, names: SchemaNames): readonly Incompatibility[] {
    return problemsReading(this.#linked.file, writer.#linked.file, names);
  }

  decode(payload: Uint8Array): string {
    return decodeRecord(recordFile(this.#linked.file), this.#linked.registry, payload);
  }

  encode(json: string, messageName?: string): Uint8Array {
    return encodeRecord(recordFile(this.#linked.file), this.#linked.registry, json, messageName);
  }

  /** Applies all limits to a printed text, so that the registry can load every text that it stores. */
  #load(text: string): [ProtoFile, Linked] {
    this.#checkLength(text);
    const spend = schemaBudget();
    const tree = new Parser(text, spend).file();
    return [tree, link(tree, this.#references, spend)];
  }

  #checkLength(text: string): void {
    if ([...this.#references.values()].reduce((sum, { length }) => sum + length, text.length) <= SCHEMA_LENGTH_MAX) return;
    throw new InvalidSchema(`the formatted schema and its references have more than ${SCHEMA_LENGTH_MAX} characters: remove declarations`);
  }
}
