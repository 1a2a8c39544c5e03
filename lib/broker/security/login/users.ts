/** Creates the metadata records of users: from a password, and for the first user of a cluster. */
import type { BrokerSettings } from "../../../config/mod.ts";
import type { Controller } from "../../../controller/types.ts";
import type { Deadline, Io } from "../../../io/mod.ts";
import {
  saltPassword,
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  SCRAM_RANDOM_BYTES,
  scramCredentialOf,
  type ScramMechanism,
} from "../../../protocol/mod.ts";
import type { AccessRecord } from "../../../state/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { auditChange } from "../access/audit.ts";
import { NODE_CALLER } from "../../call.ts";

const log = logOf("broker");

/** Longer names and passwords never log in with PLAIN or HTTP, because checks wait in a queue. */
export const USER_NAME_LENGTH_MAX = 1_024;
export const PASSWORD_LENGTH_MAX = 1_024;

/** Returns the changes for `Controller.changeAccess` that give a user this password. Blocks for a few milliseconds. */
export function passwordChanges(
  io: Io,
  user: string,
  password: string,
  mechanisms: readonly ScramMechanism[] = SCRAM_MECHANISMS,
  iterations: number = SCRAM_ITERATIONS_MIN,
): AccessRecord[] {
  return mechanisms.map((mechanism) => {
    const salt = io.random("scram-salt").bytes(SCRAM_RANDOM_BYTES);
    const credential = scramCredentialOf(mechanism, saltPassword(mechanism, password, salt, iterations), salt, iterations);
    return { type: "credentialChanged", user, mechanism, credential };
  });
}

/**
 * Creates the user of the `bootstrap.user.*` settings, unless the cluster has had a first user. All nodes try this, and the controller
 * accepts only the first attempt.
 */
export async function createFirstUser(io: Io, controller: Controller, settings: BrokerSettings, deadline: Deadline): Promise<void> {
  const { bootstrapUserName: user, bootstrapUserPassword: password, bootstrapUserReset: isReset } = settings;
  const { hasFirstUser, users } = controller.image.access;
  if (password === "" || (hasFirstUser && !isReset)) return;
  // Only a reset replaces the password of a user that was created in another way.
  const credentials = users.has(user) && !isReset ? [] : passwordChanges(io, user, password);
  const row = await controller.changeAccess(hasFirstUser ? credentials : [...credentials, { type: "firstUserCreated" }], deadline);
  // For example, a node with an older version prevents the change. That node must be able to restart into a running cluster.
  if (!row.ok) return log("error", "Cannot create the first user. The next start of any node tries again", { cause: row.message });
  auditChange(NODE_CALLER, isReset ? "ResetFirstUser" : "CreateFirstUser", { user });
  if (isReset) log("warn", 'Set the password of the first user. Remove "bootstrap.user.reset" before the next start', { user });
}
