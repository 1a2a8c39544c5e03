/** Sends the same encoded requests again and again, from a process on the second core. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../tests/support/processes/process.ts";
import type { Rival } from "../../tests/support/processes/brokers.ts";

export interface Sent {
  readonly frames: number;
  readonly ms: number;
  readonly replyBytes: number;
  readonly p50: number;
  readonly p99: number;
}

const scratch = await mkdtemp(join(tmpdir(), "bench-frames-"));
let files = 0;

/** Stores the requests in a file for `send`. Returns its path. */
export async function frameFile(frames: readonly Buffer[]): Promise<string> {
  const path = join(scratch, `frames-${files++}`);
  await writeFile(path, Buffer.concat(frames));
  return path;
}

export async function removeFrameFiles(): Promise<void> {
  await rm(scratch, { recursive: true, force: true });
}

/** Sends `count` requests from the file, at most `inFlight` at a time. Waits for all responses. */
export async function send(server: Rival, file: string, count: number, inFlight: number, connections = 1): Promise<Sent> {
  const command = ["taskset", "-c", "1", process.execPath, join(import.meta.dir, "frame_load.ts"), server.bootstrap, file];
  const { stdout } = await mustRun([...command, String(count), String(inFlight), String(connections)], { timeoutMs: 180_000 });
  return JSON.parse(stdout) as Sent;
}
