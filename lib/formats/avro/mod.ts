/** The Avro schema format. */

import {
  type Incompatibility,
  InvalidSchema,
  type ParsedSchema,
  type ParseSchema,
  type SchemaNames,
  type SchemaSource,
} from "../format.ts";
import { problemsReading } from "./compatibility.ts";
import { defectsOf } from "./defects.ts";
import { printSchema } from "./printer.ts";
import { type ReadSchema, readSchema } from "./schema.ts";
import { decode, encode } from "./values.ts";

export const parseAvro: ParseSchema = (source) => new AvroSchema(source);

class AvroSchema implements ParsedSchema {
  readonly canonical: string;
  readonly #source: SchemaSource;
  readonly #schema: ReadSchema;

  constructor(source: SchemaSource) {
    this.#source = source;
    this.#schema = readSchema(source);
    this.canonical = printSchema(this.#schema, "canonical");
    // The registry stores the canonical text, which can be longer or deeper. It must be within the limits too.
    if (this.canonical !== source.text) readSchema({ ...source, text: this.canonical });
  }

  normalized(): string {
    try {
      return printSchema(readSchema({ ...this.#source, text: printSchema(this.#schema, "flattened") }), "normalized");
    } catch (error) {
      if (!(error instanceof InvalidSchema)) throw error;
      // The schema needs an empty namespace, so Confluent's registry cannot normalize it.
      return printSchema(this.#schema, "normalized");
    }
  }

  defects(): readonly string[] {
    return defectsOf(this.#schema.own);
  }

  formatted(format: string): string | undefined {
    return format === "resolved" ? printSchema(this.#schema, "resolved") : undefined;
  }

  problemsReading(writer: this, names: SchemaNames): readonly Incompatibility[] {
    return problemsReading(this.#schema.type, writer.#schema.type, names);
  }

  decode(payload: Uint8Array): string {
    return decode(this.#schema.type, payload);
  }

  encode(json: string): Uint8Array {
    return encode(this.#schema.type, json);
  }
}
