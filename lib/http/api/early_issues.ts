/**
 * Limits the cost of validation. Zod reports every invalid entry of a list, and needs about 1 KB for each one. This file checks the entries
 * one by one first, and stops after a few problems.
 */
import { z } from "@hono/zod-openapi";

type Issue = z.core.$ZodIssue;

/** Maximum number of entries in all lists and maps of a body together. */
export const ENTRIES_MAX = 100_000;

/** Returns the first issues if a value has too many entries or invalid entries. Null means that a complete validation is cheap. */
export function earlyIssues(root: z.ZodType, given: unknown, issuesMax: number): readonly Issue[] | null {
  const issues: Issue[] = [];
  let entriesLeft = ENTRIES_MAX;
  const isOver = () => issues.length >= issuesMax || entriesLeft < 0;

  function check(schema: z.core.$ZodType, value: unknown, path: readonly PropertyKey[]): void {
    const before = issues.length;
    visit(schema, value, path);
    if (issues.length > before || isOver()) return;
    for (const issue of z.safeParse(schema, value).error?.issues ?? []) issues.push({ ...issue, path: [...path, ...issue.path] });
  }

  function count(entries: number, path: readonly PropertyKey[]): void {
    const message = `shorter, because a body may have ${ENTRIES_MAX} entries in all its lists together`;
    if (!isOver() && (entriesLeft -= entries) < 0) issues.push({ code: "custom", path: [...path], message });
  }

  function visit(schema: z.core.$ZodType, value: unknown, path: readonly PropertyKey[]): void {
    if (typeof value !== "object" || value === null) return;
    if ("innerType" in schema._zod.def) return visit(schema._zod.def.innerType as z.ZodType, value, path);
    if (schema instanceof z.ZodPipe) return visit(schema.in, value, path);
    const fields = value as Readonly<Record<string, unknown>>;
    if (schema instanceof z.ZodObject) {
      for (const [name, field] of Object.entries(schema.shape)) visit(field, fields[name], [...path, name]);
    } else if (schema instanceof z.ZodArray && Array.isArray(value) && value.length <= lengthMaxOf(schema)) {
      count(value.length, path);
      for (let at = 0; at < value.length && !isOver(); at++) check(schema.element, value[at], [...path, at]);
    } else if (schema instanceof z.ZodRecord && !Array.isArray(value)) {
      const names = Object.keys(fields);
      count(names.length, path);
      for (const name of names.values().filter(() => !isOver())) {
        check(schema.keyType, name, [...path, name]);
        check(schema.valueType, fields[name], [...path, name]);
      }
    }
  }

  visit(root, given, []);
  return isOver() ? issues : null;
}

/** Zod refuses a longer list without looking at its entries. */
function lengthMaxOf({ def: { checks = [] } }: z.ZodArray): number {
  return Math.min(...checks.map((check) => check instanceof z.core.$ZodCheckMaxLength ? check._zod.def.maximum : Infinity));
}
