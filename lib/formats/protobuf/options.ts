/** Encodes options and default values for a descriptor. The library reads their values as text format. */

import { create, type DescMessage, mergeFromBinary, type Message, type Registry, toBinary } from "@bufbuild/protobuf";
import { fromText } from "@bufbuild/protobuf/txtpb";
import * as wkt from "@bufbuild/protobuf/wkt";
import type { Report } from "./checks.ts";
import { type Spend } from "./limits.ts";
import { printValue } from "./print.ts";
import { fieldSteps, shapeOf } from "./record_cost.ts";
import { unquote } from "./strings.ts";
import type { Symbols } from "./symbols.ts";
import { inBrackets, isBraces, type Option, type Value, withoutPaths } from "./tree.ts";

const Type = wkt.FieldDescriptorProto_Type;

/** The options of one declaration. */
export interface OptionSite {
  readonly owner: { options?: Message | undefined };
  readonly type: DescMessage;
  readonly options: readonly Option[];
  readonly scope: string;
  readonly report: Report;
}

/** Adds options to their descriptor. An option without a declaration or with an invalid value exists only in the text. */
export function encodeOptions(site: OptionSite, symbols: Symbols, registry: Registry, spend: Spend): void {
  const { owner, type, options, scope, report } = site;
  const find = (parent: DescMessage, name: string) => {
    if (!name.startsWith("[")) return shapeOf(parent).byName.get(name) ?? shapeOf(parent).byName.get(name.toLowerCase());
    const extension = (full: string) => registry.getExtension(full.slice(1));
    return extension(symbols.search(name.slice(1, -1), scope, (full) => extension(full)?.extendee.typeName === parent.typeName) ?? "");
  };
  let extensions = 0;
  /** Returns the value with the full names of extensions, and counts the steps of the library. */
  const prepare = (value: Value, parent: DescMessage | undefined): Value => {
    if (Array.isArray(value)) return value.map((item) => prepare(item, parent));
    if (!isBraces(value) || !parent) return value;
    spend(2 * shapeOf(parent).steps);
    const entries = value.entries.map(({ path: [name], value: inner }) => {
      if (name!.startsWith("[")) extensions++;
      const field = find(parent, name!);
      const message = field?.message ?? registry.getMessage(name!.slice(name!.indexOf("/") + 1, -1));
      const items = [inner].flat();
      spend(items.length * ((field ? fieldSteps(field) : 0) + (message ? shapeOf(message).steps : 0)));
      const entry = (item: Value) =>
        isBraces(item) ? { entries: item.entries.map((part) => ({ ...part, value: prepare(part.value, message) })) } : item;
      return {
        path: [field?.kind === "extension" ? field.jsonName : name!],
        value: field?.fieldKind === "map" ? items.map(entry) : prepare(inner, message),
      };
    });
    return { entries };
  };
  const declared = options.flatMap(({ path: [name, ...rest], value }) => {
    const field = find(type, inBrackets(name!));
    return field ? [{ path: [field.kind === "extension" ? `(${field.typeName})` : name!, ...rest], value }] : [];
  });
  for (const { path: [name], value } of withoutPaths(declared)) {
    extensions = 0;
    const text = printValue(prepare({ entries: [{ path: [inBrackets(name!)], value }] }, type)).slice(1, -1);
    // The library encodes an extension again for each occurrence.
    spend(text.length * (1 + extensions));
    const message = attempt(() => toBinary(type, fromText(type, text, { registry })), spend);
    if (message) mergeFromBinary(type, owner.options ??= create(type), message);
    // Java's serializer and normalization print some valid custom options in a form that protoc refuses.
    else if (extensions === 0) report(scope, `has an invalid option ${name}: change or remove it`);
  }
}

/** Returns the features that change how records are read. The library needs them before it links the types. */
export function featuresOf(options: readonly Option[]): wkt.FeatureSet | undefined {
  const values = withoutPaths(options.filter(({ path }) => path[0] === "features")).map(({ value }) => value).filter(isBraces);
  if (values.length === 0) return undefined;
  const settings = values.flatMap(({ entries }) => entries).flatMap(({ path, value }) => {
    const field = shapeOf(wkt.FeatureSetSchema).byName.get(path[0]!);
    const constant = field?.enum?.values.find(({ name }) => name === value);
    return field?.kind === "field" && constant ? [[field.localName, constant.number] as const] : [];
  });
  return create(wkt.FeatureSetSchema, Object.fromEntries(settings));
}

/** Returns the default value of a field as descriptors store it, or undefined if it is invalid. */
export function defaultValue(
  type: number,
  literal: string,
  constants: readonly { name: string }[] | undefined,
  spend: Spend,
): string | undefined {
  spend(50 + (constants?.length ?? 0));
  if (type === Type.STRING) return unquote(literal);
  if (type === Type.BYTES) return literal.replace(/^"|"$/g, "");
  if (constants?.some(({ name }) => name === literal)) return literal;
  const wrapper = WRAPPERS.find(([types]) => types.includes(type))?.[1];
  return wrapper && attempt(() => String(fromText(wrapper, `value: ${literal}`).value).replace("Infinity", "inf").toLowerCase(), spend);
}

/** Returns undefined if the library refuses the input. */
function attempt<T>(action: () => T, spend: Spend): T | undefined {
  try {
    return action();
  } catch {
    spend(300);
    return undefined;
  }
}

const WRAPPERS = [
  [[Type.BOOL] as number[], wkt.BoolValueSchema],
  [[Type.DOUBLE, Type.FLOAT] as number[], wkt.DoubleValueSchema],
  [[Type.INT32, Type.SINT32, Type.SFIXED32] as number[], wkt.Int32ValueSchema],
  [[Type.INT64, Type.SINT64, Type.SFIXED64] as number[], wkt.Int64ValueSchema],
  [[Type.UINT32, Type.FIXED32] as number[], wkt.UInt32ValueSchema],
  [[Type.UINT64, Type.FIXED64] as number[], wkt.UInt64ValueSchema],
] as const;
