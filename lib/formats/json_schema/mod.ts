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
import { isJsonObject, type Json, parseJson, printJson, withSortedKeys } from "../json_text.ts";
import { findProblems } from "./compatibility.ts";
import { buildGraph } from "./graph.ts";
import { type Draft, draftOf, listsDependencies, syntaxOf } from "./keywords.ts";
import { Budget, type Node, sortedSet } from "./node.ts";
import { Patterns } from "./patterns.ts";
import { findMismatch } from "./validation.ts";

/** Parsing and printing this many bytes of small properties takes about 50 ms. */
const RECORD_LENGTH_MAX = 512 * 1024;
const utf8 = new TextDecoder("utf-8", { fatal: true });

export const parseJsonSchema: ParseSchema = ({ text, references }) => {
  if ([...references].reduce((sum, [, other]) => sum + other.length, text.length) > SCHEMA_LENGTH_MAX) {
    throw new InvalidSchema(`the schema and its references have more than ${SCHEMA_LENGTH_MAX} characters: make them smaller`);
  }
  const canonical = compact(text, InvalidSchema);
  const documents = new Map([...references].map(([name, other]) => [name, JSON.parse(compact(other, InvalidSchema))]));
  return new JsonSchema(canonical, buildGraph(JSON.parse(canonical), documents));
};

class JsonSchema implements ParsedSchema {
  constructor(readonly canonical: string, readonly root: Node) {}

  normalized(): string {
    const schema = withSortedKeys(parseJson(this.canonical, InvalidSchema));
    sortSets(schema, 7);
    return printJson(schema);
  }

  defects(): readonly string[] {
    return [];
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
    return compact(text, InvalidPayload);
  }

  encode(json: string): Uint8Array {
    checkLength(Buffer.byteLength(json));
    const exact = parseJson(json, InvalidPayload);
    const budget = new Budget(InvalidPayload, "the record needs too many steps to validate: use a smaller record or a simpler schema");
    const mismatch = findMismatch(this.root, JSON.parse(json), new Patterns(budget));
    if (mismatch !== null) throw new InvalidPayload(mismatch);
    return new TextEncoder().encode(printJson(exact));
  }
}

function checkLength(bytes: number): void {
  if (bytes > RECORD_LENGTH_MAX) throw new InvalidPayload(`the record has more than ${RECORD_LENGTH_MAX} bytes: use a Kafka client for it`);
}

function compact(text: string, Failure: new (message: string) => Error): string {
  return printJson(parseJson(text, Failure));
}

/** Sorts the arrays whose order has no meaning. Lists of subschemas keep their order, because `$ref` can point into them. */
function sortSets(schema: Json, outerDraft: Draft): void {
  if (!isJsonObject(schema)) return;
  const draft = draftOf(schema["$schema"]) ?? outerDraft;
  for (const [keyword, value] of Object.entries(schema)) {
    const holds = syntaxOf(keyword, draft)?.holds;
    if (holds === "constraint" && Array.isArray(value)) schema[keyword] = sortedSet(value);
    for (const child of holds === "schemas" ? [value].flat() : holds === "named" && isJsonObject(value) ? Object.values(value) : []) {
      if (listsDependencies(keyword) && Array.isArray(child) && child.every((name) => typeof name === "string")) child.sort();
      else sortSets(child, draft);
    }
  }
}
