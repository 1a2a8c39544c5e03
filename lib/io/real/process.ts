/** Gives command-line code access to the process: arguments, environment, terminal, streams, signals and exit. */
import { readFile, stat, writeFile } from "node:fs/promises";
import { closeSync, createReadStream, openSync, readdirSync, readSync } from "node:fs";
import { resolve } from "node:path";
import type { TlsClient } from "../tls/types.ts";
import type { ChildProgram } from "./child_program.ts";
import { openFilesLimit, readProc } from "./proc.ts";
import { bunJsc, isBun, runtimeName } from "./runtime.ts";
import type { StallWatch } from "./stall_watch.ts";

export type { ChildProgram };

/** The method and the body of a request other than GET. */
export interface HttpChange {
  readonly method: string;
  readonly body?: string;
}

export interface HostProcess {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether standard error is a terminal. */
  readonly isTerminal: boolean;
  readonly isInTerminal: boolean;
  readonly isOutTerminal: boolean;
  /** Width of the terminal in characters, or 100 if there is no terminal. */
  columns(): number;
  /** Returns how many columns the text takes on the terminal. */
  textWidth(text: string): number;
  /** Writes a few lines to standard output, without waiting until they are read. */
  writeOut(text: string): void;
  /** Writes to standard error. Drops the text if the write fails, for example because the reader has closed the pipe. */
  writeError(text: string): void;
  /** Writes to standard output, only as fast as the output is read. @throws {Error} with code `EPIPE` if the reading process has ended. */
  write(bytes: string | Uint8Array): Promise<void>;
  /** Reads standard input, only as fast as the caller consumes it. */
  readIn(): AsyncIterable<Uint8Array>;
  /** Reads a file, only as fast as the caller consumes it. @throws {Error} with the system's reason if the file cannot be read. */
  readFile(path: string): AsyncIterable<Uint8Array>;
  /**
   * Returns the size of a file, or null if it is unknown, as for a pipe.
   * @throws {Error} with the system's reason if the file cannot be read.
   */
  fileBytes(path: string): Promise<number | null>;
  /** Resolves a path relative to the directory in which the process was started. */
  absolutePath(path: string): string;
  /** Reads a text file. @throws {Error} with the system's reason if the file cannot be read. */
  readText(path: string): Promise<string>;
  /** Creates a file that only its owner can read. @throws {Error} with code `EEXIST` if it exists, or with the system's reason. */
  writeNewFile(path: string, bytes: Uint8Array): Promise<void>;
  /** Writes a text file that only its owner can read. Replaces an existing file. @throws {Error} with the system's reason. */
  writeText(path: string, text: string): Promise<void>;
  /** Starts this program again with other arguments. @param logFile receives its standard error. */
  startAgain(args: readonly string[], logFile: string): Promise<ChildProgram>;
  /** Asks a question on the terminal. Returns null if the input ends. @param isSecret hides the answer. */
  ask(question: string, isSecret?: boolean): Promise<string | null>;
  /** Sends an HTTP request, by default GET. @throws {Error} with the reason if there is no response within `timeoutMs`. */
  getHttp(
    url: string,
    timeoutMs: number,
    headers?: Readonly<Record<string, string>>,
    tls?: TlsClient,
    change?: HttpChange,
  ): Promise<{ readonly status: number; readonly text: string }>;
  /** Calls `stop` for each SIGINT and SIGTERM. */
  onStopSignal(stop: (signal: string) => void): void;
  /** Calls `stop` when the user closes the terminal (SIGHUP). Does nothing if standard output is not a terminal, as with `nohup`. */
  onTerminalClosed(stop: () => void): void;
  /** Calls `report` for each uncaught error. These are bugs. */
  onUncaught(report: (error: unknown) => void): void;
  /** Starts a watchdog thread that kills the process if a watched operation uses `limitMs` of processor time. */
  watchStall(limitMs: number): Promise<StallWatch>;
  exit(code: number): never;
}

export const hostProcess: HostProcess = {
  args: process.argv.slice(2),
  env: process.env,
  isTerminal: Boolean(process.stderr.isTTY),
  get isInTerminal() {
    return Boolean(process.stdin.isTTY);
  },
  get isOutTerminal() {
    return Boolean(process.stdout.isTTY);
  },
  columns: () => process.stderr.columns || process.stdout.columns || COLUMNS_ELSEWHERE,
  textWidth: (text) => [...new Intl.Segmenter().segment(text)].reduce((width, { segment }) => width + (WIDE.test(segment) ? 2 : 1), 0),
  writeOut: (text) => void process.stdout.write(text),
  writeError: (text) => {
    // Without a listener, an `error` event would end the process before it has finished its work.
    if (process.stderr.listenerCount("error") === 0) process.stderr.on("error", () => undefined);
    process.stderr.write(text);
  },
  write: (bytes) =>
    new Promise((resolve, reject) => {
      // The stream also emits an `error` event. Without a listener, the event would end the process.
      if (process.stdout.listenerCount("error") === 0) process.stdout.on("error", reject);
      process.stdout.write(bytes, (error) => error ? reject(error) : resolve());
    }),
  readIn: () => process.stdin,
  readFile: (path) => createReadStream(path, { highWaterMark: READ_BYTES }),
  fileBytes: async (path) => {
    const found = await stat(path);
    return found.isFile() ? found.size : null;
  },
  absolutePath: (path) => resolve(path),
  readText: (path) => readFile(path, "utf8"),
  writeNewFile: (path, bytes) => writeFile(path, bytes, { flag: "wx", mode: 0o600 }),
  writeText: (path, text) => writeFile(path, text, { mode: 0o600 }),
  startAgain: async (args, logFile) => (await import("./child_program.ts")).startAgain(args, logFile),
  ask: async (question, isSecret = false) => {
    const { createInterface } = await import("node:readline");
    // In terminal mode without an output, nothing shows the typed characters.
    const lines = createInterface({ input: process.stdin, ...isSecret ? { terminal: true } : { output: process.stderr } });
    if (isSecret) {
      process.stderr.write(question);
      lines.on("close", () => process.stderr.write("\n"));
    }
    return await new Promise((resolve) => {
      lines.on("close", () => resolve(null));
      // Readline takes over Ctrl-C. Send the signal again for the other listeners.
      lines.on("SIGINT", () => process.kill(process.pid, "SIGINT"));
      lines.question(question, (answer) => {
        resolve(answer);
        lines.close();
      });
    });
  },
  getHttp: async (url, timeoutMs, headers = {}, tls, change) => {
    const signal = AbortSignal.timeout(timeoutMs);
    if (tls && url.startsWith("https:")) {
      return await (await import("./net/https_get.ts")).getHttps(new URL(url), headers, tls, signal, change);
    }
    const reply = await fetch(url, { ...change, signal, headers, redirect: "manual" });
    return { status: reply.status, text: await reply.text() };
  },
  onStopSignal: (stop) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => stop(signal));
  },
  onTerminalClosed: (stop) => {
    if (process.stdout.isTTY) process.on("SIGHUP", stop);
  },
  onUncaught: (report) => {
    process.on("uncaughtException", report);
    process.on("unhandledRejection", report);
  },
  watchStall: async (limitMs) => (await import("./stall_watch.ts")).watchStall(limitMs),
  exit: (code) => process.exit(code),
};

/** Characters that take two columns on a terminal: East Asian scripts, full-width forms and emoji. */
const WIDE =
  /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}\p{Script=Hangul}\uff01-\uff60\uffe0-\uffe6]|\p{Emoji_Presentation}|\ufe0f/u;
const READ_BYTES = 256 * 1024;
const COLUMNS_ELSEWHERE = 100;

export interface ProcessMeter {
  /** Name and version of the runtime, for example `bun 1.5.0`. */
  readonly runtime: string;
  /** Start time of the process, in seconds since 1970. */
  readonly startSeconds: number;
  /** Returns the resident memory of the process. */
  residentBytes(): number;
  /** Returns the memory of all JavaScript objects. */
  heapBytes(): number;
  /** Returns the CPU time of the process, in user and system mode. */
  cpuSeconds(): number;
  /** Returns the number of open files. NaN if the system does not report it. */
  openFiles(): number;
  openFilesMax(): number;
  close(): void;
}

/**
 * Creates the source of process metrics. Opens `/proc/self/statm` once, so that memory use can still be read when the process has run out
 * of file descriptors (HAZARDS X1).
 */
export function processMeter(): ProcessMeter {
  const statm = "/proc/self/statm";
  const file = readProc(statm) === null ? null : openSync(statm, "r");
  const text = Buffer.alloc(128);
  return {
    runtime: runtimeName,
    startSeconds: Date.now() / 1000 - process.uptime(),
    residentBytes: () =>
      file === null
        ? process.memoryUsage.rss()
        : Number(text.toString("latin1", 0, readSync(file, text, 0, text.length, 0)).split(" ")[1]) * PAGE_BYTES,
    heapBytes: isBun ? bunJsc().heapSize : () => process.memoryUsage().heapUsed,
    cpuSeconds: () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    },
    openFiles: () => orNaN(() => readdirSync("/proc/self/fd").length),
    openFilesMax: () => orNaN(() => openFilesLimit() ?? NaN),
    close: () => file === null || closeSync(file),
  };
}

/** Returns the result of `look`, or NaN if it fails, for example because the system does not report the value. */
function orNaN(look: () => number): number {
  try {
    return look();
  } catch {
    return NaN;
  }
}

const PAGE_BYTES = 4096;
