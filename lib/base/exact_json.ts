/** Finds the parts of a JSON text that would not survive `JSON.parse` and `JSON.stringify`: rounded numbers, and deep nesting. */

/** Maximum nesting of arrays and objects. `JSON.stringify` is recursive: with very deep values it is slow, and then overflows the stack. */
const DEPTH_MAX = 128;
/** Matches a number with an exponent or with more than 15 characters. All other numbers are exact. */
const MAY_BE_ROUNDED = /(?:^|[:,[])\s*-?\d(?:[\d.]{15}|[\d.]*[eE])/;
const NUMBER = /[\d.eE+-]+/y;

export interface JsonProblem {
  readonly accepted: string;
  readonly got: string;
}

/** Returns the first problem, or null if there is none. @param text valid JSON. */
export function jsonProblem(text: string): JsonProblem | null {
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!;
    if (character === '"') {
      for (at++; at < text.length && text[at] !== '"'; at++) if (text[at] === "\\") at++;
    } else if (character === "[" || character === "{") {
      if (++depth > DEPTH_MAX) return { accepted: `JSON with at most ${DEPTH_MAX} levels of nesting`, got: "more levels" };
    } else if (character === "]" || character === "}") {
      depth--;
    } else if (character >= "0" && character <= "9") {
      NUMBER.lastIndex = at;
      const [number] = NUMBER.exec(text)!;
      if (!isExactNumber(number)) {
        return { accepted: "JSON whose numbers fit a 64-bit float (send others as text)", got: number.slice(0, 100) };
      }
      at += number.length - 1;
    }
  }
  return null;
}

/** Returns false if all numbers of a JSON text are certainly exact. Much faster than checking each number. */
export const mayHaveInexactNumber = (text: string): boolean => MAY_BE_ROUNDED.test(text);

/** Returns whether a JSON number has the same decimal value after it is parsed and written again. */
export function isExactNumber(number: string): boolean {
  if (!mayHaveInexactNumber(number)) return true;
  const value = Number(number);
  return Number.isFinite(value) && significantDigits(number) === significantDigits(String(value));
}

/** Returns the digits before the exponent, without leading and trailing zeros. */
function significantDigits(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*/i, "").replace(".", ""))?.[0] ?? "";
}
