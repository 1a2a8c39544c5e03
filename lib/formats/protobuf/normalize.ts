/** Sorts a linked syntax tree and writes all names in full. Messages keep their order, because records name their type by its index. */

import {
  type Block,
  children,
  entryName,
  type Field,
  isBraces,
  newBlock,
  type Option,
  optionValue,
  type ProtoFile,
  type TypeName,
  type Value,
  withoutPaths,
} from "./tree.ts";

export function normalize(file: ProtoFile): ProtoFile {
  return {
    ...file,
    syntax: file.syntax === "proto3" ? "proto3" : "",
    imports: sorted(file.imports, ({ path }) => path),
    body: block(file.body),
  };
}

function block(source: Block): Block {
  const { fields, messages } = withMaps(source);
  const reserved = source.reserved.flat();
  const ranges = sorted(reserved.filter((item) => typeof item !== "string"), ({ start }) => start);
  const extensions = source.extensions.flatMap((item) => item.ranges.map((range) => ({ ranges: [range], options: options(item.options) })));
  const extended = grouped(children(source, "extend"), ({ extendee }) => extendee!)
    .map(([name, parts]) => newBlock("extend", name, { fields: parts.flatMap((part) => part.fields) }));
  // The first constant of an enum is its default.
  const rank = ({ number }: { number: number }) => number === source.constants[0]!.number ? -Infinity : number;
  return newBlock(source.kind, source.name, {
    options: options(source.options),
    reserved: [...ranges, ...reserved.filter((item) => typeof item === "string").sort()].map((item) => [item]),
    extensions: sorted(extensions, (item) => item.ranges[0]!.start),
    fields: sorted(fields, ({ number }) => number)
      .map((field) => ({ ...field, type: inFull(field.type), options: options(field.options), group: field.group && block(field.group) })),
    constants: sorted(byName(source.constants), rank).map((constant) => ({ ...constant, options: options(constant.options) })),
    methods: byName(source.methods).map((method) => ({
      name: method.name,
      sides: method.sides.map(({ stream, type }) => ({ stream, type: inFull(type) })),
      options: options(method.options),
    })),
    blocks: [
      ...sorted(children(source, "oneof").map(block), (oneof) => oneof.fields[0]!.number),
      ...[...messages, ...extended, ...byName(children(source, "enum")), ...byName(children(source, "service"))].map(block),
    ],
  });
}

/** Replaces declared map entries with `map<>`, unless this changes the index of another message. */
function withMaps(source: Block): { fields: Field[]; messages: Block[] } {
  const messages = children(source, "message");
  const kept = messages.findLastIndex((message) => optionValue(message, "map_entry") !== "true") + 1;
  const entries = new Map(messages.slice(kept).map((entry) => [entry.name, entry]));
  const fields = source.fields.map((field) => {
    const entry = entries.size > 0 && field.label === "repeated" ? entries.get(entryName(field.name)) : undefined;
    if (!entry || !field.type.resolved?.endsWith(`.${source.name}.${entry.name}`)) return field;
    entries.delete(entry.name);
    return { ...field, label: "", mapKey: entry.fields[0]!.type.written, type: entry.fields[1]!.type };
  });
  return { fields, messages: [...messages.slice(0, kept), ...entries.values()] };
}

function options(source: readonly Option[]): Option[] {
  if (source.length === 0) return [];
  return sorted(withoutPaths(source), ({ path }) => path[0]!).map((option) => ({ path: option.path, value: value(option.value) }));
}

function value(source: Value): Value {
  if (Array.isArray(source)) return source.length === 1 ? value(source[0]!) : source.map(value);
  if (!isBraces(source)) return source;
  const groups = grouped(source.entries, ({ path }) => path[0]!);
  return { entries: groups.map(([name, entries]) => ({ path: [name], value: value(entries.flatMap((entry) => entry.value)) })) };
}

const inFull = (type: TypeName): TypeName => ({ written: type.resolved ?? type.written });
const byName = <T extends { name: string }>(items: readonly T[]) => sorted(items, ({ name }) => name);

function sorted<T>(items: readonly T[], key: (item: T) => string | number): T[] {
  return items.toSorted((a, b) => key(a) < key(b) ? -1 : key(a) > key(b) ? 1 : 0);
}

function grouped<T>(items: readonly T[], key: (item: T) => string): [string, T[]][] {
  const groups: [string, T[]][] = [];
  for (const item of sorted(items, key)) {
    if (groups.at(-1)?.[0] !== key(item)) groups.push([key(item), []]);
    groups.at(-1)![1].push(item);
  }
  return groups;
}
