/** Checks JSON schemas of any draft, resolves their references, and converts them to one graph. Never fetches a URL. */
import { validate } from "@cfworker/json-schema";
import { InvalidSchema } from "../format.ts";
import { isJsonObject, type JsonObject, member } from "../json_text.ts";
import { type Draft, draftOf, listsDependencies, syntaxOf } from "./keywords.ts";
import { ANYTHING, appliedInPlace, Budget, type Keywords, Node, NOTHING, shortened, sortedSet } from "./node.ts";

const BASE_URL = "schema://registry/";
const HEIGHT_MAX = 64;

/** A document, or a subschema with its own `$id`. */
interface Resource {
  readonly json: unknown;
  readonly url: string;
  readonly draft: Draft;
  readonly anchors: Map<string, Node>;
}

/** Keywords as they are written in any draft. */
type Written =
  & Omit<Keywords, "items">
  & { items?: Node | Node[]; additionalItems?: Node; dependencies?: Map<string, Node>; dependentRequired?: Map<string, Node> };

/** Returns the root of the graph. The documents are results of `JSON.parse`. */
export function buildGraph(document: unknown, references: ReadonlyMap<string, unknown>): Node {
  return new Graph().build(document, references);
}

function invalid(at: string, problem: string): InvalidSchema {
  return new InvalidSchema(`${shortened(at)} ${problem}`);
}

class Graph {
  readonly #budget = new Budget(InvalidSchema, "the schema has too many parts: remove unused definitions, or use $ref for repeated ones");
  readonly #nodes = new Map<JsonObject, Node>();
  readonly #locations = new Map<Node, string>();
  /** Resources by URL and by the name of the reference. */
  readonly #resources = new Map<string, Resource>();
  readonly #dynamicAnchors: { name: string; node: Node; resource: Resource }[] = [];
  readonly #links: { node: Node; ref: string; dynamic: boolean; resource: Resource; at: string }[] = [];

  build(document: unknown, references: ReadonlyMap<string, unknown>): Node {
    const main = this.#addResource(document, BASE_URL, 7, "#");
    const root = this.#add(document, main, "#");
    for (const [name, json] of references) {
      const url = this.#absolute(name, main.url);
      const resource = this.#addResource(json, url, main.draft, `${name}#`);
      this.#resources.set(name, resource).set(url, resource);
      this.#add(json, resource, `${name}#`);
    }
    // A target below an unknown keyword appends further links.
    for (const { node, ref, dynamic, resource, at } of this.#links) {
      const target = this.#resolve(ref, resource, at);
      (node.keywords.allOf ??= []).push(dynamic ? this.#dynamicTarget(ref, target, main, at) : target);
      node.hasDefault ||= target.hasDefault;
    }
    for (const node of this.#nodes.values()) this.#finish(node, []);
    return root;
  }

  /** Leaves a name unchanged if it cannot be relative to the base, for example to a URN. */
  #absolute(name: string, base: string): string {
    this.#budget.spend(5 + (name.length + base.length) / 20);
    if (name.length > 2048) throw invalid(name, "is too long: use at most 2048 characters");
    return URL.canParse(name, base) ? new URL(name, base).href : name;
  }

  #addResource(json: unknown, base: string, outerDraft: Draft, at: string): Resource {
    if (!isJsonObject(json) && typeof json !== "boolean") throw invalid(at, "must be a schema: an object, true or false");
    const draft = (isJsonObject(json) && draftOf(json["$schema"])) || outerDraft;
    const [id] = idOf(json, draft);
    const resource = { json, url: id ? this.#absolute(id, base) : base, draft, anchors: new Map() };
    if (!this.#resources.has(resource.url)) this.#resources.set(resource.url, resource);
    return resource;
  }

  #add(json: unknown, outer: Resource, at: string): Node {
    this.#budget.spend(10);
    if (typeof json === "boolean") return json ? ANYTHING : NOTHING;
    if (!isJsonObject(json)) throw invalid(at, "must be a schema: an object, true or false");
    const known = this.#nodes.get(json);
    if (known) return known;
    const isOnlyRef = outer.draft <= 7 && "$ref" in json;
    const [id, anchor] = idOf(json, outer.draft);
    const resource = id && json !== outer.json && !isOnlyRef ? this.#addResource(json, outer.url, outer.draft, at) : outer;
    const written = this.#read(json, resource, at);
    const node = new Node(isOnlyRef ? {} : this.#upgraded(written, json, resource, at));
    node.hasDefault = "default" in json;
    this.#nodes.set(json, node);
    this.#locations.set(node, at);
    const text = (keyword: string) => syntaxOf(keyword, resource.draft) && json[keyword] as string | undefined;
    const dynamicName = json["$recursiveAnchor"] === true ? "" : text("$dynamicAnchor");
    if (dynamicName !== undefined) this.#dynamicAnchors.push({ name: dynamicName, node, resource });
    for (const name of [anchor, text("$anchor"), dynamicName]) if (name) resource.anchors.set(name, node);
    for (const keyword of ["$ref", "$recursiveRef", "$dynamicRef"]) {
      const ref = text(keyword);
      if (ref !== undefined) this.#links.push({ node, ref, dynamic: keyword !== "$ref", resource, at: `${at}/${keyword}` });
    }
    return node;
  }

  #read(json: JsonObject, resource: Resource, at: string): Written {
    const written: Record<string, unknown> = {};
    for (const keyword of Object.keys(json)) {
      const syntax = syntaxOf(keyword, resource.draft);
      if (!syntax) continue;
      const value = keyword === "type" && !Array.isArray(json[keyword]) ? [json[keyword]!] : json[keyword];
      const here = `${at}/${keyword}`;
      this.#budget.spend(1 + (Array.isArray(value) ? 3 * value.length : 0));
      if (!validate(value, syntax.schema, "7", {}).valid) throw invalid(here, `must be ${syntax.expected}`);
      const add = (child: unknown, key: string | number) =>
        this.#add(listsDependencies(keyword) && Array.isArray(child) ? { required: child } : child, resource, `${here}/${key}`);
      if (syntax.holds === "constraint") written[keyword] = Array.isArray(value) ? sortedSet(value) : value;
      else if (syntax.holds === "schemas") written[keyword] = Array.isArray(value) ? value.map(add) : this.#add(value, resource, here);
      else if (syntax.holds === "named") {
        const named = new Map(Object.entries(value as JsonObject).map(([name, child]) => [name, add(child, name)]));
        if (keyword !== "definitions" && keyword !== "$defs") written[keyword] = named;
      }
    }
    return written;
  }

  #upgraded(written: Written, json: JsonObject, resource: Resource, at: string): Keywords {
    const { items, additionalItems, dependencies, dependentRequired, ...rest } = written;
    const keywords: Keywords = rest;
    /** Moves the keyword to `allOf` if the schema has it already. */
    const merge = <Key extends keyof Keywords>(key: Key, value: Keywords[Key]) => {
      const target = key in keywords ? this.#add({}, resource, at) : null;
      if (target) (keywords.allOf ??= []).push(target);
      (target?.keywords ?? keywords)[key] = value;
    };
    if (Array.isArray(items)) keywords.prefixItems = items;
    const otherItems = Array.isArray(items) ? additionalItems : items;
    if (otherItems) keywords.items = otherItems;
    if (resource.draft >= 6 && "const" in json) merge("enum", [json["const"]]);
    if (dependencies) merge("dependentSchemas", dependencies);
    if (dependentRequired) merge("dependentSchemas", dependentRequired);
    for (const [exclusive, bound] of [["exclusiveMinimum", "minimum"], ["exclusiveMaximum", "maximum"]] as const) {
      if (json[exclusive] === true && keywords[bound] !== undefined) keywords[exclusive] = keywords[bound];
    }
    return keywords;
  }

  #resolve(ref: string, from: Resource, at: string): Node {
    const [name, encoded = ""] = ref.split("#", 2);
    const missing = (advice: string) => invalid(at, `refers to "${shortened(ref)}", ${advice}`);
    const resource = name ? this.#resources.get(this.#absolute(name, from.url)) ?? this.#resources.get(name) : from;
    if (!resource) {
      throw missing("which is unknown. Schemas are never downloaded: register that schema, and add a reference with this name");
    }
    let fragment: string;
    try {
      fragment = decodeURIComponent(encoded);
    } catch {
      throw missing("which is not a valid URL: write % as %25");
    }
    if (fragment !== "" && !fragment.startsWith("/")) {
      const anchored = resource.anchors.get(fragment);
      if (!anchored) throw missing("but no schema has this anchor: add the anchor, or correct the name");
      return anchored;
    }
    let json = resource.json;
    for (const token of fragment.split("/").slice(1)) {
      this.#budget.spend(0.5);
      const key = token.replaceAll("~1", "/").replaceAll("~0", "~");
      json = typeof json === "object" && json !== null ? member(json as JsonObject, key) : undefined;
      if (json === undefined) throw missing("which does not exist: add the definition, or correct the path");
    }
    return this.#add(json, resource, ref);
  }

  /** Resolves a dynamic reference whose target is the same on all paths. The main document is always the outermost scope. */
  #dynamicTarget(ref: string, target: Node, main: Resource, at: string): Node {
    this.#budget.spend(this.#dynamicAnchors.length / 10);
    const fragment = ref.split("#", 2)[1] ?? "";
    const anchors = this.#dynamicAnchors.filter(({ name }) => name === fragment);
    if (anchors.length === 1 || !anchors.some(({ node }) => node === target)) return target;
    const outermost = anchors.find(({ resource }) => resource === main);
    if (!outermost) throw invalid(at, "has several possible targets: use $ref, or declare the anchor in the main schema");
    return outermost.node;
  }

  /** Measures a node, and refuses circles that never descend into the value. */
  #finish(node: Node, chain: Node[]): number {
    const at = this.#locations.get(node);
    if (at === undefined) return 0;
    if (chain.includes(node)) {
      throw invalid(at, "refers to itself without end: move the $ref into a property or into the items of an array");
    }
    if (chain.length + node.height > HEIGHT_MAX) {
      throw invalid(at, `is in more than ${HEIGHT_MAX} levels of $ref and combinations: use fewer`);
    }
    if (node.height > 0) return node.height;
    chain.push(node);
    const children = appliedInPlace(node);
    node.height = 1 + children.reduce((height, child) => Math.max(height, this.#finish(child, chain)), 0);
    chain.pop();
    const k = node.keywords;
    if (children.length === 0 && k.unevaluatedProperties) {
      k.additionalProperties ??= k.unevaluatedProperties;
      delete k.unevaluatedProperties;
    }
    if (children.length === 0 && k.unevaluatedItems && !k.contains) {
      k.items ??= k.unevaluatedItems;
      delete k.unevaluatedItems;
    }
    node.weight = weightOf(Object.values(k)) + (k.multipleOf ? 5 : 0);
    this.#budget.spend(node.weight);
    return node.height;
  }
}

/** Returns the URL and the anchor in the identifier of a schema. */
function idOf(json: unknown, draft: Draft): string[] {
  const id = isJsonObject(json) && json[draft === 4 ? "id" : "$id"];
  return typeof id === "string" ? id.split("#", 2) : [];
}

function weightOf(value: unknown): number {
  if (typeof value === "string") return 0.2 + value.length / 50;
  if (typeof value !== "object" || value === null || value instanceof Node) return 0.2;
  const members: unknown[] = Array.isArray(value) ? value : value instanceof Map ? [...value.keys()] : Object.entries(value);
  return members.reduce((sum: number, each) => sum + weightOf(each), 0.2);
}
