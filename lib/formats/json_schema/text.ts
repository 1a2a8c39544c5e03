/**
 * Prints a JSON schema exactly as Confluent's registry does, because a GUID is a hash of this text. JavaScript's objects cannot do that:
 * they move keys such as "404" to the front.
 */
import { InvalidSchema } from "../format.ts";
import { JSON_DEPTH_MAX } from "../json_text.ts";

const SPACE = /[ \t\r\n]*/y;
const NUMBER = /(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?(?![\w.+-])/y;
/** Python writes `Infinity` and `NaN`. They become strings. */
const WORD = /(?:true|false|null|NaN|[+-]?Infinity|[+-]INF)\b/y;

/** Returns the first value in `text` without white space. Of two equal keys, the first gives the position and the last the value. */
export function compactText(text: string, keys: "sorted" | "as written"): string {
  return new Printer(text, keys === "sorted").value(0);
}

class Printer {
  #at = 0;

  constructor(readonly text: string, readonly sortsKeys: boolean) {}

  value(depth: number): string {
    if (this.#skip("[")) return `[${joined(this.#members("]", depth, () => this.value(depth + 1)))}]`;
    if (this.#skip("{")) return this.#object(depth);
    if (this.text[this.#at] === '"') return quoted(this.#string());
    const number = this.#match(NUMBER);
    if (number) return decimalText(number);
    const word = this.#match(WORD)?.[0] ?? this.#fail("a value");
    return /^[tfn]/.test(word) ? word : `"${word.replace("+", "").replace("INF", "Infinity")}"`;
  }

  #object(depth: number): string {
    const members = new Map(this.#members("}", depth, () => {
      const key = this.#string();
      return [key, this.#skip(":") ? this.value(depth + 1) : this.#fail('":"')] as const;
    }));
    const keys = this.sortsKeys ? [...members.keys()].sort() : [...members.keys()];
    return `{${joined(keys.map((key) => `${quoted(key)}:${members.get(key)}`))}}`;
  }

  #members<Member>(end: string, depth: number, read: () => Member): Member[] {
    if (depth >= JSON_DEPTH_MAX) throw new InvalidSchema(`the JSON text has more than ${JSON_DEPTH_MAX} levels: use less nesting`);
    const members: Member[] = [];
    while (!this.#skip(end)) members.push(members.length === 0 || this.#skip(",") ? read() : this.#fail(`"," or "${end}"`));
    return members;
  }

  #string(): string {
    if (!this.#skip('"')) this.#fail("a key in double quotes");
    let end = this.#at;
    while (end < this.text.length && this.text[end] !== '"') end += this.text[end] === "\\" ? 2 : 1;
    try {
      const value = JSON.parse(this.text.slice(this.#at - 1, end + 1));
      this.#at = end + 1;
      return value;
    } catch {
      return this.#fail("a string with valid escapes and a closing quote");
    }
  }

  /** Skips white space, and then `char` if it follows. */
  #skip(char: string): boolean {
    if (this.text.charCodeAt(this.#at) <= 32) this.#match(SPACE);
    return this.text[this.#at] === char && ++this.#at > 0;
  }

  #match(token: RegExp): RegExpExecArray | null {
    token.lastIndex = this.#at;
    const match = token.exec(this.text);
    this.#at += match?.[0].length ?? 0;
    return match;
  }

  #fail(expected: string): never {
    throw new InvalidSchema(`the text is not valid JSON: expected ${expected} at position ${this.#at}`);
  }
}

/** Unlike `join`, does not copy the text again at each level. */
function joined(parts: readonly string[]): string {
  return parts.reduce((text, part, i) => i === 0 ? part : `${text},${part}`, "");
}

/** Escapes control characters in upper case, and leaves half of a surrogate pair as it is. */
function quoted(value: string): string {
  const json = JSON.stringify(value);
  if (json.length === value.length + 2) return json;
  return json.replace(/\\\\|\\u(00..)|\\ud.../g, (escape, control) => {
    return control ? `\\u${control.toUpperCase()}` : escape.length > 2 ? JSON.parse(`"${escape}"`) : escape;
  });
}

/** Returns a number in the notation of Java's `BigDecimal.toString`. */
function decimalText([written, minus, whole, fraction = "", exponent = "0"]: RegExpExecArray): string {
  const digits = (whole + fraction).replace(/^0+(?=\d)/, "");
  const sign = digits === "0" ? "" : minus;
  const scale = fraction.length - Number(exponent);
  // Java refuses such a number.
  if (Math.abs(scale) >= 2 ** 31) return written;
  if (scale === 0) return sign + digits;
  const power = digits.length - 1 - scale;
  if (scale < 0 || power < -6) {
    return `${sign}${digits[0]}${digits.length > 1 ? "." : ""}${digits.slice(1)}E${power > 0 ? "+" : ""}${power}`;
  }
  const padded = digits.padStart(scale + 1, "0");
  return `${sign}${padded.slice(0, -scale)}.${padded.slice(-scale)}`;
}
