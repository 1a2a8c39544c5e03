/** The subjects and versions of the schema registry. */
import { href } from "../ui/mod.ts";

export const FORMAT_NAMES = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" } as const;

export interface VersionRow {
  readonly version: number;
  readonly id: number;
  readonly schemaType: keyof typeof FORMAT_NAMES;
  readonly deleted: boolean;
}

export interface Version extends VersionRow {
  readonly schema: string;
  readonly references: readonly { readonly name: string; readonly subject: string; readonly version: number }[];
}

export interface Subject {
  readonly subject: string;
  readonly compatibilityLevel: string;
  readonly mode: string;
  readonly latest: VersionRow;
}

export const schemaLink = (subject: string, version?: number | null): string => href(["schemas", subject], { version });
