/** Reads the text of a schema. Accepts all that some version of Java's parser accepts when it does not validate names and defaults. */

import { InvalidSchema, SCHEMA_LENGTH_MAX, type SchemaSource } from "../format.ts";
import { isJsonObject, type Json, type JsonObject, printJson, withSortedKeys } from "../json_text.ts";
import { javaDouble, parseSchemaJson, withJavaNumbers, withPlainKeys } from "./java_json.ts";
import { logicalOfBytes, logicalOfInteger } from "./logical.ts";
import { type AvroType, type Field, isPrimitive, type Named, type NamedType, qualify, show, split, Walk } from "./types.ts";

const NAME_LENGTH_MAX = 1000;
/** These costs also limit the memory of a parsed schema. */
const STEPS = { record: 220, field: 25, type: 50, union: 5, name: 3 };
const TYPE_KEYS = ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];
const FIELD_KEYS = ["type", "name", "doc", "aliases", "default", "order"];
const ORDERS = ["ascending", "descending", "ignore"];
/** The decimal numbers that Java's `Double.parseDouble` accepts. */
const QUOTED_DOUBLE = /^[+-]?(NaN|Infinity|(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?[fFdD]?)$/;

export interface ReadSchema {
  readonly type: AvroType;
  /** The outermost type of each reference. */
  readonly referenced: readonly AvroType[];
  /** The types that the text defines, and that no reference defines. */
  readonly own: readonly NamedType[];
  /** The full names of all types, also of those in references. */
  readonly names: ReadonlySet<string>;
}

export function readSchema({ text, references }: SchemaSource): ReadSchema {
  if ([...references.values()].reduce((sum, reference) => sum + reference.length, text.length) > SCHEMA_LENGTH_MAX) {
    throw new InvalidSchema(`the schema and its references have more than ${SCHEMA_LENGTH_MAX} characters: shorten them`);
  }
  const reader = new SchemaReader();
  // Several names can refer to one text that defines all of them.
  const texts = new Map([...references].map(([name, text]) => [text, name]));
  const referenced = [...texts].map(([text, name]) => reader.read(text, `(reference ${show(name)})`));
  const foreign = reader.named.size;
  const type = reader.read(text, "");
  return { type, referenced, own: [...reader.named.values()].slice(foreign), names: new Set(reader.named.keys()) };
}

class SchemaReader {
  /** A type has only its name until the end of its definition. */
  readonly named = new Map<string, NamedType>();
  readonly #walk = new Walk(InvalidSchema, "the schema has too many types, fields or values: split it into smaller schemas");
  /** Types that were used before their definition, with the error for a definition that never comes. */
  readonly #awaited = new Map<string, { readonly type: NamedType; readonly error: () => Error }>();
  #inRecord = false;

  read(text: string, label: string): AvroType {
    const type = this.#walk.into(label, () => this.#type(parseSchemaJson(text), ""));
    for (const { error } of this.#awaited.values()) throw error();
    return "shortName" in type ? this.named.get(type.name)! : type;
  }

  #type(schema: Json | undefined, space: string): AvroType {
    if (typeof schema === "string") return this.#reference(schema, space);
    if (Array.isArray(schema)) return this.#union(schema.map((branch) => this.#type(branch, space)));
    if (!isJsonObject(schema)) {
      throw this.#walk.error(`expected a type, but found ${show(schema)}: write a type such as "string" or "null"`);
    }
    const kind = this.#name(schema["type"], '"type"');
    if (["record", "error", "enum", "fixed"].includes(kind)) return this.#definition(schema, kind, space);
    const properties = this.#properties(schema, TYPE_KEYS);
    if (kind === "array" || kind === "map") {
      this.#walk.spend(STEPS.type);
      return { kind, name: kind, properties, items: this.#type(schema[kind === "array" ? "items" : "values"], space) };
    }
    if (kind === "bytes") return { kind, name: kind, properties, logical: logicalOfBytes(properties) };
    if (kind === "int" || kind === "long") return { kind, name: kind, properties, logical: logicalOfInteger(kind, properties) };
    return isPrimitive(kind) ? { kind, name: kind, properties } : this.#reference(kind, space);
  }

  #union(branches: readonly AvroType[]): AvroType {
    this.#walk.spend(STEPS.union);
    const names = new Set<string>();
    for (const { kind, name } of branches) {
      if (kind === "union") throw this.#walk.error("a union contains a union: list all types in one array");
      if (names.has(name)) throw this.#walk.error(`duplicate union branch ${show(name)}: list each type once`);
      names.add(name);
    }
    return { kind: "union", name: "union", branches };
  }

  #reference(written: string, space: string): AvroType {
    this.#walk.spend(1);
    if (isPrimitive(written)) return { kind: written, name: written };
    const name = qualify(written, space);
    const known = this.named.get(name) ?? this.named.get(written) ?? this.#awaited.get(name)?.type;
    this.#name(known?.name ?? name, "the name");
    if (known) return known;
    this.#walk.spend(STEPS.type);
    const error = this.#walk.laterError(`the type ${show(written)} is unknown: define it, or add a reference to its schema`);
    const type = { name } as NamedType;
    this.#awaited.set(name, { type, error });
    return type;
  }

  #definition(schema: JsonObject, kind: string, outer: string): AvroType {
    const written = this.#name(schema["name"], `"name" of the ${kind}`);
    const name = this.#name(qualify(written, textOf(schema["namespace"]) ?? outer), "the full name");
    const [space, shortName] = split(name);
    const exists = () => this.#walk.error(`another type ${show(name)} already exists: refer to it by name, or choose another name`);
    const earlier = this.named.get(name);
    if (isPrimitive(name) || earlier && !("kind" in earlier)) throw exists();
    const type = earlier ?? this.#awaited.get(name)?.type ?? { name } as NamedType;
    this.#awaited.delete(name);
    this.named.set(name, type);
    const identity = {
      name,
      shortName,
      aliases: new Set(this.#aliases(schema, (alias) => qualify(alias, space))),
      doc: textOf(schema["doc"]),
      properties: this.#properties(schema, kind === "enum" ? [...TYPE_KEYS, "default"] : TYPE_KEYS),
    };
    const defined = this.#walk.into(this.#inRecord ? "" : shortName, () => {
      if (kind === "enum") return this.#enum(schema, identity);
      return kind === "fixed" ? this.#fixed(schema, identity) : this.#record(schema, identity, space);
    });
    if (!earlier) return Object.assign(type, defined);
    if (printJson(shapeOf(earlier)) !== printJson(shapeOf(defined))) throw exists();
    return defined;
  }

  #enum(schema: JsonObject, identity: Named): NamedType {
    this.#walk.spend(STEPS.type);
    const names = this.#list(schema, "symbols").map((symbol) => this.#name(symbol, "each symbol"));
    const symbols = new Map(names.map((name, index) => [name, index]));
    if (symbols.size < names.length) throw this.#walk.error("a symbol appears twice: use distinct symbols");
    return { kind: "enum", ...identity, names, symbols, default: textOf(schema["default"]) };
  }

  #fixed({ size }: JsonObject, identity: Named): NamedType {
    this.#walk.spend(STEPS.type);
    if (typeof size !== "number" || size !== (size | 0) || size < 0) {
      throw this.#walk.error(`invalid ${identity.shortName} size ${show(size)}: set "size" to a number of bytes`);
    }
    return { kind: "fixed", ...identity, size, logical: logicalOfBytes(identity.properties, size) };
  }

  #record(schema: JsonObject, identity: Named, space: string): NamedType {
    this.#walk.spend(STEPS.record);
    const fields = new Map<string, Field>();
    const inRecord = this.#inRecord;
    this.#inRecord = true;
    for (const field of this.#list(schema, "fields")) {
      this.#walk.spend(STEPS.field);
      if (!isJsonObject(field)) throw this.#walk.error(`${show(field)} is not a field: write an object with "name" and "type"`);
      const name = this.#name(field["name"], '"name" of each field');
      if (fields.has(name)) throw this.#walk.error(`two fields have the name ${show(name)}: rename one`);
      fields.set(name, this.#walk.into(name, () => this.#field(field, name, space)));
    }
    this.#inRecord = inRecord;
    return { kind: "record", ...identity, isError: schema["type"] === "error", fields };
  }

  #field(schema: JsonObject, name: string, space: string): Field {
    const type = this.#type(schema["type"], space);
    const order = textOf(schema["order"])?.toLowerCase() ?? "ascending";
    if (!ORDERS.includes(order)) throw this.#walk.error(`the order ${show(order)} is unknown: use one of ${show(ORDERS)}`);
    let value = schema["default"] === undefined ? undefined : withJavaNumbers(schema["default"], this.#walk);
    if ((type.kind === "float" || type.kind === "double") && typeof value === "string" && QUOTED_DOUBLE.test(value.trim())) {
      value = javaDouble(parseFloat(value));
    }
    return {
      name,
      type,
      order,
      doc: textOf(schema["doc"]),
      aliases: [...new Set(this.#aliases(schema, (alias) => alias))],
      default: value && withPlainKeys(value),
      writtenDefault: value,
      properties: this.#properties(schema, FIELD_KEYS),
    };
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
    return this.#list(schema, "aliases").map((alias) => this.#name(typeof alias === "string" ? expand(alias) : alias, "each alias"));
  }

  #properties(schema: JsonObject, reserved: readonly string[]): JsonObject {
    const keys = Object.keys(schema).filter((key) => !reserved.includes(key));
    this.#walk.spend(keys.length * STEPS.name);
    return Object.fromEntries(keys.map((key) => [key, withJavaNumbers(schema[key]!, this.#walk)]));
  }
}

const textOf = (value: Json | undefined) => typeof value === "string" ? value : undefined;

/** Returns the parts in which two definitions of one name must agree. As in Java, documentation and aliases may differ. */
function shapeOf(type: AvroType): unknown {
  // A type that is not yet defined has no kind.
  const use = (inner: AvroType) => "shortName" in inner || !("kind" in inner) ? inner.name : shapeOf(inner);
  const ofField = ({ name, type, order, default: value, properties }: Field) =>
    [name, use(type), order, withSortedKeys(value === undefined ? [properties] : [properties, value])] as const;
  if (type.kind === "union") return type.branches.map(use);
  const content = type.kind === "record" ? [...type.fields.values()].map(ofField) : "items" in type ? use(type.items) : null;
  return [type.kind, withSortedKeys(type.properties ?? {}), content, "names" in type && type.names, "size" in type && type.size];
}
