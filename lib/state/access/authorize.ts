/** Decides whether a principal may perform an operation, with the rules of Kafka's StandardAuthorizer (KIP-801). */
import { type Acl, type AclOperation, ALL_USERS, matchesHost, type ResourceType, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import type { AccessImage } from "./types.ts";

export interface AccessRules {
  readonly superUsers: ReadonlySet<string>;
  /** Whether everyone may use a resource that has no ACL at all. */
  readonly allowsWithoutAcls: boolean;
}

export interface AccessRequest {
  readonly principal: string;
  /** Further principals of the client, such as `Group:sales`. */
  readonly groups?: readonly string[];
  /** IP address of the client. */
  readonly host: string;
  readonly operation: AclOperation;
  readonly resourceType: ResourceType;
  readonly resourceName: string;
}

export type AccessDecision =
  | { readonly isAllowed: true; readonly reason: "super-user" }
  /** `no-acls`: the resource has no ACL at all. `no-match`: it has ACLs, but none for this request. */
  | { readonly isAllowed: boolean; readonly reason: "no-acls" | "no-match" }
  | { readonly isAllowed: boolean; readonly reason: "acl"; readonly acl: Acl };

/** Operations whose permission includes the permission for the key. A denial includes no other operation. */
const IMPLIED_BY: Readonly<Partial<Record<AclOperation, readonly AclOperation[]>>> = {
  "describe": ["read", "write", "delete", "alter"],
  "describe-configs": ["alter-configs"],
};

export function authorize(image: AccessImage, rules: AccessRules, request: AccessRequest): AccessDecision {
  const isSuperUser = rules.superUsers.has(request.principal) || request.groups?.some((group) => rules.superUsers.has(group));
  if (isSuperUser) return { isAllowed: true, reason: "super-user" };
  const acls = image.aclsOf(request.resourceType, request.resourceName);
  if (acls.length === 0) return { isAllowed: rules.allowsWithoutAcls, reason: "no-acls" };
  const matching = acls.filter((acl) => appliesTo(acl, request) && !reachesSchemas(acl, request));
  const acl = matching.find(({ permission }) => permission === "deny") ?? matching[0];
  return acl === undefined ? { isAllowed: false, reason: "no-match" } : { isAllowed: acl.permission === "allow", reason: "acl", acl };
}

/** Returns whether a principal may perform an operation on at least one resource of a type (KIP-679). */
export function authorizeAny(image: AccessImage, rules: AccessRules, request: Omit<AccessRequest, "resourceName">): boolean {
  // No topic has the empty name, so it stands for all names that only wildcards match.
  if (authorize(image, rules, { ...request, resourceName: "" }).isAllowed) return true;
  for (const acl of image.acls()) {
    if (acl.resourceType !== request.resourceType || acl.permission !== "allow" || !appliesTo(acl, request)) continue;
    // A prefix also matches longer names, which a literal denial of the prefix itself does not cover.
    const resourceName = acl.patternType === "prefixed" ? `${acl.resourceName}\0` : acl.resourceName;
    if (authorize(image, rules, { ...request, resourceName }).isAllowed) return true;
  }
  return false;
}

function appliesTo(acl: Acl, { principal, groups, host, operation }: Omit<AccessRequest, "resourceName">): boolean {
  if (acl.principal !== principal && acl.principal !== ALL_USERS && !groups?.includes(acl.principal)) return false;
  if (!matchesHost(acl, host)) return false;
  if (acl.operation === operation || acl.operation === "all") return true;
  return acl.permission === "allow" && IMPLIED_BY[operation]?.includes(acl.operation) === true;
}

/**
 * Returns whether an ACL would let a producer for many topics write to `_schemas`. It could then delete schemas and change the settings of
 * the registry, which need other permissions.
 */
function reachesSchemas(acl: Acl, { resourceType, resourceName, operation }: AccessRequest): boolean {
  return resourceType === "topic" && resourceName === SCHEMAS_TOPIC && operation === "write" &&
    acl.permission === "allow" && acl.operation === "write" && acl.resourceName !== SCHEMAS_TOPIC;
}
