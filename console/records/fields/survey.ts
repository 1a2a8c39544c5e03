/** Finds the fields of a list of records, and proposes those as columns that tell the records apart. */
import type { ShownRecord } from "../bytes.ts";
import { type Field, fieldAt } from "./field.ts";
import { type Path, pathText } from "./path.ts";

export const SURVEYED_RECORDS = 100;
const FIELDS_PER_RECORD = 300;
const FIELDS_MAX = 1_000;
const NAME_LENGTH_MAX = 100;
const PROPOSED_FIELDS = 4;
/** Longer values are mostly ids, times and prose, which say little at a glance. */
const SHORT_LENGTH = 12;
/** A longer key is shown by its fields. Kafka Connect starts each key with the same schema. */
const KEY_LENGTH_MAX = 36;
const KEY_FIELDS = 2;
/** Fields that usually say what has happened. */
const TELLING_NAME = /(?:type|status)$|^(?:event|action|op|state|level|message|msg)$/i;
/** Objects that usually are not the content of an event, as in Debezium's envelope. */
const SIDE_NAME = /^(?:before|source|meta|metadata)$/;

export const isSideField = (path: Path): boolean => path.slice(0, -1).some((name) => SIDE_NAME.test(String(name)));

export interface SurveyedField {
  readonly path: Path;
  /** The field in each record. Has holes for records without it. */
  readonly samples: readonly Field[];
  readonly distinctCount: number;
}

/** Returns the fields of the first records, in the order of their appearance. An array counts as one field. */
export function surveyFields(records: readonly ShownRecord[]): SurveyedField[] {
  const found = new Map<string, { path: Path; samples: Field[] }>();
  for (const [row, record] of records.slice(0, SURVEYED_RECORDS).entries()) {
    let remaining = FIELDS_PER_RECORD;
    const visit = (field: Field, path: Path) => {
      if (remaining-- <= 0 || String(field.name).length > NAME_LENGTH_MAX) return;
      const id = pathText(path);
      const isListed = field.kind !== "object" || id === "key" || id === "value";
      if (isListed && !found.has(id) && found.size < FIELDS_MAX) found.set(id, { path, samples: [] });
      if (isListed && found.has(id)) found.get(id)!.samples[row] = field;
      if (field.kind === "object") field.children.forEach((child) => visit(child, [...path, child.name]));
    };
    fieldAt(record, [])!.children.forEach((part) => visit(part, [part.name]));
  }
  return Array.from(found.values(), (field) => ({ ...field, distinctCount: new Set(field.samples.flatMap(({ text }) => text)).size }));
}

/** Returns the key and a few fields of the value, or the whole value if no fields differ. */
export function proposeColumns(records: readonly ShownRecord[]): Path[] {
  const fields = surveyFields(records);
  const recordCount = Math.min(records.length, SURVEYED_RECORDS);
  const key = keyColumns(fields);
  const differing = differingIn(fields, "value");
  const chosen: SurveyedField[] = [];
  for (const field of differing.toSorted((a, b) => usefulness(b) - usefulness(a))) {
    if (chosen.length < PROPOSED_FIELDS && ![...key, ...chosen].some((other) => repeats(field, other))) chosen.push(field);
  }
  const coveredCount = new Set(chosen.flatMap(({ samples }) => Object.keys(samples))).size;
  const paths = [...key, ...differing.filter((field) => chosen.includes(field))].map(({ path }) => path);
  return coveredCount > recordCount / 2 ? paths : [...paths, ["value"]];
}

const differingIn = (fields: readonly SurveyedField[], part: "key" | "value"): SurveyedField[] =>
  fields.filter(({ path, distinctCount }) => path[0] === part && path.length > 1 && distinctCount > 1);

function keyColumns(fields: readonly SurveyedField[]): SurveyedField[] {
  const key = fields.find(({ path }) => pathText(path) === "key");
  if (key === undefined || key.samples.every(({ kind }) => kind === "null")) return [];
  const parts = differingIn(fields, "key").slice(0, KEY_FIELDS);
  const areLongObjects = key.samples.every(({ kind, text }) => kind === "object" && text.length > KEY_LENGTH_MAX);
  return areLongObjects && parts.length > 0 ? parts : [key];
}

const repeats = (field: SurveyedField, other: SurveyedField): boolean =>
  field.samples.every(({ text }, row) => text === other.samples[row]?.text);

/** Prefers fields that many records have, that are short and near the top, and whose values recur but often change. */
function usefulness({ path, samples, distinctCount }: SurveyedField): number {
  const present = samples.filter(({ kind }) => kind !== "null");
  const prominence = isSideField(path) ? 0.1 : 1;
  const weight = prominence * present.length / Math.sqrt(path.length);
  if (TELLING_NAME.test(String(path.at(-1)))) return 2 * weight;
  const meanLength = present.reduce((sum, { text }) => sum + text.length, 0) / present.length;
  const brevity = meanLength <= SHORT_LENGTH ? 1 : SHORT_LENGTH / meanLength / 2;
  const recurrence = distinctCount < present.length ? 1 : 0.9;
  const commonestCount = Math.max(...Array.from(Map.groupBy(present, ({ text }) => text).values(), ({ length }) => length));
  const variety = commonestCount > 0.8 * present.length ? 0.3 : 1;
  return weight * brevity * recurrence * variety;
}
