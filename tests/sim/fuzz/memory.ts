/**
 * Measures the memory used by one input: the rise of the process's peak memory, and the largest allocated buffer. Only Linux can reset the
 * peak.
 */
import { openSync, writeSync } from "node:fs";

export interface MemoryUse {
  /** Peak resident memory minus the resident memory before. */
  readonly grown: number;
  /** Size of the largest buffer. */
  readonly largest: number;
}

/** Resets the peak to the current resident memory (see proc(5), clear_refs). */
const RESET_PEAK = new TextEncoder().encode("5");
const TYPED = ["ArrayBuffer", "Uint8Array", "Int8Array", "Uint16Array", "Int16Array", "Uint32Array", "Int32Array"] as const;
const BIG = ["Float32Array", "Float64Array", "BigInt64Array", "BigUint64Array"] as const;
const BUFFER = ["alloc", "allocUnsafe", "allocUnsafeSlow"] as const;

/** Create at most one per process: it permanently replaces the constructors of buffers. */
export class MemoryWatch {
  readonly #clearRefs: number | null = resetFile();
  #before = 0;
  #largest = 0;

  constructor() {
    const recordSize = (bytes: unknown): void => {
      if (typeof bytes === "number" && bytes > this.#largest) this.#largest = bytes;
    };
    const globals = globalThis as unknown as Record<string, { new (...args: unknown[]): object; readonly BYTES_PER_ELEMENT?: number }>;
    for (const name of [...TYPED, ...BIG]) {
      const element = globals[name]!.BYTES_PER_ELEMENT ?? 1;
      globals[name] = new Proxy(globals[name]!, {
        construct(target, args, self) {
          if (typeof args[0] === "number") recordSize(args[0] * element);
          return Reflect.construct(target, args, self) as object;
        },
      });
    }
    for (const name of BUFFER) {
      const original = Buffer[name].bind(Buffer) as (size: number, ...rest: unknown[]) => Buffer;
      Object.assign(Buffer, {
        [name]: (size: number, ...rest: unknown[]) => {
          recordSize(size);
          return original(size, ...rest);
        },
      });
    }
  }

  begin(): void {
    if (this.#clearRefs !== null) writeSync(this.#clearRefs, RESET_PEAK);
    this.#before = peak();
    this.#largest = 0;
  }

  end(): MemoryUse {
    return { grown: peak() - this.#before, largest: this.#largest };
  }
}

const peak = (): number => process.resourceUsage().maxRSS * 1024;

/** Returns null if the system cannot reset the peak. Then only a new overall peak is noticed. */
function resetFile(): number | null {
  try {
    return openSync("/proc/self/clear_refs", "w");
  } catch (error) {
    if (["ENOENT", "EACCES", "EPERM", "EROFS"].includes((error as { code?: string }).code ?? "")) return null;
    throw error;
  }
}
