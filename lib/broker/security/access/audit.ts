/** The audit log: one line for each change and each denial, in the log category `audit`. Never pass secrets to it. */
import { logOf, type Properties } from "../../../telemetry/mod.ts";
import type { Caller } from "../../call.ts";

const log = logOf("audit");

/**
 * Logs a change that a caller has requested.
 * @param action Kafka API or HTTP operation, for example `CreateTopics`.
 * @param details the resource, and the error if the change failed.
 */
export function auditChange({ principal, remote }: Caller, action: string, details: Properties): void {
  log("info", "Change", { principal, host: remote.host, action, ...details });
}

/** Logs a failed login or a missing permission. */
export function auditDenial({ principal, remote }: Caller, event: "Denied" | "Would deny" | "Login failed", details: Properties): void {
  log("warn", event, { principal, host: remote.host, ...details });
}
