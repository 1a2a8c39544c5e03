/** Reads the CPU time and memory of a process from /proc. */
import { readFileSync } from "node:fs";

const ticksPerSecond = 100;

/** Returns the CPU time of the process including all threads, in microseconds (resolution 10 ms). */
export function cpuMicros(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * (1e6 / ticksPerSecond);
}

/** Returns the current and the peak resident memory in MiB. */
export function residentMib(pid: number): { readonly now: number; readonly peak: number } {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const field = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(status)?.[1] ?? 0) / 1024;
  return { now: field("VmRSS"), peak: field("VmHWM") };
}

/** Returns the time for which the host has stopped this virtual machine ("steal time"), summed over all cores, in microseconds. */
export function stolenMicros(): number {
  return Number(readFileSync("/proc/stat", "utf8").split(/\s+/, 9)[8]) * (1e6 / ticksPerSecond);
}
