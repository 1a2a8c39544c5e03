/** The responses to callers that lack a login or a permission. */
import { ANONYMOUS, type Authorizer, type Caller } from "../../broker/mod.ts";
import { type AclOperation, CLUSTER_RESOURCE, type ResourceType } from "../../protocol/mod.ts";
import { problem } from "../problem.ts";

export const HOW_TO_LOG_IN = 'send a user and password (curl --user NAME), a token ("Authorization: Bearer TOKEN") or a client certificate';

export const loginRequired = (detail: string): Response =>
  problem("login-required", detail, {
    headers: { "www-authenticate": 'Basic realm="Barnabas", charset="UTF-8", Bearer realm="Barnabas"' },
  });

/** The caller lacks a permission. Nothing was changed, and the audit log has the denial. */
export class Denied extends Error {
  override readonly name = "Denied";

  constructor(readonly principal: string, operation: AclOperation, type: ResourceType, name: string) {
    super(`${principal} lacks the permission "${operation}" on ${type === "cluster" ? "the cluster" : `${type} "${name}"`}`);
  }

  /** An anonymous caller gets status 401, so that a browser asks for a password. */
  response(): Response {
    if (this.principal === ANONYMOUS) return loginRequired(`${this.message}: ${HOW_TO_LOG_IN}`);
    return problem("not-authorized", `${this.message}: ask an administrator for an ACL. "barnabas acl check" explains the decision`);
  }
}

/** @throws {Denied} */
export function checkPermission(
  authorizer: Authorizer,
  caller: Caller,
  operation: AclOperation,
  type: ResourceType,
  name = CLUSTER_RESOURCE,
): void {
  if (!authorizer.allows(caller, operation, type, name)) throw new Denied(caller.principal, operation, type, name);
}
