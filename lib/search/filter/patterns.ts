/** Compiles the regular expressions of a search with RE2, which matches in linear time. */
import { expandedLength, foldsTooMuch, WIDE_RANGES_MAX } from "../../protocol/mod.ts";

export const TERM_LENGTH_MAX = 256;
/** Maximum number of instructions of a compiled expression. Matching takes up to one step for each instruction and byte. */
const PROGRAM_SIZE_MAX = 1_000;
const SIMPLER = "a simpler expression, with fewer repetitions";

/** Returns the pattern, or a description of the accepted input. */
export type CompilePattern = (source: string) => { programSize(): number; test(text: string): boolean } | string;

/** All patterns of the returned function share the limits, because they are compiled in one turn of the event loop. */
export async function patternCompiler(): Promise<CompilePattern> {
  const { RE2JS, RE2JSSyntaxException } = await import("re2js");
  let sources = "";
  let expanded = 0;
  return (source) => {
    sources += source;
    if (sources.length > TERM_LENGTH_MAX) return `at most ${TERM_LENGTH_MAX} characters long, together with any other patterns`;
    if (foldsTooMuch(sources)) return `case-sensitive, or have at most ${WIDE_RANGES_MAX} ranges of characters beyond U+07FF`;
    // The compilation of a large program alone can take a second, and hundreds of megabytes.
    expanded += expandedLength(source);
    if (expanded > 2 * PROGRAM_SIZE_MAX) return SIMPLER;
    try {
      const pattern = RE2JS.compile(source);
      return pattern.programSize() > PROGRAM_SIZE_MAX ? SIMPLER : pattern;
    } catch (error) {
      if (error instanceof RE2JSSyntaxException) return `an expression in RE2 syntax (${error.message})`;
      throw error;
    }
  };
}
