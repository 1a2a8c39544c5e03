/**
 * Flushes the cache of the drive on macOS, where fsync(2) only sends data to the drive. Node.js and Deno use F_FULLFSYNC by themselves, but
 * Bun does not. The call takes milliseconds, so it runs on its own thread. `SyncGate` limits the number of waiting calls.
 */
import { getSystemErrorName } from "node:util";
import { Worker } from "node:worker_threads";

const MACOS = {
  library: "libSystem.B.dylib",
  errnoSymbol: "__error",
  /** F_FULLFSYNC */
  command: 51,
  /** EINVAL, ENOTTY, ENOTSUP and EOPNOTSUPP: the file system offers only fsync(2), as some network file systems do. */
  unsupported: [22, 25, 45, 102],
};

const THREAD = `
const { parentPort, workerData: { library, errnoSymbol, command, unsupported } } = require("node:worker_threads");
const { dlopen, read } = require("bun:ffi");
const { symbols } = dlopen(library, { fcntl: { args: ["i32", "i32"], returns: "i32" }, [errnoSymbol]: { args: [], returns: "ptr" } });
const [errnoAddress, EINTR] = [symbols[errnoSymbol](), 4];
parentPort.on("message", (fd) => {
  let errno;
  do errno = symbols.fcntl(fd, command) === -1 ? read.i32(errnoAddress, 0) : 0;
  while (errno === EINTR);
  parentPort.postMessage(unsupported.includes(errno) ? 0 : errno);
});`;

type Done = (error: NodeJS.ErrnoException | null) => void;
type FullSync = (fd: number, done: Done) => void;

/** Returns a function that flushes the drive of an open file. Its first call starts the thread. */
export function createFullSync(system = MACOS): FullSync {
  let started: FullSync | undefined;
  return (fd, done) => (started ??= startThread(system))(fd, done);
}

/** All brokers of a process share one thread. */
export const fullSync: FullSync = createFullSync();

/** Starts a thread that keeps the process alive only while calls wait. */
function startThread(system: typeof MACOS): FullSync {
  const waiting: Done[] = [];
  let failure: Error | null = null;
  const thread = new Worker(THREAD, { eval: true, workerData: system });
  thread.on("message", (errno: number) => {
    if (waiting.length === 1) thread.unref();
    waiting.shift()!(errno === 0 ? null : Object.assign(new Error("F_FULLFSYNC failed"), { code: getSystemErrorName(-errno) }));
  });
  thread.on("error", (error: Error) => {
    failure = error;
    for (const done of waiting.splice(0)) done(error);
  });
  thread.unref();
  return (fd, done) => {
    if (failure !== null) return done(failure);
    if (waiting.push(done) === 1) thread.ref();
    thread.postMessage(fd);
  };
}
