/** Kafka's access control entries, their codes on the wire, and filters. Source: KIP-140, KIP-290. */
import { isInSubnet, parseSubnet } from "../base/mod.ts";

/** In these lists, the index of a name is its code on the wire and on disk. */
export const RESOURCE_TYPES = ["unknown", "any", "topic", "group", "cluster", "transactional-id", "delegation-token", "user"] as const;
export const PATTERN_TYPES = ["unknown", "any", "match", "literal", "prefixed"] as const;
export const PERMISSIONS = ["unknown", "any", "deny", "allow"] as const;
export const ACL_OPERATIONS = [
  "unknown",
  "any",
  "all",
  "read",
  "write",
  "create",
  "delete",
  "alter",
  "describe",
  "cluster-action",
  "describe-configs",
  "alter-configs",
  "idempotent-write",
  "create-tokens",
  "describe-tokens",
  "two-phase-commit",
] as const;

/** The names of a list without those that only filters may use. */
type Concrete<Names extends readonly string[]> = Exclude<Names[number], "unknown" | "any" | "match">;
export type ResourceType = Concrete<typeof RESOURCE_TYPES>;
export type PatternType = Concrete<typeof PATTERN_TYPES>;
export type Permission = Concrete<typeof PERMISSIONS>;
export type AclOperation = Concrete<typeof ACL_OPERATIONS>;

/** The only name of the resource type `cluster`. */
export const CLUSTER_RESOURCE = "kafka-cluster";
/** As a literal resource name or as a host, matches all. */
export const WILDCARD = "*";
export const ALL_USERS = "User:*";
/** Start of the principal that stands for a group of an identity provider. */
export const GROUP_PREFIX = "Group:";

export interface Acl {
  readonly resourceType: ResourceType;
  readonly resourceName: string;
  readonly patternType: PatternType;
  /** For example `User:alice`, `User:*` or `Group:sales`. */
  readonly principal: string;
  /** An IP address, a subnet such as `10.0.0.0/8`, or `*`. */
  readonly host: string;
  readonly operation: AclOperation;
  readonly permission: Permission;
}

/** Selects ACLs. An absent field matches all. The pattern type `match` selects all patterns that apply to `resourceName`. */
export type AclFilter = Partial<Omit<Acl, "patternType">> & { readonly patternType?: PatternType | "match" };

export function matchesFilter(acl: Acl, filter: AclFilter): boolean {
  const isEqual = (field: keyof Acl) => filter[field] === undefined || filter[field] === acl[field];
  if (!(["resourceType", "principal", "operation", "permission"] as const).every(isEqual)) return false;
  if (!isEqual("host") && !(isInSubnet(acl.host, filter.host!) && isInSubnet(filter.host!, acl.host))) return false;
  if (filter.patternType !== "match") return isEqual("patternType") && isEqual("resourceName");
  if (filter.resourceName === undefined) return true;
  if (acl.patternType === "prefixed") return filter.resourceName.startsWith(acl.resourceName);
  return acl.resourceName === WILDCARD || acl.resourceName === filter.resourceName;
}

/** Returns why an ACL from a user cannot be stored, or null. */
export function aclProblem(acl: Readonly<Record<keyof Acl, string>>): string | null {
  const invalid = (why: string) => `Cannot create the ACL: ${why}`;
  const names = { resourceType: RESOURCE_TYPES, patternType: PATTERN_TYPES, operation: ACL_OPERATIONS, permission: PERMISSIONS };
  for (const field of Object.keys(names) as (keyof typeof names)[]) {
    const accepted: readonly string[] = names[field].filter((name) => !["unknown", "any", "match"].includes(name));
    if (!accepted.includes(acl[field])) return invalid(`its ${field} is "${acl[field]}". Use one of ${accepted.join(", ")}`);
  }
  if (!acl.resourceName) return invalid('the resource name is empty. Use "*" for all resources');
  if (acl.resourceType === "cluster" && acl.resourceName !== CLUSTER_RESOURCE) {
    return invalid(`the name of the cluster resource must be "${CLUSTER_RESOURCE}"`);
  }
  if (!isAclHost(acl.host)) return invalid(`the host "${acl.host}" would never match. Use ${ACL_HOST_FORMS}`);
  return /:/.test(acl.principal) ? null : invalid(`the principal must have a type, as in "User:${acl.principal}"`);
}

export const ACL_HOST_FORMS = 'the IP address of a client, a subnet such as 10.0.0.0/8, or "*" for all';

/** Returns whether the host of an ACL applies to any client. Names are never resolved, and no client has the address 0.0.0.0 or `::`. */
export function isAclHost(host: string): boolean {
  const subnet = parseSubnet(host);
  return host === WILDCARD || (subnet !== null && subnet.bits !== "0".repeat(subnet.family === 4 ? 32 : 128));
}

/** Returns whether the host of an ACL applies to a client. An older version may have stored a host that is only equal as text. */
export const matchesHost = ({ host }: Acl, address: string): boolean => host === WILDCARD || host === address || isInSubnet(address, host);
