/**
 * Disk faults under a running executable (HAZARDS W1 to W3): strace makes writes and syncs of the write-ahead log fail or hang, while kcat
 * produces and consumes. Bun makes these system calls directly, so a preloaded library could not intercept them.
 */
import { afterEach, beforeAll, describe, expect, test } from "bun:test";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { DEFAULT_STORAGE_SETTINGS } from "../../../lib/storage/settings.ts";
import { launch } from "../../support/processes/broker.ts";
import { kcat, strace } from "../../support/processes/install.ts";
import { type Finished, mustRun, run } from "../../support/processes/process.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { eventually } from "../../support/wait.ts";

let directory: string;
let broker: Awaited<ReturnType<typeof launch>>;
beforeAll(async () => {
  await kcat();
  await strace();
}, 300_000);
afterEach(async () => {
  try {
    await broker.stop();
  } finally {
    removeFolder(directory);
  }
});

const lines = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => `${from + i}`).join("\n");
const tryProduce = (from: number, to: number, timeoutMs = 30_000): Promise<Finished> =>
  run(["kcat", "-b", broker.bootstrap, "-P", "-t", "t", "-X", "acks=all", "-X", `message.timeout.ms=${timeoutMs}`], {
    stdin: lines(from, to),
  });

async function produce(from: number, to: number): Promise<void> {
  const { exitCode, stderr } = await tryProduce(from, to);
  expect(exitCode, stderr).toBe(0);
}

async function readable(): Promise<string[]> {
  const { stdout } = await mustRun(["kcat", "-b", broker.bootstrap, "-C", "-t", "t", "-o", "beginning", "-e", "-q"]);
  return stdout.trim().split("\n");
}

async function newestWalFile(): Promise<string> {
  const folder = join(directory, "data", "wal");
  return join(folder, (await readdir(folder)).filter((name) => name.endsWith(".wal")).sort().at(-1)!);
}

/** Writes to another topic until the broker uses a preallocated WAL file. */
async function reachPreallocatedFile(): Promise<void> {
  const first = await newestWalFile();
  for (let round = 0; round < 2000 && await newestWalFile() === first; round++) {
    await mustRun(["kcat", "-b", broker.bootstrap, "-P", "-t", "filler"], { stdin: round === 0 ? lines(1, 200_000) : "1" });
  }
  expect((await stat(await newestWalFile())).size).toBe(DEFAULT_STORAGE_SETTINGS.walFileBytes);
}

/** Injects `fault` into every write and sync of the write-ahead log until `stop` is called. */
async function inject(fault: string): Promise<{ stop(): Promise<void> }> {
  const calls = "pwritev,pwrite64,fdatasync";
  const tracer = Bun.spawn([
    "strace",
    "-f",
    "-o",
    "/dev/null",
    "-p",
    String(broker.pid),
    "-P",
    await newestWalFile(),
    "-e",
    `trace=${calls}`,
    "-e",
    `inject=${calls}:${fault}`,
  ], {
    stdin: "ignore",
    stdout: "ignore",
    stderr: "pipe",
  });
  let output = "";
  const reader = tracer.stderr.getReader();
  while (!output.includes("attached")) {
    const { done, value } = await reader.read();
    if (done) throw new Error(`strace cannot attach: ${output}`);
    output += new TextDecoder().decode(value);
  }
  return {
    async stop() {
      tracer.kill("SIGINT");
      await tracer.exited;
    },
  };
}

async function ready(): Promise<{ readonly status: number; readonly body: string }> {
  const response = await fetch(`http://${broker.admin}/readyz`);
  return { status: response.status, body: await response.text() };
}

/** Waits until `/readyz` returns the expected status, and returns its body. */
function readyUntil(status: number): Promise<string> {
  return eventually(`status ${status} of /readyz`, async () => {
    const answer = await ready();
    return answer.status === status && answer.body;
  });
}

describe.each([["growing", false], ["preallocated", true]])("with a %s WAL file", (_, isPreallocated) => {
  async function start(...flags: string[]): Promise<void> {
    directory = ownFolder("barnabas-faults-");
    broker = await launch(directory, ["--topic", "t:1", "--topic", "filler:1", ...flags]);
    if (isPreallocated) await reachPreallocatedFile();
    await produce(1, 100);
  }

  test(
    "a write error (EIO) ends the node with exit code 70; the write is not acknowledged, and earlier records remain",
    async () => {
      await start();
      await inject("error=EIO");
      // kcat gives up when its only broker has ended.
      const { exitCode } = await tryProduce(101, 200);
      expect(exitCode).not.toBe(0);
      expect(await broker.exited).toBe(70);
      expect(await Bun.file(join(directory, "stderr.log")).text()).toContain("outcome of pending writes is unknown");
      broker = await launch(directory);
      expect((await readable()).slice(0, 100)).toEqual(lines(1, 100).split("\n"));
      await produce(201, 210);
    },
    60_000,
  );

  test("a disk that hangs for a while makes the node unready; no record is lost and reading continues", async () => {
    await start();
    // The write continues when the fault is stopped, so that the reader always comes first.
    const fault = await inject("delay_enter=60000000:when=1");
    const producing = tryProduce(101, 200);
    expect(await readyUntil(503)).toContain("stalled");
    expect(await readable()).toEqual(lines(1, 100).split("\n"));
    await fault.stop();
    expect((await producing).exitCode).toBe(0);
    await readyUntil(200);
    expect(await readable()).toEqual(lines(1, 200).split("\n"));
  }, 60_000);

  test("a disk that hangs for longer than wal.sync.exit.ms ends the node with exit code 70", async () => {
    await start("--set", "wal.sync.exit.ms=2000");
    await inject("delay_enter=6000000:when=1");
    expect((await tryProduce(101, 101)).exitCode).not.toBe(0);
    expect(await broker.exited).toBe(70);
    broker = await launch(directory);
    expect((await readable()).slice(0, 100)).toEqual(lines(1, 100).split("\n"));
  }, 60_000);

  test("a full disk blocks producers but not readers, and the node recovers when there is space again", async () => {
    await start();
    const fault = await inject("error=ENOSPC");
    // This write lets the node detect the full disk. With a short timeout, a slow kcat could give up before it has sent anything.
    const blocked = tryProduce(101, 101);
    expect(await readyUntil(503)).toContain("full");
    expect((await tryProduce(102, 110, 2_000)).exitCode).not.toBe(0);
    expect(await readable()).toEqual(lines(1, 100).split("\n"));
    expect(Bun.peek.status(blocked)).toBe("pending");
    await fault.stop();
    expect((await blocked).exitCode).toBe(0);
    await readyUntil(200);
    await produce(201, 210);
    expect((await readable()).slice(-10)).toEqual(lines(201, 210).split("\n"));
  }, 60_000);
});
