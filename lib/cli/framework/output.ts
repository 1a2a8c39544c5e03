/**
 * The output of a command: data to standard output (a table, or JSON with --json), messages to standard error. Uses colours only on a
 * terminal. Escapes control characters in names from the cluster.
 */
import type { HostProcess } from "../../io/real/process.ts";
import { isBrokenPipe } from "./errors.ts";

export interface OutputOptions {
  readonly json: boolean;
  readonly quiet: boolean;
  readonly color: boolean;
}

export type Cell = string | number | null;

export interface Column {
  readonly title: string;
  readonly align?: "right";
}

export type Style = "bold" | "dim" | "red" | "green" | "yellow";
const STYLES: Readonly<Record<Style, number>> = { bold: 1, dim: 2, red: 31, green: 32, yellow: 33 };

export class Output {
  readonly #host: HostProcess;
  readonly #options: OutputOptions;

  constructor(host: HostProcess, options: OutputOptions) {
    this.#host = host;
    this.#options = options;
  }

  get isJson(): boolean {
    return this.#options.json;
  }
  get isQuiet(): boolean {
    return this.#options.quiet;
  }

  /**
   * Prints the command's result. With --json, prints `value` as JSON. Otherwise prints the string that `text` returns. Ignores a closed
   * pipe, so that the command still reports its failures and exits with their code.
   */
  async result(value: unknown, text: () => string): Promise<void> {
    try {
      await this.data(this.#options.json ? `${visibleJson(JSON.stringify(value, null, 2))}\n` : text());
    } catch (error) {
      if (!isBrokenPipe(error)) throw error;
    }
  }

  /** Writes to standard output. @throws {Error} with code `EPIPE` if the reader has closed the pipe. */
  async data(bytes: string | Uint8Array): Promise<void> {
    if (bytes.length > 0) await this.#host.write(bytes);
  }

  /** Prints a message to standard error, unless --quiet is set. */
  note(text: string): void {
    if (!this.#options.quiet) this.#host.writeError(`${text}\n`);
  }

  /** Prints an error on one line. */
  error(text: string): void {
    this.#host.writeError(`${this.style("red", "Error:", this.#host.isTerminal)} ${oneLine(text)}\n`);
  }

  /** Formats a table. Empty cells become `-`. Returns an empty string if there are no rows. */
  table(columns: readonly Column[], rows: readonly (readonly Cell[])[]): string {
    if (rows.length === 0) return "";
    const texts = rows.map((row) => row.map((cell) => cell === null || cell === "" ? "-" : visible(String(cell))));
    const widths = columns.map(({ title }, at) => Math.max(title.length, ...texts.map((row) => this.#host.textWidth(row[at] ?? ""))));
    const line = (cells: readonly string[]) =>
      cells.map((cell, at) => {
        const pad = " ".repeat(widths[at]! - this.#host.textWidth(cell));
        return columns[at]!.align === "right" ? pad + cell : at === cells.length - 1 ? cell : cell + pad;
      }).join("  ");
    return [this.style("bold", line(columns.map(({ title }) => title))), ...texts.map(line)].join("\n") + "\n";
  }

  /** Formats names and values, one pair per line. */
  fields(pairs: readonly (readonly [name: string, value: Cell])[]): string {
    const width = Math.max(...pairs.map(([name]) => name.length));
    return pairs.map(([name, value]) =>
      `${this.style("bold", name)}${" ".repeat(width - name.length)}  ${value === null || value === "" ? "-" : visible(String(value))}\n`
    ).join("");
  }

  style(style: Style, text: string, isTerminal = this.#host.isOutTerminal): string {
    return this.#options.color && isTerminal ? `\x1b[${STYLES[style]}m${text}\x1b[0m` : text;
  }
}

/** Escapes control characters (ESC becomes `\x1b`), so that text received from a cluster cannot inject terminal escape sequences. */
export function visible(text: string): string {
  // deno-lint-ignore no-control-regex
  return text.replace(/[\x00-\x1f\x7f-\x9f]/g, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Escapes the control characters that `JSON.stringify` keeps. Terminals treat U+009B like `ESC [`. */
export function visibleJson(json: string): string {
  return json.replace(/[\x7f-\x9f]/g, (character) => `\\u00${character.charCodeAt(0).toString(16)}`);
}

function oneLine(text: string): string {
  return visible(text.trim().replace(/\s*\n\s*/g, "; "));
}
