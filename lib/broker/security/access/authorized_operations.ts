/** Bit sets of the operations that a client may perform (KIP-430). The position of a bit is the operation's code. */
import { ACL_OPERATIONS, type AclOperation, CLUSTER_RESOURCE } from "../../../protocol/mod.ts";
import { type Asking, maySee } from "./rules.ts";

/** Value in the response if the client did not request the authorized operations. */
export const NOT_REQUESTED = -2147483648;

const SUPPORTED: Readonly<Record<"topic" | "group" | "cluster", readonly AclOperation[]>> = {
  topic: ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs"],
  group: ["read", "delete", "describe", "describe-configs", "alter-configs"],
  cluster: ["create", "alter", "describe", "cluster-action", "describe-configs", "alter-configs", "idempotent-write"],
};

export function authorizedOperations({ services, connection }: Asking, type: keyof typeof SUPPORTED, name: string): number {
  const allowed = SUPPORTED[type].filter((operation) => services.authorizer.allowsQuietly(connection, operation, type, name));
  return allowed.reduce((bits, operation) => bits | 1 << ACL_OPERATIONS.indexOf(operation), 0);
}

/** As in Kafka, a client that may not describe the cluster gets an empty set. */
export const clusterOperations = (context: Asking): number =>
  maySee(context, "cluster", CLUSTER_RESOURCE) ? authorizedOperations(context, "cluster", CLUSTER_RESOURCE) : 0;
