/**
 * Compiles the C library that injects disk faults into the executable, and writes its control file. `fsync_shim.c` describes the faults.
 */
import { closeSync, openSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { run } from "../processes/process.ts";

/** In the same order as in fsync_shim.c. */
const KINDS = ["none", "fail", "failDone", "stall", "dieBefore", "dieTorn", "dieAfter", "full", "stallAll", "slow"] as const;
export type ShimFault = Exclude<typeof KINDS[number], "none">;
const HITS_AT = 16;

export class Shim {
  /** Command that starts the executable with the library. */
  readonly through: readonly string[];
  readonly #control: string;
  readonly #file: number;

  private constructor(library: string, control: string) {
    this.through = ["env", `LD_PRELOAD=${library}`, `FSYNC_SHIM=${control}`];
    this.#control = control;
    this.#file = openSync(control, "r+");
  }

  /** @returns the reason if the machine cannot compile the library. */
  static async make(directory: string): Promise<Shim | string> {
    if (process.platform !== "linux") return "LD_PRELOAD is for Linux";
    const library = join(directory, "fsync_shim.so");
    const command = ["cc", "-std=gnu11", "-Wall", "-Werror", "-O1", "-shared", "-fPIC"];
    if ((await run(["sh", "-c", "command -v cc"])).exitCode !== 0) return "there is no C compiler (cc)";
    const compiled = await run([...command, "-o", library, join(import.meta.dir, "fsync_shim.c"), "-ldl"]);
    if (compiled.exitCode !== 0) throw new Error(`Cannot compile fsync_shim.c: ${compiled.stderr}`);
    const control = join(directory, "shim.control");
    writeFileSync(control, new Uint8Array(4096));
    return new Shim(library, control);
  }

  /**
   * Injects a fault into the call after the next `after` calls.
   * @param argument milliseconds of a stall, or thousandths of a partial write. For "full", 1 lets syncs succeed.
   */
  arm(kind: ShimFault, after: number, argument = 0): void {
    this.disarm();
    this.#write([after, argument], 4);
    this.#write([KINDS.indexOf(kind)], 0);
  }

  disarm(): void {
    this.#write([0], 0);
  }

  /** Number of injected faults so far. */
  async hits(): Promise<number> {
    return new DataView(await Bun.file(this.#control).arrayBuffer()).getInt32(HITS_AT, true);
  }

  close(): void {
    closeSync(this.#file);
  }

  #write(values: readonly number[], at: number): void {
    writeSync(this.#file, new Uint8Array(Int32Array.from(values).buffer), 0, values.length * 4, at);
  }
}
