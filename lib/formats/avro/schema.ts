/**
 * Passes a schema to avsc type by type, and builds the text of Java's `Schema.toString` on the way. Defaults never reach avsc, because it
 * expands them without a limit and refuses some that Java accepts.
 */

import avsc from "avsc";
import { Buffer } from "node:buffer";
import { InvalidSchema, SCHEMA_LENGTH_MAX, type SchemaSource } from "../format.ts";
import { isJsonObject, type Json, type JsonObject, withSortedKeys } from "../json_text.ts";
import { javaDouble, parseSchemaJson, printSchemaJson, withJavaNumbers } from "./java_json.ts";
import { type AvroType, describe, type Field, type Named, PRIMITIVES, show, Walk } from "./types.ts";
import { isValidDefault } from "./values.ts";

const NAME_LENGTH_MAX = 1000;
/** Steps for the code that avsc generates. */
const STEPS = { record: 220, field: 25, type: 50, union: 5, name: 3 };
const TYPE_KEYS = ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];
const FIELD_KEYS = ["type", "name", "doc", "aliases", "default", "order"];

const longBytes = Buffer.alloc(8);
const EXACT_LONG = avsc.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer(value: bigint) {
    longBytes.writeBigInt64LE(value);
    return longBytes;
  },
  fromJSON: BigInt,
  toJSON: String,
  isValid: (value: unknown) => typeof value === "bigint",
  compare: (a: bigint, b: bigint) => Math.sign(Number(a - b)),
});
const PRIMITIVE_TYPES = new Map<string, AvroType>(
  PRIMITIVES.map((kind) => [kind, { kind, name: kind, codec: kind === "long" ? EXACT_LONG : avsc.Type.forSchema(kind) }]),
);

interface Parsed {
  readonly type: AvroType;
  /** The canonical form. */
  readonly json: unknown;
}
type Identity = Omit<Named, "codec">;

/** Returns the type and the canonical text. With `sorted`, properties and aliases are in alphabetical order. */
export function readSchema(source: SchemaSource, sorted: boolean): { readonly type: AvroType; readonly text: string } {
  const references = [...source.references];
  const checkLength = (text: string) => {
    if (references.reduce((sum, [, reference]) => sum + reference.length, text.length) <= SCHEMA_LENGTH_MAX) return text;
    throw new InvalidSchema(`the schema and its references have more than ${SCHEMA_LENGTH_MAX} characters: shorten them`);
  };
  checkLength(source.text);
  const reader = new SchemaReader(sorted);
  // Several names can refer to one text that defines all of them.
  for (const [text, name] of new Map(references.map(([name, text]) => [text, name]))) reader.read(text, `(reference ${show(name)})`);
  const { type, json } = reader.read(source.text, "");
  return { type, text: checkLength(printSchemaJson(json)) };
}

class SchemaReader {
  readonly #walk = new Walk(InvalidSchema, "the schema has too many types, fields or values: split it into smaller schemas");
  readonly #named = new Map<string, AvroType>();
  readonly #registry: Record<string, avsc.Type> = Object.create(null);
  /** Fields with a default, by path. The check waits until recursive types are complete. */
  readonly #defaults = new Map<string, Field>();
  readonly #sorted: boolean;
  #inRecord = false;

  constructor(sorted: boolean) {
    this.#sorted = sorted;
  }

  read(text: string, label: string): Parsed {
    const walk = this.#walk;
    this.#inRecord = false;
    const parsed = walk.into(label, () => this.#type(parseSchemaJson(text), ""));
    for (const [path, field] of this.#defaults) {
      if (walk.into(path, () => isValidDefault(field.type, field.default, walk))) continue;
      const advice = field.default === null ? 'use a union with "null" as the type' : "change the default or the type";
      throw walk.error(`${path}: the default ${show(field.default)} does not match ${describe(field.type)}: ${advice}`);
    }
    this.#defaults.clear();
    return parsed;
  }

  #type(schema: Json | undefined, space: string): Parsed {
    if (typeof schema === "string") return this.#reference(schema, space);
    if (Array.isArray(schema)) {
      const parsed = schema.map((branch) => this.#type(branch, space));
      const branches = parsed.map(({ type }) => type);
      const codec = this.#codec(branches.map((branch) => branch.codec), STEPS.union, "list each type once, in one array");
      return { type: { kind: "union", name: "union", branches, codec }, json: parsed.map(({ json }) => json) };
    }
    if (!isJsonObject(schema)) {
      throw this.#walk.error(`expected a type, but found ${show(schema)}: write a type such as "string" or "null"`);
    }
    const kind = this.#name(schema["type"], '"type"');
    if (["record", "error", "enum", "fixed"].includes(kind)) return this.#definition(schema, kind, space);
    const properties = this.#properties(schema, TYPE_KEYS);
    if (kind === "array" || kind === "map") {
      const key = kind === "array" ? "items" : "values";
      const { type: items, json } = this.#type(schema[key], space);
      const codec = this.#codec({ type: kind, [key]: items.codec }, STEPS.type, `correct "${key}"`);
      return { type: { kind, name: kind, items, codec }, json: { type: kind, [key]: json, ...properties } };
    }
    const { type, json } = this.#reference(kind, space);
    return { type, json: PRIMITIVE_TYPES.has(kind) && Object.keys(properties).length > 0 ? { type: kind, ...properties } : json };
  }

  #reference(name: string, space: string): Parsed {
    this.#walk.spend(1);
    const primitive = PRIMITIVE_TYPES.get(name);
    if (primitive) return { type: primitive, json: name };
    const type = this.#named.get(qualify(name, space)) ?? this.#named.get(name);
    if (!type) {
      throw this.#walk.error(`the type ${show(name)} is unknown: define it before its first use, or add a reference to its schema`);
    }
    const json = relative(this.#name(type.name, "the name"), space);
    return { type, json: json.startsWith(".") && !this.#named.has(space + json) ? type.name : json };
  }

  #definition(schema: JsonObject, kind: string, outer: string): Parsed {
    const written = this.#name(schema["name"], `"name" of the ${kind}`);
    const name = this.#name(qualify(written, textOf(schema["namespace"]) ?? outer), "the full name");
    const [space, shortName] = split(name);
    if (this.#named.has(name) || PRIMITIVE_TYPES.has(name)) {
      throw this.#walk.error(`the type ${show(name)} already exists: refer to it by name, or choose another name`);
    }
    const identity = { name, shortName, aliases: new Set(this.#aliases(schema, (alias) => qualify(alias, space))) };
    const { type, json } = this.#walk.into(this.#inRecord ? "" : shortName, () => {
      if (kind === "enum") return this.#enum(schema, identity);
      return kind === "fixed" ? this.#fixed(schema, identity) : this.#record(schema, identity, space);
    });
    this.#named.set(name, type);
    const head = { type: kind, name: shortName, namespace: space === outer ? undefined : space, doc: textOf(schema["doc"]) };
    const properties = this.#properties(schema, kind === "enum" ? [...TYPE_KEYS, "default"] : TYPE_KEYS);
    const aliases = unlessEmpty([...identity.aliases].map((alias) => relative(alias, space)));
    return { type, json: { ...head, ...json as object, ...properties, aliases } };
  }

  #enum(schema: JsonObject, identity: Identity): Parsed {
    const names = this.#list(schema, "symbols").map((symbol) => this.#name(symbol, "each symbol"));
    const keys = names.map(escapeName);
    const fallback = textOf(schema["default"]);
    const definition = { type: "enum", name: escapeFullName(identity.name), symbols: keys, default: fallback && escapeName(fallback) };
    const codec = this.#codec(definition, STEPS.type, "use distinct symbols of letters, digits and _, and one of them as the default");
    const symbols = new Map(names.map((name, index) => [name, keys[index]!]));
    return {
      type: { kind: "enum", ...identity, names, symbols, hasDefault: fallback !== undefined, codec },
      json: { symbols: names, default: fallback },
    };
  }

  #fixed(schema: JsonObject, identity: Identity): Parsed {
    const size = typeof schema["size"] === "number" ? schema["size"] : NaN;
    const codec = this.#codec({ type: "fixed", name: escapeFullName(identity.name), size }, STEPS.type, 'set "size" to a number of bytes');
    return { type: { kind: "fixed", ...identity, size, codec }, json: { size } };
  }

  #record(schema: JsonObject, identity: Identity, space: string): Parsed {
    const registry = this.#registry;
    const escaped = escapeFullName(identity.name);
    const fields = new Map<string, Field>();
    const type: AvroType = {
      kind: "record",
      ...identity,
      fields,
      // avsc registers a record before it asks for the types of the fields, which may refer to the record.
      get codec() {
        return registry[escaped]!;
      },
    };
    this.#named.set(type.name, type);
    const json: unknown[] = [];
    const names = new Set<string>();
    const definitions = this.#list(schema, "fields").map((field) => {
      this.#walk.spend(STEPS.field);
      if (!isJsonObject(field)) throw this.#walk.error(`${show(field)} is not a field: write an object with "name" and "type"`);
      const name = this.#name(field["name"], '"name" of each field');
      if (names.has(name)) throw this.#walk.error(`two fields have the name ${show(name)}: rename one`);
      names.add(name);
      const order = textOf(field["order"])?.toLowerCase();
      const readType = () => {
        const parsed = this.#walk.into(name, () => this.#field(field, name, order, space));
        fields.set(name, parsed.field);
        json.push(parsed.json);
        if (parsed.field.default !== undefined) this.#defaults.set(`${type.name}.${name}`, parsed.field);
        return parsed.field.type.codec;
      };
      return { name: escapeName(name), order, type: readType };
    });
    const inRecord = this.#inRecord;
    this.#inRecord = true;
    this.#codec({ type: "record", name: escaped, fields: definitions }, STEPS.record, 'use "ascending", "descending" or "ignore" as order');
    this.#inRecord = inRecord;
    return { type, json: { fields: json } };
  }

  #field(schema: JsonObject, name: string, order: string | undefined, space: string): { field: Field; json: unknown } {
    const { type, json } = this.#type(schema["type"], space);
    let value = schema["default"] === undefined ? undefined : this.#value(schema["default"]);
    // Java accepts a floating-point default in quotes.
    if ((type.kind === "float" || type.kind === "double") && typeof value === "string" && Number(value) === parseFloat(value)) {
      value = javaDouble(Number(value));
    }
    const aliases = this.#aliases(schema, (alias) => alias);
    const head = { name, type: json, doc: textOf(schema["doc"]), default: value, order: order === "ascending" ? undefined : order };
    return {
      field: { name, key: escapeName(name), type, aliases, default: value },
      json: { ...head, aliases: unlessEmpty(aliases), ...this.#properties(schema, FIELD_KEYS) },
    };
  }

  /** Lets avsc check and compile one type. A function in the place of a type supplies that type. */
  #codec(schema: unknown, steps: number, advice: string): avsc.Type {
    this.#walk.spend(steps);
    const typeHook = (inner: unknown) => typeof inner === "function" ? inner() : undefined;
    try {
      return avsc.Type.forSchema(schema as avsc.Schema, { registry: this.#registry, wrapUnions: true, omitRecordMethods: true, typeHook });
    } catch (error) {
      // avsc reports bad input with plain errors.
      if (!(error instanceof Error) || error.name !== "Error") throw error;
      const isName = /^invalid (field )?name/.test(error.message);
      throw this.#walk.error(`${error.message.slice(0, 200)}: ${isName ? "use letters, digits and _, and no digit first" : advice}`);
    }
  }

  #name(value: Json | undefined, what: string): string {
    if (typeof value !== "string" || value.length > NAME_LENGTH_MAX) {
      throw this.#walk.error(`${what} must be a string of at most ${NAME_LENGTH_MAX} characters, but found ${show(value)}`);
    }
    this.#walk.spend(STEPS.name + value.length / 4);
    return value;
  }

  #list(schema: JsonObject, key: string): Json[] {
    const value = schema[key];
    if (!Array.isArray(value)) throw this.#walk.error(`"${key}" must be an array, but found ${show(value)}`);
    return value;
  }

  #aliases(schema: JsonObject, expand: (alias: string) => string): string[] {
    if (schema["aliases"] === undefined) return [];
    const aliases = this.#list(schema, "aliases").map((alias) =>
      this.#name(typeof alias === "string" ? expand(alias) : alias, "each alias")
    );
    return [...new Set(this.#sorted ? aliases.sort() : aliases)];
  }

  #properties(schema: JsonObject, reserved: readonly string[]): JsonObject {
    const keys = Object.keys(schema).filter((key) => !reserved.includes(key));
    this.#walk.spend(keys.length * STEPS.name);
    return Object.fromEntries((this.#sorted ? keys.sort() : keys).map((key) => [key, this.#value(schema[key]!)]));
  }

  #value(value: Json): Json {
    const converted = withJavaNumbers(value, this.#walk);
    return this.#sorted ? withSortedKeys(converted) : converted;
  }
}

const textOf = (value: Json | undefined) => typeof value === "string" ? value : undefined;
const unlessEmpty = (list: readonly string[]) => list.length > 0 ? list : undefined;

function qualify(name: string, space: string): string {
  return (name.includes(".") ? name : `${space}.${name}`).replace(/^\.(?=[^.]*$)/, "");
}

function split(name: string): [space: string, shortName: string] {
  const dot = name.lastIndexOf(".");
  return [name.slice(0, Math.max(dot, 0)), name.slice(dot + 1)];
}

/** Reverses `qualify`. */
function relative(name: string, outer: string): string {
  const [space, shortName] = split(name);
  return space === outer && !PRIMITIVE_TYPES.has(shortName) ? shortName : `${space}.${shortName}`;
}

/** Replaces a valid name that avsc would refuse or confuse, such as `größe` or `__proto__`. Leaves invalid names for avsc to refuse. */
function escapeName(name: string): string {
  const isPlain = /^[A-Za-z]\w*$/.test(name) && !(name in Object.prototype) && !PRIMITIVE_TYPES.has(name);
  return isPlain || !/^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name) ? name : hexName(name);
}

/** Accepts any namespace. Java did so for years, and registries contain namespaces such as `my-server.public`. */
function escapeFullName(name: string): string {
  const [space, shortName] = split(name);
  if (space === "") return escapeName(shortName);
  return `${/^[A-Za-z]\w*(\.[A-Za-z]\w*)*$/.test(space) ? space : hexName(space)}.${escapeName(shortName)}`;
}

const hexName = (name: string) => `_${Buffer.from(name).toString("hex")}`;
