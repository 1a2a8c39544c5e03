/**
 * Temporary folders for tests that start processes. Removing a folder also kills all processes that work in it or write their errors there,
 * and unmounts everything below it. This also happens if the test fails, times out or is interrupted.
 */
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const EXIT_POLLS_MAX = 1_000;

const folders = new Set<string>();

/** Creates a folder. Remove it with `removeFolder` in `afterEach` or `afterAll`: a `finally` block does not run after a timeout. */
export function ownFolder(prefix: string): string {
  if (folders.size === 0) { for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => removeAll()); }
  const folder = mkdtempSync(join(tmpdir(), prefix));
  folders.add(folder);
  return folder;
}

export function removeFolder(folder: string): void {
  // A process may end between the listing and the signal, for example because its parent was killed.
  const pids = processesIn(folder);
  for (const pid of pids) orElse(() => process.kill(pid, "SIGKILL"), true);
  // On a busy machine, the signal takes effect a moment later.
  const isRunning = (pid: number) => targetOf(`/proc/${pid}/cwd`) !== "";
  for (let polls = 0; polls < EXIT_POLLS_MAX && pids.some(isRunning); polls++) Bun.sleepSync(1);
  for (const mounted of mountsIn(folder)) {
    // Lazy unmount, because killed processes may still be exiting.
    const { exitCode, stderr } = Bun.spawnSync(["umount", "-l", mounted]);
    if (exitCode !== 0) throw new Error(`Cannot unmount ${mounted}: ${stderr}`);
  }
  rmSync(folder, { recursive: true, force: true });
  folders.delete(folder);
}

function removeAll(): never {
  for (const folder of folders) removeFolder(folder);
  process.exit(1);
}

/** Returns processes whose working directory or standard error is in the folder. Empty on systems without /proc. */
export function processesIn(folder: string): readonly number[] {
  const isInside = (path: string): boolean => path === folder || path.startsWith(`${folder}/`);
  return entriesOf("/proc").map(Number).filter((pid) =>
    pid > 0 && pid !== process.pid && [`/proc/${pid}/cwd`, `/proc/${pid}/fd/2`].some((link) => isInside(targetOf(link)))
  );
}

const mountsIn = (folder: string): readonly string[] =>
  textOf("/proc/mounts").split("\n").map((line) => line.split(" ")[1] ?? "").filter((path) => path.startsWith(`${folder}/`));

const entriesOf = (path: string): readonly string[] => orElse(() => readdirSync(path), []);
const textOf = (path: string): string => orElse(() => readFileSync(path, "utf8"), "");
/** Returns an empty path for processes that have just ended or belong to other users. */
const targetOf = (link: string): string => orElse(() => readlinkSync(link), "");

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (error) {
    if (!["ENOENT", "ESRCH", "EACCES", "EPERM"].includes((error as { code?: string }).code ?? "")) throw error;
    return fallback;
  }
}
