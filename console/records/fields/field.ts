/** The content of a record as a tree of fields. It keeps all digits, the order of the names, and repeated names. */
import { type Node, type ParseError, parseTree } from "jsonc-parser";
import { hexOf, type Payload, readableText, type ShownRecord, textOf } from "../bytes.ts";
import type { Path } from "./path.ts";

/** Deeper JSON stays text. */
const DEPTH_MAX = 32;

export interface Field {
  readonly name: string | number;
  /** `raw` is what a filter cannot name: binary data, or the start of a text. */
  readonly kind: "object" | "array" | "string" | "number" | "boolean" | "null" | "raw";
  /** A string without its quotes. Otherwise the JSON text. */
  readonly text: string;
  readonly children: readonly Field[];
}

export const isContainer = ({ kind }: Field): boolean => kind === "object" || kind === "array";

export const jsonOf = ({ kind, text }: Field): string => kind === "string" ? JSON.stringify(text) : text;

/** Returns whether the console has only the start of a key or value. */
export const isCut = (payload: Payload | null): boolean => payload?.decoded?.json ? payload.decoded.truncated : payload?.truncated ?? false;

export const isComplete = ({ truncated, key, value }: ShownRecord): boolean => !truncated && !isCut(key) && !isCut(value);

const trees = new WeakMap<ShownRecord, Field>();

/** Returns the field at a path. Of repeated names the last one counts, as in filters. The empty path returns the whole record. */
export function fieldAt(record: ShownRecord, path: Path): Field | undefined {
  if (!trees.has(record)) trees.set(record, recordField(record));
  return path.reduce((field, step) => field?.children.findLast(({ name }) => name === step), trees.get(record));
}

function recordField({ key, value, headers }: ShownRecord): Field {
  const children = headers.map((header) => textField(header.key, header.value));
  const text = children.map((header) => `${header.name}=${header.text}`).join(" ");
  const parts: Field[] = [partField("key", key), partField("value", value), { name: "headers", kind: "object", text, children }];
  return { name: "", kind: "object", text: "", children: parts };
}

function textField(name: string, payload: Payload | null): Field {
  if (payload === null) return { name, kind: "null", text: "null", children: [] };
  const text = payload.decoded?.json ?? readableText(payload);
  return { name, kind: text === null || isCut(payload) ? "raw" : "string", text: text ?? `0x${hexOf(payload)}`, children: [] };
}

function partField(name: string, payload: Payload | null): Field {
  // JSON can contain some control characters, and filters ignore the byte order mark that .NET writes.
  const json = payload && (payload.decoded?.json ?? textOf(payload)?.replace(/^\ufeff/, ""));
  const mayBeJson = json && (Boolean(payload.decoded?.json) || /^\s*[[{]/.test(json));
  return mayBeJson && jsonField(name, json, isCut(payload)) || textField(name, payload);
}

/** Returns null for text that is not JSON. @param isStart whether the end is missing. The result then has the fields before the cut. */
function jsonField(name: string, json: string, isStart: boolean): Field | null {
  const errors: ParseError[] = [];
  const reachesCut = ({ offset, length }: Node | ParseError) => isStart && offset + length >= json.length;
  const convert = (name: Field["name"], node: Node, depth: number): Field => {
    const text = json.slice(node.offset, node.offset + node.length);
    if (node.children && depth === DEPTH_MAX) return { name, kind: "raw", text, children: [] };
    if (!node.children && reachesCut(node)) return { name, kind: "raw", text: `${text}…`, children: [] };
    const children = (node.children ?? []).flatMap((child, index) => {
      const [label, content] = child.type === "property" ? child.children! : [undefined, child];
      return content ? convert(label?.value ?? index, content, depth + 1) : [];
    });
    return { name, kind: node.type as Field["kind"], text: node.type === "string" ? node.value : text, children };
  };
  try {
    const root = parseTree(json, errors, { disallowComments: true });
    return root && errors.every(reachesCut) ? convert(name, root, 0) : null;
  } catch (error) {
    // Very deep JSON overflows the stack. Firefox has its own error for that.
    if (["RangeError", "InternalError"].includes((error as Error).name)) return null;
    throw error;
  }
}
