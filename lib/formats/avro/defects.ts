/** Finds the faults that only a stored schema may have: invalid names and defaults. */

import { InvalidSchema } from "../format.ts";
import { describe, type NamedType, show, Walk } from "./types.ts";
import { isValidDefault } from "./values.ts";

/** Java's rule. Any namespace is accepted, because registries contain namespaces such as `my-server.public`. */
const NAME = /^[\p{L}_][\p{L}\p{Nd}_]*$/u;

export function defectsOf(types: readonly NamedType[]): string[] {
  const defects: string[] = [];
  const checkName = (type: NamedType, what: string, name: string) => {
    if (!NAME.test(name)) defects.push(`${pathOf(type)}: invalid ${what} ${show(name)}: use letters, digits and _, and no digit first`);
  };
  for (const type of types) {
    checkName(type, "name", type.shortName);
    if (type.kind === "record") { for (const name of type.fields.keys()) checkName(type, "field name", name); }
    if (type.kind !== "enum") continue;
    for (const name of type.names) checkName(type, "symbol", name);
    if (type.default === undefined || type.symbols.has(type.default)) continue;
    defects.push(`${pathOf(type)}: the default ${show(type.default)} is not a symbol: use one of the symbols`);
  }
  return [...defects, ...wrongDefaults(types)];
}

/** Shortens a long name, because each of many defects repeats it. */
const pathOf = ({ name }: NamedType): string => name.length > 200 ? `…${name.slice(-200)}` : name;

function* wrongDefaults(types: readonly NamedType[]): Iterable<string> {
  const walk = new Walk(InvalidSchema, "the defaults contain too many values: use smaller defaults");
  try {
    for (const owner of types) {
      for (const { name, type, default: value } of owner.kind === "record" ? owner.fields.values() : []) {
        const path = `${pathOf(owner)}.${name}`;
        if (value === undefined || walk.into(path, () => isValidDefault(type, value, walk))) continue;
        const advice = value === null ? 'use a union with "null" as the type' : "change the default or the type";
        yield `${path}: the default ${show(value)} does not match ${type.kind === "union" ? "any branch" : describe(type)}: ${advice}`;
      }
    }
  } catch (error) {
    if (!(error instanceof InvalidSchema)) throw error;
    yield error.message;
  }
}
