/** The one authorizer of Kafka requests, forwarded requests and the HTTP API. The rules themselves are in `state/access/authorize.ts`. */
import type { BrokerSettings } from "../../../config/mod.ts";
import type { Controller } from "../../../controller/types.ts";
import type { Clock } from "../../../io/mod.ts";
import { type AclOperation, ALL_USERS, CLUSTER_RESOURCE, type ResourceType } from "../../../protocol/mod.ts";
import {
  type AccessDecision,
  type AccessImage,
  type AccessRequest,
  type AccessRules,
  authorize,
  authorizeAny,
} from "../../../state/mod.ts";
import { ANONYMOUS, type Caller, EMBEDDING_CALLER, NODE_CALLER } from "../../call.ts";
import { type GroupSet, groupsIn, NO_GROUPS } from "../login/groups.ts";
import type { Identity } from "../login/types.ts";
import { DenialLog } from "./denial_log.ts";

/** Maximum number of cached decisions. A full cache is emptied. */
const DECISIONS_MAX = 20_000;
/** Decisions for longer resource names are not cached. */
const NAME_CHARACTERS_MAX = 256;

interface Decided {
  readonly operation: AclOperation;
  readonly resourceType: ResourceType;
  readonly isAllowed: boolean;
}

/** The cache for all callers that have the same groups. */
interface GroupCache {
  readonly groups: readonly string[];
  /** By principal, host and resource name. A combined key would take several times as long. */
  readonly decisions: Map<string, Map<string, Map<string | null, readonly Decided[]>>>;
  /** Whether one of the groups has any permission. Null until first use. */
  hasPermission: boolean | null;
}

export class Authorizer {
  /** False if `authorizer.class.name` is empty. Every caller may then do everything. */
  readonly isOn: boolean;
  readonly #controller: Pick<Controller, "image">;
  readonly #settings: BrokerSettings;
  readonly #rules: AccessRules;
  readonly #denials: DenialLog;
  /** Decisions for `#image` at `#revision`. */
  readonly #withoutGroups: GroupCache = { groups: [], decisions: new Map(), hasPermission: false };
  readonly #byGroups = new Map<GroupSet, GroupCache>();
  #count = 0;
  /** The principals that an ACL allows something. Null until first use. */
  #allowed: ReadonlySet<string> | null = null;
  #image: AccessImage | null = null;
  #revision = 0;

  constructor(clock: Clock, controller: Pick<Controller, "image">, settings: BrokerSettings) {
    this.isOn = settings.authorizerClassName !== "";
    this.#controller = controller;
    this.#settings = settings;
    this.#denials = new DenialLog(clock);
    const superUsers = settings.superUsers.split(";").map((name) => name.trim());
    this.#rules = {
      superUsers: new Set([...superUsers.filter((name) => name !== ""), NODE_CALLER.principal, EMBEDDING_CALLER.principal]),
      allowsWithoutAcls: settings.allowEveryoneIfNoAclFound,
    };
  }

  /** Returns whether the caller may perform an operation that it has requested. Logs a denial with the missing ACL. */
  allows(caller: Caller, operation: AclOperation, resourceType: ResourceType, resourceName = CLUSTER_RESOURCE): boolean {
    if (this.grants(caller, operation, resourceType, resourceName)) return true;
    const { authorizerLogOnly } = this.#settings;
    const request = { ...this.#subjectOf(caller), operation, resourceType, resourceName };
    this.#denials.log(caller, authorizerLogOnly ? "Would deny" : "Denied", request, () => this.decide(request));
    return authorizerLogOnly;
  }

  /** Like `allows`, but logs nothing. For filtering lists. */
  allowsQuietly(caller: Caller, operation: AclOperation, resourceType: ResourceType, resourceName = CLUSTER_RESOURCE): boolean {
    return this.grants(caller, operation, resourceType, resourceName) || this.#settings.authorizerLogOnly;
  }

  /**
   * Like `allowsQuietly`, but ignores `authorizer.log.only`. For the first of two permissions of which one is enough, so that the check of
   * the second one logs the denial.
   */
  grants(caller: Caller, operation: AclOperation, resourceType: ResourceType, resourceName = CLUSTER_RESOURCE): boolean {
    return !this.isOn || this.#cached(caller, operation, resourceType, resourceName);
  }

  /** Like `grants`, for at least one resource of a type. */
  allowsAny(caller: Caller, operation: AclOperation, resourceType: ResourceType): boolean {
    return !this.isOn || this.#cached(caller, operation, resourceType, null);
  }

  /** Returns whether the caller is a super user, or an ACL allows it to alter the cluster. Lenient settings and a missing authorizer do not count. */
  isAdministrator(caller: Caller): boolean {
    const { isAllowed, reason } = this.decide({
      ...this.#subjectOf(caller),
      operation: "alter",
      resourceType: "cluster",
      resourceName: CLUSTER_RESOURCE,
    });
    // Without an authorizer, every caller can store ACLs over HTTP.
    return reason === "super-user" || (this.isOn && !this.#settings.authorizerLogOnly && isAllowed && reason === "acl");
  }

  /**
   * Returns why a caller who may alter the cluster must not set a user's password, or null. Otherwise every user of a lenient cluster could
   * make itself an administrator. A listener without logins is exempt, because that is where the first super user gets its password.
   * A user named ANONYMOUS would get that exemption too, so this name has the same protection.
   */
  refusalOfPassword(caller: Caller, user: string): string | null {
    const isSuperUser = this.#rules.superUsers.has(`User:${user}`);
    if (!isSuperUser && `User:${user}` !== ANONYMOUS) return null;
    if (caller.principal === ANONYMOUS || this.isAdministrator(caller)) return null;
    const kind = isSuperUser ? "super user" : "reserved user";
    return `Cannot set the password of the ${kind} "${user}" as ${caller.principal}: log in as one of "super.users"`;
  }

  /** Returns false if the settings and the ACLs allow a caller nothing at all. */
  hasAnyPermission({ principal, groups }: Identity): boolean {
    const { superUsers, allowsWithoutAcls } = this.#rules;
    if (!this.isOn || this.#settings.authorizerLogOnly || allowsWithoutAcls || superUsers.has(principal)) return true;
    const access = this.#currentAcls();
    this.#allowed ??= new Set(Iterator.from(access.acls()).filter(({ permission }) => permission === "allow").map((acl) => acl.principal));
    if (this.#allowed.has(principal) || this.#allowed.has(ALL_USERS)) return true;
    const cache = this.#cacheOf(groups);
    return cache.hasPermission ??= cache.groups.some((group) => this.#allowed!.has(group) || superUsers.has(group));
  }

  /** Returns the decision of the ACLs with its reason, also if they are not enforced. */
  decide(request: AccessRequest): AccessDecision {
    return authorize(this.#controller.image.access, this.#rules, request);
  }

  /** Empties the caches if the ACLs have changed. */
  #currentAcls(): AccessImage {
    const { access } = this.#controller.image;
    if (access === this.#image && access.revision === this.#revision) return access;
    this.#forgetDecisions();
    this.#allowed = null;
    this.#revision = access.revision;
    return this.#image = access;
  }

  #forgetDecisions(): void {
    this.#withoutGroups.decisions.clear();
    this.#byGroups.clear();
    this.#count = 0;
  }

  #cacheOf(groups: GroupSet): GroupCache {
    if (this.#count >= DECISIONS_MAX) this.#forgetDecisions();
    const known = groups === NO_GROUPS ? this.#withoutGroups : this.#byGroups.get(groups);
    if (known !== undefined) return known;
    const cache = { groups: groupsIn(groups), decisions: new Map(), hasPermission: null };
    this.#byGroups.set(groups, cache);
    // A long list of groups needs as much memory as many decisions.
    this.#count += Math.ceil(groups.length / NAME_CHARACTERS_MAX);
    return cache;
  }

  #subjectOf({ principal, groups, remote: { host } }: Caller) {
    return { principal, groups: this.#cacheOf(groups).groups, host };
  }

  /** @param resourceName null for any resource. */
  #cached(caller: Caller, operation: AclOperation, resourceType: ResourceType, resourceName: string | null) {
    const access = this.#currentAcls();
    const { principal, remote: { host } } = caller;
    const { groups, decisions } = this.#cacheOf(caller.groups);
    const known = decisions.get(principal)?.get(host)?.get(resourceName) ?? [];
    for (const one of known) if (one.operation === operation && one.resourceType === resourceType) return one.isAllowed;
    const request = { principal, groups, host, operation, resourceType };
    const isAllowed = resourceName === null
      ? authorizeAny(access, this.#rules, request)
      : this.decide({ ...request, resourceName }).isAllowed;
    if (resourceName !== null && resourceName.length > NAME_CHARACTERS_MAX) return isAllowed;
    const byHost = decisions.get(principal) ?? decisions.set(principal, new Map()).get(principal)!;
    const byName = byHost.get(host) ?? byHost.set(host, new Map()).get(host)!;
    byName.set(resourceName, [...known, { operation, resourceType, isAllowed }]);
    this.#count++;
    return isAllowed;
  }
}
