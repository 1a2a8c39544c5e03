/** Reads the user and the groups from the claims of a verified token. */
import type { ClaimRules } from "../../../config/mod.ts";
import { GROUP_PREFIX, STRING_BYTES_MAX } from "../../../protocol/mod.ts";
import { type GroupSet, groupSetOf, NO_GROUPS } from "./groups.ts";

export type Claims = Readonly<Record<string, unknown>>;

export interface TokenUser {
  readonly user: string;
  readonly groups: GroupSet;
}

const FEWER_GROUPS = "let the identity provider send only the groups that are assigned to this application";

/** Returns the user, or the reason why the claims are unusable. Never leaves out a group, because an ACL may deny it something. */
export function userOf(claims: Claims, { userClaim, groupsClaim }: ClaimRules): TokenUser | string {
  const user = claims[userClaim];
  if (typeof user !== "string" || user.trim() === "") return `the token has no user name in the claim "${userClaim}"`;
  if (groupsClaim === "") return { user, groups: NO_GROUPS };
  // Entra ID sends such a reference instead of more than 200 groups.
  const isElsewhere = claimAt(claims._claim_names, groupsClaim) !== undefined || (groupsClaim === "groups" && Boolean(claims.hasgroups));
  if (isElsewhere) return `the user has too many groups for a token: ${FEWER_GROUPS}`;
  const names = [claimAt(claims, groupsClaim) ?? []].flat();
  if (names.some((name) => typeof name !== "string")) return `the claim "${groupsClaim}" is neither a name nor a list of names`;
  const groups = groupSetOf(names.map((name) => GROUP_PREFIX + name));
  const fits = Buffer.byteLength(groups) <= STRING_BYTES_MAX;
  return fits ? { user, groups } : `the groups of the user need more than ${STRING_BYTES_MAX} bytes: ${FEWER_GROUPS}`;
}

/** Returns the value at a path such as `realm_access.roles`. The names in the path may contain dots themselves, as URLs do. */
export function claimAt(claims: unknown, path: string): unknown {
  if (typeof claims !== "object" || claims === null) return undefined;
  if (Object.hasOwn(claims, path)) return (claims as Claims)[path];
  return Object.entries(claims)
    .filter(([name]) => path.startsWith(`${name}.`))
    .map(([name, inner]) => claimAt(inner, path.slice(name.length + 1)))
    .find((value) => value !== undefined);
}
