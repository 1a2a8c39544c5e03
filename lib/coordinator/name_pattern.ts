/** The regular expressions with which clients select topics and transactions, in RE2 syntax as in Apache Kafka. */
import { createRequire } from "node:module";
import { expandedLength, foldsTooMuch } from "../protocol/mod.ts";

/** Maximum length of an expression whose counted repetitions are written out. Enough to list some hundred names. */
const EXPANDED_LENGTH_MAX = 10_000;
/** Each class such as `\pL`, and each range beyond ASCII, takes a fraction of a millisecond to compile. */
const UNICODE_CLASSES_MAX = 16;

/** Returns a function that checks whether a whole name matches. Returns null if the expression is invalid, or too costly to compile. */
export function namePattern(source: string): ((name: string) => boolean) | null {
  // Groups need instructions even if they are empty.
  const isLarge = Math.max(source.length, expandedLength(source.replaceAll("(", "(.."))) > EXPANDED_LENGTH_MAX;
  if (isLarge || foldsTooMuch(source) || (source.match(/\\p|-\P{ASCII}|-\\x\{/giu)?.length ?? 0) > UNICODE_CLASSES_MAX) return null;
  const { RE2JS, RE2JSException } = re2();
  try {
    // An empty group turns off an optimization of anchored patterns, which can take a second.
    const pattern = RE2JS.compile(/^[*+?{]/.test(source) ? source : `()${source}`);
    return (name) => pattern.matches(name);
  } catch (error) {
    if (error instanceof RE2JSException) return null;
    throw error;
  }
}

/** Loads `re2js` on first use. Keep the literal `require` call: Bun's compiler needs it to bundle the package. */
function re2(): typeof import("re2js") {
  return (typeof require === "function" ? require("re2js") : createRequire(import.meta.url)("re2js")) as typeof import("re2js");
}
