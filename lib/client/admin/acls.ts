/** Creates, lists and deletes ACLs. Any broker accepts these requests. Source: KIP-140, KIP-290. */
import {
  type Acl,
  ACL_OPERATIONS,
  type AclFilter,
  CreateAcls,
  DeleteAcls,
  DescribeAcls,
  PATTERN_TYPES,
  PERMISSIONS,
  RESOURCE_TYPES,
} from "../../protocol/mod.ts";
import type { NewAcl, Outcome } from "../admin_types.ts";
import { expectNoError } from "../errors.ts";
import { rejectOptions } from "../options.ts";
import type { AdminContext } from "./context.ts";
import { eachOutcome, noAnswer, outcomeOf } from "./outcomes.ts";

export async function createAcls(admin: AdminContext, acls: readonly NewAcl[]): Promise<readonly Outcome<void>[]> {
  const deadline = admin.deadline("create ACLs");
  const all = acls.map((acl) => ({
    resourceType: codeOf(RESOURCE_TYPES, "resourceType", acl.resourceType),
    resourceName: acl.resourceName,
    resourcePatternType: codeOf(PATTERN_TYPES, "patternType", acl.patternType ?? "literal"),
    principal: acl.principal,
    host: acl.host ?? "*",
    operation: codeOf(ACL_OPERATIONS, "operation", acl.operation),
    permissionType: codeOf(PERMISSIONS, "permission", acl.permission ?? "allow"),
  }));
  return await eachOutcome(admin.cluster, deadline, all, async (creations) => {
    const { results } = await admin.cluster.call("any", CreateAcls, { creations }, { deadline });
    return creations.map(({ principal }, at): Outcome<void> => {
      const [row, action] = [results[at], `create an ACL for "${principal}"`];
      return row === undefined ? noAnswer(action) : outcomeOf(row.errorCode, action, row.errorMessage, () => undefined);
    });
  });
}

export async function listAcls(admin: AdminContext, filter: AclFilter): Promise<readonly Acl[]> {
  const deadline = admin.deadline("list ACLs");
  const request = wireFilter(filter);
  return await admin.cluster.retry(deadline, async () => {
    const { errorCode, errorMessage, resources } = await admin.cluster.call("any", DescribeAcls, request, { deadline });
    expectNoError(errorCode, "list ACLs", errorMessage);
    return resources.flatMap((resource) => resource.acls.map((entry) => aclOf({ ...resource, ...entry })));
  });
}

export async function deleteAcls(admin: AdminContext, all: readonly AclFilter[]): Promise<readonly Outcome<readonly Acl[]>[]> {
  const deadline = admin.deadline("delete ACLs");
  return await eachOutcome(admin.cluster, deadline, all.map(wireFilter), async (filters) => {
    const { filterResults } = await admin.cluster.call("any", DeleteAcls, { filters }, { deadline });
    return filters.map((_, at): Outcome<readonly Acl[]> => {
      const row = filterResults[at];
      if (row === undefined) return noAnswer("delete ACLs");
      const { errorCode, errorMessage } = [row, ...row.matchingAcls].find(({ errorCode }) => errorCode !== 0) ?? row;
      return outcomeOf(errorCode, "delete ACLs", errorMessage, () => row.matchingAcls.map(aclOf));
    });
  });
}

function wireFilter(filter: AclFilter) {
  return {
    resourceTypeFilter: codeOf(RESOURCE_TYPES, "resourceType", filter.resourceType ?? "any"),
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: codeOf(PATTERN_TYPES, "patternType", filter.patternType ?? "any"),
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: codeOf(ACL_OPERATIONS, "operation", filter.operation ?? "any"),
    permissionType: codeOf(PERMISSIONS, "permission", filter.permission ?? "any"),
  };
}

function codeOf(names: readonly string[], field: keyof Acl, name: string): number {
  const code = names.indexOf(name);
  return code > 0 ? code : rejectOptions(`"${field}" is ${JSON.stringify(name)}, expected one of ${names.slice(2).join(", ")}`);
}

type WireAcl =
  & Pick<Acl, "resourceName" | "principal" | "host">
  & Readonly<Record<"resourceType" | "patternType" | "operation" | "permissionType", number>>;

/** Converts codes to names. A code of a newer broker becomes `unknown`. */
function aclOf(row: WireAcl): Acl {
  return {
    resourceType: RESOURCE_TYPES[row.resourceType] ?? "unknown",
    resourceName: row.resourceName,
    patternType: PATTERN_TYPES[row.patternType] ?? "unknown",
    principal: row.principal,
    host: row.host,
    operation: ACL_OPERATIONS[row.operation] ?? "unknown",
    permission: PERMISSIONS[row.permissionType] ?? "unknown",
  } as Acl;
}
