/** The path of a field, written as filters write it: `value.items[0].sku`, `headers["trace-id"]`. */

/** Starts with `key`, `value` or `headers`. Numbers are indexes of arrays. */
export type Path = readonly (string | number)[];

/** CEL does not allow these names after a dot. */
const RESERVED = new Set(
  "as break const continue else false for function if import in let loop namespace null package return true var void while".split(" "),
);

function stepText(step: string | number): string {
  const isIdentifier = typeof step === "string" && /^[a-z_]\w*$/i.test(step) && !RESERVED.has(step);
  return isIdentifier ? `.${step}` : `[${JSON.stringify(step)}]`;
}

export const pathText = ([root, ...steps]: Path): string => root + steps.map(stepText).join("");

/** Returns the name for people, which omits `value.`. */
export function pathLabel(path: Path): string {
  const text = pathText(path);
  return path.length === 1 ? text[0]!.toUpperCase() + text.slice(1) : text.replace(/^value\./, "");
}

// deno-lint-ignore no-control-regex
const STEP = /\.(\w+)|\[(0|[1-9]\d*|"(?:[^"\\\0-\x1f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*")\]/g;
const LISTED_PATH = new RegExp(`(key|value|headers)((?:${STEP.source})*)(?:,|$)`, "gy");

/** Parses paths that are separated by commas. Returns null for other text. */
export function parsePaths(text: string): Path[] | null {
  if (text.replace(LISTED_PATH, "") !== "") return null;
  const stepsOf = (steps: string) => Array.from(steps.matchAll(STEP), ([, name, json]) => name ?? JSON.parse(json!));
  return Array.from(text.matchAll(LISTED_PATH), ([, root, steps]) => [root, ...stepsOf(steps!)]);
}
