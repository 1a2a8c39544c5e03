/** Writes denials to the audit log, each with the command that adds the missing ACL. Limits keep clients from flooding the log. */
import type { Clock } from "../../../io/mod.ts";
import { ALL_USERS, WILDCARD } from "../../../protocol/mod.ts";
import type { AccessDecision, AccessRequest } from "../../../state/mod.ts";
import type { Caller } from "../../call.ts";
import { auditDenial } from "./audit.ts";
import { LineLimit } from "./line_limit.ts";

const NAME_CHARACTERS_MAX = 300;

export class DenialLog {
  readonly #limit: LineLimit;

  constructor(clock: Clock) {
    this.#limit = new LineLimit(clock);
  }

  log(caller: Caller, event: "Denied" | "Would deny", request: AccessRequest, decide: () => AccessDecision): void {
    const { principal, host, operation, resourceType, resourceName } = request;
    const name = resourceName.slice(0, NAME_CHARACTERS_MAX);
    const earlier = this.#limit.admit(principal, `${operation} ${resourceType} ${name} ${host} ${principal}`);
    if (earlier === null) return;
    const decision = decide();
    const why = decision.reason === "acl"
      ? { deniedBy: decision.acl }
      : { missing: `allow ${operation} on ${resourceType} ${name}`, ...name === resourceName ? fixFor(request) : {} };
    auditDenial(caller, event, { operation, resource: `${resourceType}:${name}`, ...why, ...earlier });
  }
}

/** Suggests no command that would allow more than the request: the client chooses the name, and the CLI reads a final `*` as a prefix. */
function fixFor({ principal, operation, resourceType, resourceName }: AccessRequest): { readonly fix?: string } {
  if (resourceName === "" || resourceName.endsWith(WILDCARD) || principal === ALL_USERS) return {};
  const resource = resourceType === "cluster" ? resourceType : `${resourceType}/${resourceName}`;
  const words = [principal, resource];
  // Quoted text does not survive the quoting of the log, and could run other commands when it is pasted.
  if (!words.every((word) => /^[\w:/.,=@ -]+$/.test(word))) return {};
  return { fix: `barnabas acl add ${words.map((word) => word.includes(" ") ? `'${word}'` : word).join(" ")} --operation ${operation}` };
}
