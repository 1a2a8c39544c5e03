/**
 * Detects whether the runtime is Bun, Deno or Node.js. Loads runtime-specific modules on demand, so that Barnabas can be imported in any of
 * the three.
 */

/**
 * The parts of the global object `Deno` that Barnabas uses. They are declared here, because Deno's own types cannot be loaded together with
 * Bun's.
 */
interface DenoGlobal {
  openSync(path: string, options: { read: boolean; write: boolean; create: boolean; mode: number }): {
    /** Returns false if another process or file handle holds the lock. */
    tryLockSync(exclusive: boolean): boolean;
    close(): void;
  };
}

export const deno: DenoGlobal | undefined = (globalThis as { Deno?: DenoGlobal }).Deno;

export const isBun: boolean = process.versions["bun"] !== undefined;

export const isNode: boolean = !isBun && deno === undefined;

export const isWindows: boolean = process.platform === "win32";

/** Name and version of the runtime, for example `bun 1.5.0`. */
export const runtimeName: string = ["bun", "deno", "node"]
  .flatMap((name) => process.versions[name] === undefined ? [] : [`${name} ${process.versions[name]}`])[0]!;

/** Modules that only Bun has. Call these functions only if `isBun` is true. The names are literals, so that Bun's compiler finds them. */
export const bunFfi = () => process.getBuiltinModule("bun:ffi") as unknown as typeof import("bun:ffi");
export const bunJsc = () => process.getBuiltinModule("bun:jsc") as unknown as typeof import("bun:jsc");
