/** Writes denials to the audit log, each with the command that adds the missing ACL. Limits keep clients from flooding the log. */
import type { Clock } from "../../io/mod.ts";
import { ALL_USERS, WILDCARD } from "../../protocol/mod.ts";
import type { AccessDecision, AccessRequest } from "../../state/mod.ts";
import type { Caller } from "../call.ts";
import { auditDenial } from "./audit.ts";

const PERIOD_MS = 10_000;
/** Limits for the lines of one period. The first two keep a single client from hiding other denials. */
const EQUAL_LINES_MAX = 5;
const LINES_OF_PRINCIPAL_MAX = 200;
const LINES_MAX = 1_000;
const NAME_CHARACTERS_MAX = 300;

export class DenialLog {
  readonly #clock: Clock;
  /** Number of lines in this period, by principal and by denial. */
  readonly #counts = new Map<string, number>();
  #lines = 0;
  #periodEndsAt = -Infinity;
  /** Number of denials that were not logged since the last line. */
  #suppressed = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  log(caller: Caller, event: "Denied" | "Would deny", request: AccessRequest, decide: () => AccessDecision): void {
    const now = this.#clock.mono();
    if (now >= this.#periodEndsAt) {
      this.#periodEndsAt = now + PERIOD_MS;
      this.#counts.clear();
      this.#lines = 0;
    }
    const { principal, host, operation, resourceType, resourceName } = request;
    const name = resourceName.slice(0, NAME_CHARACTERS_MAX);
    const key = `${operation} ${resourceType} ${name} ${host} ${principal}`;
    const [equal = 0, ofPrincipal = 0] = [this.#counts.get(key), this.#counts.get(principal)];
    if (equal >= EQUAL_LINES_MAX || ofPrincipal >= LINES_OF_PRINCIPAL_MAX || this.#lines >= LINES_MAX) return void this.#suppressed++;
    this.#counts.set(key, equal + 1).set(principal, ofPrincipal + 1);
    this.#lines++;
    const decision = decide();
    const why = decision.reason === "acl"
      ? { deniedBy: decision.acl }
      : { missing: `allow ${operation} on ${resourceType} ${name}`, ...name === resourceName ? fixFor(request) : {} };
    const earlier = this.#suppressed === 0 ? {} : { suppressedBefore: this.#suppressed };
    this.#suppressed = 0;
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
