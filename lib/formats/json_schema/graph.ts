/**
 * Checks JSON schemas of any draft, resolves their references, and converts them to one graph. Never fetches a URL.
 * Leaves out the parts that are wrong, because Confluent's registry stores any JSON value in mode IMPORT.
 */
import { type Schema, validate } from "@cfworker/json-schema";
import { InvalidSchema } from "../format.ts";
import { isJsonObject, type Json, type JsonObject, member } from "../json_text.ts";
import { type Draft, draftOf, isUnchecked, listsDependencies, syntaxOf } from "./keywords.ts";
import { ANYTHING, appliedInPlace, Budget, cached, detach, type Keywords, Node, NOTHING, shortened, sortedSet, UNKNOWN } from "./node.ts";

const BASE_URL = "schema://registry/";
const HEIGHT_MAX = 64;
/** Validators have these schemas built in. */
const META_SCHEMA = /^https?:\/\/json-schema\.org\/(?:draft|schema)/;

/** A document, or a subschema with its own `$id`. */
interface Resource {
  readonly json: unknown;
  readonly url: string;
  readonly draft: Draft;
  readonly anchors: Map<string, Node>;
  /** The name of the reference that contains the resource. Empty in the main document. */
  readonly name: string;
  /** The document around a subschema. */
  readonly document: Resource | undefined;
}

/** Keywords as they are written in any draft. */
type Written =
  & Omit<Keywords, "items">
  & { items?: Node | Node[]; additionalItems?: Node; dependencies?: Map<string, Node>; dependentRequired?: Map<string, Node> };

interface BuiltGraph {
  readonly root: Node;
  readonly defects: readonly string[];
}

/** The documents are results of `JSON.parse`. */
export function buildGraph(document: unknown, references: ReadonlyMap<string, unknown>): BuiltGraph {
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
  /** The anchors of a document, also those below unknown keywords. */
  readonly #allAnchors = new Map<Resource, Map<string, JsonObject>>();
  readonly #links: { node: Node; ref: string; dynamic: boolean; resource: Resource; at: string }[] = [];
  /** The faults of each subschema of the main document. */
  readonly #faults = new Map<Node, string[]>();
  /** The subschemas and targets whose faults count if those of the key count. A fault in an unused definition is no defect. */
  readonly #checkedWith = new Map<Node, Node[]>();

  build(document: unknown, references: ReadonlyMap<string, unknown>): BuiltGraph {
    const main = this.#addResource(document, { url: BASE_URL, draft: 7, name: "" });
    const root = this.#add(document, main, "#");
    for (const [name, json] of references) {
      const url = this.#absolute(name, main.url);
      const resource = this.#addResource(json, { url, draft: main.draft, name });
      this.#resources.set(name, resource).set(url, resource);
      this.#add(json, resource, `${name}#`);
    }
    // A target below an unknown keyword appends further links.
    for (const { node, ref, dynamic, resource, at } of this.#links) {
      const found = this.#resolve(ref, resource);
      if (typeof found === "string") this.#fault(node, at, `refers to "${shortened(ref)}", ${found}`);
      const target = typeof found === "string" ? UNKNOWN : found;
      this.#checkedWith.get(node)!.push(target);
      (node.keywords.allOf ??= []).push(dynamic ? this.#dynamicTarget(ref, target, main) : target);
      node.hasDefault ||= target.hasDefault;
    }
    for (const node of this.#nodes.values()) this.#finish(node, []);
    const checked = new Set([root]);
    for (const node of checked) for (const next of this.#checkedWith.get(node) ?? []) checked.add(next);
    return { root, defects: [...checked].flatMap((node) => this.#faults.get(node) ?? []) };
  }

  #fault(node: Node, at: string, problem: string): void {
    this.#budget.spend(5);
    if (at.startsWith("#")) cached(this.#faults, node, () => []).push(`${shortened(at)} ${problem}`);
  }

  /** Leaves a name unchanged if it cannot be relative to the base, for example to a URN. */
  #absolute(name: string, base: string): string {
    this.#budget.spend(5 + (name.length + base.length) / 20);
    if (name.length > 2048) throw invalid(name, "is too long: use at most 2048 characters");
    return URL.canParse(name, base) ? new URL(name, base).href : name;
  }

  #addResource(
    json: unknown,
    { url: base, draft: outerDraft, name }: Pick<Resource, "url" | "draft" | "name">,
    document?: Resource,
  ): Resource {
    const draft = (isJsonObject(json) && draftOf(json["$schema"])) || outerDraft;
    const [id] = idOf(json, draft);
    const resource = { json, url: id ? this.#absolute(id, base) : base, draft, anchors: new Map(), name, document };
    if (!this.#resources.has(resource.url)) this.#resources.set(resource.url, resource);
    return resource;
  }

  #add(json: unknown, outer: Resource, path: string): Node {
    this.#budget.spend(10);
    // The paths of all subschemas repeat this one.
    const at = shortened(path);
    if (typeof json === "boolean") return json ? ANYTHING : NOTHING;
    if (!isJsonObject(json)) {
      const broken = new Node({ allOf: [UNKNOWN] });
      this.#fault(broken, at, "must be a schema: an object, true or false");
      return broken;
    }
    const known = this.#nodes.get(json);
    if (known) return known;
    const isOnlyRef = outer.draft <= 7 && typeof json["$ref"] === "string";
    const [id] = idOf(json, outer.draft);
    const resource = id && json !== outer.json && !isOnlyRef ? this.#addResource(json, outer, outer.document ?? outer) : outer;
    const node = new Node({});
    const written = this.#read(node, json, resource, at);
    if (!isOnlyRef) Object.assign(node.keywords, this.#upgraded(written, json, resource, at));
    node.hasDefault = "default" in json;
    this.#nodes.set(json, node);
    this.#locations.set(node, at);
    const text = (keyword: string) => syntaxOf(keyword, resource.draft) && typeof json[keyword] === "string" ? json[keyword] : undefined;
    const dynamicName = json["$recursiveAnchor"] === true ? "" : text("$dynamicAnchor");
    if (dynamicName !== undefined) this.#dynamicAnchors.push({ name: dynamicName, node, resource });
    for (const name of [...anchorsOf(json), dynamicName]) if (name) resource.anchors.set(name, node);
    for (const keyword of ["$ref", "$recursiveRef", "$dynamicRef"]) {
      const ref = text(keyword);
      if (ref !== undefined) this.#links.push({ node, ref, dynamic: keyword !== "$ref", resource, at: `${at}/${keyword}` });
    }
    return node;
  }

  #read(node: Node, json: JsonObject, resource: Resource, at: string): Written {
    const written: Record<string, unknown> = {};
    const checked = cached(this.#checkedWith, node, () => []);
    for (const keyword of Object.keys(json)) {
      const syntax = syntaxOf(keyword, resource.draft);
      if (!syntax) continue;
      const value = keyword === "type" && !Array.isArray(json[keyword]) ? [json[keyword]!] : json[keyword];
      const here = `${at}/${keyword}`;
      this.#budget.spend(1 + (Array.isArray(value) ? 3 * value.length : 0));
      const isChecked = !isUnchecked(keyword, json, resource.draft);
      const matches = (schema?: Schema) => schema !== undefined && validate(value, schema, "7", {}).valid;
      if (!matches(syntax.schema)) {
        if (isChecked && !matches(syntax.tolerated)) this.#fault(node, here, `must be ${syntax.expected}`);
        continue;
      }
      const add = (child: unknown, key?: string | number) => {
        const schema = listsDependencies(keyword) && Array.isArray(child) ? { required: child } : child;
        const added = this.#add(schema, resource, key === undefined ? here : `${here}/${key}`);
        if (isChecked) checked.push(added);
        return added;
      };
      if (syntax.holds === "constraint") written[keyword] = value;
      else if (syntax.holds === "schemas") written[keyword] = Array.isArray(value) ? value.map(add) : add(value);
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
    if ("type" in json && !keywords.type) (keywords.allOf ??= []).push(UNKNOWN);
    if (dependencies) merge("dependentSchemas", dependencies);
    if (dependentRequired) merge("dependentSchemas", dependentRequired);
    for (const [exclusive, bound] of [["exclusiveMinimum", "minimum"], ["exclusiveMaximum", "maximum"]] as const) {
      if (json[exclusive] === true && keywords[bound] !== undefined) keywords[exclusive] = keywords[bound];
      else if (typeof json[exclusive] === "number") keywords[exclusive] = json[exclusive];
    }
    return keywords;
  }

  /** Returns the target of a reference, or why it has none. */
  #resolve(ref: string, from: Resource): Node | string {
    const [name, encoded = ""] = ref.split("#", 2);
    const resource = name ? this.#resources.get(this.#absolute(name, from.url)) ?? this.#resources.get(name) : from;
    if (!resource) {
      if (META_SCHEMA.test(ref)) return ANYTHING;
      return "which is unknown. Schemas are never downloaded: register that schema, and add a reference with this name";
    }
    let fragment: string;
    try {
      fragment = decodeURIComponent(encoded);
    } catch {
      return "which is not a valid URL: write % as %25";
    }
    const document = resource.document ?? resource;
    const scopes = [resource, document];
    if (fragment !== "" && !fragment.startsWith("/")) {
      const [anchored] = scopes.flatMap(({ anchors }) => anchors.get(fragment) ?? []);
      if (anchored) return anchored;
      const json = cached(this.#allAnchors, document, () => findAnchors(document.json, new Map())).get(fragment);
      if (json) return this.#add(json, document, `${document.name}#${fragment}`);
      return "but no schema has this anchor: add the anchor, or correct the name";
    }
    // Confluent's registry is this lenient.
    const pointers = [fragment, fragment.replace(/^\/\$defs\//, "/definitions/").replace(/\/$/, "").replaceAll("+", " ")];
    for (const scope of scopes) {
      for (const pointer of pointers) {
        const json = this.#at(scope.json, pointer);
        if (json !== undefined) return this.#add(json, scope, `${scope.name}#${pointer}`);
      }
    }
    return "which does not exist: add the definition, or correct the path";
  }

  #at(root: unknown, pointer: string): unknown {
    return pointer.split("/").slice(1).reduce((json, token) => {
      this.#budget.spend(0.5);
      const key = token.replaceAll("~1", "/").replaceAll("~0", "~");
      return typeof json === "object" && json !== null ? member(json as JsonObject, key) : undefined;
    }, root);
  }

  /** Resolves a dynamic reference. Only the main document can change its target, because it is the outermost scope on all paths. */
  #dynamicTarget(ref: string, target: Node, main: Resource): Node {
    this.#budget.spend(this.#dynamicAnchors.length / 10);
    const fragment = ref.split("#", 2)[1] ?? "";
    const anchors = this.#dynamicAnchors.filter(({ name }) => name === fragment);
    if (!anchors.some(({ node }) => node === target)) return target;
    return anchors.find(({ resource }) => resource === main)?.node ?? target;
  }

  /** Measures a node, and cuts circles that never descend into the value. */
  #finish(node: Node, chain: Node[]): number {
    const at = this.#locations.get(node);
    if (at === undefined) return 0;
    if (chain.includes(node)) {
      this.#fault(node, at, "refers to itself without end: move the $ref into a property or into the items of an array");
      this.#budget.spend(appliedInPlace(chain.at(-1)!).length / 10);
      detach(chain.at(-1)!, node);
      return 0;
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
    // Sorting prints the values, so it follows the count of their size.
    for (const key of ["type", "enum", "required"] as const) if (k[key]) Object.assign(k, { [key]: sortedSet(k[key] as Json[]) });
    return node.height;
  }
}

/** Returns the URL and the anchor in the identifier of a schema. */
function idOf(json: unknown, draft: Draft): string[] {
  const id = isJsonObject(json) && json[draft === 4 ? "id" : "$id"];
  return typeof id === "string" ? id.split("#", 2) : [];
}

/** Schemas mix the anchors of different drafts. */
function anchorsOf(json: JsonObject): string[] {
  return [idOf(json, 4)[1], idOf(json, 7)[1], json["$anchor"]].filter((name) => typeof name === "string");
}

function findAnchors(json: unknown, found: Map<string, JsonObject>): Map<string, JsonObject> {
  if (typeof json !== "object" || json === null) return found;
  if (isJsonObject(json)) { for (const name of anchorsOf(json)) found.set(name, json); }
  for (const child of Object.values(json)) findAnchors(child, found);
  return found;
}

function weightOf(value: unknown): number {
  if (typeof value === "string") return 0.2 + value.length / 50;
  if (typeof value !== "object" || value === null || value instanceof Node) return 0.2;
  const members: unknown[] = Array.isArray(value) ? value : value instanceof Map ? [...value.keys()] : Object.entries(value);
  return members.reduce((sum: number, each) => sum + weightOf(each), 0.2);
}
