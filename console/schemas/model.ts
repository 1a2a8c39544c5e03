/** The subjects and versions of the schema registry. */
import { prettyJson } from "../records/bytes.ts";
import { href, type Responses } from "../ui/mod.ts";

export const FORMAT_NAMES = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" } as const;

export type VersionRow = Responses.Subject["versions"][number];

export type Version = Responses.SubjectVersion;

export type Subject = Responses.SubjectPage["subjects"][number];

export const schemaLink = (subject: string, version?: number | null): string => href(["schemas", subject], { version });

export const textOf = ({ schema }: Version): string => (prettyJson(schema) ?? schema).trimEnd() + "\n";
