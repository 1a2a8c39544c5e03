/** `barnabas acl`: lists, adds and removes ACLs, and explains a decision of the authorizer. */
import { type Acl, ACL_OPERATIONS, type AclFilter, type AclOperation, CLUSTER_RESOURCE, WILDCARD } from "../../protocol/mod.ts";
import type { Responses } from "../../admin/mod.ts";
import { HttpApi, openApi, URL_FLAG } from "../http/api.ts";
import { confirm, listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command, type CommandGroup } from "../framework/declare.ts";
import { CheckFailed, CommandFailed, UsageError } from "../framework/exit.ts";
import { valueOf } from "../framework/outcomes.ts";
import { visible } from "../framework/output.ts";
import { counted } from "../../base/mod.ts";

type Pattern = Pick<Acl, "resourceType" | "resourceName" | "patternType">;

const OPERATIONS = ACL_OPERATIONS.filter((name) => name !== "unknown" && name !== "any");
const RESOURCE_FORM = "topic/NAME, group/NAME, transactional-id/NAME or cluster";
const ACL_FIELDS = "principal, permission, operation, resourceType, resourceName, patternType, host";
const USER = { label: "USER", help: 'a user name, a principal such as User:CN=app or Group:sales, or "*" for all users' } as const;
const RESOURCES = { label: "RESOURCE", help: `${RESOURCE_FORM}; a NAME that ends with "*" is a prefix`, many: true } as const;

/** The operations that Kafka's `kafka-acls` chooses for its flags of the same names. */
const ROLES: Readonly<Record<"producer" | "consumer", Partial<Record<Acl["resourceType"], readonly AclOperation[]>>>> = {
  producer: { "topic": ["write", "describe", "create"], "transactional-id": ["write", "describe"], "cluster": ["idempotent-write"] },
  consumer: { "topic": ["read", "describe"], "group": ["read"] },
};

const OPERATION_FLAGS = {
  "operation": { type: "list", short: "o", value: "NAME", choices: OPERATIONS, help: "an operation" },
  "producer": { type: "boolean", help: "write, describe and create for topics; write and describe for transactional ids" },
  "consumer": { type: "boolean", help: "read and describe for topics; read for groups" },
} as const;

const list = command({
  name: "list",
  summary: "list ACLs",
  connects: true,
  json: `an array of ${ACL_FIELDS}`,
  flags: { "user": { type: "string", value: "USER", help: "only ACLs that name this user" } },
  arguments: { resource: { label: "RESOURCE", help: `only ACLs that apply to it: ${RESOURCE_FORM}`, optional: true } },
  examples: [
    { command: "barnabas acl list --user alice", does: "the ACLs of one user" },
    { command: "barnabas acl list topic/orders", does: "the ACLs of a topic, including prefixes and wildcards" },
  ],
  async run(context, { flags, args }) {
    const filter: AclFilter = {
      ...(flags.user !== null && { principal: principalOf(flags.user) }),
      ...(args.resource !== null && { ...parsePattern(args.resource), patternType: "match" }),
    };
    const acls = await (await context.clients.admin()).listAcls(filter);
    await print(context, acls);
    if (acls.length === 0 && !context.out.isJson) context.out.note("No ACLs found");
  },
});

const add = command({
  name: "add",
  summary: "allow or deny operations to a user",
  connects: true,
  json: `an array of ${ACL_FIELDS}`,
  flags: {
    ...OPERATION_FLAGS,
    "deny": { type: "boolean", help: "deny the operations, even if another ACL allows them" },
    "host": {
      type: "string",
      value: "IP",
      default: WILDCARD,
      help: "only for clients with this address, or in this subnet, such as 10.0.0.0/8",
    },
  },
  arguments: { user: USER, resources: RESOURCES },
  examples: [
    { command: "barnabas acl add alice topic/orders group/billing --consumer", does: "read one topic, in one group" },
    { command: "barnabas acl add shop 'topic/shop-*' --producer", does: "write to all topics with a prefix" },
    { command: "barnabas acl add Group:sales topic/orders --operation read", does: "for all users whose token has this group" },
    { command: "barnabas acl add '*' topic/salaries --operation read --deny", does: "only super users may read this topic" },
  ],
  async run(context, { flags, args }) {
    const entry = { principal: principalOf(args.user), host: flags.host, permission: flags.deny ? "deny" : "allow" } as const;
    if (/^\w+:$/.test(entry.principal)) throw new UsageError(`"${entry.principal}" has no name: write User:NAME or Group:NAME`);
    const acls = args.resources.map(parsePattern).flatMap((pattern) => {
      const operations = operationsOf(pattern, flags);
      if (operations === null) throw new UsageError("Choose the operations with --operation, --producer or --consumer");
      return operations.map((operation) => ({ ...pattern, ...entry, operation }));
    });
    const outcomes = await (await context.clients.admin()).createAcls(acls);
    await print(context, acls.filter((_, at) => outcomes[at]!.ok));
    outcomes.forEach(valueOf);
    context.out.note(`Added ${counted(acls.length, "ACL")}`);
    const note = await noteAbout(context, entry.principal);
    if (note) context.out.note(visible(note));
    if (flags.consumer && !flags.deny && !acls.some(({ resourceType }) => resourceType === "group")) {
      context.out.note("A consumer in a group also needs an ACL for group/NAME");
    }
  },
});

const remove = command({
  name: "remove",
  summary: "remove ACLs of a user",
  details: "Without a RESOURCE, removes the ACLs of all resources. Without flags for operations, removes those of all operations.",
  connects: true,
  isDestructive: true,
  json: `an array of ${ACL_FIELDS}`,
  flags: {
    ...OPERATION_FLAGS,
    "deny": { type: "boolean", help: "remove ACLs that deny, instead of those that allow" },
    "host": { type: "string", value: "IP", help: "only ACLs for this address" },
  },
  arguments: { user: USER, resources: { ...RESOURCES, optional: true } },
  examples: [
    { command: "barnabas acl remove alice topic/orders --operation read", does: "one ACL" },
    { command: "barnabas acl remove alice --yes", does: "all ACLs that allow something to this user" },
  ],
  async run(context, { flags, args }) {
    const entry: AclFilter = {
      principal: principalOf(args.user),
      permission: flags.deny ? "deny" : "allow",
      ...(flags.host !== null && { host: flags.host }),
    };
    const filters = (args.resources.length === 0 ? [{}] : args.resources.map(parsePattern)).flatMap((pattern) =>
      operationsOf(pattern, flags)?.map((operation) => ({ ...pattern, ...entry, operation })) ?? [{ ...pattern, ...entry }]
    );
    const admin = await context.clients.admin();
    const found = (await Promise.all(filters.map((filter) => admin.listAcls(filter)))).flat();
    if (found.length === 0) throw new CommandFailed(`No such ACL: "barnabas acl list --user ${args.user}" lists the existing ones`);
    const rules = found.map((acl) => `${acl.permission} ${acl.operation} on ${patternText(acl)}`);
    await confirm(context, `Remove from ${entry.principal} ${listed("ACL", rules)}`);
    const outcomes = await admin.deleteAcls(found);
    await print(context, found.filter((_, at) => outcomes[at]!.ok));
    outcomes.forEach(valueOf);
    context.out.note(`Removed ${counted(found.length, "ACL")}`);
  },
});

const check = command({
  name: "check",
  summary: "explain whether a user may perform an operation",
  details: "Works only with Barnabas. The exit code is 0 if the operation is allowed, and 1 if not.",
  connects: true,
  json: "isAllowed, reason, acl (the ACL that decides), isEnforced, note",
  flags: {
    "host": { type: "string", value: "IP", help: "address of the user's client, for ACLs that name a host" },
    "member-of": { type: "string", value: "GROUPS", help: "the groups in the user's token, separated by semicolons" },
    "url": URL_FLAG,
  },
  arguments: {
    user: { label: "USER", help: "a user name, or a principal such as User:CN=app or Group:sales" },
    operation: { label: "OPERATION", help: "for example read, write or describe", completes: OPERATIONS },
    resource: { label: "RESOURCE", help: RESOURCE_FORM },
  },
  examples: [{ command: "barnabas acl check alice read topic/orders", does: "show the ACL that decides, or the one that is missing" }],
  async run(context, { flags, args }) {
    const operation = OPERATIONS.find((name) => name === args.operation.toLowerCase());
    if (operation === undefined) throw new UsageError(`Invalid operation "${args.operation}": accepted are ${OPERATIONS.join(", ")}`);
    const { resourceType, resourceName, patternType } = parsePattern(args.resource);
    if (patternType === "prefixed") throw new UsageError(`Invalid resource "${args.resource}": write a full name, not a prefix`);
    const query = new URLSearchParams({ principal: principalOf(args.user), operation, resourceType, resourceName });
    if (flags.host !== null) query.set("host", flags.host);
    if (flags["member-of"] !== null) query.set("groups", flags["member-of"]);
    const api = await openApi(context, flags);
    const decision = await api.json<Responses.Decision>(`/v1/acls/check?${query}`, "isAllowed");
    await context.out.result(decision, () => `${decision.isAllowed ? "Allowed" : "Denied"}: ${visible(reasonOf(decision))}\n`);
    if (decision.note) context.out.note(visible(decision.note));
    if (!decision.isEnforced) context.out.note("The broker does not enforce ACLs: it has no authorizer, or only logs denials");
    if (!decision.isAllowed && decision.acl === null) {
      const words = [args.user, args.resource].map((word) => /^[\w./:=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
      context.out.note(`To allow it: barnabas acl add ${words.join(" ")} --operation ${operation}`);
    }
    if (!decision.isAllowed) throw new CheckFailed();
  },
});

export const aclGroup: CommandGroup = { name: "acl", summary: "list, add, remove and check ACLs", commands: [list, add, remove, check] };

/** Returns why the ACLs of a principal may apply to no client. Null also if the cluster has no HTTP API, such as Apache Kafka. */
async function noteAbout(context: Context, principal: string): Promise<string | null> {
  const query = new URLSearchParams({ principal, operation: "describe", resourceType: "cluster" });
  try {
    return (await new HttpApi(context, null).json<Responses.Decision>(`/v1/acls/check?${query}`, "isAllowed")).note;
  } catch (error) {
    if (error instanceof CommandFailed) return null;
    throw error;
  }
}

function reasonOf({ isAllowed, reason, acl }: Responses.Decision): string {
  if (acl !== null) {
    const from = acl.host === WILDCARD ? "" : ` from ${acl.host}`;
    return `an ACL ${isAllowed ? "allows" : "denies"} "${acl.operation}" on ${patternText(acl)} to ${acl.principal}${from}`;
  }
  if (reason === "super-user") return 'the user or one of its groups is in "super.users"';
  if (reason === "no-match") return "the resource has ACLs, but none allows this operation to this user";
  return `the resource has no ACLs, and "allow.everyone.if.no.acl.found" is ${isAllowed}`;
}

const principalOf = (user: string): string => /^(?:User|Group):/.test(user) ? user : `User:${user}`;

function parsePattern(text: string): Pattern {
  if (text === "cluster") return { resourceType: "cluster", resourceName: CLUSTER_RESOURCE, patternType: "literal" };
  const [, type, name] = /^(topic|group|transactional-id|delegation-token|user)\/(.+)$/s.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`Invalid resource "${text}": write ${RESOURCE_FORM}`);
  const resourceType = type as Acl["resourceType"];
  return name !== WILDCARD && name.endsWith("*")
    ? { resourceType, resourceName: name.slice(0, -1), patternType: "prefixed" }
    : { resourceType, resourceName: name, patternType: "literal" };
}

function patternText({ resourceType, resourceName, patternType }: Pattern): string {
  return resourceType === "cluster" ? resourceType : `${resourceType}/${resourceName}${patternType === "prefixed" ? "*" : ""}`;
}

/** Returns the operations that the flags choose for a resource, or null if there are no such flags. */
function operationsOf(
  { resourceType }: Partial<Pattern>,
  flags: { readonly operation: readonly string[]; readonly producer: boolean; readonly consumer: boolean },
): readonly AclOperation[] | null {
  const roles = (["producer", "consumer"] as const).filter((role) => flags[role]);
  const ofRoles = roles.flatMap((role) => (resourceType && ROLES[role][resourceType]) ?? []);
  if (roles.length > 0 && ofRoles.length === 0) {
    throw new UsageError(`Flag "--${roles[0]}" needs resources of these types: ${Object.keys(ROLES[roles[0]!]).join(", ")}`);
  }
  const operations = new Set([...flags.operation as readonly AclOperation[], ...ofRoles]);
  return operations.size === 0 ? null : [...operations];
}

async function print({ out }: Context, acls: readonly Acl[]): Promise<void> {
  const keyOf = (acl: Acl) => [acl.principal, patternText(acl), acl.operation, acl.permission, acl.host].join("\0");
  const sorted = acls.toSorted((a, b) => keyOf(a) < keyOf(b) ? -1 : 1);
  await out.result(sorted, () =>
    out.table(
      ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "HOST"].map((title) => ({ title })),
      sorted.map((acl) => [acl.principal, acl.permission, acl.operation, patternText(acl), acl.host]),
    ));
}
