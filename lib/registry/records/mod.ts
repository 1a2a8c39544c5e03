/** Converts the keys and values of records to and from JSON, with the schemas of this node's registry. */
export { type DecodedPart, type DecodedParts, mayHaveSchemaId, SchemaDecoder, UNKNOWN_ID } from "./schema_decoder.ts";
export { CannotEncode, SchemaEncoder } from "./schema_encoder.ts";
