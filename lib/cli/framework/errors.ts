/** Converts an error of a command to a message and an exit code. Adds advice for common errors. */
import type { KafkaError } from "../../client/mod.ts";
import { DeadlineExceeded, IoFailed } from "../../io/mod.ts";
import { CommandFailed, ExitCode, UsageError } from "./exit.ts";

export interface End {
  /** Empty if there is nothing to print. */
  readonly message: string;
  readonly exitCode: number;
}

const MISSING_ACL = 'the broker\'s log names the missing ACL, and an administrator can add it with "barnabas acl add"';

/** Advice by error name, for Kafka errors whose message contains no advice. */
const ADVICE: Readonly<Record<string, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: '"barnabas topic list" lists the existing ones',
  TOPIC_ALREADY_EXISTS: "choose another name, or add --if-not-exists",
  GROUP_ID_NOT_FOUND: '"barnabas group list" lists the existing ones',
  UNKNOWN_MEMBER_ID: '"barnabas group describe GROUP" lists the members',
  TRANSACTIONAL_ID_NOT_FOUND: '"barnabas transaction list" lists the existing ones',
  NON_EMPTY_GROUP: 'stop its members first, or remove them with "barnabas group remove-member"',
  GROUP_SUBSCRIBED_TO_TOPIC: "stop its members first",
  INVALID_REPLICATION_FACTOR: '"barnabas cluster brokers" lists the brokers',
  TOPIC_AUTHORIZATION_FAILED: MISSING_ACL,
  GROUP_AUTHORIZATION_FAILED: MISSING_ACL,
  CLUSTER_AUTHORIZATION_FAILED: MISSING_ACL,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: MISSING_ACL,
  UNSUPPORTED_VERSION: 'the brokers do not support this request; "barnabas cluster features" shows the supported versions',
};

/** Permissions that Barnabas needs in Deno, as in `deno.json`. --allow-ffi is for file locks, syncs and fast checksums. */
const DENO_PERMISSIONS = "--allow-net --allow-read --allow-write --allow-env --allow-sys --allow-ffi";

export function isKafkaError(error: unknown): error is KafkaError {
  return error instanceof Error && error.name === "KafkaError";
}

/** Returns the message of an error. Adds advice for common errors. */
export function explained(error: KafkaError): string {
  const advice = ADVICE[error.error];
  return advice === undefined ? error.message : `${error.message}: ${advice}`;
}

/** Returns the message and exit code for an error. Rethrows a `UsageError`, so that the caller can print the usage. */
export function endOf(error: unknown, bootstrap: string): End {
  if (error instanceof UsageError) throw error;
  if (error instanceof CommandFailed) return { message: error.message, exitCode: error.exitCode };
  if (isBrokenPipe(error)) return { message: "", exitCode: ExitCode.ok };
  if (isKafkaError(error)) {
    if (error.error === "NETWORK_EXCEPTION") return { message: unreachable(bootstrap, error.message), exitCode: ExitCode.unreachable };
    return { message: explained(error), exitCode: ExitCode.failed };
  }
  if (error instanceof IoFailed || error instanceof DeadlineExceeded) return { message: error.message, exitCode: ExitCode.failed };
  if (error instanceof Error && error.name === "NotCapable") return { message: missingPermission(error), exitCode: ExitCode.failed };
  if (isOutputFailure(error)) return { message: `Cannot write the output: ${error.message}`, exitCode: ExitCode.failed };
  return {
    message: `This is a bug, please report it: ${error instanceof Error ? error.stack ?? error.message : String(error)}`,
    exitCode: ExitCode.internal,
  };
}

/** Returns the error message for a missing Deno permission. The message lists the `deno run` flags that Barnabas needs. */
function missingPermission(error: Error): string {
  const [cause] = error.message.split(", run again");
  return `${cause}. Run Barnabas with "deno run ${DENO_PERMISSIONS}"`;
}

/** Returns the message for an unreachable cluster. @param why the client's error message. */
export function unreachable(bootstrap: string, why: string): string {
  const reason = inPropertyTerms(why).replace(`Cannot connect to ${bootstrap}: `, "");
  return `Cannot reach a broker at "${bootstrap}": ${reason}. Set its address with --bootstrap or BARNABAS_BOOTSTRAP`;
}

/** Adapts the client's advice to the command line. The client names an option, and then its property: `"ssl.ca" (ssl.truststore.location)`. */
export function inPropertyTerms(message: string): string {
  return message.replace(/"(?:ssl|sasl)[\w.]*"(?: and "[\w.]+")? \(((?:ssl|security)\.[^)]+)\)/, "$1 in --command-config FILE");
}

/**
 * Returns the code of a failed `fetch`, for example `ECONNREFUSED`, or the message if there is no code. Node.js stores the code in `cause`.
 */
export function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  for (const each of [error, error.cause]) {
    if (each instanceof Error && "code" in each && typeof each.code === "string") return each.code;
  }
  return error.message.replace(/\.$/, "");
}

/** Returns whether the error means that output could not be written, for example because the disk is full. */
function isOutputFailure(error: unknown): error is Error {
  if (!(error instanceof Error)) return false;
  const { code, syscall } = error as { readonly code?: unknown; readonly syscall?: unknown };
  return typeof code === "string" && syscall === "write";
}

/** Returns whether the error means that the reader has closed the pipe, as `| head` does. */
export function isBrokenPipe(error: unknown): boolean {
  return error instanceof Error && (error as { readonly code?: unknown }).code === "EPIPE";
}
