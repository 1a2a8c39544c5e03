/** Reads the patterns of JSON schemas: the syntax of ECMA-262, and a few forms that generators copy from Python, Java and Go. */
import { type AST, RegExpParser, visitRegExpAST } from "@eslint-community/regexpp";
import { type Budget, cached, type Keywords, type Node, shortened } from "./node.ts";
import { Regex } from "./regex.ts";

const PATTERN_LENGTH_MAX = 2_000;

const FOREIGN: Readonly<Record<string, string>> = { "\\A": "(?<![^])", "\\z": "(?![^])", "\\Z": "(?![^])", "(?P<": "(?<" };

/** The patterns of one call. They are compiled on first use, so that the registry can store schemas with patterns of any dialect. */
export class Patterns {
  /** A string is the reason why the pattern cannot be read. */
  readonly #compiled = new Map<string, Regex | string>();

  /** @param unreadable whether a pattern that cannot be read is an error, or matches nothing. */
  constructor(readonly budget: Budget, readonly unreadable: "throw" | "skip") {}

  test(source: string, text: string): boolean {
    const regex = cached(this.#compiled, source, () => this.#compile(source));
    if (typeof regex !== "string") return regex.test(text);
    this.budget.spend(1);
    if (this.unreadable === "skip") return false;
    throw new this.budget.Failure(`the pattern "${shortened(source)}" cannot be checked: ${regex}`);
  }

  /** Returns the members of `properties` and `patternProperties` that apply to a property. */
  declaring({ properties, patternProperties }: Keywords, name: string): Node[] {
    this.budget.spend(0.5);
    const nodes = properties?.has(name) ? [properties.get(name)!] : [];
    for (const [pattern, node] of patternProperties ?? []) if (this.test(pattern, name)) nodes.push(node);
    return nodes;
  }

  #compile(source: string): Regex | string {
    if (source.length > PATTERN_LENGTH_MAX) return `use at most ${PATTERN_LENGTH_MAX} characters`;
    // The parser needs quadratic time for named groups.
    this.budget.spend(100 + 5 * source.length + source.split("(?").length ** 2);
    const translated = translate(source);
    // Only the older syntax allows forms such as `[\w-.]` and a single `{`.
    let problem = "";
    for (const unicode of [true, false]) {
      try {
        const pattern = new RegExpParser({ ecmaVersion: 2025 }).parsePattern(translated, 0, translated.length, { unicode });
        if (!hasUnknownEscape(pattern)) return new Regex(pattern, unicode, this.budget);
      } catch (error) {
        // The runtime can refuse a Unicode property that the parser knows.
        if (!(error instanceof SyntaxError)) throw error;
        problem ||= error.message.slice(error.message.lastIndexOf(": ") + 2);
      }
    }
    return `use the syntax of JavaScript (${problem})`;
  }
}

function translate(source: string): string {
  // The Unicode syntax forbids needless escapes such as `\_`.
  const translated = source.replace(/\\p([A-Z])|\\([^\dA-Za-z])|\\.|\(\?P<|\(\?P=(\w+)\)/g, (form, category, sign, name) => {
    if (sign !== undefined && sign < "\x7f") return `\\x${sign.charCodeAt(0).toString(16).padStart(2, "0")}`;
    return category ? `\\p{${category}}` : name ? `\\k<${name}>` : FOREIGN[form] ?? form;
  });
  return translated.replace(/^(\^?)\(\?([ims]+)\)([^]*)/, "(?$2:$1$3)");
}

/** The older syntax reads an escape of another dialect, such as `\Q` or `\p{Alnum}`, as plain letters. That would give wrong answers. */
function hasUnknownEscape(pattern: AST.Pattern): boolean {
  let found = false;
  visitRegExpAST(pattern, { onCharacterEnter: ({ raw, value }) => found ||= /^\\[a-z]$/i.test(raw) && raw.charCodeAt(1) === value });
  return found;
}
