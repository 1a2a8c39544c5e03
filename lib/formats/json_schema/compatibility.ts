/**
 * Decides whether a reader's JSON schema accepts all values of a writer's. Refuses a change if the rules cannot prove that.
 * Follows Confluent's documentation of compatibility, and so has two exceptions: a new required property may be missing if it has a
 * default, and the alternatives of the reader's `oneOf` are assumed not to overlap. A field with a broken `$ref` or `type` can be corrected.
 */
import { deepCompareStrict } from "@cfworker/json-schema";
import { type Incompatibility, InvalidSchema, type SchemaNames } from "../format.ts";
import { ANYTHING, BOUNDS, Budget, cached, COUNTS, type Keywords, Node, NOTHING, shortened, type Type, TYPES, UNKNOWN } from "./node.ts";
import { Patterns } from "./patterns.ts";
import { findMismatch } from "./validation.ts";

const PROBLEMS_MAX = 20;
const DEPTH_MAX = 250;
const ONLY = Object.fromEntries(TYPES.map((type) => [type, new Node({ type: [type] })])) as Record<Type, Node>;

type Problems = Incompatibility[];

/** The values that the writer can put in one field. */
interface Written {
  /** Schemas that all these values match. */
  readonly parts: readonly Node[];
  /** Possible types. Here "number" means a number with a fraction. */
  readonly types: readonly Type[];
  readonly path: string;
}

export function findProblems(reader: Node, writer: Node, names: SchemaNames): Problems {
  const comparison = new Comparison(names);
  if (comparison.same(reader, writer)) return [];
  const problems = comparison.compare(reader, [writer], "#");
  return [...new Map(problems.map((problem) => [problem.path + problem.message, problem])).values()];
}

/** Returns the values of a keyword in all parts. */
function all<Key extends keyof Keywords>({ parts }: Written, keyword: Key): NonNullable<Keywords[Key]>[] {
  return parts.map((part) => part.keywords[keyword]).filter((value) => value !== undefined);
}

/** Skips a schema that only refers to another one, so that recursion is recognized at once. */
function target(node: Node): Node {
  const { allOf } = node.keywords;
  return allOf?.length === 1 && Object.keys(node.keywords).length === 1 ? allOf[0]! : node;
}

function isUnknown({ parts }: Written): boolean {
  return parts.includes(UNKNOWN) && parts.every(({ keywords }) => Object.keys(keywords).every((keyword) => keyword === "allOf"));
}

function typeOf(value: unknown): string {
  return value === null ? "null" : Array.isArray(value) ? "array" : Number.isInteger(value) ? "integer" : typeof value;
}

function hasType(types: readonly Type[] | undefined, type: Type): boolean {
  return !types || types.includes(type) || (type === "integer" && types.includes("number"));
}

const upperCase = (keyword: string): string => keyword.replace(/[A-Z]/g, "_$&").toUpperCase();
const below = (path: string, name: string | number): string => `${path}/${shortened(String(name))}`;

class Comparison {
  readonly #budget = new Budget(
    InvalidSchema,
    "the schemas are too complex to compare: simplify them, or set the compatibility level to NONE",
  );
  readonly #patterns = new Patterns(this.#budget, "skip");
  readonly #ids = new Map<Node, number>();
  /** Comparisons that have succeeded or are in progress. A recursive schema relies on the latter. */
  readonly #assumed = new Set<string>();
  readonly #assumedInOrder: string[] = [];
  readonly #failed = new Map<string, Problems>();
  /** Index of the alternative that matched last. Two versions usually list their alternatives in the same order. */
  readonly #lastMatch = new Map<Node[], number>();
  #depth = 0;

  constructor(readonly names: SchemaNames) {}

  /** Returns whether two graphs have equal keywords. */
  same(first: Node, second: Node): boolean {
    const seen = new Set<string>();
    const pairs: [Node, Node][] = [[first, second]];
    const equal = (a: unknown, b: unknown): boolean => {
      if (a instanceof Node) return b instanceof Node && pairs.push([a, b]) > 0;
      if (a instanceof Map) return b instanceof Map && a.size === b.size && [...a].every(([key, value]) => equal(value, b.get(key)));
      if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((value, i) => equal(value, b[i]));
      return deepCompareStrict(a, b);
    };
    for (const [a, b] of pairs) {
      const key = this.#keyOf([a, b]);
      if (seen.has(key)) continue;
      seen.add(key);
      this.#budget.spend(2 + Math.max(a.weight, b.weight));
      if (!equal(new Map(Object.entries(a.keywords)), new Map(Object.entries(b.keywords)))) return false;
    }
    return true;
  }

  /** Returns why `reader` may refuse a value that matches all `writers`. */
  compare(reader: Node, writers: readonly Node[], path: string): Problems {
    this.#budget.spend(this.#depth < DEPTH_MAX ? 1 + path.length / 100 : Infinity);
    if (reader.acceptsAll) return [];
    const written = this.#written(writers, path);
    const key = this.#keyOf([reader, ...written.parts]);
    if (written.types.length === 0 || isUnknown(written) || this.#assumed.has(key)) return [];
    if (this.#failed.has(key)) return this.#failed.get(key)!.map((problem) => ({ ...problem, path: path + problem.path }));
    this.#budget.spend(8 + reader.weight);
    const start = this.#assumedInOrder.push(key) - 1;
    this.#assumed.add(key);
    this.#depth++;
    const problems = this.#node(reader, written).slice(0, PROBLEMS_MAX);
    this.#depth--;
    if (problems.length > 0) {
      for (const problem of problems) this.#budget.spend(0.2 + problem.path.length / 500);
      // Later successes may have relied on this comparison.
      for (const later of this.#assumedInOrder.splice(start)) this.#assumed.delete(later);
      this.#failed.set(key, problems.map((problem) => ({ ...problem, path: problem.path.slice(path.length) })));
    }
    return problems;
  }

  #reads(reader: Node, writers: readonly Node[]): boolean {
    return this.compare(reader, writers, "#").length === 0;
  }

  #keyOf(nodes: readonly Node[]): string {
    return nodes.map((node) => cached(this.#ids, node, () => this.#ids.size)).join();
  }

  #written(writers: readonly Node[], path: string): Written {
    const parts = new Set(writers);
    let types: readonly Type[] = TYPES;
    for (const { keywords, weight } of parts) {
      this.#budget.spend(2 + weight);
      for (const part of keywords.allOf ?? []) parts.add(part);
      const listed = keywords.enum && new Set(keywords.enum.map(typeOf));
      types = types.filter((type) => hasType(keywords.type, type) && listed?.has(type) !== false && !keywords.not?.acceptsAll);
    }
    return { parts: [...parts], types, path };
  }

  /** Describes a difference. `advice` is a change of the reader, and `otherwise` a change of the writer. */
  #problem(rule: string, path: string, reader: string, writer: string, advice: string, otherwise = "add the same restriction"): Problems {
    this.#budget.spend(2);
    const { names } = this;
    const remedy = `in the reading schema, ${advice}; or in the writing schema, ${otherwise}`;
    return [{ rule, path, message: `${names.reader} ${reader}, but ${names.writer} ${writer}: ${remedy}` }];
  }

  #stricter(keyword: keyof Keywords, value: unknown, written: Written, change = "CHANGED"): Problems {
    const [before] = all(written, keyword);
    const show = (shown: unknown) => `"${keyword}"${typeof shown === "object" ? "" : `: ${shortened(JSON.stringify(shown))}`}`;
    const rule = `${upperCase(keyword)}_${before === undefined ? "ADDED" : change}`;
    const writer = before === undefined ? "does not" : `has ${typeof before === "object" ? "a different one" : show(before)}`;
    return this.#problem(rule, written.path, `has ${show(value)}`, writer, "remove it");
  }

  #node(reader: Node, written: Written): Problems {
    const { keywords: k } = reader;
    const { parts, path } = written;
    const chosen = new Set(parts);
    const union = [...all(written, "anyOf"), ...all(written, "oneOf")].find((members) => !members.some((member) => chosen.has(member)));
    const unevaluated = (["unevaluatedProperties", "unevaluatedItems"] as const).filter((keyword) => k[keyword]?.acceptsAll === false);
    if ((union || unevaluated.length > 0) && parts.some((part) => this.same(reader, part))) return [];
    const split = () => union!.flatMap((member) => this.compare(reader, [...parts, member], path));
    if (union && (k.anyOf || k.oneOf)) return split();
    const unlisted = this.#enum(k, written);
    const problems = this.#types(k, written).concat(unlisted);
    if (problems.length === 0) {
      const groups = [
        this.#limits(k, written),
        written.types.includes("object") ? [...this.#properties(k, written), ...this.#presence(k, written)] : [],
        written.types.includes("array") ? this.#items(k, written) : [],
        this.#alternatives(k.anyOf, written),
        this.#alternatives(k.oneOf, written),
        this.#conditions(k, written),
        unevaluated.flatMap((keyword) =>
          this.#problem(`${upperCase(keyword)}_CHANGED`, path, `has "${keyword}"`, "differs", "remove it", "use the same subschemas")
        ),
      ];
      for (const group of groups) problems.push(...group.slice(0, PROBLEMS_MAX));
    }
    if (problems.length > 0 && union) return split();
    if (problems.length > 0 && unlisted.length === 0 && all(written, "enum")[0]?.every((value) => this.#accepts(reader, value))) return [];
    return problems.concat((k.allOf ?? []).flatMap((member) => this.compare(member, parts, path)));
  }

  #accepts(node: Node, value: unknown): boolean {
    return findMismatch(node, value, this.#patterns) === null;
  }

  #types({ type }: Keywords, { types, path }: Written): Problems {
    const lost = types.filter((each) => !hasType(type, each));
    if (lost.length === 0) return [];
    const rule = lost.length < types.length ? "TYPE_NARROWED" : "TYPE_CHANGED";
    const reader = type?.length ? `allows only ${shortened(type.join(", "))}` : "allows no value";
    return this.#problem(rule, path, reader, `allows ${lost.join(", ")}`, 'extend "type"', "use the same type");
  }

  #enum({ enum: values }: Keywords, written: Written): Problems {
    if (!values) return [];
    const simple = new Set(values);
    const isListed = (value: unknown) =>
      simple.has(value) || (typeof value === "object" && values.some((listed) => {
        this.#budget.spend(0.5 + JSON.stringify([listed, value]).length / 10);
        return deepCompareStrict(listed, value);
      }));
    const lost = all(written, "enum").map((list) =>
      list.find((value) => written.types.includes(typeOf(value) as Type) && !isListed(value))
    );
    if (lost.length === 0) return this.#stricter("enum", values, written);
    if (lost.includes(undefined)) return [];
    const reader = `refuses the value ${shortened(JSON.stringify(lost[0]))}`;
    return this.#problem("ENUM_ARRAY_NARROWED", written.path, reader, "allows it", 'add the value to "enum"', "remove the value");
  }

  #limits(k: Keywords, written: Written): Problems {
    const { types } = written;
    const numeric = types.includes("integer") || types.includes("number");
    const problems: Problems = [];
    for (const keyword of COUNTS) {
      const limit = k[keyword];
      if (limit === undefined) continue;
      if (!types.includes(keyword.endsWith("Length") ? "string" : keyword.endsWith("Items") ? "array" : "object")) continue;
      const lower = keyword.startsWith("min");
      const holds = lower ? Math.max(0, ...all(written, keyword)) >= limit : Math.min(...all(written, keyword)) <= limit;
      if (!holds) problems.push(...this.#stricter(keyword, limit, written, lower ? "INCREASED" : "DECREASED"));
    }
    for (const keyword of BOUNDS) {
      const limit = k[keyword];
      if (limit === undefined || !numeric) continue;
      const lower = keyword.endsWith("inimum");
      const within = (bound: number, orEqual: boolean) => bound === limit ? orEqual : (bound > limit) === lower;
      const holds = all(written, lower ? "minimum" : "maximum").some((bound) => within(bound, !keyword.startsWith("exclusive"))) ||
        all(written, lower ? "exclusiveMinimum" : "exclusiveMaximum").some((bound) => within(bound, true));
      if (!holds) problems.push(...this.#stricter(keyword, limit, written, lower ? "INCREASED" : "DECREASED"));
    }
    if (numeric && k.multipleOf !== undefined) {
      const multiples = new Node({ multipleOf: k.multipleOf });
      const factors = all(written, "multipleOf").concat(types.includes("number") ? [] : [1]);
      if (!factors.some((factor) => this.#accepts(multiples, factor))) {
        problems.push(...this.#stricter("multipleOf", k.multipleOf, written));
      }
    }
    for (const [keyword, type] of [["pattern", "string"], ["uniqueItems", "array"]] as const) {
      const value = k[keyword];
      if (value && types.includes(type) && !all(written, keyword).includes(value)) {
        problems.push(...this.#stricter(keyword, value, written));
      }
    }
    return problems;
  }

  #schemasOf(keywords: Keywords, name: string): Node[] {
    const declared = this.#patterns.declaring(keywords, name);
    return declared.length === 0 && keywords.additionalProperties ? [keywords.additionalProperties] : declared;
  }

  /** Compares a property or an item of a tuple, and explains failures that come from the content model. */
  #member(noun: "property" | "item", reader: Node, writers: Node[], path: string): Problems {
    const problems = this.compare(reader, writers.map(target), path);
    if (problems.length === 0) return problems;
    if (reader === NOTHING) {
      const rule = `${upperCase(noun)}_REMOVED_FROM_CLOSED_CONTENT_MODEL`;
      return this.#problem(rule, path, `forbids this ${noun}`, "allows it", "declare it as optional", "remove it");
    }
    if (!writers.every((writer) => writer === ANYTHING)) return problems;
    const forbid = noun === "property" ? 'set "additionalProperties" to false' : "forbid additional items";
    const rule = `${upperCase(noun)}_ADDED_TO_OPEN_CONTENT_MODEL`;
    return this.#problem(
      rule,
      path,
      `restricts this ${noun}`,
      "allows any value there",
      "declare it as {}",
      `declare it too, or ${forbid}`,
    );
  }

  /** Compares all properties or items that neither schema declares. */
  #additional(noun: "properties" | "items", reader: Node, writers: Node[], path: string): Problems {
    const problems = this.compare(reader, writers.map(target), below(path, "*"));
    if (problems.length === 0 || reader !== NOTHING) return problems;
    return this.#problem(`ADDITIONAL_${upperCase(noun)}_REMOVED`, path, `forbids additional ${noun}`, "allows them", "allow them");
  }

  #properties(k: Keywords, written: Written): Problems {
    const { parts, path } = written;
    if (!k.properties && !k.patternProperties && !k.additionalProperties) return [];
    const names = new Set([k.properties, ...all(written, "properties")].flatMap((properties) => [...properties?.keys() ?? []]));
    const named = [...names].flatMap((name) =>
      this.#schemasOf(k, name).flatMap((reader) =>
        this.#member("property", reader, parts.flatMap((part) => this.#schemasOf(part.keywords, name)), below(path, name))
      )
    );
    // Different patterns may match the same name. Null stands for the names that match no pattern of the reader.
    const unnamed = [...k.patternProperties ?? [], [null, k.additionalProperties ?? ANYTHING] as const].flatMap(([pattern, reader]) => {
      if (reader.acceptsAll) return [];
      const writers = parts.flatMap(({ keywords: { patternProperties, additionalProperties = ANYTHING } }) => {
        this.#budget.spend(1 + (patternProperties?.size ?? 0));
        if (pattern !== null && patternProperties?.has(pattern)) return [[patternProperties.get(pattern)!]];
        const others = [...patternProperties ?? []].filter(([other]) => pattern !== null || !k.patternProperties?.has(other));
        return additionalProperties === ANYTHING ? [] : [[additionalProperties, ...others.map(([, node]) => node)]];
      });
      const attempts = (writers.length > 0 ? writers : [[ANYTHING]]).map((possible) =>
        possible.flatMap((writer) =>
          pattern === null
            ? this.#additional("properties", reader, [writer], path)
            : this.#member("property", reader, [writer], below(path, pattern))
        )
      );
      return attempts.some((problems) => problems.length === 0) ? [] : attempts[0]!;
    });
    return named.concat(unnamed);
  }

  /** Checks the keywords that decide which properties an object has. */
  #presence(k: Keywords, written: Written): Problems {
    const { parts, path } = written;
    const required = new Set(all(written, "required").flat());
    const missing = (k.required ?? []).filter((name) => !required.has(name) && !k.properties?.get(name)?.hasDefault).flatMap((name) => {
      const advice = 'remove it from "required" or give it a "default"';
      return this.#problem("REQUIRED_ATTRIBUTE_ADDED", below(path, name), "requires this property", "does not", advice, "require it");
    });
    const dependent = [...k.dependentSchemas ?? []].flatMap(([name, reader]) => {
      if (parts.some((part) => this.#schemasOf(part.keywords, name).includes(NOTHING))) return [];
      const writers = all(written, "dependentSchemas").flatMap((schemas) => schemas.get(name) ?? []);
      if (this.#reads(reader, [...parts, ...writers, ONLY.object])) return [];
      return this.#problem(
        "DEPENDENCY_ADDED",
        below(path, name),
        "has a dependency for this property",
        "has none or a weaker one",
        "remove it",
      );
    });
    const namesHold = !k.propertyNames || this.#reads(k.propertyNames, [...all(written, "propertyNames"), ONLY.string]);
    return missing.concat(dependent, namesHold ? [] : this.#stricter("propertyNames", k.propertyNames, written));
  }

  #items(k: Keywords, written: Written): Problems {
    const { parts, path } = written;
    const tupleLength = Math.max(k.prefixItems?.length ?? 0, ...all(written, "prefixItems").map(({ length }) => length));
    const count = Math.min(tupleLength + 1, ...all(written, "maxItems"));
    const problems = Array.from({ length: count }, (_, i) => {
      this.#budget.spend(parts.length / 4);
      const at = ({ prefixItems, items }: Keywords) => prefixItems?.[i] ?? items ?? ANYTHING;
      const writers = parts.map((part) => at(part.keywords));
      return i < tupleLength ? this.#member("item", at(k), writers, below(path, i)) : this.#additional("items", at(k), writers, path);
    }).flat();
    const { contains, minContains = 1, maxContains } = k;
    const holds = !contains || parts.some(({ keywords: w }) => {
      if (!w.contains || (w.minContains ?? 1) < minContains) return false;
      if (maxContains === undefined) return this.#reads(contains, [w.contains]);
      return (w.maxContains ?? Infinity) <= maxContains && this.same(contains, w.contains);
    });
    return holds ? problems : problems.concat(this.#stricter("contains", contains, written));
  }

  #alternatives(members: Node[] | undefined, { parts, types, path }: Written): Problems {
    if (!members) return [];
    return types.flatMap((type) => {
      const start = this.#lastMatch.get(members) ?? 0;
      let closest: Problems = [];
      for (let i = start; i < start + members.length; i++) {
        const problems = this.compare(members[i % members.length]!, types.length > 1 ? [...parts, ONLY[type]] : parts, path);
        if (problems.length === 0) {
          this.#lastMatch.set(members, i % members.length);
          return [];
        }
        const hasOtherType = problems.some((problem) => problem.rule === "TYPE_CHANGED" && problem.path === path);
        if (!hasOtherType && (closest.length === 0 || problems.length < closest.length)) closest = problems;
      }
      const reader = `has no alternative for some values of type ${type}`;
      return closest.concat(this.#problem("SUM_TYPE_NARROWED", path, reader, "allows them", "add an alternative", "forbid them"));
    });
  }

  #conditions(k: Keywords, written: Written): Problems {
    const { parts, path } = written;
    const { not, if: condition } = k;
    const excluded = !not || this.#reads(NOTHING, [...parts, not]) || all(written, "not").some((other) => this.#reads(other, [not]));
    const problems = excluded ? [] : this.#stricter("not", not, written);
    if (!condition) return problems;
    const twins = parts.filter(({ keywords }) => keywords.if && this.same(condition, keywords.if));
    const branch = (name: "then" | "else", known: Node[]) =>
      this.compare(k[name] ?? ANYTHING, [...parts, ...known, ...twins.flatMap((twin) => twin.keywords[name] ?? [])], path);
    return problems.concat(branch("then", [condition]), branch("else", []));
  }
}
