/** Operations on ACLs: list, create, delete, and explain a decision. */
import { z } from "@hono/zod-openapi";
import type { Services } from "../../../broker/mod.ts";
import {
  type Acl as StoredAcl,
  ACL_HOST_FORMS,
  ACL_OPERATIONS,
  type AclFilter,
  CLUSTER_RESOURCE,
  GROUP_PREFIX,
  isAclHost,
  matchesFilter,
  RESOURCE_TYPES,
  WILDCARD,
} from "../../../protocol/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { counted } from "../../../base/mod.ts";
import { type Api, field, flag, nextCursor, onCluster, orNull, pageByText, pageQuery, Refused, someOf } from "../../../http/api/mod.ts";
import { changeAccess, requireCurrentMetadata } from "./change_access.ts";

const tag = "security";
const ACLS_AT_ONCE_MAX = 1_000;

const name = z.string().min(1).max(1_024);
const fields = {
  principal: name.regex(/^[A-Za-z]+:.+$/, "a principal such as User:alice").openapi({
    description: "`User:NAME`, or `Group:NAME` for a group of the identity provider. In an ACL, `User:*` means all users",
    example: "User:alice",
  }),
  host: name.openapi({
    description: "IP address of the client. In an ACL also a subnet such as `10.0.0.0/8`, or `*` for all",
    example: "*",
  }),
  operation: z.enum(ACL_OPERATIONS).exclude(["unknown", "any"]).openapi({ description: "Kafka's operation", example: "read" }),
  resourceType: z.enum(RESOURCE_TYPES).exclude(["unknown", "any"]).openapi({ description: "Type of the resource", example: "topic" }),
  resourceName: name.openapi({
    description: `Name of the resource; \`${CLUSTER_RESOURCE}\` for the cluster. In an ACL, \`*\` means all names`,
    example: "orders",
  }),
  patternType: z.enum(["literal", "prefixed"]).openapi({ description: "Whether `resourceName` is a name or a prefix", example: "literal" }),
  permission: z.enum(["allow", "deny"]).openapi({ description: "`deny` wins over `allow`", example: "allow" }),
};

export const Acl = z.object(fields).openapi("Acl");
const NewAcl = z.strictObject({
  ...fields,
  host: fields.host.refine(isAclHost, ACL_HOST_FORMS).default(WILDCARD),
  patternType: fields.patternType.default("literal"),
  permission: fields.permission.default("allow"),
}).refine(({ resourceType, resourceName }) => resourceType !== "cluster" || resourceName === CLUSTER_RESOURCE, {
  path: ["resourceName"],
  message: `"${CLUSTER_RESOURCE}" for the cluster`,
}).openapi("NewAcl");
export const Acls = z.object({ acls: field(z.array(Acl), "The ACLs", []) }).openapi("Acls");
export const AclPage = z.object({
  acls: field(z.array(Acl), "Ordered by resource and principal", []),
  notes: field(z.record(z.string(), z.string()), "For each principal that may belong to no client, the reason", {}),
  nextCursor,
}).openapi("AclPage");

export const Decision = z.object({
  isAllowed: flag("Whether the ACLs allow the operation"),
  reason: field(
    z.enum(["super-user", "acl", "no-match", "no-acls"]),
    "`no-match`: the resource has ACLs, but none applies. `no-acls`: it has none, so `allow.everyone.if.no.acl.found` decides",
    "acl",
  ),
  acl: orNull(Acl, "The ACL that decides; null for the other reasons"),
  isEnforced: flag("False if ACLs are off or denials are only logged. The operation is then possible in any case"),
  note: field(z.string().nullable(), "Why the principal or the groups may belong to no client", null),
}).openapi("AclDecision");

const filter = {
  ...z.object(fields).partial().shape,
  patternType: z.enum(["literal", "prefixed", "match"]).optional().openapi({
    description: "`match` selects all ACLs that apply to `resourceName`, including prefixes and wildcards",
    example: "match",
  }),
};

export function aclRoutes(api: Api, services: Services): void {
  listAclsRoute(api, services);
  changeAclsRoutes(api, services);
  checkAclsRoute(api, services);
}

function listAclsRoute(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/acls",
    id: "listAcls",
    tag,
    summary: "List ACLs",
    description: "ACLs whose fields equal the given parameters.",
    query: { ...filter, ...pageQuery },
    access: [onCluster("describe")],
    answer: AclPage,
    answers: { 200: "A page of ACLs" },
  }, ({ query: { limit, cursor, ...wanted } }) => {
    const { rows, nextCursor } = pageByText(matching(services, wanted as AclFilter), sortKey, { limit, cursor });
    const notes = rows.map(({ principal }) => [principal, services.logins.noteAbout(principal)]).filter(([, note]) => note !== null);
    return { status: 200, body: { acls: rows, notes: Object.fromEntries(notes), nextCursor } };
  });
}

function changeAclsRoutes(api: Api, services: Services): void {
  api.add({
    method: "post",
    path: "/v1/acls",
    id: "createAcls",
    tag,
    summary: "Create ACLs",
    description: "Creates all ACLs or none. Existing ones are no error. They have an effect only if `authorizer.class.name` is set.",
    body: z.strictObject({
      acls: field(z.array(NewAcl).min(1).max(ACLS_AT_ONCE_MAX), "ACLs to create", [
        { principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "orders" },
      ]),
    }).openapi("CreateAcls"),
    access: [onCluster("alter")],
    audited: ({ body: { acls } }) => ({ acls }),
    answer: Acls,
    answers: { 200: "The ACLs exist" },
    problems: [507],
  }, async ({ body: { acls }, deadline }) => {
    await changeAccess(services, acls.map((acl) => ({ type: "aclChanged", acl, isPresent: true })), deadline);
    return { status: 200, body: { acls } };
  });

  api.add({
    method: "delete",
    path: "/v1/acls",
    id: "deleteAcls",
    tag,
    summary: "Delete ACLs",
    description: "Deletes the ACLs that a list with the same parameters shows. Needs `principal` or `resourceName`.",
    query: filter,
    access: [onCluster("alter")],
    loses: async ({ query, deadline }) => lossOfAcls(await aclsToDelete(services, query as AclFilter, deadline)),
    answer: Acls,
    answers: { 200: "The deleted ACLs" },
    problems: [507],
  }, async ({ query, deadline }) => {
    const acls = await aclsToDelete(services, query as AclFilter, deadline);
    await changeAccess(services, acls.map((acl) => ({ type: "aclChanged", acl, isPresent: false })), deadline);
    return { status: 200, body: { acls } };
  });
}

async function aclsToDelete(services: Services, query: AclFilter, deadline: Deadline) {
  if (query.principal === undefined && query.resourceName === undefined) {
    throw new Refused("INVALID_REQUEST", 'Cannot delete the ACLs of all principals and resources: give "principal" or "resourceName"');
  }
  await requireCurrentMetadata(services, deadline);
  return matching(services, query);
}

function lossOfAcls(acls: readonly z.output<typeof Acl>[]): string | null {
  if (acls.length === 0) return null;
  const texts = acls.map(({ permission, principal, operation, resourceType, resourceName, patternType }) =>
    `${permission} ${principal} to ${operation} ${resourceType} "${resourceName}${patternType === "prefixed" ? "*" : ""}"`
  );
  return `Deletes ${counted(acls.length, "ACL")}: ${someOf(texts, "; ")}.`;
}

function checkAclsRoute(api: Api, { authorizer, logins, settings }: Services): void {
  const { principal, host, operation, resourceType, resourceName } = fields;
  api.add({
    method: "get",
    path: "/v1/acls/check",
    id: "checkAcls",
    tag,
    summary: "Explain a decision",
    description: "Whether the ACLs allow a principal an operation, and why. Without `host`, only ACLs for all hosts apply. " +
      `The default of \`resourceName\` is \`${CLUSTER_RESOURCE}\`.`,
    query: {
      principal,
      groups: field(z.string().optional(), "The groups in the user's token, separated by semicolons. Default: none", "sales;support"),
      host: host.refine(isAclHost, "an IP address").optional(),
      operation,
      resourceType,
      resourceName: resourceName.optional(),
    },
    access: [onCluster("describe")],
    answer: Decision,
    answers: { 200: "The decision, also if it is a denial" },
  }, ({ query: { host = WILDCARD, resourceName = CLUSTER_RESOURCE, ...request } }) => {
    const groups = groupPrincipals(request.groups ?? "");
    // A user with groups comes from a token, and needs no password.
    const note = logins.noteAbout(groups[0] ?? request.principal);
    const decision = authorizer.decide({ ...request, groups, host, resourceName });
    return { status: 200, body: { acl: null, ...decision, note, isEnforced: authorizer.isOn && !settings.authorizerLogOnly } };
  });
}

/** Commas cannot separate the names, because those from LDAP contain commas. */
const groupPrincipals = (names: string): string[] =>
  names.split(";").map((name) => name.trim()).filter(Boolean).map((name) => name.startsWith(GROUP_PREFIX) ? name : GROUP_PREFIX + name);

const matching = ({ controller }: Services, wanted: AclFilter): StoredAcl[] =>
  [...controller.image.access.acls()].filter((acl) => matchesFilter(acl, wanted));

const sortKey = ({ resourceType, resourceName, patternType, principal, host, operation, permission }: StoredAcl): string =>
  JSON.stringify([resourceType, resourceName, patternType, principal, host, operation, permission]);
