/** Runs `dist/barnabas` as a process that may also refuse to start. Provides its output and exit code. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { executable } from "../../../support/processes/broker.ts";
import { linesUntil } from "../../../support/lines.ts";

export interface Running {
  readonly port: number;
  /** `host:port` of the HTTP API. */
  readonly admin: string;
  readonly pid: number;
  readonly exited: Promise<number>;
  /** Output to standard error so far. */
  said(): Promise<string>;
  /** Sends a signal. Does nothing if the process has already ended. */
  signal(name: NodeJS.Signals): void;
  /** Sends SIGTERM and returns the exit code. */
  stop(): Promise<number>;
  /** Sends SIGKILL. */
  kill(): Promise<void>;
}

export interface Refused {
  readonly exitCode: number;
  readonly said: string;
}

export interface StartOptions {
  readonly flags?: readonly string[];
  /** Command that runs the executable, such as `setpriv …` or `prlimit …`. */
  readonly through?: readonly string[];
  /** Time limit for the start. After it the process is killed, and `Refused` has exit code 137. */
  readonly budgetMs?: number;
}

/** Starts the executable with the folder `data` in `directory`. */
export async function start(
  directory: string,
  { flags = [], through = [], budgetMs = 20_000 }: StartOptions = {},
): Promise<Running | Refused> {
  const log = join(directory, "stderr.log");
  await rm(log, { force: true });
  const command = [...through, executable, "serve", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--data", "data", ...flags];
  const child = Bun.spawn(command, { cwd: directory, stdin: "ignore", stdout: "pipe", stderr: Bun.file(log) });
  const { text, found } = await linesUntil(child.stdout, /Barnabas is ready/, budgetMs).catch((error: unknown) => {
    child.kill("SIGKILL");
    return { text: String(error), found: false };
  });
  if (!found) return { exitCode: await child.exited, said: await Bun.file(log).text() };
  return {
    port: Number(/PLAINTEXT:\/\/\S+:(\d+)/.exec(text)?.[1]),
    admin: /http:\/\/(\S+)/.exec(text)?.[1] ?? "",
    pid: child.pid,
    exited: child.exited,
    said: () => Bun.file(log).text(),
    signal: (name) => child.kill(name),
    async stop() {
      child.kill("SIGTERM");
      return await child.exited;
    },
    async kill() {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}

/** Like `start`, but throws if the start fails. */
export async function mustStart(directory: string, options: StartOptions = {}): Promise<Running> {
  const started = await start(directory, options);
  if ("said" in started && "exitCode" in started) throw new Error(`It did not start (exit code ${started.exitCode}): ${started.said}`);
  return started as Running;
}

export const isRefused = (started: Running | Refused): started is Refused => "exitCode" in started;
