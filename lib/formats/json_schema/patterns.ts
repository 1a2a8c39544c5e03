/** Matches the patterns of JSON schemas with RE2, in linear time. */
import { RE2JS, RE2JSSyntaxException } from "re2js";
import { expandedLength } from "../../protocol/mod.ts";
import { type Budget, cached, type Keywords, type Node, shortened } from "./node.ts";

const PATTERN_LENGTH_MAX = 2_000;

/** The patterns of one call. They are compiled on first use, so that the registry can store schemas with patterns that RE2 lacks. */
export class Patterns {
  readonly #compiled = new Map<string, RE2JS>();

  constructor(readonly budget: Budget) {}

  test(source: string, text: string): boolean {
    const pattern = cached(this.#compiled, source, () => this.#compile(source));
    this.budget.spend(2 + (text.length + 1) * pattern.programSize() / 10);
    // Unlike `test`, `find` builds no automaton, whose cost is hard to predict.
    return pattern.matcher(text).find();
  }

  /** Returns the members of `properties` and `patternProperties` that apply to a property. */
  declaring({ properties, patternProperties }: Keywords, name: string): Node[] {
    this.budget.spend(0.5);
    const nodes = properties?.has(name) ? [properties.get(name)!] : [];
    for (const [pattern, node] of patternProperties ?? []) if (this.test(pattern, name)) nodes.push(node);
    return nodes;
  }

  #compile(source: string): RE2JS {
    const unusable = (advice: string) => new this.budget.Failure(`the pattern "${shortened(source)}" cannot be checked: ${advice}`);
    if (source.length > PATTERN_LENGTH_MAX) throw unusable(`use at most ${PATTERN_LENGTH_MAX} characters`);
    const translated = RE2JS.translateRegExp(source);
    // These extensions of RE2 can make the compiler very slow, and are not part of JSON Schema.
    if (/\(\?[imsU)-]|\\Q/.test(translated.replace(/\\[^Q]/g, "x"))) throw unusable("remove \\Q and flags such as (?i)");
    const unicodeClasses = translated.match(/\\p/gi)?.length ?? 0;
    // Groups need instructions even if they are empty.
    const size = expandedLength(translated.replaceAll("(", "(.."));
    this.budget.spend(200 + 20 * translated.length + 10 * size + 2_000 * unicodeClasses);
    try {
      // The empty group turns off an optimization of anchored patterns, which can take a second.
      const pattern = RE2JS.compile(`()${translated}`);
      this.budget.spend(5 * pattern.programSize());
      return pattern;
    } catch (error) {
      if (!(error instanceof RE2JSSyntaxException)) throw error;
      throw unusable(`use the syntax of RE2, without lookaround and backreferences (${shortened(error.message)})`);
    }
  }
}
