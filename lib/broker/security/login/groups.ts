/** The groups that an identity provider gives a user (decision 89). */

/**
 * Principals such as `Group:sales`, in one text. So a set is the key of its cached decisions, also on a node to which a request is
 * forwarded, and no request has to parse it.
 */
export type GroupSet = string;

export const NO_GROUPS: GroupSet = "";

export const groupSetOf = (principals: readonly string[]): GroupSet =>
  principals.length === 0 ? NO_GROUPS : JSON.stringify([...new Set(principals)].sort());

export const groupsIn = (groups: GroupSet): readonly string[] => groups === NO_GROUPS ? [] : JSON.parse(groups);
