/**
 * Evaluates an expression in CEL for records. The library cannot count or stop its work, so this file walks the library's syntax tree,
 * and counts each step. See decision 88.
 */
import type { ASTNode, Environment } from "@marcbachmann/cel-js";
import { suggestion } from "../../base/mod.ts";
import { check, createEnvironment, parse, typeNamed } from "./language.ts";
import { Failure, isMap, itemsOf, kindOf, type Operation, Operations } from "./operations.ts";
import { type CompilePattern, patternCompiler } from "./patterns.ts";
import { RecordScope, TooCostly, VARIABLES } from "./record_scope.ts";
import { type FilteredRecord, type FilterResult, invalidExpression } from "./types.ts";

/** Returns a value or a `Failure`. @throws {TooCostly} */
type Evaluate = (scope: RecordScope) => unknown;
type NodeOf<Op> = Extract<ASTNode, { readonly op: Op }>;

/** The outcomes of one part of the expression. A part that fails for only some records is normal in a topic with several kinds of events. */
interface Outcomes {
  hasWorked: boolean;
  warning: string | null;
}

const WARNINGS_MAX = 3;
/** Number of fields among which a similar name is searched. */
const SUGGESTIONS_MAX = 100;
const MACROS: ReadonlySet<string> = new Set(["exists", "all", "exists_one", "filter", "map"]);
/** Extensions of the library that are not part of CEL, and whose cost is not counted. */
const UNSUPPORTED: ReadonlySet<string> = new Set(["bind", "join", "json"]);
const TEXT_TESTS: ReadonlySet<string> = new Set(["startsWith", "endsWith", "contains"]);
const FAILED = new Failure("The warning of the part has the reason");
const NO_RECORD: FilteredRecord = { partition: 0, offset: 0, timestamp: 0, key: null, value: null, headers: [] };

const hasOnlyFailed = ({ hasWorked, warning }: Outcomes): boolean => !hasWorked && warning !== null;
const sourceOf = ({ input, start, end }: ASTNode): string => input.slice(start, end);

/** @param costMax steps for one record. @throws {InvalidFilter} */
export async function compileExpression(source: string, costMax: number): Promise<Expression> {
  return new Expression(source, costMax, await patternCompiler());
}

class Expression {
  readonly #environment: Environment = createEnvironment();
  readonly #operations = new Operations(this.#environment);
  readonly #costMax: number;
  readonly #compilePattern: CompilePattern;
  readonly #evaluate: Evaluate;
  readonly #variables = new Set<string>();
  readonly #outcomes: Outcomes[] = [];
  /** During the compilation: the variables of the enclosing macros, outermost first. */
  readonly #itemNames: string[] = [];
  /** Operations on literals, which are computed once. */
  readonly #constants: { readonly node: ASTNode; readonly evaluate: Evaluate; value?: unknown }[] = [];

  constructor(source: string, costMax: number, compilePattern: CompilePattern) {
    this.#costMax = costMax;
    this.#compilePattern = compilePattern;
    const { ast } = parse(this.#environment, source);
    // The compilation comes first, because it refuses the expressions whose check would take exponential time.
    this.#evaluate = this.#condition(ast);
    check(this.#environment, source);
    const scope = new RecordScope(NO_RECORD, costMax);
    for (const constant of this.#constants) {
      constant.value = withinLimit(constant.evaluate, scope);
      if (constant.value instanceof Failure) throw invalidExpression(constant.value.reason, constant.node);
    }
  }

  test(record: FilteredRecord): FilterResult {
    const result = withinLimit(this.#evaluateExactly, new RecordScope(record, this.#costMax));
    if (!(result instanceof Failure)) return result === true;
    return result === TOO_COSTLY ? "tooCostly" : result.notJson !== undefined && { notJson: result.notJson };
  }

  readonly #evaluateExactly: Evaluate = (scope) => {
    const result = this.#evaluate(scope);
    if (!scope.hasLargeNumber) return result;
    for (const part of ["key", "value"] as const) if (this.#variables.has(part)) scope.restoreIntegers(part);
    return this.#evaluate(scope);
  };

  reads(part: "key" | "value"): boolean {
    return this.#variables.has(part) || this.#variables.has(`${part}Text`);
  }

  warnings(): string[] {
    return [...new Set(this.#outcomes.filter(hasOnlyFailed).map(({ warning }) => warning!))].slice(0, WARNINGS_MAX);
  }

  #newOutcomes(): Outcomes {
    this.#outcomes.push({ hasWorked: false, warning: null });
    return this.#outcomes.at(-1)!;
  }

  #compile(node: ASTNode): Evaluate {
    switch (node.op) {
      case "value":
        return () => node.args;
      case "id":
        return this.#variable(node);
      case ".":
      case "[]":
        return this.#field(node, false);
      case ".?":
      case "[?]":
        throw invalidExpression("Leave out the question mark: a record without the field does not match", node);
      case "list":
        return this.#apply(node, node.args, (_, items) => items);
      case "map":
        return mapLiteral(node);
      case "&&":
      case "||": {
        const conditions = node.args.map((operand) => this.#condition(operand));
        return (scope) => combine(node.op === "||", conditions, (condition) => condition(scope));
      }
      case "?:": {
        const [condition, yes, no] = [this.#condition(node.args[0]), this.#compile(node.args[1]), this.#compile(node.args[2])];
        return (scope) => {
          const result = condition(scope);
          return result instanceof Failure ? result : result ? yes(scope) : no(scope);
        };
      }
      case "call":
        return this.#call(node, node.args[1]);
      case "rcall":
        return this.#call(node, [node.args[1], ...node.args[2]]);
      case "==":
      case "!=":
      case "in":
        return this.#equality(node);
      default:
        return this.#apply(node, [node.args].flat(), this.#operations.operator(node.op));
    }
  }

  #variable(node: NodeOf<"id">): Evaluate {
    const name = node.args;
    const depth = this.#itemNames.lastIndexOf(name);
    if (depth >= 0) return (scope) => scope.items[depth];
    this.#variables.add(name);
    if (VARIABLES.has(name)) return VARIABLES.get(name)!.read;
    const type = typeNamed(this.#environment, name, node);
    return () => type;
  }

  /** Returns the part of the record if `node` is its variable. */
  #partOf({ op, args: name }: ASTNode): "key" | "value" | null {
    return op === "id" && (name === "key" || name === "value") && !this.#itemNames.includes(name) ? name : null;
  }

  /** @param isOptional whether the user expects that the field can be missing. */
  #field(node: NodeOf<"." | "[]">, isOptional: boolean): Evaluate {
    const [parent, selector] = node.args;
    const ownerOf = parent.op === "." || parent.op === "[]" ? this.#field(parent, isOptional) : this.#compile(parent);
    const nameOf = typeof selector === "string" ? () => selector : this.#compile(selector);
    const part = this.#partOf(parent);
    const outcomes = Object.assign(this.#newOutcomes(), { hasWorked: isOptional });
    return (scope) => {
      scope.spend(2);
      const owner = ownerOf(scope);
      const name = owner instanceof Failure ? owner : nameOf(scope);
      if (name instanceof Failure) return name;
      scope.use(name);
      const value = fieldOf(owner, name);
      outcomes.hasWorked ||= value !== undefined;
      if (value !== undefined) return value;
      if (part !== null && scope.isPlainText(part)) return new Failure("Not JSON", part);
      // Tombstones and null fields are no sign of a mistake.
      if (owner !== null) outcomes.warning ??= `Records without ${sourceOf(node)} do not match${adviceFor(scope, parent, owner, name)}`;
      return FAILED;
    };
  }

  /** Compiles an operand that must be a boolean. */
  #condition(node: ASTNode): Evaluate {
    const evaluate = this.#compile(node);
    const outcomes = this.#newOutcomes();
    return (scope) => {
      scope.spend(2);
      const value = evaluate(scope);
      outcomes.hasWorked ||= typeof value === "boolean";
      if (typeof value === "boolean" || value instanceof Failure) return value;
      outcomes.warning ??= `${sourceOf(node)} is ${kindOf(value)}, not true or false`;
      return FAILED;
    };
  }

  /** Compiles an operation that needs all its operands. */
  #apply(node: ASTNode, operands: readonly ASTNode[], operation: Operation): Evaluate {
    const compiled = operands.map((operand) => this.#compile(operand));
    const outcomes = this.#newOutcomes();
    const evaluate: Evaluate = (scope) => {
      scope.spend(2 + compiled.length);
      const values: unknown[] = [];
      for (const operand of compiled) {
        const value = operand(scope);
        if (value instanceof Failure) return value;
        values.push(value);
      }
      const result = operation(scope, values);
      if (!(result instanceof Failure)) outcomes.hasWorked = true;
      else if (!values.includes(null)) outcomes.warning ??= `Cannot compute ${sourceOf(node)}. ${result.reason}`;
      return result;
    };
    if (operands.some(({ op }) => op !== "value")) return evaluate;
    const constant = { node, evaluate, value: undefined };
    this.#constants.push(constant);
    return () => constant.value;
  }

  /** Values of different types are unequal in CEL, but such a comparison is usually a mistake. */
  #equality(node: NodeOf<"==" | "!=" | "in">): Evaluate {
    const compare = this.#operations.operator(node.op);
    const operands = node.op !== "in" && this.#partOf(node.args[1]) !== null ? node.args.toReversed() : node.args;
    const part = this.#partOf(operands[0]!);
    const outcomes = this.#newOutcomes();
    return this.#apply(node, operands, (scope, [left, b]) => {
      // The ends of a list stand for its items.
      const other = node.op !== "in" ? b : Array.isArray(b) && kindOf(b[0]) === kindOf(b.at(-1)) ? b[0] ?? null : null;
      // The key 42 is JSON, but may be meant as text.
      const a = part !== null && typeof other === "string" && typeof left !== "string" ? scope.text(part) : left;
      if (outcomes.hasWorked || kindOf(a) === kindOf(other)) outcomes.hasWorked = true;
      else if (a !== null && other !== null) outcomes.warning ??= `${sourceOf(node)} compares ${kindOf(a)} with ${kindOf(other)}`;
      return compare(scope, [a, b]);
    });
  }

  #call(node: NodeOf<"call" | "rcall">, operands: readonly ASTNode[]): Evaluate {
    const [name] = node.args;
    const [first, second, ...rest] = operands;
    if (UNSUPPORTED.has(name)) throw invalidExpression(`Filters do not support ${name}()`, node);
    if (name === "matches" && second !== undefined) return this.#apply(node, [first!], this.#onText(first!, this.#matching(second)));
    if (MACROS.has(name)) {
      if (second?.op !== "id" || rest.length === 0) throw invalidExpression(`Name the item first, as in list.${name}(x, x > 1)`, node);
      return this.#macro(name, first!, second.args, rest);
    }
    if (name !== "has") {
      const operation = this.#operations.function(name, operands.length, node.op === "rcall");
      return this.#apply(node, operands, first && TEXT_TESTS.has(name) ? this.#onText(first, operation) : operation);
    }
    if (first?.op !== "." && first?.op !== "[]") throw invalidExpression("Name a field, as in has(value.name)", node);
    const field = this.#field(first, true);
    return (scope) => {
      const value = field(scope);
      return value instanceof Failure ? value !== FAILED && value : true;
    };
  }

  /** Gives an operation the text of a key or value that is also JSON. Among hexadecimal keys, 1234 and 12e4 are numbers by chance. */
  #onText(receiver: ASTNode, operation: Operation): Operation {
    const part = this.#partOf(receiver);
    if (part === null) return operation;
    return (scope, [content, ...rest]) => operation(scope, [typeof content === "string" ? content : scope.text(part), ...rest]);
  }

  #matching(node: ASTNode): Operation {
    const pattern = node.op === "value" && typeof node.args === "string" ? this.#compilePattern(node.args) : "a text in quotes";
    if (typeof pattern === "string") throw invalidExpression(`The pattern must be ${pattern}`, node);
    return (scope, [text]) => {
      if (typeof text !== "string") return new Failure(`A pattern matches only text, not ${kindOf(text)}`);
      scope.spend(pattern.programSize() * (text.length + 1));
      return pattern.test(text);
    };
  }

  /** @param bodies a condition, or for `map` a transformation with an optional condition before it. */
  #macro(name: string, range: ASTNode, itemName: string, bodies: readonly ASTNode[]): Evaluate {
    const rangeOf = this.#apply(
      range,
      [range],
      (scope, [value]) => itemsOf(scope, value) ?? new Failure(`It is ${kindOf(value)}, not a list`),
    );
    const depth = this.#itemNames.push(itemName) - 1;
    const condition = name === "map" && bodies.length === 1 ? () => true : this.#condition(bodies[0]!);
    const transform = name === "map" ? this.#compile(bodies.at(-1)!) : (scope: RecordScope) => scope.items[depth];
    this.#itemNames.pop();
    return (scope) => {
      const items = rangeOf(scope) as readonly unknown[] | Failure;
      if (items instanceof Failure) return items;
      const test = (item: unknown) => {
        scope.spend(2);
        scope.items[depth] = item;
        return condition(scope);
      };
      if (name === "exists" || name === "all") return combine(name === "exists", items, test);
      const results: unknown[] = [];
      for (const item of items) {
        const isKept = test(item);
        const result = isKept === true ? transform(scope) : isKept;
        if (result instanceof Failure) return result;
        if (isKept) results.push(result);
      }
      return name === "exists_one" ? results.length === 1 : results;
    };
  }
}

const TOO_COSTLY = new Failure("This takes too long to compute");

function withinLimit(evaluate: Evaluate, scope: RecordScope): unknown {
  try {
    return evaluate(scope);
  } catch (error) {
    if (error instanceof TooCostly) return TOO_COSTLY;
    throw error;
  }
}

/** Computes "or" if `decisive` is true, and otherwise "and". A failure counts only if no other result decides. */
function combine<T>(decisive: boolean, items: readonly T[], test: (item: T) => unknown): unknown {
  let failure: Failure | undefined;
  for (const item of items) {
    const result = test(item);
    if (result === decisive) return decisive;
    if (result instanceof Failure && failure?.notJson === undefined) failure = result;
  }
  return failure ?? !decisive;
}

/** Nested maps are refused, because the library keeps the name of each type, and such names can grow exponentially. */
function mapLiteral(node: NodeOf<"map">): Evaluate {
  const other = node.args.flat().find(({ op }) => op !== "value");
  if (other !== undefined) throw invalidExpression("A map in a filter can have only plain values: compare the fields one by one", other);
  const map = Object.fromEntries(node.args.map(([name, value]) => [String(name.args), value.args]));
  return () => map;
}

/** Returns undefined if there is no such field or item. Never reads a prototype. */
function fieldOf(owner: unknown, name: unknown): unknown {
  if (Array.isArray(owner)) return kindOf(name) === "a number" ? owner[Number(name)] : undefined;
  return isMap(owner) && typeof name !== "object" && Object.hasOwn(owner, name as string) ? owner[name as string] : undefined;
}

function adviceFor(scope: RecordScope, parent: ASTNode, owner: unknown, name: unknown): string {
  if (typeof name !== "string") return "";
  if (Array.isArray(owner)) return `: ${sourceOf(parent)} is a list, so use [0], .size() or .exists(x, …)`;
  if (!isMap(owner)) return `: ${sourceOf(parent)} is ${kindOf(owner)}`;
  const names = itemsOf(scope, owner)!.slice(0, SUGGESTIONS_MAX) as string[];
  const isWord = name.length > 2 && name.length <= 32;
  return isWord ? suggestion(name, names) : "";
}
