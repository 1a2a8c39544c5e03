/**
 * A regular expression from a client, in RE2 syntax as in Apache Kafka. Matching takes linear time, so a client cannot block the broker.
 */

export interface Pattern {
  /** Returns whether the expression matches the whole text. */
  matches(text: string): boolean;
}

/** Compiles a regular expression. Returns "invalid" on a syntax error. */
export async function patternOf(text: string): Promise<Pattern | "invalid"> {
  // Loaded on first use, so that the broker starts faster.
  const { RE2JS, RE2JSSyntaxException } = await import("re2js");
  try {
    return RE2JS.compile(text);
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) return "invalid";
    throw error;
  }
}
