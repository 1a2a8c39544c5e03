/** Ring buffer with the last log lines, for the admin API and the support bundle. */

const LINES_MAX = 1_000;
const CHARS_MAX = 256 * 1024;

export class LogRing {
  readonly #linesMax: number;
  readonly #charsMax: number;
  readonly #lines: string[] = [];
  #chars = 0;

  constructor({ linesMax = LINES_MAX, charsMax = CHARS_MAX }: { readonly linesMax?: number; readonly charsMax?: number } = {}) {
    this.#linesMax = linesMax;
    this.#charsMax = charsMax;
  }

  /** Adds a line, which must not end with a line break. Truncates a line that is longer than the buffer. */
  push(line: string): void {
    const kept = line.slice(0, this.#charsMax);
    this.#lines.push(kept);
    this.#chars += kept.length;
    while (this.#lines.length > this.#linesMax || this.#chars > this.#charsMax) this.#chars -= this.#lines.shift()!.length;
  }

  /** Returns the stored lines, oldest first. */
  lines(): readonly string[] {
    return [...this.#lines];
  }
}
