/** A schema as the registry and its clients exchange it. The field names are those of Confluent's REST API. */
import { createHash } from "node:crypto";
import { InvalidSchema, SCHEMA_LENGTH_MAX, type SchemaSource, type SchemaType } from "./format.ts";
import { guidText } from "./schema_id.ts";

export interface SchemaReference {
  /** The name in the referencing schema: a full Avro name, an import path or a URL. */
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

export interface Schema {
  readonly schemaType: SchemaType;
  readonly schema: string;
  readonly references: readonly SchemaReference[];
  /** Tags and properties. */
  readonly metadata?: { readonly properties?: Readonly<Record<string, string>> | null | undefined } | undefined;
  /** Rules that serializers execute. The registry only stores them. */
  readonly ruleSet?: object | undefined;
}

/** Maximum number of direct and indirect references of a schema. */
export const REFERENCES_MAX = 1_000;

/** Returns JSON that does not depend on the order of keys, or on fields that are null. */
export function sortedJson(value: unknown): string {
  const sorted = (fields: object) => Object.entries(fields).filter(([, one]) => one !== null).sort(([a], [b]) => a < b ? -1 : 1);
  const isObject = (one: unknown) => typeof one === "object" && one !== null && !Array.isArray(one);
  return JSON.stringify(value ?? null, (_key, one) => isObject(one) ? Object.fromEntries(sorted(one)) : one);
}

/** Returns a hash that is equal only for equal schemas. A GUID is not enough: it omits the type, and MD5 has known collisions. */
export function fingerprintOf({ schemaType, schema, references, metadata, ruleSet }: Schema): string {
  return createHash("sha256").update(sortedJson([schemaType, references, metadata, ruleSet, schema])).digest("base64");
}

/** Returns the GUID of a schema that has none yet: an MD5 hash of its text, references, metadata and rules. */
export function guidOf({ schema, references, metadata, ruleSet }: Schema): string {
  const hash = createHash("md5").update(schema);
  for (const { name, subject, version } of references) {
    hash.update(name).update(subject).update(Uint8Array.of(version >> 24, version >> 16, version >> 8, version));
  }
  for (const part of [metadata, ruleSet]) if (part !== undefined) hash.update(sortedJson(part));
  return guidText(hash.digest());
}

/**
 * Collects the texts of all direct and indirect references. If several have the same name, the first one counts.
 * @param resolve returns the schema that a reference of `parent` names.
 * @throws {InvalidSchema}
 */
export function sourceOf<S extends Schema>(root: S, resolve: (reference: SchemaReference, parent: S) => S | undefined): SchemaSource {
  const references = new Map<string, string>();
  const seen = new Set<string>();
  let length = 0;
  const visit = (parent: S): void => {
    length += parent.schema.length;
    if (length > SCHEMA_LENGTH_MAX) {
      throw new InvalidSchema(`The schema and its references have more than ${SCHEMA_LENGTH_MAX} characters: remove unused types`);
    }
    for (const reference of parent.references) {
      const { name, subject, version } = reference;
      if (seen.has(name)) continue;
      if (seen.add(name).size > REFERENCES_MAX) throw new InvalidSchema(`The schema has more than ${REFERENCES_MAX} references`);
      const found = resolve(reference, parent);
      const named = `The reference "${name}" names version ${version} of subject "${subject}"`;
      if (found === undefined) throw new InvalidSchema(`${named}, which does not exist: register it first`);
      if (found.schemaType !== root.schemaType) {
        throw new InvalidSchema(`${named}, which is ${found.schemaType} and not ${root.schemaType}`);
      }
      visit(found);
      references.set(name, found.schema);
    }
  };
  visit(root);
  return { type: root.schemaType, text: root.schema, references };
}
