/** Starts this program again as a child process, for example as another node of a cluster. */
import { spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { deno, isBun, isWindows } from "./runtime.ts";

export interface ChildProgram {
  readonly processId: number;
  /** Resolves when the process has ended, with its exit code or the signal that ended it. */
  readonly ended: Promise<number | string>;
  /** Waits until the process prints `text` to its standard output. Returns false if the process ends first. */
  prints(text: string): Promise<boolean>;
  /** Asks the process to stop, with SIGTERM. Resumes a suspended process, so that it can handle the signal. */
  stop(): void;
  /** Ends the process at once, with SIGKILL. */
  kill(): void;
}

/**
 * Returns the command that starts this program: the runtime and the main script, or just the executable if it was built with
 * `bun build --compile`. Does not include the program's own arguments.
 */
function ownProgram(): readonly [string, ...string[]] {
  const file = process.argv[1]!;
  if (isBun && /^(?:\/\$bunfs|B:[\\/]~BUN)/.test(file)) return [process.execPath];
  return deno === undefined ? [process.execPath, ...process.execArgv, file] : [process.execPath, "run", "--allow-all", file];
}

/**
 * Starts this program again as a child process, with the arguments `args`.
 * @param logFile receives the child's standard error.
 * @throws {Error} if the log file cannot be opened.
 */
export function startAgain(args: readonly string[], logFile: string): ChildProgram {
  const log = openSync(logFile, "w", 0o600);
  const [program, ...own] = ownProgram();
  // Start the child in its own process group. Otherwise Ctrl-C on the terminal would also stop the child directly, and the parent could not
  // stop its children in the right order.
  const child = spawn(program, [...own, ...args], { detached: true, windowsHide: true, stdio: ["ignore", "pipe", log] });
  closeSync(log);
  const ended = new Promise<number | string>((resolve) => {
    child.on("exit", (code, signal) => resolve(code ?? signal ?? ""));
    child.on("error", (error) => resolve(error.message));
  });
  let printed = "";
  const waiting = new Map<string, (found: boolean) => void>();
  child.stdout!.setEncoding("utf8").on("data", (chunk: string) => {
    if (waiting.size > 0) printed += chunk;
    for (const [text, resolve] of waiting) if (printed.includes(text)) resolve(true);
  });
  return {
    processId: child.pid ?? -1,
    ended,
    async prints(text) {
      const found = await Promise.race([new Promise<boolean>((resolve) => waiting.set(text, resolve)), ended.then(() => false)]);
      waiting.delete(text);
      return found;
    },
    stop() {
      child.kill("SIGTERM");
      if (!isWindows) child.kill("SIGCONT");
    },
    kill: () => void child.kill("SIGKILL"),
  };
}
