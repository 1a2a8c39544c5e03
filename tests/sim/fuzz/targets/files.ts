/**
 * Fuzzes the files of a data directory (HAZARDS W4, W5, W6, W8): flipped bits, gaps, truncated files, older versions, swapped files. Three
 * results are allowed. The node starts with all acknowledged data. Or it takes a partition offline. Or it refuses to start, names a file,
 * changes nothing, and starts once the file is restored. It must never serve wrong records or silently lose some. One exception: damage at
 * the end of the newest write-ahead log file looks like an incomplete write after a crash.
 */
import type { Disk } from "../../../../lib/io/mod.ts";
import { forEachBatch, patchLeaderEpoch } from "../../../../lib/protocol/records/mod.ts";
import { CorruptLog, DataDirectoryRefused, type NodeStorage, openStorage } from "../../../../lib/storage/mod.ts";
import { alignFrame, FRAME_HEADER_BYTES, readFrameHeader } from "../../../../lib/storage/wal/frame.ts";
import { append, batch, deadline, DIRECTORY, durable, id, readAll, type TestIo, testIo } from "../../../support/storage/setup.ts";
import { createHistory, type DirectoryHistory, diskOf, type Files, filesOf, type LogContent, SMALL, type Snapshot } from "../directory.ts";
import { applyEdits, type Edit, fewerEdits, someEdits } from "../file_edits.ts";
import { bytesOf, textOf } from "../text.ts";
import { type Input, must, type Target } from "../target.ts";

/** Maximum size of a single read, whatever a damaged length field says. */
const READ_BYTES_MAX = 8 * 1024 * 1024;

let history: DirectoryHistory | null = null;

export const files: Target = {
  name: "files",
  inputsInTest: 60,
  async open() {
    history ??= await createHistory();
  },
  generate(draws) {
    const state = draws.pick(["killed", "stopped"] as const);
    return { about: { state }, bytes: bytesOf(JSON.stringify(someEdits(history![state].files, history!.older.length, draws))) };
  },
  check,
  *smaller({ about, bytes }) {
    for (const edits of fewerEdits(JSON.parse(textOf(bytes)) as Edit[])) yield { about, bytes: bytesOf(JSON.stringify(edits)) };
  },
};

async function check({ about, bytes }: Input): Promise<void> {
  const snapshot = history![about["state"] as "killed" | "stopped"];
  const edits = JSON.parse(textOf(bytes)) as Edit[];
  const damaged = applyEdits(edits, snapshot.files, history!.older);
  const disk = await diskOf(damaged);
  const first = await start(disk);
  if (first.refused !== null) return await checkRefusal(first.refused, disk, damaged, snapshot);
  const isIncompleteWrite = about["state"] === "killed" && looksIncomplete(snapshot.files, damaged);
  const seen = await checkLogs(first, snapshot, isIncompleteWrite);
  if (!isIncompleteWrite) checkRaft(first.storage!, snapshot);
  await checkServes(first);
  await first.storage!.close(deadline(first.io));
  must(first.io.fatals.length === 0, () => `The node stopped: ${first.io.fatals.join("; ")}`);

  // The next start must find the same data.
  const second = await start(disk);
  must(second.refused === null, () => `The first start succeeded, the second failed: ${second.refused?.message}`);
  for (const { topic, partition, bytes } of seen) {
    const now = await readOf(second, topic, partition);
    if (bytes !== null) {
      must(now !== null && startsWith(now, bytes), () => `${topic}-${partition} has different content after the next start`);
    }
  }
  await second.storage!.close(deadline(second.io));
}

interface Started {
  readonly io: TestIo;
  readonly storage: NodeStorage | null;
  readonly refused: Error | null;
}

async function start(disk: Disk): Promise<Started> {
  const io = testIo(withReadLimit(disk));
  try {
    const storage = await openStorage(io, SMALL, DIRECTORY);
    await storage.inspected;
    return { io, storage, refused: null };
  } catch (error) {
    if (!(error instanceof CorruptLog || error instanceof DataDirectoryRefused)) throw error;
    return { io, storage: null, refused: error };
  }
}

async function checkRefusal(refused: Error, disk: Disk, damaged: Files, snapshot: Snapshot): Promise<void> {
  const { message } = refused;
  const names = [`${DIRECTORY}/wal/`, ...damaged.keys(), ...snapshot.files.keys()].flatMap((
    path,
  ) => [path, `${DIRECTORY}/${path.split("/")[0]}"`]);
  must(names.some((name) => message.includes(name)), () => `Refused to start without naming a file: ${message}`);
  must(/[Rr]estore|back from|Put .* back|Name /.test(message), () => `Refused to start without a solution: ${message}`);
  const after = await filesOf(disk);
  for (const [path, bytes] of damaged) {
    must(startsWith(after.get(path) ?? new Uint8Array(0), bytes), () => `A refused start changed "${path}"`);
  }
  const restored = await start(await diskOf(new Map([...after, ...snapshot.files])));
  must(restored.refused === null, () => `Refused to start although all files are restored: ${restored.refused?.message}`);
  const seen = await checkLogs(restored, snapshot, false);
  must(seen.every(({ bytes }) => bytes !== null), "A partition is offline although all files are restored");
  checkRaft(restored.storage!, snapshot);
  await restored.storage!.close(deadline(restored.io));
}

/** `bytes` is null for offline partitions. */
async function checkLogs(
  started: Started,
  snapshot: Snapshot,
  isIncompleteWrite: boolean,
): Promise<readonly { readonly topic: number; readonly partition: number; readonly bytes: Uint8Array | null }[]> {
  const seen = [];
  for (const expected of snapshot.logs) {
    const { topic, partition } = expected;
    const bytes = await readOf(started, topic, partition);
    seen.push({ topic, partition, bytes });
    if (bytes !== null) checkContent(started.storage!, expected, bytes, isIncompleteWrite);
  }
  return seen;
}

function checkContent(
  storage: NodeStorage,
  { topic, partition, start, bytes: expectedBytes }: LogContent,
  bytes: Uint8Array,
  isIncompleteWrite: boolean,
): void {
  const all = withoutEpochs(expectedBytes);
  const name = `${topic}-${partition}`;
  const log = storage.log(id(topic, partition).topicId, partition)!;
  if (equal(bytes, all) && log.logStartOffset === start) return;
  // Without a checkpoint, a log starts with its first file again, so deleted records reappear, as in Kafka.
  if (log.logStartOffset < start && endsWith(bytes, all)) return;
  must(
    isIncompleteWrite,
    () => `${name} has ${bytes.length} bytes from ${log.logStartOffset} on, not ${all.length} from ${start} on, without an error`,
  );
  must(log.logStartOffset <= start, () => `${name} begins at ${log.logStartOffset}, not at ${start}`);
  if (log.logStartOffset === start) must(startsWith(all, bytes), () => `${name} has records that were never written`);
}

/** Returns the content of a partition, or null if it reports that it cannot be read. @throws {Finding} if the partition is missing. */
async function readOf({ io, storage }: Started, topic: number, partition: number): Promise<Uint8Array | null> {
  const log = storage!.log(id(topic, partition).topicId, partition);
  must(log !== null, `${topic}-${partition} is missing without an error`);
  if (log.offlineReason !== null) return null;
  try {
    return withoutEpochs(await readAll(io, log));
  } catch (error) {
    if (error instanceof CorruptLog) return null;
    throw error;
  }
}

function checkRaft(storage: NodeStorage, { raft }: Snapshot): void {
  must(Bun.deepEquals(storage.raft.recovered, raft), () => `Raft has ${Bun.inspect(storage.raft.recovered)}, not ${Bun.inspect(raft)}`);
}

async function checkServes({ io, storage }: Started): Promise<void> {
  for (const log of storage!.logs()) {
    if (log.offlineReason !== null) continue;
    append(log, batch("after the damage"), 1_000);
    await durable(log);
  }
  must(io.fatals.length === 0, () => `The node stopped: ${io.fatals.join("; ")}`);
}

/**
 * Returns whether the damage looks like an incomplete write: only the newest write-ahead log file changed, and no frame after the first
 * change is intact.
 */
function looksIncomplete(before: Files, after: Files): boolean {
  const changed = [...before.keys(), ...after.keys()].filter((path) => !equal(before.get(path), after.get(path)));
  const newest = [...before.keys()].filter((path) => path.endsWith(".wal")).sort().at(-1)!;
  if (!changed.includes(newest)) return false;
  const [was, is] = [before.get(newest)!, after.get(newest) ?? new Uint8Array(0)];
  let isBroken = false;
  for (let at = 0, frame; (frame = readFrameHeader(was, at)) !== null && frame.position === at;) {
    const end = at + FRAME_HEADER_BYTES + frame.entriesBytes + frame.batchesBytes;
    const isWhole = equal(was.subarray(at, end), is.subarray(at, end));
    if (isBroken && isWhole) return false;
    isBroken ||= !isWhole;
    at = alignFrame(end);
  }
  return isBroken;
}

/** The checksum of a batch does not cover its leader epoch (docs/internals/hazards.md). */
function withoutEpochs(bytes: Uint8Array): Uint8Array {
  const copy = bytes.slice();
  forEachBatch(copy, (at) => patchLeaderEpoch(copy, at, 0));
  return copy;
}

const equal = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a !== undefined && b !== undefined && Buffer.from(a).equals(b);
const startsWith = (all: Uint8Array, start: Uint8Array): boolean => equal(all.subarray(0, start.length), start);

const endsWith = (all: Uint8Array, end: Uint8Array): boolean =>
  all.length >= end.length && equal(all.subarray(all.length - end.length), end);

/** A disk that rejects very large reads, which a damaged length field could cause. */
function withReadLimit(disk: Disk): Disk {
  return new Proxy(disk, {
    get(target, name) {
      const member = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      if (name !== "open") return member.bind(target);
      return async (...args: Parameters<Disk["open"]>) => {
        const file = await target.open(...args);
        return {
          path: file.path,
          write: file.write.bind(file),
          sync: file.sync.bind(file),
          size: file.size.bind(file),
          truncate: file.truncate.bind(file),
          close: file.close.bind(file),
          read: (into: Uint8Array, offset: number, deadline: Parameters<typeof file.read>[2]) => {
            must(into.length <= READ_BYTES_MAX, () => `Reads ${into.length} bytes at once`);
            return file.read(into, offset, deadline);
          },
        };
      };
    },
  });
}
