/**
 * JSON Schema as a schema format: drafts 4, 6, 7 (the default), 2019-09 and 2020-12. `format` is only an annotation.
 * Texts keep their numbers exactly, but validation and comparison use 64-bit floating point.
 */
import {
  type Incompatibility,
  InvalidPayload,
  InvalidSchema,
  type ParsedSchema,
  type ParseSchema,
  SCHEMA_LENGTH_MAX,
  type SchemaNames,
} from "../format.ts";
import { parseJson, printJson } from "../json_text.ts";
import { findProblems } from "./compatibility.ts";
import { buildGraph } from "./graph.ts";
import { Budget, type Node } from "./node.ts";
import { Patterns } from "./patterns.ts";
import { compactText } from "./text.ts";
import { findMismatch } from "./validation.ts";

/** Parsing and printing this many bytes of small properties takes about 50 ms. */
const RECORD_LENGTH_MAX = 512 * 1024;
const utf8 = new TextDecoder("utf-8", { fatal: true });

export const parseJsonSchema: ParseSchema = ({ text, references }) => {
  if ([...references].reduce((sum, [, other]) => sum + other.length, text.length) > SCHEMA_LENGTH_MAX) {
    throw new InvalidSchema(`the schema and its references have more than ${SCHEMA_LENGTH_MAX} characters: make them smaller`);
  }
  const canonical = compactText(text, "as written");
  const documents = new Map([...references].map(([name, other]) => [name, JSON.parse(compactText(other, "as written"))]));
  const { root, defects } = buildGraph(JSON.parse(canonical), documents);
  return new JsonSchema(canonical, root, defects);
};

class JsonSchema implements ParsedSchema {
  readonly #defects: readonly string[];

  constructor(readonly canonical: string, readonly root: Node, defects: readonly string[]) {
    this.#defects = defects;
  }

  normalized(): string {
    return compactText(this.canonical, "sorted");
  }

  defects(): readonly string[] {
    return this.#defects;
  }

  formatted(): undefined {
    return undefined;
  }

  problemsReading(writer: this, names: SchemaNames): readonly Incompatibility[] {
    return findProblems(this.root, writer.root, names);
  }

  /** Does not validate: serializers can write records that break their schema, and users need to see these records. */
  decode(payload: Uint8Array): string {
    checkLength(payload.length);
    let text: string;
    try {
      text = utf8.decode(payload);
    } catch (cause) {
      throw new InvalidPayload("the record is not JSON text in UTF-8: check the serializer of the producer", { cause });
    }
    return printJson(parseJson(text, InvalidPayload));
  }

  encode(json: string): Uint8Array {
    checkLength(Buffer.byteLength(json));
    const exact = parseJson(json, InvalidPayload);
    const budget = new Budget(InvalidPayload, "the record needs too many steps to validate: use a smaller record or a simpler schema");
    const mismatch = findMismatch(this.root, JSON.parse(json), new Patterns(budget, "throw"));
    if (mismatch !== null) throw new InvalidPayload(mismatch);
    return new TextEncoder().encode(printJson(exact));
  }
}

function checkLength(bytes: number): void {
  if (bytes > RECORD_LENGTH_MAX) throw new InvalidPayload(`the record has more than ${RECORD_LENGTH_MAX} bytes: use a Kafka client for it`);
}
