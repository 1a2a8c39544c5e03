/**
 * Errors of I/O calls. A call either resolves (done), rejects with `IoFailed` (it failed), or rejects with `DeadlineExceeded` (the
 * outcome is unknown). `broker/error_mapping.ts` translates these errors into Kafka's error codes.
 */
import { InvariantBroken } from "../base/mod.ts";

/** The system reported an error. The operation failed. */
export class IoFailed extends Error {
  override readonly name = "IoFailed";
  /** The code, or an explanation if there is one. */
  readonly reason: string;
  /** @param code errno name if there is one, for example `ENOSPC`, `EIO` or `ECONNREFUSED`. */
  constructor(readonly op: string, readonly target: string, readonly code: string, options?: { cause?: unknown; reason?: string }) {
    super(`Cannot ${op} "${target}": ${options?.reason ?? code}`, options);
    this.reason = options?.reason ?? code;
  }
}

/** A key, a certificate or an option of TLS cannot be used. The message gives the reason. */
export class InvalidCredentials extends Error {
  override readonly name = "InvalidCredentials";
}

/** Target of an operation with a deadline: a file or directory, or the name of anything else. */
export type Target = { readonly path: string } | string;

/** The deadline passed before the operation ended. The outcome is unknown: the operation may have succeeded, or may still succeed. */
export class DeadlineExceeded extends Error {
  override readonly name = "DeadlineExceeded";
  readonly target: string;
  /** Whether the target is a file or directory. */
  readonly isOnDisk: boolean;
  constructor(readonly op: string, target: Target, readonly budgetMs: number) {
    const name = typeof target === "string" ? target : target.path;
    super(`Deadline passed for ${op} "${name}": outcome unknown after ${Math.round(budgetMs)} ms`);
    this.target = name;
    this.isOnDisk = typeof target !== "string";
  }
}

/** A queue, pool or quota is full. Nothing was done, and a later retry may succeed. */
export class Overloaded extends Error {
  override readonly name = "Overloaded";
  constructor(readonly what: string, readonly limit: number) {
    super(`Cannot accept more: "${what}" is at its limit of ${limit}`);
  }
}

/** The target was closed or is stopping. Nothing was done. */
export class Closed extends Error {
  override readonly name = "Closed";
  constructor(readonly what: string) {
    super(`Cannot use "${what}": it is closed`);
  }
}

/** Exit code if continuing would lose acknowledged data (`EX_DATAERR` of `sysexits.h`). A restart does not help. */
export const EXIT_DATA = 65;
/** Exit code after a bug or a failed disk (`EX_SOFTWARE` of `sysexits.h`). A supervisor should restart the node. */
export const EXIT_SOFTWARE = 70;

/** Stops the node if `error` is a broken invariant. Call it where a `catch` would otherwise log the error and continue. */
export function stopIfBroken(io: { fatal(exitCode: number, why: string): void }, error: unknown): void {
  if (error instanceof InvariantBroken) io.fatal(EXIT_SOFTWARE, error.stack ?? error.message);
}

/** Body of the response to an unencrypted request on an HTTPS port. */
export const USE_HTTPS = "This port uses TLS: use https:// instead of http://\n";
