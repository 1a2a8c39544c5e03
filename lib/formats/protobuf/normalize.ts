/**
 * Rewrites a linked syntax tree as Confluent's registry does for `normalize=true` and `format=ignore_extensions`. Normalization sorts fields,
 * constants and options, and writes all names in full. Types keep their order, because records name their type by its index.
 */

import { mapEntryDefect } from "./checks.ts";
import { printValue } from "./print.ts";
import { quote, unquote } from "./strings.ts";
import type { Symbols } from "./symbols.ts";
import { FieldDescriptorProto_Label as Label } from "@bufbuild/protobuf/wkt";
import {
  type Block,
  children,
  type Field,
  isBraces,
  isEdition,
  newBlock,
  type Option,
  optionValue,
  type ProtoFile,
  type TypeName,
  type Value,
  withoutPaths,
} from "./tree.ts";

/** Returns an edition in the form of its descriptor, so that a serializer finds a schema that was registered as text. */
export function normalize(file: ProtoFile, symbols: Symbols): ProtoFile {
  const imports = new Map(
    file.imports.filter(({ modifier }) => modifier !== "option").map((item) => [`${item.modifier} ${item.path}`, item]),
  );
  return {
    ...file,
    syntax: file.syntax === "proto3" ? "proto3" : "",
    imports: sorted([...imports.values()], ({ path }) => path),
    body: new Normalizer(symbols, isEdition(file.syntax)).block(file.body, file.package && `.${file.package}`),
  };
}

/** Removes extensions, their ranges, and all custom options except those of Confluent. */
export function withoutExtensions(source: Block): Block {
  const plain = <T extends { options: Option[] }>(owner: T) => ({
    ...owner,
    options: owner.options.filter(({ path }) => !/^\((?!confluent\.)/.test(path[0]!)),
  });
  return {
    ...plain(source),
    extensions: [],
    fields: source.fields.map((field) => ({ ...plain(field), group: field.group && withoutExtensions(field.group) })),
    constants: source.constants.map(plain),
    methods: source.methods.map(plain),
    blocks: source.blocks.filter(({ kind }) => kind !== "extend").map(withoutExtensions),
  };
}

class Normalizer {
  readonly #symbols: Symbols;
  readonly #isEdition: boolean;
  /** The declared map entries of the visited blocks, by full name. */
  readonly #entries = new Map<string, Block>();

  constructor(symbols: Symbols, isEdition: boolean) {
    [this.#symbols, this.#isEdition] = [symbols, isEdition];
  }

  block(source: Block, outer: string): Block {
    const scope = source.kind === "message" || source.kind === "enum" ? `${outer}.${source.name}` : outer;
    const tidy = <T extends { options: Option[] }>(owner: T) => ({ ...owner, options: this.#options(owner.options, scope) });
    const isEntry = (message: Block) => optionValue(message, "map_entry") === "true" && !mapEntryDefect(message);
    for (const entry of children(source, "message").filter(isEntry)) this.#entries.set(`${scope}.${entry.name}`, entry);
    const reserved = source.reserved.flat();
    const ranges = reserved.filter((item) => typeof item !== "string").map(({ start, end }) => ({ start, end }));
    const names = reserved.filter((item) => typeof item === "string").map(unquote).sort().map(quote);
    const extensions = source.extensions.map(tidy).flatMap(({ ranges, options }) =>
      ranges.map(({ start, end }) => ({ ranges: [{ start, end }], options }))
    );
    const extended = Map.groupBy(children(source, "extend").filter(hasFields), ({ extendee, name }) => extendee ?? name);
    const inner = [
      ...Array.from(extended, ([name, parts]) => newBlock("extend", name, { fields: parts.flatMap((part) => part.fields) })),
      ...source.blocks.filter((block) =>
        block.kind !== "oneof" && block.kind !== "extend" && !(block.kind === "message" && isEntry(block))
      ),
    ];
    const oneofs = children(source, "oneof").filter(hasFields).map((oneof) => this.block(oneof, scope));
    return newBlock(source.kind, source.name, {
      options: this.#options(source.options, scope),
      reserved: [...sorted(ranges, ({ start }) => start), ...names].map((item) => [item]),
      extensions: sorted(extensions, (item) => item.ranges[0]!.start),
      fields: sorted(source.fields, ({ number }) => number).map((field) => this.#field(tidy(field), source, scope)),
      constants: sorted(sorted(source.constants, ({ name }) => name), ({ number }) => number).map(tidy),
      methods: source.methods.map((method) => ({
        ...tidy(method),
        sides: method.sides.map((side) => ({ ...side, type: inFull(side.type) })),
      })),
      blocks: [
        ...sorted(oneofs, ({ fields }) => (fields.find(({ group }) => !group) ?? fields[0]!).number),
        ...inner.map((block) => this.block(block, scope)),
      ],
    });
  }

  #field(field: Field, owner: Block, scope: string): Field {
    const entry = field.mapKey ? undefined : this.#entries.get(field.type.resolved ?? "");
    if (entry) return { ...field, label: "", mapKey: entry.fields[0]!.type.written, type: inFull(entry.fields[1]!.type) };
    const label = field.label || (this.#isEdition && !field.mapKey && owner.kind !== "oneof" ? "optional" : "");
    return { ...field, label, type: inFull(field.type), group: field.group && this.block(field.group, scope) };
  }

  #options(source: readonly Option[], scope: string): Option[] {
    if (source.length === 0) return [];
    const isFeature = ({ path }: Option) => this.#isEdition && path[0] === "features";
    const named = [...source.filter((option) => !isFeature(option)), ...withoutPaths(source.filter(isFeature))].map((option) => {
      const [first = "", ...rest] = option.path;
      if (!first.startsWith("(")) return { key: option.path.join("."), option, isSingle: false };
      const name = this.#extension(first.slice(1, -1), scope);
      if (name === undefined) return { key: first.slice(1, -1), option, isSingle: false };
      const value = rest.reduceRight<Value>(
        (inner, part) => ({ entries: [{ path: [part.replace(/[()]/g, "")], value: inner }] }),
        option.value,
      );
      return {
        key: name,
        option: { path: [`(${name})`], value },
        isSingle: this.#symbols.extensions.get(`.${name}`)?.label !== Label.REPEATED,
      };
    });
    return [...Map.groupBy(sorted(named, ({ key }) => key), ({ key }) => key).values()]
      .flatMap((same) => same[0]!.isSingle ? [merged(same.map(({ option }) => option))] : same.map(({ option }) => option))
      .map(({ path, value }) => ({
        path,
        value: Array.isArray(value) ? value.map((item) => this.#value(item, scope)) : this.#value(value, scope),
      }));
  }

  /** Returns the full name of an extension. Confluent's own options need no import. */
  #extension(written: string, scope: string): string | undefined {
    const exists = (name: string) =>
      this.#symbols.extensions.has(name) || /^\.confluent\.(?:file|message|field|enum|enum_value)_meta$/.test(name);
    return this.#symbols.search(written, scope, exists)?.slice(1);
  }

  #value(source: Value, scope: string): Value {
    if (Array.isArray(source)) return source.length === 1 ? this.#value(source[0]!, scope) : source.map((item) => this.#value(item, scope));
    if (!isBraces(source)) return decimal(source);
    const entries = source.entries.filter(({ value }) => !Array.isArray(value) || value.length > 0).map(({ path: [key = ""], value }) => {
      const extension = key.startsWith("[") ? this.#extension(key.slice(1, -1), scope) : undefined;
      return { path: [extension ? `[${extension}]` : key], value: this.#value(value, scope) };
    });
    return { entries: sorted(entries, ({ path }) => path[0]!) };
  }
}

/** Joins the assignments to one option. Different values of a key become a list, even if its field is not repeated. */
function merged(options: readonly Option[]): Option {
  const values = options.map(({ value }) => value);
  if (values.length === 1 || !values.every(isBraces)) return options.at(-1)!;
  const entries = Array.from(Map.groupBy(values.flatMap(({ entries }) => entries), ({ path }) => path[0]).values(), (same) => {
    if (same.length === 1) return same[0]!;
    const distinct = new Map(same.flatMap(({ value }) => value).map((item) => [printValue(item), item]));
    return { path: same[0]!.path, value: [...distinct.values()] };
  });
  return { path: options[0]!.path, value: { entries } };
}

/** Returns a number without an exponent and with at most three decimals, as Java prints it. Other literals stay. */
function decimal(literal: string): string {
  const [, sign = "", digits = ""] = /^(-?)(0x[\da-f]+|\d+)$/i.exec(literal) ?? [];
  if (/^0[0-7]+$/.test(digits)) return String(BigInt(`${sign}1`) * BigInt(`0o${digits}`));
  if (digits) return /^0\d/.test(digits) ? literal : String(BigInt(`${sign}1`) * BigInt(digits));
  const text = literal.replace(/f$/i, "");
  const double = Number(text);
  if (!/^[-\d][\d.]*(?:e[+-]?\d{1,3})?$/i.test(text) || !Number.isFinite(double)) return literal;
  // Java uses a float if that has the same shortest digits.
  const float = Math.fround(double);
  const shortest = [1, 2, 3, 4, 5, 6, 7, 8, 9].map((count) => Number(float.toPrecision(count))).find((one) => Math.fround(one) === float);
  const [mantissa = "", exponent = 0] = (shortest === double ? String(float) : text).replace(/^-/, "").split(/e/i);
  const shift = Number(exponent) + 3 - (mantissa.split(".")[1]?.length ?? 0);
  const [scaled, unit] = [BigInt(mantissa.replace(".", "")) * 10n ** BigInt(Math.max(shift, 0)), 10n ** BigInt(Math.max(-shift, 0))];
  // Rounds half to even.
  const thousandths = scaled / unit + (2n * (scaled % unit) + scaled / unit % 2n > unit ? 1n : 0n);
  const fraction = `.${String(thousandths % 1000n).padStart(3, "0")}`.replace(/\.?0*$/, "");
  return `${double < 0 && thousandths > 0n ? "-" : ""}${thousandths / 1000n}${fraction}`;
}

const hasFields = ({ fields }: Block) => fields.length > 0;
const inFull = (type: TypeName): TypeName => ({ written: type.resolved ?? type.written });

function sorted<T>(items: readonly T[], key: (item: T) => string | number): T[] {
  return items.toSorted((a, b) => key(a) < key(b) ? -1 : key(a) > key(b) ? 1 : 0);
}
