/** The two hashes of a schema: its fingerprint, which only Barnabas uses, and its GUID, with which records can name it. */
import { digestOf, guidText, type Schema } from "../../formats/mod.ts";
import { type DataContract, type Metadata, type Rule, rulesOf } from "./data_contract.ts";
import { sortedEntries, sortedJson } from "./json.ts";

const PRESENT = Uint8Array.of(1);

/** Hashes any JSON value. JSON keeps texts apart that UTF-8 would not, such as two halves of surrogate pairs. */
export const hashOf = (value: unknown): string => digestOf("sha256", [sortedJson(value)]).toString("base64");

/** Returns a hash that is equal only for equal schemas. A GUID is not enough: it omits the type, and joins its parts without separators. */
export function fingerprintOf({ schemaType, schema, references, metadata, ruleSet }: Schema & DataContract): string {
  return hashOf([schemaType, references, metadata, ruleSet, schema]);
}

/** Returns the GUID that Confluent's registry computes. It does not store GUIDs, so every byte of this input must stay as it is. */
export function guidOf({ schema, references, metadata, ruleSet }: Schema & DataContract): string {
  const parts = [
    schema,
    ...references.flatMap(({ name, subject, version }) => [name, subject, int32(version)]),
    ...metadata === undefined ? [] : [PRESENT, ...metadataParts(metadata)],
    ...ruleSet === undefined ? [] : [PRESENT, ...rulesOf(ruleSet).flatMap(ruleParts), ruleSet.enableAt],
  ];
  // Java encodes half of a surrogate pair as a question mark.
  return guidText(digestOf("md5", parts.map((part) => typeof part === "string" ? part.replace(/\p{Surrogate}/gu, "?") : part)));
}

/** Returns the GUID of a schema if another schema has the result of `guidOf`. */
export const spareGuidOf = (fingerprint: string): string => guidText(Buffer.from(fingerprint, "base64").subarray(0, 16));

const int32 = (value: number) => Uint8Array.of(value >> 24, value >> 16, value >> 8, value);

const metadataParts = ({ tags, properties, sensitive = [] }: Metadata) =>
  [sortedEntries(tags), sortedEntries(properties), sensitive].flat(3);

function ruleParts({ name, doc, kind, mode, type, tags = [], params, expr, onSuccess, onFailure, disabled }: Rule) {
  return [
    name,
    doc,
    kind,
    mode,
    type,
    ...tags,
    ...sortedEntries(params).flat(),
    expr,
    onSuccess,
    onFailure,
    disabled ? PRESENT : undefined,
  ];
}
