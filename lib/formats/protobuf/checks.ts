/** Finds the numbers and names that protoc refuses. Confluent's registry accepts most of them, so they are only defects. */

import type { DescMessage } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence as Presence } from "@bufbuild/protobuf/wkt";
import type { Spend } from "./limits.ts";
import { unquote } from "./strings.ts";
import { type Block, type Constant, numberMax, optionValue } from "./tree.ts";

/** Notes a defect of the declaration with this full name. */
export type Report = (name: string, problem: string) => void;

/** Checks the fields or constants of a block against each other and against its ranges. */
export function checkNumbers(block: Block, members: readonly Constant[], scope: string, spend: Spend, report: Report): void {
  const isEnum = block.kind === "enum";
  const [min, max] = [isEnum ? -(2 ** 31) : 1, numberMax(block)];
  const reserved = block.reserved.flat();
  const reservedNames = new Set(reserved.filter((item) => typeof item === "string").map(unquote));
  const ranges = [...reserved, ...block.extensions.flatMap(({ ranges }) => ranges)].filter((item) => typeof item !== "string");
  spend(ranges.length * members.length / 4);
  for (const { start, end } of ranges) {
    if (start < min || end < start || end > max) {
      report(scope, `has the range ${start} to ${end}: use rising numbers from ${min} to ${max}`);
    }
  }
  const allowsAliases = isEnum && optionValue(block, "allow_alias") === "true";
  const names = new Map<number, string>();
  for (const { name, number } of members) {
    const path = `${scope}.${name}`;
    if (number < min || number > max) report(path, `has the number ${number}: use one from ${min} to ${max}`);
    if (reservedNames.has(name)) report(path, "has a reserved name: use another one");
    if ((!isEnum && number >= 19_000 && number < 20_000) || ranges.some(({ start, end }) => start <= number && number <= end)) {
      report(path, `has the reserved number ${number}: use another one`);
    }
    if (names.has(number) && !allowsAliases) report(path, `has the same number as ${names.get(number)}: use another one`);
    names.set(number, name);
  }
}

export function checkJsonNames(names: readonly string[], scope: string, report: Report): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) report(scope, `has two fields with the JSON name "${name.slice(0, 100)}": rename one`);
    seen.add(name);
  }
}

/** Finds the features that keep a serializer from loading the descriptor of an edition. */
export function checkFeatures({ typeName, fields, nestedMessages, file }: DescMessage, report: Report): void {
  for (const { name, presence, proto, oneof, fieldKind, enum: type } of fields) {
    const path = `.${typeName}.${name}`;
    const isImplicit = presence === Presence.IMPLICIT && fieldKind !== "list";
    if (isImplicit && Object.hasOwn(proto, "defaultValue")) report(path, "has implicit presence and a default value: remove one of them");
    // An imported enum can be open in its source, although its stored text lacks the edition.
    const isClosed = type?.file === file && !type.open;
    if (isClosed && (fieldKind === "map" ? type.values[0]!.number !== 0 : isImplicit)) {
      report(path, "cannot use this closed enum: use an open one");
    }
    if (oneof && proto.options?.features?.fieldPresence) report(path, "is in a oneof: remove its features.field_presence");
  }
  for (const message of nestedMessages) checkFeatures(message, report);
}

/** Returns why a message with the option `map_entry` cannot hold the entries of a map. */
export function mapEntryDefect({ fields, blocks }: Block): string | undefined {
  const shape = fields.map(({ label, name, number, mapKey }) => label === "repeated" || mapKey ? "" : name + number).join();
  if (shape !== "key1,value2" || blocks.length > 0) return "is a map entry: declare only the fields key = 1 and value = 2";
  const hasValidKey = /^(?:string|bool|(?:[us]?int|s?fixed)(?:32|64))$/.test(fields[0]!.type.written);
  return hasValidKey ? undefined : "has an invalid key type: use string, bool or an integer type";
}

/** Returns a name that the library accepts. Confluent's registry also stores names with hyphens and dots. */
export function safeName(name: string): string {
  return name.replace(/\W/g, "_");
}
