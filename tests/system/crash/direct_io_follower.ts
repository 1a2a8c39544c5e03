/**
 * A follower on the real disk, for `direct_io_crash.ts`: `bun direct_io_follower.ts DIRECTORY COUNT` copies `BATCHES`, and kills itself
 * after COUNT write calls. Prints "durable" after each batch, and "direct" after each write call with direct I/O.
 */
import fs from "node:fs";
import { unpooled } from "../../../lib/io/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { patchBaseOffset, patchLeaderEpoch } from "../../../lib/protocol/records/mod.ts";
import { openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { batch, deadline, id, logSettings, SETTINGS, synced } from "../../support/storage/setup.ts";

/** Large commits that begin and end inside a block. The small batch goes to the WAL, and later through the page cache to the same file. */
export const BATCHES = [300_001, 270_000, 100, 400_003].map((length, offset) => {
  const bytes = batch("".padEnd(length, `batch ${offset}, `));
  patchBaseOffset(bytes, 0, offset);
  patchLeaderEpoch(bytes, 0, 1);
  return bytes;
});

export async function openFollower(directory: string) {
  const io = createRealIo({
    onFatal(_code, why) {
      throw new Error(why);
    },
  });
  io.deadlines.releaseTimerWhenIdle();
  const storage = await openStorage(io, { ...SETTINGS, largeCommitBytes: 256 << 10 }, directory);
  await storage.inspected;
  return { io, log: storage.createLog(id(1), logSettings()), close: () => storage.close(deadline(io)) };
}

/** Copies the batches that the log lacks, each in its own commit. */
export async function copyRest(log: PartitionLog, onDurable = () => {}): Promise<void> {
  for (const bytes of BATCHES.slice(log.logEndOffset)) {
    log.appendCopy(bytes, unpooled, 0);
    await synced(log);
    onDurable();
  }
}

const print = (line: string): void => void fs.writeSync(1, `${line}\n`);

function isDirect(fd: number): boolean {
  const flags = /^flags:\s+(\d+)/m.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))![1]!;
  return (parseInt(flags, 8) & fs.constants.O_DIRECT) !== 0;
}

function dieAfterWrites(count: number): void {
  for (const name of ["write", "writev"] as const) {
    const real = fs[name] as (...args: unknown[]) => void;
    const counted = (fd: number, ...args: unknown[]): void => {
      const done = args.pop() as (error: Error | null, written: number) => void;
      real(fd, ...args, (error: Error | null, written: number) => {
        if (error === null && isDirect(fd)) print("direct");
        if (--count === 0) process.kill(process.pid, "SIGKILL");
        done(error, written);
      });
    };
    Object.assign(fs, { [name]: counted });
  }
}

if (import.meta.main) {
  const { log } = await openFollower(process.argv[2]!);
  dieAfterWrites(Number(process.argv[3]));
  await copyRest(log, () => print("durable"));
  process.exit(0);
}
