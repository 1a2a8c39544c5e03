/** Checks regularly that no counter of the storage is negative or above its limit, and that the storage reports its health correctly. */
import { DEFAULT_STORAGE_SETTINGS } from "../../storage/mod.ts";
import { Violation } from "../world.ts";
import type { RunningNode, StorageRun } from "./run.ts";

const EVERY_MS = 400;
/** Tolerance for late timers: the storage must report a stalled sync within `syncStalledMs` plus this time. */
const LATE_MS = 30;
/** Number of open files tolerated beyond `openFilesMax`. The file cache can exceed that limit, because it cannot close files in use. */
const FILES_IN_USE_MAX = 16;

export function watchAccounts(run: StorageRun): void {
  const look = (): void => {
    if (run.serving !== null && !run.serving.incarnation.paused) checkAccounts(run, run.serving);
    run.world.after(EVERY_MS, "accounts", null, look);
  };
  run.world.after(EVERY_MS, "accounts", null, look);
}

function checkAccounts(run: StorageRun, { storage }: RunningNode): void {
  // A run changes only some settings. All others have their default values.
  const setting = (name: "queueBytesMax" | "queueBytesReserved" | "tailBytesLimit" | "commitBytesMax" | "openFilesMax" | "syncStalledMs") =>
    run.knob(name, DEFAULT_STORAGE_SETTINGS[name]);
  const { queuedBytes, unwrittenBytes, indexBytes, openFiles } = storage.stats;
  const most = run.largestBatchBytes;
  const queueBytesMax = Math.max(most, setting("queueBytesMax") + setting("queueBytesReserved"));
  within("bytes in the commit queue", queuedBytes, queueBytesMax);
  // After a restart, the bytes replayed from the WAL come on top of the limit. New appends wait until these bytes are written to their
  // segment files.
  const beyond = Math.max(queueBytesMax, setting("commitBytesMax")) + storage.replayedBytes;
  within("queued and unwritten bytes", queuedBytes + unwrittenBytes, setting("tailBytesLimit") + beyond);
  within("bytes of indexes", indexBytes, Infinity);
  within("open files", openFiles, setting("openFilesMax") + FILES_IN_USE_MAX);
  const { state, syncRunningMs, reason } = storage.health;
  if (syncRunningMs > setting("syncStalledMs") + LATE_MS && state !== "stalled" && state !== "failed" && !hasClockFaults(run)) {
    throw new Violation(`A group commit has been running for ${Math.round(syncRunningMs)} ms, but the storage reports "${state}"`);
  }
  if ((state === "ok") !== (reason === null)) throw new Violation(`The storage reports "${state}" with the reason "${reason}"`);
}

const hasClockFaults = ({ pastFaults }: StorageRun): boolean => pastFaults.has("drift") || pastFaults.has("pause");

function within(what: string, value: number, most: number): void {
  if (value < 0 || value > most) throw new Violation(`There are ${value} ${what}, expected 0 to ${most}`);
}
