/**
 * The metadata and rules of a schema, which Confluent calls its data contract. The registry stores and merges them, and serializers execute
 * the rules. Each value has one form, the one that Confluent's registry stores, so equal contracts have equal JSON.
 */
import { type Fields, isObject, isText, sortedJson } from "./json.ts";

export interface Metadata {
  /** Tags by the path of a field. */
  readonly tags?: Readonly<Record<string, readonly string[]>>;
  readonly properties?: Readonly<Record<string, string>>;
  /** Names of properties. */
  readonly sensitive?: readonly string[];
}

export interface Rule extends Partial<Readonly<Record<typeof RULE_TEXTS[number], string>>> {
  readonly kind: string;
  readonly mode: string;
  readonly tags?: readonly string[];
  readonly params?: Readonly<Record<string, string>>;
  readonly disabled: boolean;
}

export interface RuleSet extends Partial<Readonly<Record<typeof RULE_LISTS[number], readonly Rule[]>>> {
  readonly enableAt?: string;
}

export interface DataContract {
  readonly metadata?: Metadata | undefined;
  readonly ruleSet?: RuleSet | undefined;
}

export const RULE_LISTS = ["migrationRules", "domainRules", "encodingRules"] as const;
const RULE_TEXTS = ["name", "doc", "type", "expr", "onSuccess", "onFailure"] as const;
/** The property that holds the number of its version. It lets an earlier schema become the latest version again, with a new id. */
const VERSION_PROPERTY = "confluent:version";

export const rulesOf = (ruleSet: RuleSet | undefined): readonly Rule[] => RULE_LISTS.flatMap((list) => ruleSet?.[list] ?? []);

/** Returns the stored form of any JSON value, or undefined if it is not an object. */
export function metadataIn(value: unknown): Metadata | undefined {
  if (!isObject(value)) return undefined;
  const tags = Object.fromEntries(Object.entries(isObject(value.tags) ? value.tags : {}).map(([path, names]) => [path, setIn(names)]));
  return withoutEmpty({ tags, properties: textsIn(value.properties), sensitive: setIn(value.sensitive) });
}

/** Returns the stored form of any JSON value, or undefined if it is not an object. */
export function ruleSetIn(value: unknown): RuleSet | undefined {
  if (!isObject(value)) return undefined;
  const lists = RULE_LISTS.map((list) => [list, listIn(value[list]).filter(isObject).map(ruleIn)]);
  return withoutEmpty({ ...Object.fromEntries(lists), enableAt: textIn(value.enableAt) });
}

const ruleIn = (value: Fields): Rule => ({
  ...withoutEmpty(Object.fromEntries(RULE_TEXTS.map((name) => [name, textIn(value[name])]))),
  kind: textIn(value.kind) || "TRANSFORM",
  mode: textIn(value.mode) || "WRITEREAD",
  ...withoutEmpty({ tags: setIn(value.tags), params: textsIn(value.params) }),
  disabled: value.disabled === true,
});

const textIn = (value: unknown): string => isText(value) ? value : "";
const listIn = (value: unknown): readonly unknown[] => Array.isArray(value) ? value : [];
const setIn = (value: unknown): readonly string[] => [...new Set(listIn(value).filter(isText))].sort();
const textsIn = (value: unknown): Record<string, string> =>
  Object.fromEntries(Object.entries(isObject(value) ? value : {}).filter((entry): entry is [string, string] => isText(entry[1])));

function withoutEmpty<T extends Record<string, string | object>>(fields: T): Partial<T> {
  const isEmpty = (value: string | object) => (isText(value) ? value : Object.keys(value)).length === 0;
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value))) as Partial<T>;
}

/** Returns `first` with the tags, properties and rules of `second`, which replace those with the same name. */
export function mergedContract(first: DataContract, second: DataContract): DataContract {
  return { metadata: mergedMetadata(first.metadata, second.metadata), ruleSet: mergedRules(first.ruleSet, second.ruleSet) };
}

function mergedMetadata(first: Metadata | undefined, second: Metadata | undefined): Metadata | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  return metadataIn({
    tags: { ...first.tags, ...second.tags },
    properties: { ...first.properties, ...second.properties },
    sensitive: [...first.sensitive ?? [], ...second.sensitive ?? []],
  });
}

function mergedRules(first: RuleSet | undefined, second: RuleSet | undefined): RuleSet | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  const lists = RULE_LISTS.map((list) => {
    const replaced = new Set(second[list]?.map(({ name }) => name));
    return [list, [...first[list]?.filter(({ name }) => !replaced.has(name)) ?? [], ...second[list] ?? []]];
  });
  return ruleSetIn({ ...first, ...second, ...Object.fromEntries(lists) });
}

export const versionPropertyOf = ({ metadata }: DataContract): string | undefined => metadata?.properties?.[VERSION_PROPERTY];

export const withVersionProperty = (contract: DataContract, version: number): DataContract =>
  mergedContract(contract, { metadata: { properties: { [VERSION_PROPERTY]: String(version) } } });

/** Returns whether two contracts are equal, apart from the property with the version. */
export function isSameContract(first: DataContract, second: DataContract): boolean {
  const hasVersion = (versionPropertyOf(first) ?? versionPropertyOf(second)) !== undefined;
  const textOf = ({ metadata, ruleSet }: DataContract) =>
    sortedJson(hasVersion ? withVersionProperty({ metadata, ruleSet }, 0) : { metadata, ruleSet });
  return textOf(first) === textOf(second);
}
