/** Runs a target in a separate process, so that inputs that hang, use too much memory or end the process are findings too. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readInput, writeInput } from "./corpus.ts";
import { fuzz, inputOf } from "./engine.ts";
import { guarded } from "./guarded.ts";
import { failureOf } from "./shrink.ts";
import type { Input, Target } from "./target.ts";

export interface Report {
  readonly target: string;
  readonly seed: number;
  readonly inputs: number;
  readonly seconds: number;
  readonly finding: null | {
    /** Index of the input, -1 if the failure came before the first one. */
    readonly index: number;
    readonly failure: string;
    /** Path of the saved input, or null if no input caused the failure. */
    readonly file: string | null;
    /** Whether the input also fails alone in a new process. */
    readonly alone: boolean;
  };
}

export interface Amount {
  readonly seed: number;
  readonly inputs: number;
  readonly seconds: number;
}

export interface Limits {
  /** Maximum time per input. */
  readonly hangsMs: number;
  /** Maximum resident memory of the process. */
  readonly memoryBytes: number;
}

/** Task of a child process. */
export type Work = { readonly amount: Amount } | { readonly input: string };

/** Maximum time for shrinking. */
const SHRINK_MS = 30_000;
/** Maximum time for opening or closing a target. */
const OPEN_MS = 60_000;
const POLL_MS = 50;
/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 1_000;
const FINDINGS = join(tmpdir(), "barnabas-fuzz");

/** Size of the progress record in shared memory: index of the current input, number of checks, and whether a finding is being shrunk. */
const PROGRESS_BYTES = 24;
const NO_INPUT: Input = { about: {}, bytes: new Uint8Array(0) };
const NOT_OPEN = -1;
const CLOSING = -2;

/** Runs in the child process. Writes its report to the folder. */
export async function runChild(target: Target, work: Work, folder: string): Promise<void> {
  const shared = Bun.mmap(join(folder, "progress"), { shared: true });
  const progressView = new DataView(shared.buffer, shared.byteOffset);
  let checks = 0;
  const guardedTarget = guarded(target);
  const reporting: Target = {
    ...guardedTarget,
    check: (input) => {
      progressView.setFloat64(8, ++checks);
      return guardedTarget.check(input);
    },
  };
  let isOver = false;
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => isOver = true);
  await reporting.open?.();
  const startedAt = performance.now();
  const finish = (inputs: number, index: number, failure: Error | null, file: string | null): void => {
    const finding = failure && { index, failure: failure.stack ?? failure.message, file, alone: true };
    const seconds = (performance.now() - startedAt) / 1000;
    const seed = "amount" in work ? work.amount.seed : 0;
    writeFileSync(join(folder, "report"), JSON.stringify({ target: target.name, seed, inputs, seconds, finding } satisfies Report));
  };
  if ("input" in work) {
    progressView.setFloat64(0, 0);
    const failure = await failureOf(reporting, readInput(work.input)) ??
      await failureOf({ ...reporting, check: () => reporting.close?.() }, NO_INPUT);
    return finish(1, 0, failure, failure && work.input);
  }
  const { seed, inputs: count, seconds } = work.amount;
  let shrinkUntil = Infinity;
  const { inputs, finding } = await fuzz(reporting, {
    seed,
    count,
    isOver: () => isOver || performance.now() - startedAt > seconds * 1000,
    onInput: (at) => progressView.setFloat64(0, at),
    onShrink: () => {
      progressView.setFloat64(16, 1);
      shrinkUntil = performance.now() + SHRINK_MS;
    },
    isShrinkOver: () => isOver || performance.now() > shrinkUntil,
  });
  if (finding !== null) {
    const { input, failure, index } = finding;
    return finish(inputs, index, failure, writeInput(join(FINDINGS, target.name), input, failure.message));
  }
  progressView.setFloat64(0, CLOSING);
  await reporting.close?.();
  finish(inputs, CLOSING, null, null);
}

/**
 * Starts a child process, monitors it, and checks the input of a finding again in another process. @returns null if it was stopped early.
 */
export async function runWatched(run: string, target: Target, amount: Amount, limits: Limits, stop: AbortSignal): Promise<Report | null> {
  const report = await oneProcess(run, target, { amount }, limits, stop);
  const { file } = report?.finding ?? { file: null };
  if (report === null || file === null || stop.aborted) return report;
  const again = await oneProcess(run, target, { input: file }, limits, stop);
  return { ...report, finding: { ...report.finding!, alone: again?.finding != null } };
}

/** Checks a saved input in a separate process. */
export function recheck(run: string, target: Target, input: string, limits: Limits, stop: AbortSignal): Promise<Report | null> {
  return oneProcess(run, target, { input }, limits, stop);
}

async function oneProcess(run: string, target: Target, work: Work, limits: Limits, stop: AbortSignal): Promise<Report | null> {
  if (stop.aborted) return null;
  mkdirSync(FINDINGS, { recursive: true });
  const folder = mkdtempSync(join(FINDINGS, "run-"));
  const startedAt = performance.now();
  try {
    const progress = join(folder, "progress");
    const first = new DataView(new ArrayBuffer(PROGRESS_BYTES));
    first.setFloat64(0, NOT_OPEN);
    writeFileSync(progress, new Uint8Array(first.buffer));
    const ended = await watch(
      [process.execPath, run, "--target", target.name, ...flagsOf(work), "--process", folder],
      progress,
      limits,
      stop,
    );
    const path = join(folder, "report");
    if (ended.code === 0 && existsSync(path)) return JSON.parse(readFileSync(path, "utf8")) as Report;
    if (stop.aborted && ended.why === null) return null;
    const { index, isShrinking } = readProgress(progress);
    const reason = ended.why ??
      `The process ended with ${ended.code}, before it wrote its report: ${ended.stderr.slice(-2_000).trimEnd() || "no error output"}`;
    const failure = index === NOT_OPEN
      ? `Before the first input: ${reason}`
      : index === CLOSING
      ? `After the last input: ${reason}`
      : isShrinking
      ? `The input fails. While shrinking it: ${reason}`
      : reason;
    const file = index < 0 ? null : "input" in work ? work.input : await saveInput(target, work.amount.seed, index, failure);
    const seed = "amount" in work ? work.amount.seed : 0;
    const seconds = (performance.now() - startedAt) / 1000;
    return { target: target.name, seed, inputs: Math.max(0, index + 1), seconds, finding: { index, failure, file, alone: false } };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const flagsOf = (work: Work): readonly string[] =>
  "input" in work ? ["--input", work.input] : [
    ...["--seed", String(work.amount.seed)],
    ...(work.amount.inputs === Infinity ? ["--seconds", String(work.amount.seconds)] : ["--inputs", String(work.amount.inputs)]),
  ];

interface Ended {
  readonly code: string | number;
  readonly stderr: string;
  /** Reason for killing the process. */
  readonly why: string | null;
}

async function watch(command: readonly string[], progress: string, { hangsMs, memoryBytes }: Limits, stop: AbortSignal): Promise<Ended> {
  const child = Bun.spawn([...command], { stdout: "ignore", stderr: "pipe", stdin: "ignore" });
  let why: string | null = null;
  let killTimer: ReturnType<typeof setTimeout> | undefined;
  const end = (): void => {
    child.kill("SIGTERM");
    killTimer = setTimeout(() => child.kill("SIGKILL"), GRACE_MS);
  };
  stop.addEventListener("abort", end);
  let last = { ...readProgress(progress), at: performance.now() };
  const timer = setInterval(() => {
    const now = readProgress(progress);
    if (now.index !== last.index || now.checks !== last.checks) last = { ...now, at: performance.now() };
    const allowedMs = now.index < 0 ? OPEN_MS : hangsMs;
    if (performance.now() - last.at > allowedMs) why = `The input hangs: not finished within ${allowedMs} ms`;
    else if (memoryOf(child.pid) > memoryBytes) why = `The process uses more than ${memoryBytes} bytes of memory`;
    if (why !== null) child.kill("SIGKILL");
  }, POLL_MS);
  const stderr = await new Response(child.stderr).text();
  const code = await child.exited;
  clearInterval(timer);
  clearTimeout(killTimer);
  stop.removeEventListener("abort", end);
  return { code: child.signalCode ?? code, stderr, why };
}

/** Saves the input that ended the process. */
async function saveInput(target: Target, seed: number, index: number, failure: string): Promise<string> {
  await target.open?.();
  const input = inputOf(target, seed, index);
  await target.close?.();
  return writeInput(join(FINDINGS, target.name), input, failure);
}

export interface Progress {
  readonly index: number;
  readonly checks: number;
  readonly isShrinking: boolean;
}

/** Reads the progress record of a child process. */
export function readProgress(progress: string): Progress {
  const progressView = new DataView(new Uint8Array(readFileSync(progress)).buffer);
  return { index: progressView.getFloat64(0), checks: progressView.getFloat64(8), isShrinking: progressView.getFloat64(16) === 1 };
}

/** Returns the resident memory of a process, or 0 if the system does not provide it. */
function memoryOf(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/statm`, "utf8").split(" ")[1]) * 4096;
  } catch (error) {
    if ((error as { code?: string }).code === "ENOENT" || (error as { code?: string }).code === "ESRCH") return 0;
    throw error;
  }
}
