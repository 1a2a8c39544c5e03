/** The fields of an ACL, and its description in words. */
import type * as Responses from "../../lib/admin/v1/responses.ts";

export type Acl = Responses.Acl;

export const CLUSTER_NAME = "kafka-cluster";

export const RESOURCE_TYPES = [["topic", "Topic"], ["group", "Group"], ["transactional-id", "Transactional id"], [
  "cluster",
  "Cluster",
]] as const;
export type AclResourceType = (typeof RESOURCE_TYPES)[number][0];

/** The operations that have a meaning for each type of resource. */
export const OPERATIONS: Readonly<Record<AclResourceType, readonly Acl["operation"][]>> = {
  "topic": ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs"],
  "group": ["read", "delete", "describe", "describe-configs", "alter-configs"],
  "transactional-id": ["write", "describe"],
  "cluster": ["describe", "alter", "create", "delete", "describe-configs", "alter-configs", "cluster-action", "idempotent-write"],
};

/** Returns the principal for a text that may lack `User:`. */
export const principalOf = (text: string): string => /^[A-Za-z]+:/.test(text) ? text : `User:${text}`;

export function resourceText(
  { resourceType, resourceName, patternType }: Pick<Acl, "resourceType" | "resourceName" | "patternType">,
): string {
  const type = resourceType.replaceAll("-", " ");
  if (resourceType === "cluster") return "the cluster";
  if (patternType === "prefixed") return `${type}s that start with "${resourceName}"`;
  return resourceName === "*" ? `all ${type}s` : `${type} "${resourceName}"`;
}

export function aclText(acl: Acl): string {
  const { permission, principal, operation, host } = acl;
  const what = operation === "all" ? "all operations" : `"${operation}"`;
  return `${permission === "allow" ? "Allow" : "Deny"} ${principal} ${what} on ${resourceText(acl)}${host === "*" ? "" : ` from ${host}`}`;
}
