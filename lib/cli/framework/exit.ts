/** Exit codes as in sysexits.h, and errors that end a command with such a code. */
import { EXIT_DATA, EXIT_SOFTWARE } from "../../io/mod.ts";

export const ExitCode = {
  ok: 0,
  /** The request failed, or was only partly done. */
  failed: 1,
  /** Wrong flags or arguments. */
  usage: 64,
  /** The data on the disk is damaged or incomplete. */
  damaged: EXIT_DATA,
  /** No broker responds at the bootstrap addresses. */
  unreachable: 69,
  /** A bug, or a disk that failed. */
  internal: EXIT_SOFTWARE,
  /** Invalid settings. */
  config: 78,
  /** Stopped by Ctrl-C. Shells use the same code. */
  interrupted: 130,
} as const;

/** Descriptions for docs/reference/cli.md and `--help`. */
export const EXIT_CODES: readonly (readonly [code: number, meaning: string])[] = [
  [ExitCode.ok, "done"],
  [ExitCode.failed, "failed, or only partly done"],
  [ExitCode.usage, "invalid command, flag or argument"],
  [ExitCode.damaged, "the data is damaged or incomplete: the broker did not start, because acknowledged records could be lost"],
  [ExitCode.unreachable, "no broker responds at --bootstrap"],
  [ExitCode.internal, "a bug in Barnabas, or a disk that failed"],
  [ExitCode.config, "invalid settings"],
  [ExitCode.interrupted, "stopped by Ctrl-C (143: by SIGTERM)"],
];

/** The command line is invalid. The caller prints this error together with the usage of the command. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** Error that ends the command with a message and an exit code. The message is empty if the command has already printed it. */
export class CommandFailed extends Error {
  override readonly name = "CommandFailed";
  readonly exitCode: number;
  constructor(message: string, exitCode: number = ExitCode.failed) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Ends a command that has checked something, and has printed its negative result. */
export class CheckFailed extends CommandFailed {
  constructor() {
    super("");
  }
}
