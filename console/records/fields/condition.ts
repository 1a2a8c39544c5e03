/** Writes the filter for a click on a field, in CEL (docs/develop/filters.md). */
import { type Field, jsonOf } from "./field.ts";
import { type Path, pathText } from "./path.ts";

export type Operator = "==" | "!=" | ">=" | "<=";

/** Returns a condition that compares with the value of a field. In an array, any element may match. */
export function conditionOn(path: Path, operator: Operator, field: Field): string {
  const index = path.findIndex((step) => typeof step === "number");
  if (index < 0) return `${pathText(path)} ${operator} ${jsonOf(field)}`;
  const ofElement = conditionOn(["x", ...path.slice(index + 1)], operator, field);
  return `${pathText(path.slice(0, index))}.${operator === "!=" ? "all" : "exists"}(x, ${ofElement})`;
}

const STRING_OR_COMMENT = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\/\/.*/g;

/** Returns a filter that also requires `condition`. */
export function withCondition(filter: string, condition: string): string {
  // A comment would hide all that follows it.
  const code = filter.replace(STRING_OR_COMMENT, (token) => token.startsWith("//") ? "" : token).trim();
  if (code === "") return condition;
  const bindsWeakly = /\|\||\?/.test(code);
  return `${bindsWeakly ? `(${code})` : code} && ${condition}`;
}

export const FILTER_EXAMPLES = [
  ["And", 'value.status == "paid" && value.total > 100'],
  ["Or, not", 'value.total > 100 || !(value.customer.city == "Prague")'],
  ["One of several values", 'value.status in ["paid", "shipped"]'],
  ["An element of an array", 'value.items.exists(x, x.sku == "milk-jug" && x.quantity >= 2)'],
  ["A missing field", "!has(value.carrier)"],
  ["A header", 'headers["source"] == "app"'],
  ["Text", 'keyText.startsWith("ord-") && value.customer.name.matches("(?i)^ol")'],
  ["Tombstones", "value == null"],
] as const;
