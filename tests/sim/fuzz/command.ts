/** Command line of the fuzzer, for any list of targets. `run.ts` documents the flags. */
import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { parseArgs } from "node:util";
import type { Target } from "./target.ts";
import { type Limits, recheck, type Report, runChild, runWatched } from "./watched.ts";

const SECONDS = 60;
const HANGS_MS = 60_000;
const MEMORY_MIB = 2048;

/** Runs the fuzzer. @param script path of the script that starts a process with the same targets. @returns the exit code. */
export async function runCommand(targets: readonly Target[], script: string, args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      target: { type: "string" },
      seconds: { type: "string" },
      inputs: { type: "string" },
      seed: { type: "string" },
      json: { type: "boolean", default: false },
      input: { type: "string" },
      "hangs-ms": { type: "string", default: String(HANGS_MS) },
      "memory-mib": { type: "string", default: String(MEMORY_MIB) },
      /** Internal flag of child processes: the folder for progress and results. */
      process: { type: "string" },
    },
  });
  // Saved inputs are in a folder named after their target.
  const name = values.target ?? (values.input === undefined ? undefined : basename(dirname(resolve(values.input))));
  const chosen = targets.filter((target) => name === undefined || target.name === name);
  const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 32));
  const inputs = values.inputs === undefined ? Infinity : Number(values.inputs);
  const seconds = values.inputs === undefined ? Number(values.seconds ?? SECONDS) / Math.max(1, chosen.length) : Infinity;
  const limits: Limits = { hangsMs: Number(values["hangs-ms"]), memoryBytes: Number(values["memory-mib"]) * 1024 * 1024 };

  if (chosen.length === 0 || !(seconds > 0) || !(inputs > 0) || !(seed >= 0) || !(limits.hangsMs > 0) || !(limits.memoryBytes > 0)) {
    console.error(`Invalid options. Targets: ${targets.map(({ name }) => name).join(", ")}. All limits must be positive numbers`);
    return 2;
  }
  if (values.input !== undefined && !existsSync(values.input)) {
    console.error(`Cannot find file "${values.input}"`);
    return 2;
  }
  if (values.process !== undefined) {
    const work = values.input === undefined ? { amount: { seed, inputs, seconds } } : { input: values.input };
    // Bun exits if only a promise is pending. The parent must see such an input as one that hangs.
    const keepAlive = setInterval(() => {}, HANGS_MS);
    await runChild(chosen[0]!, work, values.process).finally(() => clearInterval(keepAlive));
    return 0;
  }

  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => stop.abort());
  if (values.input !== undefined) return printResult(await recheck(script, chosen[0]!, values.input, limits, stop.signal));

  if (!values.json) console.log(`seed ${seed}`);
  let found = 0;
  for (const target of chosen) {
    if (target.skipReason !== undefined) {
      console.error(`Skipped ${target.name}: ${target.skipReason}`);
      continue;
    }
    const report = await runWatched(script, target, { seed, inputs, seconds }, limits, stop.signal);
    if (report === null) break;
    if (report.finding !== null) found++;
    console.log(values.json ? JSON.stringify(report) : format(report, script));
  }
  if (stop.signal.aborted && !values.json) console.log("Stopped early");
  return found === 0 ? 0 : 1;
}

/** Returns the command that reproduces a finding. If the input alone does not fail, the command repeats all inputs before it. */
export function commandFor({ target, seed, inputs, finding }: Report, script: string): string {
  const command = `bun ${script.replace(`${process.cwd()}/`, "")} --target ${target}`;
  if (finding?.alone === true) return `${command} --input ${finding.file}`;
  return `${command} --seed ${seed} --inputs ${Math.max(1, inputs)}`;
}

function format(report: Report, script: string): string {
  const { target, inputs, seconds, finding } = report;
  const rate = Math.round(inputs / seconds * 60).toLocaleString("en");
  const line = `${target.padEnd(16)} ${inputs.toLocaleString("en").padStart(12)} inputs  ${rate.padStart(12)} a minute`;
  if (finding === null) return line;
  const more = finding.alone ? "" : `, fails only after earlier inputs${finding.file === null ? "" : ` (${finding.file})`}`;
  return `${line}\n  FOUND with input ${finding.index}: ${finding.failure}\n  reproduce${more}: ${commandFor(report, script)}`;
}

function printResult(report: Report | null): number {
  if (report !== null) console.log(report.finding === null ? "No failure" : report.finding.failure);
  return report?.finding === null ? 0 : 1;
}
