/**
 * Validates a value with @cfworker/json-schema. The library has no limits and uses RegExp for patterns. So it gets each subschema through
 * a lookup that counts steps, reads the value through proxies that count steps, and never sees a pattern.
 */
import { format, type OutputUnit, type Schema, validate } from "@cfworker/json-schema";
import { type Budget, cached, Node, NOTHING, shortened } from "./node.ts";
import type { Patterns } from "./patterns.ts";

/** Keywords whose errors only introduce the errors of a subschema. */
const INTRODUCTION = /^(?:\$ref|allOf|if|dependentSchemas|properties|items|prefixItems|(?:additional|unevaluated)\w+)$/;

/** Returns the field that does not match the schema and the reason, or null. The value is a result of `JSON.parse`. */
export function findMismatch(root: Node, value: unknown, patterns: Patterns): string | null {
  return new Validation(patterns).run(root, value);
}

class Validation {
  readonly #budget: Budget;
  /** Nodes by the `$ref` under which the library finds them. */
  readonly #nodes: Node[] = [];
  readonly #schemas = new Map<Node, Schema | false>([[NOTHING, false]]);
  /** Patterns by their name in the library's global table of formats. */
  readonly #formats = new Map<string, string>();
  /** All property names in the value. */
  readonly #names = new Set<string>();
  #depth = 1;
  #height = 1;

  constructor(readonly patterns: Patterns) {
    this.#budget = patterns.budget;
  }

  run(root: Node, value: unknown): string | null {
    this.#budget.spend(10);
    const lookup = new Proxy({}, { get: (_, ref) => this.#visit(this.#nodes[Number(ref)]!) });
    try {
      const { valid, errors } = validate(this.#counted(value, 1), this.#refTo(root), "2020-12", lookup);
      return valid ? null : this.#describe(errors.find(({ keyword }) => !INTRODUCTION.test(keyword)) ?? errors[0]!);
    } catch (error) {
      // The library is recursive, and passes lists of errors as arguments.
      if (error instanceof RangeError) throw new this.#budget.Failure(this.#budget.exhausted);
      if (error instanceof URIError) throw new this.#budget.Failure("a property name has half of a surrogate pair: use valid Unicode");
      throw error;
    } finally {
      for (const name of this.#formats.keys()) delete format[name];
    }
  }

  #describe({ keyword, instanceLocation, error }: OutputUnit): string {
    const path = shortened(decodeURIComponent(instanceLocation));
    if (keyword === "false") return `${path} is not allowed by the schema: remove it`;
    if (keyword === "format") return `${path} must match the pattern "${shortened(this.#formats.get(error.split('"')[1]!)!)}"`;
    // The library's text for this keyword says the opposite.
    if (keyword === "maxProperties") return `${path} has more properties than "maxProperties" allows`;
    return `${path} does not match "${keyword}" of the schema: ${shortened(error)}`;
  }

  /** Counts more steps for deep nesting, because the library copies its results at each level. */
  #spend(steps: number): void {
    this.#budget.spend(steps * (1 + this.#depth * this.#height / 20));
  }

  #counted(value: unknown, depth: number): unknown {
    this.#budget.spend(typeof value === "object" ? 2 : 0.2);
    if (typeof value !== "object" || value === null) return value;
    this.#depth = Math.max(this.#depth, depth);
    const names = Array.isArray(value) ? [] : Object.keys(value);
    const listingSteps = names.reduce((sum, name) => sum + 0.5 + name.length / 50, 0.5);
    this.#budget.spend(listingSteps);
    for (const name of names) this.#names.add(name);
    const copy = Array.isArray(value)
      ? value.map((item) => this.#counted(item, depth + 1))
      : Object.fromEntries(Object.entries(value).map(([name, item]) => [name, this.#counted(item, depth + 1)]));
    return new Proxy(copy, {
      get: (target, key) => {
        const item: unknown = Reflect.get(target, key);
        this.#budget.spend(0.4 + (typeof item === "string" ? item.length / 1000 : 0));
        return item;
      },
      ownKeys: (target) => {
        this.#spend(listingSteps);
        return Reflect.ownKeys(target);
      },
    });
  }

  #refTo(node: Node): Schema {
    return { $ref: String(this.#nodes.push(node) - 1) };
  }

  #visit(node: Node): Schema | false {
    this.#height = Math.max(this.#height, node.height);
    this.#spend(3 + node.weight + (node.keywords.patternProperties ? this.#names.size / 4 : 0));
    return cached(this.#schemas, node, () => this.#translate(node));
  }

  #translate({ keywords, weight }: Node): Schema {
    this.#budget.spend(2 + 2 * weight);
    const { pattern, patternProperties, ...others } = keywords;
    const refs = (value: unknown): unknown => {
      if (value instanceof Node) return this.#refTo(value);
      if (value instanceof Map) return Object.fromEntries([...value].map(([name, member]) => [name, refs(member)]));
      return Array.isArray(value) ? value.map(refs) : value;
    };
    const schema = refs(new Map(Object.entries(others))) as Schema;
    if (patternProperties) {
      const declared = [...this.#names].map((name) => [name, this.patterns.declaring(keywords, name)] as const);
      const members = declared.filter(([, allOf]) => allOf.length > 0).map(([name, allOf]) => [name, refs(new Node({ allOf }))]);
      schema.properties = Object.fromEntries(members);
    }
    // The library also reads the whole string to find its length.
    if ((pattern ?? keywords.minLength ?? keywords.maxLength) !== undefined) {
      schema.format = `barnabas-${this.#formats.size}`;
      this.#formats.set(schema.format, pattern ?? "");
      format[schema.format] = (text) => {
        this.#budget.spend(text.length / 100);
        return pattern === undefined || this.patterns.test(pattern, text);
      };
    }
    return schema;
  }
}
