/**
 * Exclusive file locks with flock(2). A lock also excludes a second broker in the same process. The kernel releases the lock when the
 * process dies.
 *
 * Bun calls flock through libc, and Deno through its file API. Node.js uses the `flock` command on Linux and an open(2) flag on macOS.
 * Windows has no flock. There, Bun and Node.js open the file without sharing it.
 */
import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { toNamespacedPath } from "node:path";
import { IoFailed } from "../../errors.ts";
import { flock } from "../libc.ts";
import { bunFfi, deno, isBun, isWindows } from "../runtime.ts";

/** Flags that lock a file while opening it: UV_FS_O_EXLOCK on Windows, O_EXLOCK and O_NONBLOCK on macOS. */
const OPEN_LOCKED = isWindows ? 0x1000_0000 : 0x20 | 0x4;
const [GENERIC_WRITE, FILE_SHARE_READ, FILE_SHARE_DELETE, OPEN_ALWAYS] = [0x4000_0000, 1, 4, 4];

/**
 * Locks a file without waiting.
 * @throws {IoFailed} with code `EWOULDBLOCK` if the lock is taken, `ENOTSUP` if this system cannot lock files.
 */
export function lockFile(path: string): { release(): void } {
  const close = isBun ? (isWindows ? lockWithKernel32 : lockWithLibc)(path) : deno !== undefined ? lockWithDeno(path) : lockWithNode(path);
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

/** Calls Windows directly, because Bun ignores UV_FS_O_EXLOCK. */
function lockWithKernel32(path: string): () => void {
  // Reports errors with their usual codes. Afterwards, only another process that opens the file can make the call below fail.
  closeSync(opened(path, () => openSync(path, "a+")));
  const { CreateFileW, CloseHandle } = bunFfi().dlopen("kernel32.dll", {
    CreateFileW: { args: ["ptr", "u32", "u32", "ptr", "u32", "u32", "ptr"], returns: "i64" },
    CloseHandle: { args: ["i64"], returns: "i32" },
  }).symbols;
  const name = Buffer.from(`${toNamespacedPath(path)}\0`, "utf16le");
  const handle = CreateFileW(name, GENERIC_WRITE, FILE_SHARE_READ | FILE_SHARE_DELETE, null, OPEN_ALWAYS, 0, null);
  if (handle < 0) throw taken(path);
  return () => void CloseHandle(handle);
}

function lockWithDeno(path: string): () => void {
  const file = opened(path, () => deno!.openSync(path, { read: true, write: true, create: true, mode: 0o600 }));
  if (file.tryLockSync(true)) return () => file.close();
  file.close();
  throw taken(path);
}

function lockWithNode(path: string): () => void {
  if (process.platform === "darwin" || isWindows) {
    const fd = opened(path, () => openSync(path, constants.O_RDWR | constants.O_CREAT | OPEN_LOCKED, 0o600));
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
    // A taken lock is EAGAIN on macOS, and EBUSY on Windows.
    if (code === "EAGAIN" || code === "EBUSY") throw taken(path);
    throw new IoFailed("open", path, code, { cause: error });
  }
}
