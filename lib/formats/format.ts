/**
 * The interface of the schema formats: Avro, Protobuf and JSON Schema. Schemas and records are hostile input. Every function is synchronous
 * and pure, and limits its own work by counting steps.
 */

/** Names of the formats, as in Confluent's REST API. */
export const SCHEMA_TYPES = ["AVRO", "JSON", "PROTOBUF"] as const;
export type SchemaType = typeof SCHEMA_TYPES[number];

/** Maximum length of a schema together with all schemas that it references, in UTF-16 code units. */
export const SCHEMA_LENGTH_MAX = 512 * 1024;

/** A schema with the texts of its direct and indirect references. */
export interface SchemaSource {
  readonly type: SchemaType;
  readonly text: string;
  /** Texts by the name of the reference: a full Avro name, an import path or a URL. Each text follows those that it references. */
  readonly references: ReadonlyMap<string, string>;
}

/** A reason why a reader cannot read the records of a writer. */
export interface Incompatibility {
  /** Name of the rule, such as READER_FIELD_MISSING_DEFAULT_VALUE. */
  readonly rule: string;
  /** The field, such as `Order.customer.name`. */
  readonly path: string;
  /** What is wrong and what to do. Starts in lower case. */
  readonly message: string;
}

/** Names of two schemas in messages, such as "the new schema" and "version 3". */
export interface SchemaNames {
  readonly reader: string;
  readonly writer: string;
}

export interface ParsedSchema {
  /** The text that the registry stores and returns. It does not depend on white space, and parsing it gives the same text again. */
  readonly canonical: string;
  /** Returns the text that Confluent's registry stores with `normalize=true`. It also does not depend on the order of keys. */
  normalized(): string;
  /**
   * Returns why the registry refuses this text as a new schema, although a stored one keeps working. Faults in the references do not count.
   * A message names a declaration and not a line, so it is the same for each version that has the fault.
   */
  defects(): readonly string[];
  /**
   * Returns the text for the parameter `format` of the REST API, or undefined if this type has no such form. Avro has `resolved`: the canonical
   * text with all references inline. Protobuf has `serialized`, a FileDescriptorProto in base64, and `ignore_extensions`.
   */
  formatted(format: string): string | undefined;
  /**
   * Returns why this schema cannot read all records of `writer`, which has the same type. The list may be shortened.
   * @throws {InvalidSchema} if the comparison needs too many steps.
   */
  problemsReading(writer: this, names: SchemaNames): readonly Incompatibility[];
  /**
   * Returns a key or value as compact JSON text. Never rounds a number.
   * @param payload the bytes after the schema id. For Protobuf, they start with the indexes of the message type.
   * @throws {InvalidPayload}
   */
  decode(payload: Uint8Array): string;
  /**
   * Reverses `decode`.
   * @param messageName the Protobuf message type. Default: the first one.
   * @throws {InvalidPayload} with the field that does not match the schema.
   */
  encode(json: string, messageName?: string): Uint8Array;
}

/** Accepts all that Confluent's registry can have stored, within the limits. @throws {InvalidSchema} */
export type ParseSchema = (source: SchemaSource) => ParsedSchema;

/** A schema is malformed or exceeds a limit. */
export class InvalidSchema extends Error {
  override readonly name = "InvalidSchema";
}

/** A key or value does not match its schema. */
export class InvalidPayload extends Error {
  override readonly name = "InvalidPayload";
}
