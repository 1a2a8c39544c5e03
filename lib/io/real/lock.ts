/**
 * Exclusive file locks with flock(2). A lock also excludes a second broker in the same process. The kernel releases the lock when the
 * process dies.
 *
 * Bun calls flock through libc, and Deno through its file API. Node.js uses the `flock` command on Linux and an open(2) flag on macOS.
 */
import { spawnSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { IoFailed } from "../errors.ts";
import { flock } from "./libc.ts";
import { deno, isBun } from "./runtime.ts";

/** Flags for open(2) on macOS, where the call can also take an exclusive file lock without blocking. */
const [O_EXLOCK, O_NONBLOCK, O_RDWR, O_CREAT] = [0x20, 0x4, 0x2, 0x200];

/**
 * Locks a file without waiting.
 * @throws {IoFailed} with code `EWOULDBLOCK` if the lock is taken, `ENOTSUP` if this system cannot lock files.
 */
export function lockFile(path: string): { release(): void } {
  const close = isBun ? lockWithLibc(path) : deno !== undefined ? lockWithDeno(path) : lockWithNode(path);
  let held = true;
  return {
    release() {
      if (held) close();
      held = false;
    },
  };
}

const taken = (path: string): IoFailed => new IoFailed("lock", path, "EWOULDBLOCK");

function lockWithLibc(path: string): () => void {
  return locked(path, opened(path, () => openSync(path, "a+", 0o600)), (fd) => flock(fd, path));
}

function lockWithDeno(path: string): () => void {
  const file = opened(path, () => deno!.openSync(path, { read: true, write: true, create: true, mode: 0o600 }));
  if (file.tryLockSync(true)) return () => file.close();
  file.close();
  throw taken(path);
}

function lockWithNode(path: string): () => void {
  if (process.platform === "darwin") {
    const fd = opened(path, () => openSync(path, O_RDWR | O_CREAT | O_EXLOCK | O_NONBLOCK, 0o600));
    return () => closeSync(fd);
  }
  // The `flock` command locks descriptor 3, which it shares with this process. The lock therefore stays when the command ends.
  return locked(path, opened(path, () => openSync(path, "a+", 0o600)), (fd) => {
    const { status, error } = spawnSync("flock", ["--exclusive", "--nonblock", "3"], { stdio: ["ignore", "ignore", "ignore", fd] });
    if (status === 0) return true;
    if (status === 1) return false;
    throw new IoFailed("lock", path, "ENOTSUP", { cause: error ?? new Error(`The command "flock" ended with code ${status}`) });
  });
}

/** Locks the open file by calling `lock`, and returns a function that releases the lock. Closes the file and throws if locking fails. */
function locked(path: string, fd: number, lock: (fd: number) => boolean): () => void {
  let isLocked = false;
  try {
    isLocked = lock(fd);
  } finally {
    if (!isLocked) closeSync(fd);
  }
  if (!isLocked) throw taken(path);
  return () => closeSync(fd);
}

function opened<File>(path: string, open: () => File): File {
  try {
    return open();
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? "EIO";
    // With O_EXLOCK, macOS reports a taken lock as EAGAIN.
    if (code === "EAGAIN") throw taken(path);
    throw new IoFailed("open", path, code, { cause: error });
  }
}
