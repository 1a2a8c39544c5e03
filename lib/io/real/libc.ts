/** Calls flock(2), madvise(2) and setsockopt(2) in the C library, through Bun's foreign function interface. */
import { IoFailed } from "../errors.ts";
import { bunFfi, isBun } from "./runtime.ts";

const [LOCK_EX, LOCK_NB] = [2, 4];
const [SOL_SOCKET, SO_SNDBUF, SO_RCVBUF, SO_BUF_LOCK] = [1, 7, 8, 72];
const [IPPROTO_TCP, TCP_MAXSEG] = [6, 2];
/** Larger than a jumbo frame, so it affects only the loopback interface. */
const SEGMENT_BYTES_MAX = 16 * 1024;
/** With this much memory, socket buffers get small only beside thousands of connections. Short segments cost a tenth of the throughput. */
const AMPLE_MEMORY_BYTES = 4 * 1024 * 1024 * 1024;
const MADV_HUGEPAGE = 14;
const HUGE_PAGE_BYTES = 2 * 1024 * 1024;

interface Libc {
  readonly flock: (fd: number, operation: number) => number;
  readonly madvise: (bytes: Uint8Array, length: number, advice: number) => number;
  readonly setsockopt: (fd: number, level: number, name: number, value: Int32Array, length: number) => number;
  readonly errno: () => number;
  readonly wouldBlock: number;
}

/** C libraries to try, in order. `errnoSymbol` names the function that returns the address of `errno`. `wouldBlock` is EWOULDBLOCK. */
const LIBRARIES: readonly {
  readonly platform: string;
  readonly file: string;
  readonly errnoSymbol: string;
  readonly wouldBlock: number;
}[] = [
  { platform: "linux", file: "libc.so.6", errnoSymbol: "__errno_location", wouldBlock: 11 },
  { platform: "linux", file: "libc.musl-x86_64.so.1", errnoSymbol: "__errno_location", wouldBlock: 11 },
  { platform: "linux", file: "libc.musl-aarch64.so.1", errnoSymbol: "__errno_location", wouldBlock: 11 },
  { platform: "darwin", file: "libSystem.B.dylib", errnoSymbol: "__error", wouldBlock: 35 },
];

/** Locks an open file without waiting. Returns false if the lock is taken. @throws {IoFailed} `ENOTSUP` if no C library can be loaded. */
export function flock(fd: number, path: string): boolean {
  const libc = loadLibc();
  if ("cause" in libc) throw new IoFailed("lock", path, "ENOTSUP", libc);
  if (libc.flock(fd, LOCK_EX | LOCK_NB) === 0) return true;
  const code = libc.errno();
  if (code === libc.wouldBlock) return false;
  throw new IoFailed("lock", path, `errno ${code}`);
}

/**
 * Allocates page-aligned memory for direct I/O. Uses huge pages if possible, so that the kernel splits a write into fewer disk requests.
 * Works only in Bun on Linux, and returns null elsewhere.
 */
export function hugePages(length: number): Uint8Array | null {
  if (!isBun || process.platform !== "linux") return null;
  const libc = loadLibc();
  if ("cause" in libc) return null;
  const memory = new Uint8Array(Buffer.allocUnsafeSlow(length + HUGE_PAGE_BYTES).buffer);
  const start = HUGE_PAGE_BYTES - bunFfi().ptr(memory) % HUGE_PAGE_BYTES;
  const aligned = memory.subarray(start, start + length);
  // If the kernel refuses, the memory has normal pages, which also work.
  libc.madvise(aligned, length, MADV_HUGEPAGE);
  return aligned;
}

/** Limits that Bun has no option for. They work only in Bun on Linux. If the kernel refuses, the socket works as before. */
export class SocketLimits {
  readonly #memoryBytes: number;
  #libc: ReturnType<typeof loadLibc> | undefined;

  /** @param memoryBytes the memory that the process may use. */
  constructor(memoryBytes = Infinity) {
    this.#memoryBytes = memoryBytes;
  }

  /** Sets the size of both buffers, which also limits a received chunk. Infinity restores the automatic sizes, from Linux 5.14 on. */
  limitBuffers(fd: number | undefined, bytes: number): void {
    if (bytes === Infinity) this.#set(fd, SOL_SOCKET, SO_BUF_LOCK, 0);
    else for (const name of [SO_SNDBUF, SO_RCVBUF]) this.#set(fd, SOL_SOCKET, name, bytes);
  }

  /** Makes the clients of a listener send segments that fit a limited buffer. TCP would otherwise wait 200 ms before each segment. */
  limitSegments(listenerFd: number | undefined): void {
    if (this.#memoryBytes < AMPLE_MEMORY_BYTES) this.#set(listenerFd, IPPROTO_TCP, TCP_MAXSEG, SEGMENT_BYTES_MAX);
  }

  #set(fd: number | undefined, level: number, name: number, value: number): void {
    if (!isBun || process.platform !== "linux" || fd === undefined || fd < 0) return;
    const libc = this.#libc ??= loadLibc();
    if (!("cause" in libc)) libc.setsockopt(fd, level, name, Int32Array.of(value), Int32Array.BYTES_PER_ELEMENT);
  }
}

function loadLibc(): Libc | { readonly cause: unknown } {
  const { dlopen, FFIType, read } = bunFfi();
  let cause: unknown = null;
  for (const { platform, file, errnoSymbol, wouldBlock } of LIBRARIES) {
    if (platform !== process.platform) continue;
    try {
      const { symbols } = dlopen(file, {
        flock: { args: [FFIType.i32, FFIType.i32], returns: FFIType.i32 },
        madvise: { args: [FFIType.ptr, FFIType.u64, FFIType.i32], returns: FFIType.i32 },
        setsockopt: { args: [FFIType.i32, FFIType.i32, FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
        [errnoSymbol]: { args: [], returns: FFIType.ptr },
      });
      const location = symbols[errnoSymbol] as unknown as () => number;
      const { flock, madvise, setsockopt } = symbols as unknown as Libc;
      return { flock, madvise, setsockopt, errno: () => read.i32(location() as never, 0), wouldBlock };
    } catch (error) {
      cause = error; // Try the next library. If no library loads, the last error is reported.
    }
  }
  return { cause };
}
