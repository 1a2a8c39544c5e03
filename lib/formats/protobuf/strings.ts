/** Converts between string literals of .proto files and their content. */

import { fromText } from "@bufbuild/protobuf/txtpb";
import { BytesValueSchema } from "@bufbuild/protobuf/wkt";
import { InvalidSchema } from "../format.ts";
import { explained } from "./limits.ts";

/** Characters with a short escape, and the letters of these escapes. */
const [SPECIAL, LETTERS] = ["\x07\b\f\n\r\t\v\\'\"", "abfnrtv\\'\""];

/** A name, as Confluent's registry reads it. */
export const WORD = /^[\w.-]+$/;
/** A value without quotes. */
export const LITERAL = /^[\w.-]{1,500}(?:\+\d+f?)?$/i;

export function quote(text: string): string {
  return `"${text.replace(/["'\\]|[^ -\uffff]/g, (char) => SPECIAL.includes(char) ? `\\${LETTERS[SPECIAL.indexOf(char)]}` : char)}"`;
}

/** Returns the content of a literal, or a word as it is. As in Confluent's registry, a numeric escape is a character and not a byte. */
export function unquote(literal: string): string {
  if (!/^["']/.test(literal)) return literal;
  return literal.slice(1, -1).replace(
    /\\(?:x([\da-f]{1,2})|([0-7]{1,3})|([^]))/gi,
    (_, hex?: string, octal?: string, char?: string) =>
      char === undefined ? String.fromCharCode(hex ? parseInt(hex, 16) : parseInt(octal!, 8)) : SPECIAL[LETTERS.indexOf(char)] ?? char,
  );
}

/** Returns a default value as Confluent's registry prints it: in quotes only for a string. Other values keep quotes that they need. */
export function defaultLiteral(isString: boolean, literal: string): string {
  const content = unquote(literal);
  return isString ? quote(content) : LITERAL.test(content) && content !== "-" ? content : literal;
}

/** Returns the content of adjacent literals in ASCII with escapes, as descriptors store default bytes. */
export function escapedBytes(literals: string): string {
  const context = `${literals.slice(0, 50)} is not a valid string`;
  const { value } = explained(InvalidSchema, context, () => fromText(BytesValueSchema, `value: ${literals}`));
  const escape = (char: string) =>
    /["'\\\n\r\t]/.test(char) ? quote(char).slice(1, -1) : `\\${char.charCodeAt(0).toString(8).padStart(3, "0")}`;
  return Array.from(value, (byte) => String.fromCharCode(byte)).join("").replace(/["'\\]|[^ -~]/g, escape);
}
