/** Refuses the numbers and names that protoc refuses, so that clients can load a registered schema. */

import { InvalidSchema } from "../format.ts";
import type { Spend } from "./limits.ts";
import { type Block, type Constant, numberMax, optionValue } from "./tree.ts";

/** Throws an error about the declaration with this full name. */
export function refuse(name: string, problem: string): never {
  throw new InvalidSchema(`${name.slice(1)} ${problem}`);
}

/** Checks the fields or constants of a block against each other and against its ranges. */
export function checkNumbers(block: Block, members: readonly Constant[], scope: string, spend: Spend): void {
  const isEnum = block.kind === "enum";
  const [min, max] = [isEnum ? -(2 ** 31) : 1, numberMax(block)];
  const reserved = new Set(block.reserved.flat());
  const ranges = [...reserved, ...block.extensions.flatMap(({ ranges }) => ranges)].filter((item) => typeof item !== "string");
  spend(ranges.length * members.length / 4);
  for (const { start, end } of ranges) {
    if (start < min || end < start || end > max) {
      refuse(scope, `has the range ${start} to ${end}: use rising numbers from ${min} to ${max}`);
    }
  }
  const allowsAliases = isEnum && optionValue(block, "allow_alias") === "true";
  const names = new Map<number, string>();
  for (const { name, number } of members) {
    const path = `${scope}.${name}`;
    if (number < min || number > max) refuse(path, `has the number ${number}: use one from ${min} to ${max}`);
    if (reserved.has(`"${name}"`)) refuse(path, "has a reserved name: use another one");
    if ((!isEnum && number >= 19_000 && number < 20_000) || ranges.some(({ start, end }) => start <= number && number <= end)) {
      refuse(path, `has the reserved number ${number}: use another one`);
    }
    if (names.has(number) && !allowsAliases) refuse(path, `has the same number as ${names.get(number)}: use another one`);
    names.set(number, name);
  }
}

export function checkJsonNames(names: readonly string[], scope: string): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) refuse(scope, `has two fields with the JSON name "${name.slice(0, 100)}": rename one`);
    seen.add(name);
  }
}

export function checkMapEntry({ fields, blocks }: Block, scope: string): void {
  const shape = fields.map(({ label, name, number, mapKey }) => label === "repeated" || mapKey ? "" : name + number).join();
  if (shape !== "key1,value2" || blocks.length > 0) refuse(scope, "is a map entry: declare only the fields key = 1 and value = 2");
  if (!/^(?:string|bool|(?:[us]?int|s?fixed)(?:32|64))$/.test(fields[0]!.type.written)) {
    refuse(scope, "has an invalid key type: use string, bool or an integer type");
  }
}
