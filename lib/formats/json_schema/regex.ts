/**
 * Matches regular expressions of ECMA-262 by backtracking, and counts each step (decision 83). The runtime's RegExp cannot be interrupted,
 * so it only tests single characters. Source: ECMA-262, section 22.2.2.
 */
import { type AST, visitRegExpAST } from "@eslint-community/regexpp";
import { type Budget, cached } from "./node.ts";

/** The state of one attempt to match. */
interface Run {
  readonly chars: readonly string[];
  at: number;
  /** Positions that backreferences need. Never changed in place, because choices share the array. */
  marks: readonly (number | undefined)[];
  /** Alternatives that remain to be tried, the next one last. */
  readonly choices: { readonly step: Step; readonly at: number; readonly marks: Run["marks"] }[];
  /** Pairs of a fork and a position that were tried. */
  readonly tried: Set<number>;
}

/** Advances a run. Returns the next step, or false if this alternative has failed. True is the end of a match. */
type Step = true | ((run: Run) => Step | false);

interface Mode {
  readonly ignoreCase: boolean;
  readonly multiline: boolean;
  readonly dotAll: boolean;
  /** -1 inside a lookbehind. */
  readonly direction: 1 | -1;
}

const LINE_ENDS = new Set(["\n", "\r", "\u2028", "\u2029"]);

export class Regex {
  readonly #budget: Budget;
  readonly #isUnicode: boolean;
  /** The groups that have a backreference. Each has three marks: its start, its end, and where its current attempt began. */
  readonly #groups: AST.CapturingGroup[] = [];
  readonly #classes = new Map<string, RegExp>();
  readonly #first: Step;
  #markCount: number;
  #forkCount = 0;

  constructor(pattern: AST.Pattern, isUnicode: boolean, budget: Budget) {
    this.#budget = budget;
    this.#isUnicode = isUnicode;
    visitRegExpAST(pattern, { onCapturingGroupEnter: (group) => group.references.length > 0 && this.#groups.push(group) });
    this.#markCount = 3 * this.#groups.length;
    this.#first = this.#either(pattern.alternatives, true, { ignoreCase: false, multiline: false, dotAll: false, direction: 1 });
  }

  test(text: string): boolean {
    this.#budget.spend(1 + text.length / 25);
    const run: Run = { chars: this.#isUnicode ? [...text] : text.split(""), at: 0, marks: [], choices: [], tried: new Set() };
    for (let start = 0; start <= run.chars.length; start++) {
      run.choices.push({ step: this.#first, at: start, marks: [] });
      if (this.#matches(run)) return true;
    }
    return false;
  }

  #matches(run: Run): boolean {
    for (let choice = run.choices.pop(); choice; choice = run.choices.pop()) {
      run.at = choice.at;
      run.marks = choice.marks;
      for (let step: Step | false = choice.step; step; step = step(run)) {
        if (step === true) return true;
        this.#budget.spend(0.1);
      }
    }
    return false;
  }

  /** Without backreferences, a second attempt at one position would fail like the first. Skipping it prevents exponential time. */
  #fork(first: Step, second: Step): Step {
    const id = this.#forkCount++;
    return (run) => {
      const key = run.at * this.#forkCount + id;
      if (run.tried.has(key)) return false;
      this.#budget.spend(0.2);
      if (this.#groups.length === 0) run.tried.add(key);
      run.choices.push({ step: second, at: run.at, marks: run.marks });
      return first;
    };
  }

  #either(alternatives: readonly AST.Alternative[], next: Step, mode: Mode): Step {
    this.#budget.spend(alternatives.length / 2);
    const steps = alternatives.map(({ elements }) =>
      (mode.direction === 1 ? elements.toReversed() : elements).reduce((after, element) => this.#compile(element, after, mode), next)
    );
    return steps.reduceRight((others, step) => this.#fork(step, others));
  }

  #compile(node: AST.Element, next: Step, mode: Mode): Step {
    this.#budget.spend(0.5);
    switch (node.type) {
      case "Group":
        return this.#either(node.alternatives, next, modified(mode, node.modifiers));
      case "CapturingGroup":
        return this.#capture(node, next, mode);
      case "Backreference":
        return this.#backreference(node, next, mode);
      case "Quantifier":
        return this.#repetition(node, next, mode);
      case "Assertion":
        return this.#assertion(node, next, mode);
      default: {
        const accepts = node.type === "Character" ? this.#character(node.value, mode) : this.#class(node.raw, mode);
        return (run) => {
          const char = run.chars[mode.direction === 1 ? run.at++ : --run.at];
          return char !== undefined && accepts(char) && next;
        };
      }
    }
  }

  #character(code: number, mode: Mode): (char: string) => boolean {
    const expected = String.fromCodePoint(code);
    if (!mode.ignoreCase) return (char) => char === expected;
    return this.#class(this.#isUnicode ? `\\u{${code.toString(16)}}` : `\\u${code.toString(16).padStart(4, "0")}`, mode);
  }

  #class(source: string, { ignoreCase, dotAll }: Mode): (char: string) => boolean {
    const flags = (this.#isUnicode ? "u" : "") + (ignoreCase ? "i" : "") + (dotAll ? "s" : "");
    this.#budget.spend(source.length / 100);
    const native = cached(this.#classes, `${flags}/${source}`, () => {
      this.#budget.spend(30 + source.length * (ignoreCase ? 30 : 2) + 2_000 * (source.match(/\\p/gi)?.length ?? 0));
      return new RegExp(source, flags);
    });
    return (char) => {
      this.#budget.spend(source.length / 2_000);
      return native.test(char);
    };
  }

  #assertion(node: AST.Assertion, next: Step, mode: Mode): Step {
    switch (node.kind) {
      case "start":
      case "end":
        return ({ chars, at }) => {
          const outside = chars[node.kind === "start" ? at - 1 : at];
          return (outside === undefined || (mode.multiline && LINE_ENDS.has(outside))) && next;
        };
      case "word": {
        const isWord = this.#class("\\w", mode);
        return ({ chars, at }) => (isWord(chars[at - 1] ?? "") !== isWord(chars[at] ?? "")) !== node.negate && next;
      }
      default: {
        const step = this.#either(node.alternatives, true, { ...mode, direction: node.kind === "lookahead" ? 1 : -1 });
        return (run) => {
          this.#budget.spend(0.3);
          const inner: Run = { ...run, choices: [{ step, at: run.at, marks: run.marks }], tried: new Set() };
          if (this.#matches(inner) === node.negate) return false;
          if (!node.negate) run.marks = inner.marks;
          return next;
        };
      }
    }
  }

  #repetition(node: AST.Quantifier, next: Step, mode: Mode): Step {
    this.#budget.spend(this.#groups.length / 20);
    const inside = this.#groups.flatMap(({ start }, i) => start >= node.start && start < node.end ? [3 * i] : []);
    const once = (after: Step): Step => {
      const step = this.#compile(node.element, after, mode);
      return inside.length === 0 ? step : this.#marking(step, (marks) => inside.forEach((mark) => marks[mark] = undefined));
    };
    const began = this.#markCount++;
    const optional = (after: Step): Step => {
      // An empty repetition would never end. Without backreferences, the fork stops it.
      const step = this.#groups.length === 0
        ? once(after)
        : this.#marking(once((run) => run.at !== run.marks[began] && after), (marks, at) => marks[began] = at);
      return node.greedy ? this.#fork(step, next) : this.#fork(next, step);
    };
    let first = next;
    if (node.max === Infinity) {
      const loop: Step = optional(() => loop);
      first = loop;
    } else for (let i = node.min; i < node.max; i++) first = optional(first);
    for (let i = 0; i < node.min; i++) first = once(first);
    return first;
  }

  #marking(next: Step, change: (marks: (number | undefined)[], at: number) => void): Step {
    return (run) => {
      this.#budget.spend(0.2 + this.#markCount / 20);
      const marks = run.marks.slice();
      change(marks, run.at);
      run.marks = marks;
      return next;
    };
  }

  #capture(node: AST.CapturingGroup, next: Step, mode: Mode): Step {
    if (node.references.length === 0) return this.#either(node.alternatives, next, mode);
    const mark = 3 * this.#groups.indexOf(node);
    const close = this.#marking(next, (marks, at) => {
      marks[mark] = Math.min(marks[mark + 2]!, at);
      marks[mark + 1] = Math.max(marks[mark + 2]!, at);
    });
    return this.#marking(this.#either(node.alternatives, close, mode), (marks, at) => marks[mark + 2] = at);
  }

  #backreference(node: AST.Backreference, next: Step, { direction, ignoreCase }: Mode): Step {
    // Groups in different alternatives can have the same name.
    const candidates = [node.resolved].flat().map((group) => 3 * this.#groups.indexOf(group));
    this.#budget.spend(candidates.length * this.#groups.length / 100);
    return (run) => {
      const mark = candidates.find((one) => run.marks[one] !== undefined);
      const captured = mark === undefined ? [] : run.chars.slice(run.marks[mark], run.marks[mark + 1]);
      this.#budget.spend((candidates.length + captured.length) / 20);
      const start = direction === 1 ? run.at : run.at - captured.length;
      run.at += direction * captured.length;
      const isSame = (a: string, b?: string) => a === b || (ignoreCase && a.toLowerCase() === b?.toLowerCase());
      return captured.every((char, i) => isSame(char, run.chars[start + i])) && next;
    };
  }
}

/** Applies the flags of a group such as `(?i-s:…)`. */
function modified(mode: Mode, modifiers: AST.Modifiers | null): Mode {
  if (modifiers === null) return mode;
  const flag = (name: Exclude<keyof Mode, "direction">) => modifiers.add[name] || (mode[name] && !modifiers.remove?.[name]);
  return { ...mode, ignoreCase: flag("ignoreCase"), multiline: flag("multiline"), dotAll: flag("dotAll") };
}
