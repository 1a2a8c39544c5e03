/** The one authorizer of Kafka requests, forwarded requests and the HTTP API. The rules themselves are in `state/access/authorize.ts`. */
import type { BrokerSettings } from "../../config/mod.ts";
import type { Controller } from "../../controller/types.ts";
import { type AclOperation, CLUSTER_RESOURCE, type ResourceType } from "../../protocol/mod.ts";
import { type AccessDecision, type AccessRequest, type AccessRules, authorize, authorizeAny } from "../../state/mod.ts";
import { type Caller, EMBEDDING_CALLER, NODE_CALLER } from "../call.ts";
import { auditDenial } from "./audit.ts";

export class Authorizer {
  /** False if `authorizer.class.name` is empty. Every caller may then do everything. */
  readonly isOn: boolean;
  readonly #controller: Pick<Controller, "image">;
  readonly #settings: BrokerSettings;
  readonly #rules: AccessRules;

  constructor(controller: Pick<Controller, "image">, settings: BrokerSettings) {
    this.isOn = settings.authorizerClassName !== "";
    this.#controller = controller;
    this.#settings = settings;
    const superUsers = settings.superUsers.split(";").map((name) => name.trim());
    this.#rules = {
      superUsers: new Set([...superUsers.filter((name) => name !== ""), NODE_CALLER.principal, EMBEDDING_CALLER.principal]),
      allowsWithoutAcls: settings.allowEveryoneIfNoAclFound,
    };
  }

  /** Returns whether the caller may perform an operation that it has requested. Logs a denial with the missing ACL. */
  allows(caller: Caller, operation: AclOperation, resourceType: ResourceType, resourceName = CLUSTER_RESOURCE): boolean {
    if (!this.isOn) return true;
    const decision = this.decide({ principal: caller.principal, host: caller.remote.host, operation, resourceType, resourceName });
    if (decision.isAllowed) return true;
    const { authorizerLogOnly } = this.#settings;
    const why = decision.reason === "acl"
      ? { deniedBy: decision.acl }
      : { missing: `allow ${operation} on ${resourceType} ${resourceName}` };
    auditDenial(caller, authorizerLogOnly ? "Would deny" : "Denied", { operation, resource: `${resourceType}:${resourceName}`, ...why });
    return authorizerLogOnly;
  }

  /** Like `allows`, but logs nothing. For filtering lists, and for the first of two permissions of which one is enough. */
  allowsQuietly(caller: Caller, operation: AclOperation, resourceType: ResourceType, resourceName = CLUSTER_RESOURCE): boolean {
    if (!this.isOn || this.#settings.authorizerLogOnly) return true;
    return this.decide({ principal: caller.principal, host: caller.remote.host, operation, resourceType, resourceName }).isAllowed;
  }

  /** Returns whether the caller may perform an operation on at least one resource of a type. Logs nothing. */
  allowsAny({ principal, remote }: Caller, operation: AclOperation, resourceType: ResourceType): boolean {
    return !this.isOn ||
      authorizeAny(this.#controller.image.access, this.#rules, { principal, host: remote.host, operation, resourceType });
  }

  /** Returns the decision of the ACLs with its reason, also if they are not enforced. */
  decide(request: AccessRequest): AccessDecision {
    return authorize(this.#controller.image.access, this.#rules, request);
  }
}
