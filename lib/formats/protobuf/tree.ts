/** The syntax tree of a .proto file. Unlike a descriptor, it keeps type names and options as they were written. */

/** The text of a literal, a list, or a message in braces. */
export type Value = string | Value[] | { readonly entries: Option[] };

export interface Option {
  /** The parts of the name: `["(a.b)", "c"]` for `(a.b).c`. In braces, a name has one part. */
  readonly path: readonly string[];
  readonly value: Value;
}

export interface TypeName {
  readonly written: string;
  /** The full name with a leading dot, after linking. Scalar and unknown types have none. */
  resolved?: string | undefined;
}

export interface Constant {
  readonly name: string;
  readonly number: number;
  readonly options: Option[];
}

export interface Field extends Constant {
  readonly label: string;
  readonly type: TypeName;
  readonly mapKey?: string | undefined;
  readonly group?: Block | undefined;
}

export interface Method {
  readonly name: string;
  /** The request and the response. */
  readonly sides: readonly { readonly stream: boolean; readonly type: TypeName }[];
  readonly options: Option[];
}

/** Includes both ends. */
export interface Range {
  readonly start: number;
  readonly end: number;
  /** True if the text has `to`, even between equal numbers. */
  readonly hasTo?: boolean;
}

export interface Block {
  readonly kind: "file" | "message" | "enum" | "oneof" | "extend" | "service" | "rpc";
  readonly name: string;
  /** The full name of the message that an `extend` block extends, after linking. */
  extendee?: string | undefined;
  /** `export` or `local`. */
  readonly visibility?: string;
  readonly options: Option[];
  /** One list for each statement. Names are in quotes, except in editions. */
  readonly reserved: (Range | string)[][];
  readonly extensions: { readonly ranges: readonly Range[]; readonly options: Option[] }[];
  readonly fields: Field[];
  readonly constants: Constant[];
  readonly methods: Method[];
  readonly blocks: Block[];
}

export interface ProtoFile {
  /** `proto2`, `proto3`, the year of an edition, or empty. */
  syntax: string;
  package: string;
  readonly imports: { readonly path: string; readonly modifier: string }[];
  readonly body: Block;
}

export const FIELD_NUMBER_MAX = 2 ** 29 - 1;

export function isEdition(syntax: string): boolean {
  return /^\d/.test(syntax);
}

/** Returns the meaning of `max` in the ranges of a block. */
export function numberMax(block: Block): number {
  return block.kind === "enum" ? 2 ** 31 - 1 : FIELD_NUMBER_MAX;
}

export function newBlock(kind: Block["kind"], name: string, content?: Partial<Block>): Block {
  return { kind, name, options: [], reserved: [], extensions: [], fields: [], constants: [], methods: [], blocks: [], ...content };
}

export function children(block: Block, kind: Block["kind"]): Block[] {
  return block.blocks.filter((child) => child.kind === kind);
}

export function optionValue(owner: { readonly options: readonly Option[] }, name: string): Value | undefined {
  return owner.options.find(({ path }) => path[0] === name)?.value;
}

/** Returns the name of the message that holds the entries of a map field. */
export function entryName(fieldName: string): string {
  return `_${fieldName}`.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase()) + "Entry";
}

/** Returns the same options with names of one part: `a.b = 1, a.c = 2` becomes `a = { b: 1, c: 2 }`. */
export function withoutPaths(options: readonly Option[]): Option[] {
  const messages = new Map<string, Option[]>();
  const result: Option[] = [];
  for (const { path: [first, second, ...rest], value } of options) {
    const name = first!;
    const inner = second === undefined ? value : { entries: [{ path: [second, ...rest].map(inBrackets), value }] };
    if (!isBraces(inner)) result.push({ path: [name], value });
    else if (second !== undefined && messages.has(name)) messages.get(name)!.push(inner.entries[0]!);
    else {
      messages.set(name, [...inner.entries]);
      result.push({ path: [name], value: { entries: messages.get(name)! } });
    }
  }
  return result.map(({ path, value }) => ({ path, value: isBraces(value) ? { entries: withoutPaths(value.entries) } : value }));
}

/** Joins the values of each key that occurs more than once. */
export function withLists(entries: readonly Option[]): Option[] {
  return Array.from(
    Map.groupBy(entries, ({ path }) => path[0]).values(),
    (same) => same.length === 1 ? same[0]! : { path: same[0]!.path, value: same.flatMap(({ value }) => value) },
  );
}

export function isBraces(value: Value): value is { readonly entries: Option[] } {
  return typeof value !== "string" && !Array.isArray(value);
}

/** Returns a part of an option's name as the text format writes it: `[a.b]` for `(a.b)`. */
export function inBrackets(part: string): string {
  return part.replace(/^\(\.?(.*)\)$/, "[$1]");
}
