/** Runs a command of `sh` with a time limit, and keeps its output. */
import { delimiter, join } from "node:path";

const ROOT = join(import.meta.dir, "../..");
/** Time for which a command may clean up after SIGTERM, and for which its children may keep the output open after its exit. */
const GRACE_MS = 20_000;

export interface Finished {
  /** Null after a success. */
  readonly problem: string | null;
  /** Standard output and standard error. */
  readonly output: string;
  readonly seconds: number;
  /** Processor time of the command and its children. */
  readonly cpuSeconds: number;
}

export interface CommandOptions {
  readonly limitMs: number;
  /** Priority, as for `nice`. */
  readonly niceness: number;
  readonly env: Readonly<Record<string, string>>;
  /** Receives the output as it arrives. */
  readonly onOutput?: (text: string) => void;
}

/** Makes Ctrl-C and SIGTERM end all commands. The signal alone would miss those in other process groups, such as the workers of `bun test`. */
export function stopCommandsAtSignals(): void {
  for (const [name, exitCode] of [["SIGINT", 130], ["SIGTERM", 143]] as const) {
    process.on(name, () => {
      signal(processTree(process.pid).slice(1), "SIGTERM");
      process.exit(exitCode);
    });
  }
}

export async function runCommand(command: string, { limitMs, niceness, env, onOutput }: CommandOptions): Promise<Finished> {
  const startedAt = performance.now();
  // The command stays in this session, because Linux compares priorities only within a session.
  const child = Bun.spawn(["nice", "-n", String(niceness), "sh", "-c", `exec 2>&1; ${command}`], {
    cwd: ROOT,
    env: { ...process.env, ...env, PATH: `${join(ROOT, "node_modules/.bin")}${delimiter}${process.env["PATH"]}` },
    stdio: ["ignore", "pipe", "ignore"],
  });
  let output = "";
  const reading = new AbortController();
  const sink = new WritableStream<string>({
    write(text) {
      output += text;
      onOutput?.(text);
    },
  });
  const read = child.stdout.pipeThrough(new TextDecoderStream()).pipeTo(sink, { signal: reading.signal });
  let late: readonly number[] | null = null;
  const timers = [
    setTimeout(() => signal(late = processTree(child.pid), "SIGTERM"), limitMs),
    setTimeout(() => signal(processTree(child.pid), "SIGKILL"), limitMs + GRACE_MS),
  ];
  const exitCode = await child.exited;
  timers.push(setTimeout(() => reading.abort(), GRACE_MS));
  const isOutputClosed = await read.then(() => true, () => false);
  timers.forEach(clearTimeout);
  signal(late ?? [], "SIGKILL");
  return {
    problem: problemOf(exitCode, late !== null, isOutputClosed),
    output,
    seconds: (performance.now() - startedAt) / 1000,
    cpuSeconds: Number(child.resourceUsage()?.cpuTime.total ?? 0) / 1e6,
  };
}

function problemOf(exitCode: number, isLate: boolean, isOutputClosed: boolean): string | null {
  if (isLate) return "it reached its time limit";
  if (exitCode !== 0) return `exit code ${exitCode}`;
  return isOutputClosed ? null : "it left a process running";
}

/** Returns the ids of a process and of all its descendants. */
function processTree(root: number): readonly number[] {
  if (Bun.which("ps") === null) return [root];
  const lines = Bun.spawnSync(["ps", "-A", "-o", "pid=,ppid="]).stdout.toString().trim().split("\n");
  const children = Map.groupBy(lines.map((line) => line.trim().split(/\s+/).map(Number)), ([, parent]) => parent);
  const below = (pid: number): number[] => [pid, ...(children.get(pid) ?? []).flatMap(([child]) => below(child!))];
  return below(root);
}

function signal(pids: readonly number[], name: "SIGTERM" | "SIGKILL"): void {
  // `kill` goes on after a process that has already ended.
  if (pids.length > 0) Bun.spawnSync(["sh", "-c", `kill -s ${name.slice(3)} ${pids.join(" ")}`], { stderr: "ignore" });
}
