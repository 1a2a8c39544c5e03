/** Converts between string literals of .proto files and their content. */

import { fromText } from "@bufbuild/protobuf/txtpb";
import { BytesValueSchema } from "@bufbuild/protobuf/wkt";
import { InvalidSchema } from "../format.ts";
import { explained } from "./limits.ts";

const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", '"': '\\"', "'": "\\'", "\\": "\\\\" };
const escape = (char: string) => ESCAPES[char] ?? `\\${char.charCodeAt(0).toString(8).padStart(3, "0")}`;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

function bytesOf(literal: string): Uint8Array {
  return explained(
    InvalidSchema,
    `${literal.slice(0, 50)} is not a valid string`,
    () => fromText(BytesValueSchema, `value: ${literal}`).value,
  );
}

/** Escapes all bytes of a text with U+FFFD, because `canonicalString` takes this character as a sign of binary content. */
export function quote(text: string): string {
  return `"${text.includes("\ufffd") ? inAscii(new TextEncoder().encode(text)) : text.replace(/["'\\]|[^ -~\x80-\uffff]/g, escape)}"`;
}

export function unquote(literal: string): string {
  return decoder.decode(bytesOf(literal));
}

/** Returns the content of a literal in ASCII with escapes, as descriptors store default bytes. */
export function escapedBytes(literal: string): string {
  return inAscii(bytesOf(literal));
}

function inAscii(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("").replace(/["'\\]|[^ -~]/g, escape);
}

/** Returns one literal in double quotes for adjacent literals. */
export function canonicalString(literals: string): string {
  if (/^"[ !#-&(-[\]-~]*"$/.test(literals)) return literals;
  const text = unquote(literals);
  return text.includes("\ufffd") ? `"${escapedBytes(literals)}"` : quote(text);
}
