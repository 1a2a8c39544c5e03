/** Parses and checks an expression with the library for CEL, and explains its errors. Source: https://cel.dev */
import { type ASTNode, Environment, ParseError, type ParseResult, TypeError as CheckError } from "@marcbachmann/cel-js";
import { suggestion } from "../../base/mod.ts";
import { VARIABLES } from "./record_scope.ts";
import { invalidExpression, type InvalidFilter } from "./types.ts";

const LENGTH_MAX = 2_000;
const DEPTH_MAX = 64;

const ARITHMETIC: Readonly<Record<string, (a: number, b: number) => number>> = {
  "+": (a, b) => a + b,
  "-": (a, b) => a - b,
  "*": (a, b) => a * b,
  "/": (a, b) => a / b,
  "%": (a, b) => a % b,
};

/** Returns CEL with the variables of a record. JSON has only one type of numbers, so integers and doubles can be mixed. */
export function createEnvironment(): Environment {
  const environment = new Environment({ homogeneousAggregateLiterals: false, limits: { maxDepth: DEPTH_MAX } });
  for (const [name, { type }] of VARIABLES) environment.registerVariable(name, type);
  for (const [operator, apply] of Object.entries(ARITHMETIC)) {
    const mixed = (a: bigint | number, b: bigint | number) => apply(Number(a), Number(b));
    environment.registerOperator(`double ${operator} int: double`, mixed).registerOperator(`int ${operator} double: double`, mixed);
  }
  return environment.registerOperator("double % double: double", ARITHMETIC["%"]!);
}

/** @throws {InvalidFilter} */
export function parse(environment: Environment, source: string): ParseResult {
  if (source.length > LENGTH_MAX) {
    throw invalidExpression(`A filter has at most ${LENGTH_MAX} characters`, { start: LENGTH_MAX, end: source.length });
  }
  try {
    return environment.parse(source);
  } catch (error) {
    throw error instanceof ParseError ? syntaxError(source, error) : error;
  }
}

/** Advice for the syntax of other languages, by the first unexpected token. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ["and", 'Write && instead of "and"'],
  ["or", 'Write || instead of "or"'],
  ["not", 'Write !(…) instead of "not"'],
  ["=", "Compare with == or !="],
  ["&", 'Write && for "and"'],
  ["|", 'Write || for "or"'],
  ["is", "Write == null or != null"],
  ["like", 'Write .contains("text") or .matches("pattern")'],
  ["contains", 'Write .contains("text")'],
  ...["$", "@"].map((sign) => [sign, `Write a field as value.name, or as value["${sign}name"]`] as const),
]);

function syntaxError(source: string, { code, range, summary }: ParseError): InvalidFilter {
  const { start = 0, end = source.length } = range ?? {};
  if (code === "limit_exceeded") return invalidExpression("The filter is nested too deeply, or has too many arguments", { start, end });
  if (code.startsWith("unterminated")) return invalidExpression("The closing quote is missing", { start, end: source.length });
  if (!code.includes("expected")) return invalidExpression(summary, { start, end: Math.min(end, source.length) });
  // The parser takes "not" for a variable, and fails at the next token.
  const not = source.slice(0, start).search(/(?<![\w.])not\s+$/i);
  const at = not < 0 ? start : not;
  const [token] = /^(?:\w+|&&|\|\||[=!<>]=|\S)/u.exec(source.slice(at)) ?? [];
  if (token === undefined) {
    const { length } = source.trimEnd();
    const message = /^Expected R(?:PAREN|BRAC)/.test(summary) ? "A closing bracket is missing" : "The filter is incomplete";
    return invalidExpression(message, { start: Math.max(0, length - 1), end: Math.max(1, length) });
  }
  const other = source[at - 1] === "." || /\P{ASCII}/u.test(token) ? ': write list items as [0], and unusual names as ["name"]' : " here";
  return invalidExpression(ADVICE.get(token.toLowerCase()) ?? `Unexpected ${token}${other}`, { start: at, end: at + token.length });
}

/** Checks the variables, functions and types. @throws {InvalidFilter} */
export function check(environment: Environment, source: string): void {
  // The library refuses has() after an index. dyn() accepts any argument, and keeps all positions.
  const parsed = environment.parse(source.replace(/(?<![\w.])has(?=\s*\()/g, "dyn"));
  const { type, error } = parsed.check();
  // The library has a plain error for an ambiguous operator, as in `[][0] + 1`.
  if (error !== undefined && !(error instanceof CheckError)) throw invalidExpression("The types do not fit", parsed.ast);
  if (error !== undefined) throw checkError(environment, error, (error.node ?? parsed.ast) as ASTNode);
  const mayBeBoolean = type === "bool" || type === "dyn" && !Object.hasOwn(ARITHMETIC, parsed.ast.op);
  if (!mayBeBoolean) throw invalidExpression("A filter must be true or false, such as value.total > 100", parsed.ast);
}

function checkError(environment: Environment, { summary }: CheckError, node: ASTNode): InvalidFilter {
  if (node.op === "call" || node.op === "rcall") {
    const [name] = node.args;
    const known = environment.getDefinitions().functions.map(({ name }) => name);
    if (!known.includes(name)) {
      const start = node.input.indexOf(name, node.op === "rcall" ? node.args[1].end : node.start);
      const message = ADVICE.get(name.toLowerCase()) ?? `There is no function "${name}"${suggestion(name, known)}`;
      return invalidExpression(message, { start, end: start + name.length });
    }
  }
  return invalidExpression(plainSummary(summary), node);
}

/** Returns the type with this name, as in `type(value) == string`. @throws {InvalidFilter} for all other names. */
export function typeNamed(environment: Environment, name: string, node: ASTNode): unknown {
  if (environment.check(name).type === "type") return environment.evaluate(name);
  throw invalidExpression(unknownVariable(name, node.input[node.start - 1]), node);
}

function unknownVariable(name: string, before: string | undefined): string {
  if (name === "record") return 'Leave out "record.": write key, value, keyText, valueText, headers, partition, offset or timestampMs';
  if (before === "-") return 'Write a name with a hyphen in brackets, as in headers["trace-id"]';
  const similar = name.length > 3 ? suggestion(name, [...VARIABLES.keys(), "true", "false", "null"]) : "";
  return `There is no variable "${name}"${similar || `: write value.${name} for a field, or "${name}" for a text`}`;
}

/** Rewrites a message of the library without its jargon. The message can quote a whole record. */
export const plainSummary = (summary: string): string =>
  summary.slice(0, 150)
    .replace(/^no such overload: (.*)|^found no matching overload for '(.*)'/, "The types do not fit: $1$2")
    .replace(/dyn<([\w.]+)>/g, "$1").replaceAll("google.protobuf.", "").replace(/\bdyn\b/g, "any");
