/** Turns the bytes of records into text. The console requests all bytes as base64, so that it shows and sends them exactly. */
import type * as Responses from "../../lib/admin/v1/responses.ts";

export type Payload = Responses.Payload;

export type Decoded = NonNullable<Payload["decoded"]>;

export type ShownRecord = Responses.FoundRecords["records"][number];

export const idOf = ({ partition, offset }: ShownRecord): string => `${partition}:${offset}`;

/** Returns `1042 of partition 2` for the id `2:1042`. */
export const placeOf = (id: string): string => id.split(":").reverse().join(" of partition ");

/** The schema of `data` also allows JSON values, which the console never requests. */
export const base64Of = ({ data }: Payload): string => data as string;

function bytesOf(payload: Payload): Uint8Array {
  const binary = atob(base64Of(payload));
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Returns null if the bytes are not UTF-8. */
export function textOf(payload: Payload): string | null {
  try {
    // A truncated payload can end within a character.
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytesOf(payload), { stream: payload.truncated });
  } catch {
    return null;
  }
}

/** Like `textOf`, but also returns null for control characters, which are usual in binary formats. */
export function readableText(payload: Payload): string | null {
  const text = textOf(payload);
  return text === null || /[^\P{Cc}\t\n\r]/u.test(text) ? null : text;
}

/** Returns the text, with a replacement character for each invalid byte. */
export const looseText = (payload: Payload): string => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytesOf(payload));

const pair = (byte: number): string => byte.toString(16).padStart(2, "0");
export const hexOf = (payload: Payload): string => Array.from(bytesOf(payload), pair).join("");

const LINE_BYTES = 8;

/** Returns lines with the position, a few bytes and their ASCII characters. */
export function hexDump(payload: Payload, bytesMax: number): string {
  const bytes = bytesOf(payload).subarray(0, bytesMax);
  return Array.from({ length: Math.ceil(bytes.length / LINE_BYTES) }, (_, line) => {
    const row = [...bytes.subarray(LINE_BYTES * line, LINE_BYTES * (line + 1))];
    const ascii = String.fromCharCode(...row.map((byte) => byte >= 0x20 && byte < 0x7f ? byte : 0x2e));
    return `${(LINE_BYTES * line).toString(16).padStart(6, "0")}  ${row.map(pair).join(" ").padEnd(3 * LINE_BYTES - 1)}  ${ascii}`;
  }).join("\n");
}

const INDENT_MAX = 20;

/** Indents JSON. Changes only white space, so numbers and repeated names stay as they are. Returns null for other text. */
export function prettyJson(text: string): string | null {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const line = () => "\n" + "  ".repeat(Math.min(depth, INDENT_MAX));
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, (token) => {
    if (token[0] === '"') return token;
    if (token === "[" || token === "{") depth++;
    if (token === "]" || token === "}") depth--;
    if (token === "]" || token === "}") return line() + token;
    return token === ":" ? ": " : "[{,".includes(token) ? token + line() : token.replace(/\s/g, "");
  });
}
