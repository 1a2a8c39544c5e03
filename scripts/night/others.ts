/** The parts of a night that run as separate programs: the exhaustive tests (once), property tests and the fuzzer (repeated with new seeds). */
import { readFileSync } from "node:fs";
import { commandFor } from "../../tests/sim/fuzz/command.ts";
import type { Report } from "../../tests/sim/fuzz/watched.ts";
import type { Children } from "./children.ts";
import { count, type Part, timeText } from "./part.ts";

/** Number of parts that each exhaustive test file is split into. Small parts leave little unfinished when the time is up. */
const PARTS = 64;
const FUZZ = "tests/sim/fuzz/run.ts";

/** Results of one exhaustive test file so far. */
interface Tried {
  /** Parts that passed. */
  held: number;
  failed: number;
  ms: number;
}

/** Runs every case of the exhaustive tests once: the first part of each file, then the second part of each, and so on. */
export class Exhaustive implements Part {
  readonly name = "exhaustive";
  readonly found: string[] = [];
  readonly #tried: ReadonlyMap<string, Tried>;
  readonly #waiting: { readonly file: string; readonly part: number }[];

  readonly share: number;
  readonly #children: Children;

  constructor(files: readonly string[], share: number, children: Children) {
    this.#tried = new Map(files.map((file) => [file, { held: 0, failed: 0, ms: 0 }]));
    this.#waiting = Array.from({ length: PARTS }, (_, part) => files.map((file) => ({ file, part: part + 1 }))).flat();
    this.share = share;
    this.#children = children;
  }

  next(): (() => Promise<void>) | null {
    const piece = this.#waiting.shift();
    if (piece === undefined) return null;
    const { file, part } = piece;
    return async () => {
      const startedAt = performance.now();
      const EXHAUSTIVE = `${part}/${PARTS}`;
      const { code, error } = await this.#children.run([process.execPath, "test", "--timeout", "7200000", `./${file}`], { EXHAUSTIVE });
      const tried = this.#tried.get(file)!;
      tried.ms += performance.now() - startedAt;
      if (code === 0) tried.held++;
      else if (!this.#children.stopped) {
        tried.failed++;
        const why = /^error: .*$/m.exec(error)?.[0] ?? `exit code ${code}`;
        this.found.push(`EXHAUSTIVE=${EXHAUSTIVE} bun test ./${file}: ${why}`);
      }
    };
  }

  summary(): readonly string[] {
    return [...this.#tried].map(([file, { held, failed, ms }]) => {
      const left = PARTS - held - failed;
      const rest = left === 0 ? "complete" : `${left} not run: out of time`;
      return `${file.padEnd(48)} ${String(held).padStart(2)} of ${PARTS} parts passed, ${failed} failed, ${timeText(ms)}; ${rest}`;
    });
  }
}

/** Runs all property tests, each time with another seed. `npm test` always uses the same one (tests/support/property_seed.ts). */
export class Properties implements Part {
  readonly name = "properties";
  readonly found: string[] = [];
  readonly share: number;
  readonly #files: readonly string[];
  readonly #children: Children;
  #seed: number;
  #passed = 0;

  constructor(share: number, children: Children, first: number) {
    this.share = share;
    this.#children = children;
    this.#seed = first % 2 ** 31;
    this.#files = [...new Bun.Glob("tests/**/*_test.ts").scanSync(".")]
      .filter((path) => /from "fast-check"|"PROPERTY_SEED"/.test(readFileSync(path, "utf8")))
      .map((path) => `./${path}`)
      .sort();
  }

  next(): () => Promise<void> {
    const PROPERTY_SEED = String(this.#seed++);
    return async () => {
      const { code, error } = await this.#children.run([process.execPath, "test", "--timeout", "600000", ...this.#files], {
        PROPERTY_SEED,
      });
      if (code === 0) this.#passed++;
      else if (!this.#children.stopped) {
        const failed = /^\(fail\) (.*?)(?: \[[^\]]*\])?$/m.exec(error)?.[1] ?? `exit code ${code}`;
        this.found.push(`PROPERTY_SEED=${PROPERTY_SEED} npm test: ${failed}`);
      }
    };
  }

  summary(): readonly string[] {
    return [`${this.#files.length} files, ${this.#passed} seeds passed, ${this.found.length} failed`];
  }
}

export class Fuzz implements Part {
  readonly name = "fuzz";
  readonly found: string[] = [];
  readonly #inputs = new Map<string, number>();
  readonly #seconds = new Map<string, number>();
  #seed: number;
  #isRunning = false;

  readonly share: number;
  readonly #children: Children;

  constructor(share: number, children: Children, first: number) {
    this.share = share;
    this.#children = children;
    this.#seed = first % 2 ** 32;
  }

  next(forMs: number): (() => Promise<void>) | null {
    if (this.#isRunning) return null;
    this.#isRunning = true;
    const seed = this.#seed++;
    return async () => {
      const seconds = Math.max(5, Math.round(forMs / 1000));
      const { out, error, code } = await this.#children.run([
        process.execPath,
        FUZZ,
        "--seconds",
        `${seconds}`,
        "--seed",
        `${seed}`,
        "--json",
      ]);
      this.#isRunning = false;
      const reports = out.split("\n").filter((line) => line.startsWith("{")).map((line) => JSON.parse(line) as Report);
      for (const report of reports) this.#add(report);
      if (reports.length === 0 && !this.#children.stopped) {
        this.found.push(`fuzz: ended with ${code}: ${error.trim().split("\n")[0] ?? ""}`);
      }
    };
  }

  #add(report: Report): void {
    const { target, inputs, seconds, finding } = report;
    this.#inputs.set(target, (this.#inputs.get(target) ?? 0) + inputs);
    this.#seconds.set(target, (this.#seconds.get(target) ?? 0) + seconds);
    if (finding !== null) {
      this.found.push(`fuzz ${target}: ${finding.failure.split("\n")[0]}: ${commandFor(report, FUZZ)}`);
    }
  }

  summary(): readonly string[] {
    if (this.#inputs.size === 0) return ["no target finished in time"];
    return [...this.#inputs].map(([target, inputs]) =>
      `${target.padEnd(16)} ${count(inputs).padStart(12)} inputs, ${count(inputs * 60 / this.#seconds.get(target)!)} a minute`
    );
  }
}
