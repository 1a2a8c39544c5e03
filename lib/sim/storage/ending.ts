/** Checks at the end of a run, after all faults: every log can be read completely, and no files remain that belong to no log. */
import { uuidFromBytes } from "../../protocol/wire/mod.ts";
import { CorruptLog } from "../../storage/mod.ts";
import { Violation } from "../world.ts";
import { DIRECTORY, readWhole, type StorageRun } from "./run.ts";

/** Runs the simulation until `done` returns true. */
type Phase = (done: () => boolean) => void;

export function readEverything(run: StorageRun, phase: Phase): void {
  const node = run.serving;
  if (node === null) return;
  let left = 1;
  run.world.after(0, "verify", node.incarnation, () => {
    for (const topic of run.topics.all()) {
      for (const [partition, model] of topic.partitions.entries()) {
        if (model.isUnknown) continue;
        const log = node.storage.log(topic.topicId, partition)!;
        // This process could not read the log because of an injected fault. After the next restart the log must be readable.
        if (log.offlineReason !== null && run.pastFaults.size > 0) continue;
        left++;
        run.watch(node.incarnation, readWhole(node.io, model, log), () => {
          left--;
          if (!run.mayMissData && log.logEndOffset !== model.end) {
            throw new Violation(`${model.name} ends at offset ${log.logEndOffset}, expected ${model.end}`);
          }
        }, (error) => {
          // The disk may have lost data that it had reported as synced. This may be noticed only now, because earlier reads were answered
          // from memory.
          if (run.mayMissData && error instanceof CorruptLog) {
            model.isUnknown = true;
            left--;
            return;
          }
          throw error instanceof Violation ? error : new Violation(`${model.name} cannot be read: ${error.stack}`);
        });
      }
    }
    left--;
  });
  phase(() => left === 0 || run.mayMissData && run.serving === null);
}

const SEGMENT_FILE = /^\d{20}\.(log|index|timeindex|txnindex)$/;
const LIST_MS = 10_000;

/** Checks that every file in the data directory belongs to a log. */
export function checkLeftovers(run: StorageRun, phase: Phase): void {
  const node = run.serving;
  if (node === null) return;
  const { io: { disk, deadlines }, storage, incarnation } = node;
  let isDone = false;
  const list = (path: string) => disk.list(path, deadlines.in("list", LIST_MS));
  const looking = storage.inspected.then(async () => {
    for (const topic of await list(`${DIRECTORY}/topics`)) {
      const path = `${DIRECTORY}/topics/${topic.name}`;
      const partitions = await list(path);
      for (const { name } of partitions) {
        const log = storage.log(uuidFromBytes(Uint8Array.fromHex(topic.name)), Number(name));
        if (log === null) throw new Violation(`The directory "${path}/${name}" belongs to no log`);
        const bases = new Set(log.segments.map(({ base }) => base));
        for (const file of await list(`${path}/${name}`)) {
          // Files that are marked as deleted may remain for a while.
          if (file.name.endsWith(".deleted") || SEGMENT_FILE.test(file.name) && bases.has(parseInt(file.name))) continue;
          if (file.name.endsWith(".start") && parseInt(file.name) <= log.logStartOffset) continue;
          if (log.offlineReason === null) throw new Violation(`The file "${path}/${name}/${file.name}" belongs to no segment`);
        }
      }
    }
  });
  run.watch(incarnation, looking, () => isDone = true, (error) => {
    throw error instanceof Violation ? error : new Violation(`Cannot list the remaining files: ${error.stack}`);
  });
  phase(() => isDone);
}
