/** Prints a schema as Java's `Schema.toString` does, and in the normalized form of Confluent's registry. GUIDs are hashes of these texts. */

import { InvalidSchema } from "../format.ts";
import { isJsonObject, type Json, type JsonObject, withSortedKeys } from "../json_text.ts";
import { isNumber, javaDouble, printSchemaJson, shortestFloat } from "./java_json.ts";
import type { ReadSchema } from "./schema.ts";
import { type AvroType, type Field, isPrimitive, type NamedType, qualify, split, Walk } from "./types.ts";

/**
 * `resolved` also has the types of the references inline. `flattened` is `normalized` without empty namespaces, so an inner type without a
 * namespace gets that of the type around it.
 */
export type Form = "canonical" | "resolved" | "normalized" | "flattened";

const COMPLEX_KINDS = ["record", "enum", "array", "map", "union", "fixed"];

/** Prints each definition once, so the size of the schema and its references limits the work. @throws {InvalidSchema} if it is too deep. */
export function printSchema(schema: ReadSchema, form: Form): string {
  return printSchemaJson(new Printer(schema, form).type(schema.type, ""));
}

class Printer {
  readonly #walk = new Walk(InvalidSchema, "the schema has too many types: split it into smaller schemas");
  readonly #form: Form;
  readonly #isNormalized: boolean;
  readonly #names: ReadonlySet<string>;
  /** Types that appear by name. Java repeats the definition of a type that is inside of a reference. */
  readonly #known: Set<string>;

  constructor({ referenced, names }: ReadSchema, form: Form) {
    this.#form = form;
    this.#isNormalized = form === "normalized" || form === "flattened";
    this.#names = names;
    this.#known = new Set(form === "resolved" ? [] : referenced.filter((type) => "shortName" in type).map(({ name }) => name));
  }

  type(type: AvroType, space: string): unknown {
    if ("shortName" in type) return this.#known.has(type.name) ? this.#reference(type.name, space) : this.#definition(type, space);
    const inner = (one: AvroType) => this.#walk.into("", () => this.type(one, space));
    if (type.kind === "union") return type.branches.map(inner);
    const properties = this.#properties(type);
    if ("items" in type) return { type: type.kind, [type.kind === "array" ? "items" : "values"]: inner(type.items), ...properties };
    return Object.keys(properties).length === 0 ? type.kind : { type: type.kind, ...properties };
  }

  #reference(name: string, space: string): string {
    return space !== "" && !name.includes(".") && this.#names.has(`${space}.${name}`) ? `.${name}` : relative(name, space);
  }

  #definition(type: NamedType, outer: string): unknown {
    this.#known.add(type.name);
    const [space] = split(type.name);
    const aliases = [...type.aliases].map((alias) => qualify(alias, space));
    if (this.#isNormalized) aliases.sort();
    return {
      type: type.kind === "record" && type.isError && !this.#isNormalized ? "error" : type.kind,
      name: type.shortName,
      namespace: space === outer || space === "" && this.#form === "flattened" ? undefined : space,
      doc: this.#isNormalized ? type.doc || undefined : type.doc,
      ...type.kind === "record" && { fields: [...type.fields.values()].map((field) => this.#field(field, space)) },
      ...type.kind === "enum" && { symbols: type.names, default: type.default },
      ...type.kind === "fixed" && { size: type.size },
      ...this.#properties(type),
      aliases: unlessEmpty([...new Set(aliases)].map((alias) => relative(alias, space))),
    };
  }

  #field({ name, type, doc, writtenDefault: value, order, aliases, properties }: Field, space: string): unknown {
    return {
      name,
      type: this.#walk.into(name, () => this.type(type, space)),
      doc,
      default: this.#isNormalized && value !== undefined ? normalizedDefault(type, value) : value,
      order: order === "ascending" ? undefined : order,
      aliases: unlessEmpty(this.#isNormalized ? aliases.toSorted() : aliases),
      ...this.#isNormalized ? withSortedKeys(properties) as JsonObject : properties,
    };
  }

  #properties(type: AvroType): JsonObject {
    const { properties = {} } = type;
    const { logicalType, precision, scale } = properties;
    const isConfluents = hasLogicalTypeOfConfluent(type);
    if (!this.#isNormalized) return isConfluents ? { logicalType: logicalType!, ...properties } : properties;
    const sorted = withSortedKeys(properties) as JsonObject;
    const isValid = isConfluents || "logical" in type && type.logical !== undefined || type.kind === "string" && logicalType === "uuid";
    if (!isValid) return sorted;
    return { logicalType, ...logicalType === "decimal" && { precision, ...!!scale && { scale } }, ...sorted } as JsonObject;
  }
}

/** Java moves `logicalType` to the front if it knows the type. Confluent's registry adds two types. */
function hasLogicalTypeOfConfluent(type: AvroType): boolean {
  const logicalType = type.properties?.["logicalType"];
  if (type.kind === "array" && logicalType === "map" && type.items.kind === "record") {
    return type.items.fields.size === 2 && [...type.items.fields.keys()].join() === "key,value";
  }
  return logicalType === "variant" && type.kind === "record" && type.fields.size === 2 &&
    ["metadata", "value"].every((name) => type.fields.get(name)?.type.kind === "bytes");
}

const unlessEmpty = (list: readonly string[]) => list.length > 0 ? list : undefined;

function relative(name: string, outer: string): string {
  const [space, shortName] = split(name);
  return space === outer && !isPrimitive(shortName) && !COMPLEX_KINDS.includes(shortName) ? shortName : name;
}

/**
 * Converts a default to its type, or to the first branch of a union. Returns undefined for a number or string of another type, which
 * Confluent's registry drops. It cannot normalize other mismatches at all, and they stay as they are.
 */
function normalizedDefault(declared: AvroType | undefined, value: Json): Json | undefined {
  const type = declared?.kind === "union" ? declared.branches[0] : declared;
  if (type === undefined) return withSortedKeys(value);
  const inner = (one: AvroType | undefined, item: Json) => normalizedDefault(one, item) ?? withSortedKeys(item);
  if (Array.isArray(value)) return value.map((item) => inner(type.kind === "array" ? type.items : undefined, item));
  if (isJsonObject(value)) {
    const typeOf = (key: string) => type.kind === "map" ? type.items : type.kind === "record" ? type.fields.get(key)?.type : undefined;
    return Object.fromEntries(Object.keys(value).sort().map((key) => [key, inner(typeOf(key), value[key]!)]));
  }
  const isFloat = type.kind === "float" || type.kind === "double";
  if (typeof value === "string") {
    if (type.kind === "bytes" || type.kind === "fixed") return value.replace(/[^\0-\xff]/gu, "?");
    return type.kind === "string" || type.kind === "enum" || isFloat && declared === type ? value : undefined;
  }
  if (!isNumber(value)) return value;
  const text = value.toString();
  const isLong = /^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
  if (type.kind === "int" || type.kind === "long") return isLong ? value : undefined;
  if (!isFloat) return undefined;
  if (!isLong && !text.includes(".")) return undefined;
  return javaDouble(type.kind === "float" ? shortestFloat(Math.fround(Number(text))) : Number(text));
}
