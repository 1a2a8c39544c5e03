/** Decides changes of users, ACLs and quotas. The node that received the request has validated them. */
import { type AccessState, isRemoval, keyOf } from "../access/state.ts";
import type { AccessRecord } from "../access/types.ts";
import type { Decision } from "../machine.ts";
import { done, refused, type Result } from "./commands.ts";

/** Maximum number of ACLs, credentials and quota values together. */
const ENTRIES_MAX = 100_000;
/** Maximum number of changes in one request, as in Apache Kafka. */
const CHANGES_MAX = 10_000;
/** Maximum length of the names in one entry together. */
const KEY_CHARACTERS_MAX = 2_048;

/** Accepts all changes or none. If they create the first user and the cluster has had one, changes nothing and succeeds. */
export function changeAccess(state: AccessState, changes: readonly AccessRecord[]): Decision<AccessRecord, readonly [Result<null>]> {
  if (state.hasFirstUser && changes.some(({ type }) => type === "firstUserCreated")) return { records: [], reply: [done(null)] };
  const problem = limitProblem(state, changes);
  return problem === null ? { records: changes, reply: [done(null)] } : { records: [], reply: [refused("POLICY_VIOLATION", problem)] };
}

function limitProblem(state: AccessState, changes: readonly AccessRecord[]): string | null {
  if (changes.length > CHANGES_MAX) return `Cannot change ${changes.length} entries at once: send at most ${CHANGES_MAX} per request`;
  const added = changes.filter((change) => !isRemoval(change)).map(keyOf).filter((key) => !state.records.has(key));
  if (added.some((key) => key.length > KEY_CHARACTERS_MAX)) {
    return `Cannot store names of more than ${KEY_CHARACTERS_MAX} characters together: use shorter names`;
  }
  if (added.length === 0 || state.records.size + added.length <= ENTRIES_MAX) return null;
  return `Cannot store more than ${ENTRIES_MAX} ACLs, credentials and quotas: delete some, or use prefixed ACLs`;
}
