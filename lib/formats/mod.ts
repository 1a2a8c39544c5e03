/** Entry point of `formats`: the formats of keys and values with or without a schema. Loads each format and its library on first use. */
import type { ParseSchema, SchemaType } from "./format.ts";

export * from "./format.ts";
export * from "./schema.ts";
export * from "./schema_id.ts";
export * from "./schemaless/mod.ts";

export async function loadFormat(type: SchemaType): Promise<ParseSchema> {
  switch (type) {
    case "AVRO":
      return (await import("./avro/mod.ts")).parseAvro;
    case "JSON":
      return (await import("./json_schema/mod.ts")).parseJsonSchema;
    case "PROTOBUF":
      return (await import("./protobuf/mod.ts")).parseProtobuf;
  }
}
