/** Turns schema errors into readable problems: the field, the accepted values and the given value. */
import type { z } from "@hono/zod-openapi";
import { type FieldError, problem } from "../problem.ts";

type Issue = z.core.$ZodIssue;

const GOT_CHARACTERS_MAX = 100;
/** Maximum number of reported errors, because a body with a thousand topics can have a thousand errors. */
export const ERRORS_MAX = 20;

/** Converts Zod's validation issues to `FieldError`s. @param given the value that was validated. */
export function fieldErrors(issues: readonly Issue[], given: unknown, where: FieldError["in"]): FieldError[] {
  return issues.slice(0, ERRORS_MAX).flatMap((issue) => fromIssue(issue, given, where)).slice(0, ERRORS_MAX);
}

/** @param isSecret hides the rejected values. */
export function invalidRequest(given: readonly FieldError[], isSecret: boolean): Response {
  const errors = given.map((error) => isSecret && error.got !== undefined ? { ...error, got: "[hidden]" } : error);
  return problem("invalid-request", sentence(errors), { errors });
}

/** Returns the first error as a sentence. */
function sentence(errors: readonly FieldError[]): string {
  const [first] = errors;
  if (first === undefined) return "The request is invalid";
  const subject = first.in === "body"
    ? first.path === "" ? "The body" : `Body field "${first.path}"`
    : `${titles[first.in]} "${first.path}"`;
  const more = errors.length > 1 ? ` (and ${errors.length - 1} more)` : "";
  if (first.accepted === ABSENT) return `${subject} does not exist: leave it out${more}`;
  return `${subject} must be ${first.accepted}${first.got === undefined ? ", and is missing" : `, not ${first.got}`}${more}`;
}

/** Reported as the accepted value of an unknown field or parameter, to tell the client to remove it. */
const ABSENT = "absent";
const titles = { path: "Path parameter", query: "Query parameter", header: "Header" } as const;

function fromIssue(issue: Issue, given: unknown, where: FieldError["in"]): FieldError[] {
  if (issue.code === "unrecognized_keys") {
    return issue.keys.slice(0, ERRORS_MAX).map((key) => ({
      in: where,
      path: pathOf([...issue.path, key], where),
      accepted: ABSENT,
      got: shown(valueAt(given, [...issue.path, key])) ?? "present",
    }));
  }
  const nested = issue.code === "invalid_union" ? issue.errors.filter((branch) => branch.length > 0) : [];
  const deep = nested.find((branch) => branch.every(({ path }) => path.length > 0));
  // If the value has the type of one variant of a union, but invalid fields, report these fields instead of the whole value.
  if (deep !== undefined && issue.code === "invalid_union" && !issue.inclusive) {
    return deep.flatMap((inner) => fromIssue({ ...inner, path: [...issue.path, ...inner.path] } as Issue, given, where));
  }
  const got = shown(valueAt(given, issue.path));
  return [{ in: where, path: pathOf(issue.path, where), accepted: describeAccepted(issue), ...(got !== undefined && { got }) }];
}

function describeAccepted(issue: Issue): string {
  switch (issue.code) {
    case "invalid_type":
      return issue.expected === "int" ? "a whole number" : ARTICLES[issue.expected] ?? issue.expected;
    case "invalid_value":
      return issue.values.length === 1
        ? JSON.stringify(issue.values[0])
        : `one of ${issue.values.map((value) => JSON.stringify(value)).join(", ")}`;
    case "too_small":
      return sized(issue.origin, "at least", Number(issue.minimum));
    case "too_big":
      return sized(issue.origin, "at most", Number(issue.maximum));
    case "invalid_union":
      if (issue.errors.length === 0 && "options" in issue) {
        return `one of ${issue.options.map((value) => JSON.stringify(value)).join(", ")}`;
      }
      return [...new Set(issue.errors.flatMap((branch) => branch.slice(0, 1).map(describeAccepted)))].join(" or ") ||
        "one of the forms at /v1/docs";
    default:
      return issue.message;
  }
}

const ARTICLES: Readonly<Record<string, string>> = {
  object: "an object",
  array: "an array",
  string: "a string",
  number: "a number",
  boolean: "true or false",
  null: "null",
  record: "an object",
};

function sized(origin: string, bound: string, count: number): string {
  if (origin === "string") return `${bound} ${count} characters long`;
  if (origin === "array" || origin === "set") return `${bound} ${count} entries long`;
  if (origin === "object" || origin === "record" || origin === "map") return `an object with ${bound} ${count} fields`;
  return `${bound} ${count}`;
}

function valueAt(given: unknown, path: readonly PropertyKey[]): unknown {
  let value = given;
  for (const key of path) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) return undefined;
    value = (value as Record<PropertyKey, unknown>)[key];
  }
  return value;
}

function pathOf(path: readonly PropertyKey[], where: FieldError["in"]): string {
  if (where !== "body") return path.map(String).join(".");
  return path.map((key) => `/${String(key).replaceAll("~", "~0").replaceAll("/", "~1")}`).join("");
}

function shown(value: unknown): string | undefined {
  if (value === undefined) return undefined;
  const text = JSON.stringify(value);
  return text.length <= GOT_CHARACTERS_MAX ? text : `${text.slice(0, GOT_CHARACTERS_MAX)}…`;
}
