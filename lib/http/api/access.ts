/** Access rules of the HTTP operations. Each operation has the rule of the Kafka API that does the same. */
import type { Authorizer, Caller } from "../../broker/mod.ts";
import { type AclOperation, CLUSTER_RESOURCE, type ResourceType } from "../../protocol/mod.ts";
import { checkPermission } from "../callers/denial.ts";

export interface Permission<Request> {
  readonly operation: AclOperation;
  readonly type: ResourceType;
  /** Returns the resources of a request. The caller needs the permission for all of them. */
  readonly namesIn: (request: Request) => readonly string[];
  /** Set if `namesIn` needs the body. All other permissions are checked before the body is read. */
  readonly isInBody?: true;
  /** Whether the same operation on the cluster is also enough. */
  readonly orOnCluster?: true;
}

/**
 * The permissions that a caller needs, or:
 * - `filtered`: the operation lists resources, and omits those that the caller may not describe.
 * - `everyone`: the operation shows nothing but the caller.
 */
export type Access<Request> = readonly [Permission<Request>, ...Permission<Request>[]] | "filtered" | "everyone";

/** Returns a function that creates permissions for the resource that a path parameter names. */
const inPath =
  <Name extends string>(type: ResourceType, parameter: Name) =>
  (operation: AclOperation): Permission<{ readonly params: Readonly<Record<Name, string>> }> => ({
    operation,
    type,
    namesIn: ({ params }) => [params[parameter]],
  });

export const onTopic = inPath("topic", "topic");
export const onGroup = inPath("group", "group");
export const onTransaction = inPath("transactional-id", "transactionalId");
export const onCluster = (operation: AclOperation): Permission<unknown> => ({
  operation,
  type: "cluster",
  namesIn: () => [CLUSTER_RESOURCE],
});

/** Checks either the permissions that depend on the body, or all others. @throws {Denied} for the first missing permission. */
export function checkAccess<Request>(
  authorizer: Authorizer,
  caller: Caller,
  access: Access<Request>,
  request: Request,
  stage: "head" | "body",
): void {
  if (typeof access === "string") return;
  for (const { operation, type, namesIn, orOnCluster, isInBody = false } of access) {
    if (isInBody !== (stage === "body") || orOnCluster && authorizer.grants(caller, operation, "cluster")) continue;
    for (const name of namesIn(request)) checkPermission(authorizer, caller, operation, type, name);
  }
}

/** Refuses a caller that lacks a permission for every resource that the body could name. @throws {Denied} */
export function checkAnyAccess<Request>(authorizer: Authorizer, caller: Caller, access: Access<Request>): void {
  if (typeof access === "string") return;
  for (const { operation, type, orOnCluster, isInBody } of access) {
    if (!isInBody || orOnCluster && authorizer.grants(caller, operation, "cluster")) continue;
    if (!authorizer.allowsAny(caller, operation, type)) checkPermission(authorizer, caller, operation, type, "*");
  }
}

/** Returns a filter for lists. It accepts the topics that the caller may know about. */
export const visibleTopic = (authorizer: Authorizer, caller: Caller) => ({ topic }: { readonly topic: string }): boolean =>
  authorizer.allowsQuietly(caller, "describe", "topic", topic);

/** Returns the sentence that documents a rule. */
export function accessText(access: Access<never>): string {
  if (access === "everyone") return "Needs no ACL.";
  if (access === "filtered") return "With ACLs, lists only what the caller may `describe`.";
  const parts = access.map(({ operation, type, orOnCluster }) => `\`${operation}\` on the ${type}${orOnCluster ? " or the cluster" : ""}`);
  return `With ACLs, needs ${parts.join(" and ")}.`;
}
