/** The Avro schema format. */

import type { Incompatibility, ParsedSchema, ParseSchema, SchemaNames, SchemaSource } from "../format.ts";
import { problemsReading } from "./compatibility.ts";
import { readSchema } from "./schema.ts";
import type { AvroType } from "./types.ts";
import { decode, encode } from "./values.ts";

export const parseAvro: ParseSchema = (source) => new AvroSchema(source);

class AvroSchema implements ParsedSchema {
  readonly canonical: string;
  readonly #source: SchemaSource;
  readonly #type: AvroType;

  constructor(source: SchemaSource) {
    const { type, text } = readSchema(source, false);
    this.canonical = text;
    this.#source = source;
    this.#type = type;
  }

  normalized(): string {
    return readSchema(this.#source, true).text;
  }

  defects(): readonly string[] {
    return [];
  }

  formatted(): undefined {
    return undefined;
  }

  problemsReading(writer: this, names: SchemaNames): readonly Incompatibility[] {
    return problemsReading(this.#type, writer.#type, names);
  }

  decode(payload: Uint8Array): string {
    return decode(this.#type, payload);
  }

  encode(json: string): Uint8Array {
    return encode(this.#type, json);
  }
}
