/** A schema as the registry and its clients exchange it. The field names are those of Confluent's REST API. */
import { InvalidSchema, SCHEMA_LENGTH_MAX, type SchemaSource, type SchemaType } from "./format.ts";

export interface SchemaReference {
  /** The name in the referencing schema: a full Avro name, an import path or a URL. */
  readonly name: string;
  readonly subject: string;
  /** Older registries have stored -1 for the latest version. */
  readonly version: number;
}

export interface Schema {
  readonly schemaType: SchemaType;
  readonly schema: string;
  readonly references: readonly SchemaReference[];
}

/** Maximum number of direct and indirect references of a schema. */
export const REFERENCES_MAX = 1_000;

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
