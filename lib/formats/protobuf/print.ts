/** Prints a syntax tree in the layout that Confluent's registry returns. */

import { quote } from "./strings.ts";
import {
  type Block,
  children,
  type Field,
  FIELD_NUMBER_MAX,
  isEdition,
  type Method,
  type Option,
  type ProtoFile,
  type Range,
  type Value,
} from "./tree.ts";

export function printFile({ syntax, package: name, imports, body }: ProtoFile): string {
  const head = (syntax && `${isEdition(syntax) ? "edition" : "syntax"} = "${syntax}";\n`) + (name && `package ${name};\n`);
  // Confluent's registry leaves out weak imports.
  const importLines = ["", "public", "option"].flatMap((kind) =>
    imports.filter(({ modifier }) => modifier === kind).map(({ path }) => `import ${kind && `${kind} `}${quote(path)};`)
  );
  const sections = [
    importLines,
    body.options.map(statement),
    blocks(body, "message", "enum"),
    blocks(body, "extend"),
    blocks(body, "service"),
  ];
  return head + sections.filter((lines) => lines.length > 0).map((lines) => `\n${lines.join("\n")}\n`).join("");
}

/** Returns a value in Protobuf's text format. */
export function printValue(value: Value): string {
  if (typeof value === "string") return value;
  if (Array.isArray(value)) return list("[", value.map(printValue), "]");
  return list("{", value.entries.map((entry) => `${entry.path[0]}: ${printValue(entry.value)}`), "}");
}

function blocks(parent: Block, ...kinds: Block["kind"][]): string[] {
  return kinds.flatMap((kind) => children(parent, kind))
    .map((block) => `${block.visibility ? `${block.visibility} ` : ""}${block.kind} ${block.name} ${braces(block)}`);
}

function braces(block: Block): string {
  const range = (item: Range | string) => {
    if (typeof item === "string") return item;
    return item.start === item.end && !item.hasTo ? item.start : `${item.start} to ${item.end >= FIELD_NUMBER_MAX ? "max" : item.end}`;
  };
  const sections = [
    block.reserved.map((items) => `reserved ${items.map(range).join(", ")};`),
    block.options.map(statement),
    block.constants.map(({ name, number, options }) => `${name} = ${number}${brackets(options)};`),
    block.fields.filter(({ group }) => !group).map(field),
    block.methods.map(method),
    blocks(block, "oneof"),
    block.fields.filter(({ group }) => group).map(field),
    block.extensions.map(({ ranges, options }) => `extensions ${ranges.map(range).join(", ")}${brackets(options)};`),
    blocks(block, "extend"),
    blocks(block, "message", "enum"),
  ].filter((lines) => lines.length > 0).map((lines) => indent(lines.join("\n")));
  return sections.length === 0 ? "{}" : `{\n${sections.join(block.kind === "enum" ? "\n" : "\n\n")}\n}`;
}

function field({ label, type, mapKey, group, name, number, options }: Field): string {
  const [before, after] = [label && `${label} `, ` = ${number}${brackets(options)}`];
  if (group) return `${before}group ${group.name}${after} ${braces(group)}`;
  return `${before}${mapKey ? `map<${mapKey}, ${type.written}>` : type.written} ${name}${after};`;
}

function method({ name, sides, options }: Method): string {
  const types = sides.map(({ stream, type }) => `(${stream ? "stream " : ""}${type.written})`).join(" returns ");
  return `rpc ${name} ${types}${options.length === 0 ? "" : ` {\n${indent(options.map(statement).join("\n"))}\n}`};`;
}

function brackets(options: readonly Option[]): string {
  return options.length === 0 ? "" : ` ${compactList(options.map(assignment))}`;
}

const compactList = (items: string[]) => items.length === 1 ? `[${items[0]}]` : list("[", items, "]");
const assignment = ({ path, value }: Option) =>
  `${path.join(".")} = ${Array.isArray(value) ? compactList(value.map(printValue)) : printValue(value)}`;
const statement = (option: Option) => `option ${assignment(option)};`;
const indent = (text: string) => `  ${text.replaceAll("\n", "\n  ")}`;
const list = (open: string, items: string[], close: string) =>
  `${open}\n${items.length === 0 ? "" : `${indent(items.join(",\n"))}\n`}${close}`;
