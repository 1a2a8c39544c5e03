/** Output formats of `barnabas consume`: named formats and custom format strings. They write bytes, not text, to preserve binary values. */
import type { IncomingRecord } from "../../client/mod.ts";
import { UsageError } from "../framework/exit.ts";
import { visible, visibleJson } from "../framework/output.ts";
import { timeText } from "../framework/values.ts";
import type { ByteSink } from "./byte_sink.ts";
import { jsonLine } from "./json_lines.ts";

export type RecordWriter = (record: IncomingRecord, sink: ByteSink) => void;

export const FORMAT_HELP = `A format is text with these in it:
  %t topic   %p partition   %o offset   %T timestamp in milliseconds   %D timestamp as a date
  %k key     %v or %s value   %h headers as a=1,b=2   %K %S lengths of key and value (-1: null)   %% a percent sign
  \\n \\t \\r \\0 \\\\ \\xNN as in most languages
or one word: "json" (one object a line), "raw" (values, nothing between), "hex" (values, one a line).`;

export interface FormatOptions {
  /** Whether to escape control characters in keys, values and headers, for a terminal. */
  readonly safe: boolean;
}

/** Returns a function that writes records in the given format. @throws {UsageError} if the format is invalid. */
export function compileFormat(format: string, { safe }: FormatOptions): RecordWriter {
  const bytes = safe ? shown : (value: Uint8Array, sink: ByteSink) => sink.bytes(value);
  if (format === "json") return (record, sink) => sink.text(`${safe ? visibleJson(jsonLine(record)) : jsonLine(record)}\n`);
  if (format === "raw") return ({ value }, sink) => value && bytes(value, sink);
  if (format === "hex") return ({ value }, sink) => sink.text(`${value?.toHex() ?? ""}\n`);
  const parts: RecordWriter[] = [];
  const encoder = new TextEncoder();
  const literal: number[] = [];
  const flush = () => {
    const fixed = Uint8Array.from(literal.splice(0));
    if (fixed.length > 0) parts.push((_, sink) => sink.bytes(fixed));
  };
  for (let at = 0; at < format.length;) {
    if (format[at] === "\\") {
      const { byte, length } = escaped(format, at);
      literal.push(byte);
      at += length;
    } else if (format[at] === "%" && format[at + 1] !== "%") {
      flush();
      parts.push(field(format, at + 1, bytes));
      at += 2;
    } else {
      const character = String.fromCodePoint(format.codePointAt(at)!);
      literal.push(...encoder.encode(character));
      at += character === "%" ? "%%".length : character.length;
    }
  }
  flush();
  return (record, sink) => {
    for (const part of parts) part(record, sink);
  };
}

type WriteBytes = (value: Uint8Array, sink: ByteSink) => void;

/** Escapes control characters except line feeds and tabs. Invalid UTF-8 becomes the replacement character. */
const shown: WriteBytes = (value, sink) => {
  sink.text(
    new TextDecoder().decode(value).split(/([\n\t])/).map((part) => part === "\n" || part === "\t" ? part : visible(part)).join(""),
  );
};

function field(format: string, at: number, bytes: WriteBytes): RecordWriter {
  switch (format[at]) {
    case "t":
      return ({ topic }, sink) => sink.text(topic);
    case "p":
      return ({ partition }, sink) => sink.text(String(partition));
    case "o":
      return ({ offset }, sink) => sink.text(String(offset));
    case "T":
      return ({ timestamp }, sink) => sink.text(String(timestamp));
    case "D":
      return ({ timestamp }, sink) => sink.text(timeText(timestamp));
    case "k":
      return ({ key }, sink) => key && bytes(key, sink);
    case "v":
    case "s":
      return ({ value }, sink) => value && bytes(value, sink);
    case "K":
      return ({ key }, sink) => sink.text(String(key?.length ?? -1));
    case "S":
      return ({ value }, sink) => sink.text(String(value?.length ?? -1));
    case "h":
      return ({ headers }, sink) => {
        for (const [index, { key, value }] of headers.entries()) {
          sink.text(`${index === 0 ? "" : ","}${visible(key)}=`);
          if (value) bytes(value, sink);
        }
      };
    default:
      throw new UsageError(`Invalid format "${format}": unknown "%${format[at] ?? ""}"; accepted are %t %p %o %k %v %h %T %D %K %S %%`);
  }
}

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", "0": "\0", "\\": "\\" };

/** Returns the byte of the escape sequence at `at`. @throws {UsageError} */
function escaped(text: string, at: number): { readonly byte: number; readonly length: number } {
  const hex = /^\\x([0-9a-fA-F]{2})/.exec(text.slice(at, at + 4));
  if (hex) return { byte: parseInt(hex[1]!, 16), length: 4 };
  const character = ESCAPES[text[at + 1] ?? ""];
  if (character === undefined) {
    throw new UsageError(`Invalid text "${text}": unknown "\\${text[at + 1] ?? ""}"; accepted are \\n \\t \\r \\0 \\\\ \\xNN`);
  }
  return { byte: character.charCodeAt(0), length: 2 };
}

/** Returns the bytes of the text of a flag: one for each escape sequence, and UTF-8 for the rest. @throws {UsageError} */
export function unescaped(text: string): Uint8Array {
  const encoder = new TextEncoder();
  const parts: Uint8Array[] = [];
  let from = 0;
  for (let at = text.indexOf("\\"); at >= 0; at = text.indexOf("\\", from)) {
    const { byte, length } = escaped(text, at);
    parts.push(encoder.encode(text.slice(from, at)), Uint8Array.of(byte));
    from = at + length;
  }
  return new Uint8Array(Buffer.concat([...parts, encoder.encode(text.slice(from))]));
}
