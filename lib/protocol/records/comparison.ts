/**
 * Parses the comparison of a field search: one path, one operator and one value. Everything else is an error. Otherwise the syntax of
 * another tool would count as a part of a name or of the value, and the search would find nothing.
 */

export interface Comparison {
  /** Names of fields, and indexes of arrays. */
  readonly path: readonly string[];
  readonly operator: "=" | "!=" | "<" | "<=" | ">" | ">=";
  readonly value: string;
}

export const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

const QUOTED = /^"(?:[^"\\]|\\.)*"/s;
/** `$oid` and `@timestamp` are usual names. `$` and `@` alone are the root in JSONPath. */
const PLAIN_NAME = /^[$@]?[\p{L}\p{N}_](?:[\p{L}\p{M}\p{N}_-]*[\p{L}\p{M}\p{N}_])?/u;
const OPERATOR = /^\s*(?:[=!<>]=|[=<>])/;
/** A word, a number, an id, a time or an e-mail address. Two dots are a range in other tools. */
const PLAIN_VALUE = /^(?!.*\.\.)(?:-|\+(?=\d{4,9}-\d\d-\d\d))?[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.:@/+-]*$/u;
const TIME = /^(?:(?:\d{4}|[+-]\d{4,9})-\d\d(?:-\d\d(?:T|$)|$)|\d\d:\d\d)/;
const CONJUNCTION = /\s(?:and|or)\s|&&|\|\|/i;

const FORM = 'a path, one of = != < <= > >=, and a value, for example "customer.id=7"';
const BAD_PATH = `${FORM}. A path has only names and array indexes between dots, as in items.0.sku=A. ` +
  'Put a name with other characters in double quotes, as in "unit price">5';
const HOW_TO_QUOTE = 'To search for exactly this text, put the value in double quotes, as in note="tea and milk"';
const SEVERAL = `${FORM}. A search has only one comparison, without "and" or "or". ${HOW_TO_QUOTE}`;
const BAD_VALUE = `${FORM}. Wildcards, lists, patterns and other operators are not supported. ${HOW_TO_QUOTE}`;
const BAD_QUOTES = `${FORM}. Quoted text must be one JSON string: write \\" for a quote, and \\\\ for a backslash`;
const NO_ORDER = `${FORM}. After < or >, the value is a number such as 0.5, a time such as 2026-01-31T12:00, or a text in double quotes`;

/** Returns the comparison, or a description of the accepted input. */
export function parseComparison(source: string): Comparison | { readonly accepted: string } {
  const path: string[] = [];
  let rest = source.trim();
  for (;;) {
    const [name] = QUOTED.exec(rest) ?? PLAIN_NAME.exec(rest) ?? [];
    if (name === undefined) return { accepted: BAD_PATH };
    const text = name.startsWith('"') ? unquoted(name) : name;
    if (text === null) return { accepted: BAD_QUOTES };
    path.push(text);
    rest = rest.slice(name.length);
    if (!rest.startsWith(".")) break;
    rest = rest.slice(1);
  }
  const [written] = OPERATOR.exec(rest) ?? [];
  if (written === undefined) return { accepted: rest === "" ? FORM : BAD_PATH };
  const operator = written.trim().replace("==", "=") as Comparison["operator"];
  const operand = rest.slice(written.length).trim();

  const quotedValue = operand.startsWith('"') ? unquoted(operand) : null;
  if (quotedValue !== null) return { path, operator, value: quotedValue };
  if (CONJUNCTION.test(operand)) return { accepted: SEVERAL };
  if (operand.startsWith('"')) return { accepted: BAD_QUOTES };
  const needsOrder = operator !== "=" && operator !== "!=";
  if (!PLAIN_VALUE.test(operand)) return { accepted: BAD_VALUE };
  if (needsOrder && !JSON_NUMBER.test(operand) && !TIME.test(operand)) return { accepted: NO_ORDER };
  return { path, operator, value: operand };
}

/** Returns null if `quoted` is not exactly one JSON string. */
function unquoted(quoted: string): string | null {
  try {
    return JSON.parse(quoted) as string;
  } catch {
    return null;
  }
}
