/** Finds the regular expressions in RE2 syntax whose compilation would block the event loop. Matching them takes only linear time. */

/** To ignore case, the compiler visits each character of a range. A wide range takes milliseconds. */
export const WIDE_RANGES_MAX = 8;
const WIDE_RANGE_END = /-(?:\\x\{|\\?[\u0800-\u{10ffff}])/gu;

/** Returns whether an expression ignores case, and has too many wide ranges of characters for that. */
export const foldsTooMuch = (source: string): boolean =>
  /\(\?[a-zA-Z]*i/.test(source) && (source.match(WIDE_RANGE_END)?.length ?? 0) > WIDE_RANGES_MAX;

/** Matches a counted repetition, flags, quoted text, an escape, a class, or any other character. */
const REGEX_TOKEN =
  /\{(\d+)(?:,(\d*))?\}|(\(\?[\w-]*\)|\\Q\\E)|\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[pP]?.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]?|./gs;

/** Estimates the number of characters and classes in an expression whose counted repetitions are written out. */
export function expandedLength(source: string): number {
  const outer: number[] = [];
  let length = 0;
  /** Length of the part to which a repetition would apply. */
  let last = 0;
  for (const [token, min, max, flags] of source.matchAll(REGEX_TOKEN)) {
    if (min !== undefined) {
      const repeated = last * Math.max(1, Number(max || min));
      [length, last] = [length - last + repeated, repeated];
    } else if (token === "(") outer.push(length);
    else if (token === ")") last = length - (outer.pop() ?? 0);
    else if (flags === undefined && !"*+?".includes(token)) length += last = token.startsWith("\\Q") ? token.length : 1;
  }
  return length;
}
