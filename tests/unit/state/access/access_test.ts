import { expect, test } from "bun:test";
import { type Acl, type AclOperation, matchesFilter } from "../../../../lib/protocol/mod.ts";
import { type AccessRecord, type AccessRequest, AccessState, authorize, authorizeAny } from "../../../../lib/state/access/mod.ts";
import { changeAccess } from "../../../../lib/state/metadata/decide_access.ts";
import { acl, added, removed } from "../../../support/security/acls.ts";

const RULES = { superUsers: new Set(["User:root"]), allowsWithoutAcls: false };
const READ = { principal: "User:alice", host: "10.0.0.1", operation: "read", resourceType: "topic", resourceName: "orders" } as const;
const DENY = { permission: "deny" } as const;
const prefix = (resourceName: string) => ({ resourceName, patternType: "prefixed" }) as const;

function stateOf(records: readonly AccessRecord[]): AccessState {
  const state = new AccessState();
  for (const record of records) state.replay(record);
  return state;
}
const withAcls = (acls: readonly Partial<Acl>[]) => stateOf(acls.map(added));

test.each<[string, Partial<Acl>[], Partial<AccessRequest>, boolean]>([
  ["no ACL", [], {}, false],
  ["a literal name", [{}], {}, true],
  ["a longer name", [{}], { resourceName: "orders2" }, false],
  ["another type", [{}], { resourceType: "group" }, false],
  ["another user", [{}], { principal: "User:Alice" }, false],
  ["all users", [{ principal: "User:*" }], {}, true],
  ["all names", [{ resourceName: "*" }], {}, true],
  ["a request for the name *", [{}], { resourceName: "*" }, false],
  ["a prefix", [prefix("other"), prefix("ord")], {}, true],
  ["a prefix that is the whole name", [prefix("orders")], {}, true],
  ["a longer prefix", [prefix("orders-")], {}, false],
  ["the prefix *", [prefix("*")], {}, false],
  ["the host", [{ host: "10.0.0.1" }], {}, true],
  ["another host", [{ host: "10.0.0.10" }], {}, false],
  ["a denied IPv6 host in Java's notation", [{}, { ...DENY, host: "0:0:0:0:0:0:0:1" }], { host: "::1" }, false],
  ["another denied IPv6 host", [{}, { ...DENY, host: "::2" }], { host: "::1" }, true],
  ["a denied prefix and an allowed name", [{}, { ...DENY, ...prefix("o") }], {}, false],
  ["a denial of all operations", [{}, { ...DENY, operation: "all" }], {}, false],
  ["a denial of read, which does not deny describe", [{ operation: "describe" }, DENY], { operation: "describe" }, true],
  ["a denied super user", [{ ...DENY, principal: "User:*" }], { principal: "User:root" }, true],
])("authorize() decides with %s", (_name, acls, request, isAllowed) => {
  expect(authorize(withAcls(acls), RULES, { ...READ, ...request }).isAllowed).toBe(isAllowed);
});

test("authorize() derives only describe and describe-configs from other operations", () => {
  const all: AclOperation[] = ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs"];
  const implied = (given: AclOperation) =>
    all.filter((operation) => operation !== given && authorize(withAcls([{ operation: given }]), RULES, { ...READ, operation }).isAllowed);
  expect(all.map((operation) => implied(operation).join())).toEqual([
    "describe",
    "describe",
    "",
    "describe",
    "describe",
    "",
    "",
    "describe-configs",
  ]);
  expect(implied("all")).toEqual(all);
});

test("authorize() applies allowsWithoutAcls only to a resource without any ACL", () => {
  const state = withAcls([{ principal: "User:bob", operation: "write" }]);
  const rules = { ...RULES, allowsWithoutAcls: true };
  expect(authorize(state, rules, READ)).toEqual({ isAllowed: false, reason: "no-match" });
  expect(authorize(state, rules, { ...READ, resourceName: "clicks" })).toEqual({ isAllowed: true, reason: "no-acls" });
});

test.each<[Partial<Acl>[], boolean]>([
  [[], false],
  [[{}], true],
  [[{}, DENY], false],
  [[{}, { ...DENY, resourceName: "*" }], false],
  [[{ resourceName: "*" }, DENY], true],
  [[prefix("orders"), DENY], true],
  [[prefix("orders"), { ...DENY, ...prefix("ord") }], false],
  [[{ resourceType: "group" }], false],
])("authorizeAny() with %j is %p", (acls, isAllowed) => {
  expect(authorizeAny(withAcls(acls), RULES, READ)).toBe(isAllowed);
});

test("matchesFilter() selects with the pattern type match all ACLs that apply to a name", () => {
  const acls = [{}, prefix("ord"), prefix("x"), { resourceName: "*" }, { resourceName: "ord" }].map(acl);
  expect(acls.map((one) => matchesFilter(one, { resourceName: "orders", patternType: "match" }))).toEqual([true, true, false, true, false]);
  expect(acls.map((one) => matchesFilter(one, { resourceName: "ord" }))).toEqual([false, true, false, false, true]);
});

test("AccessState keeps a repeated ACL once, and a clone is independent", () => {
  const state = withAcls([{}, {}]);
  const copy = state.clone();
  state.replay(removed({}));
  expect([[...state.acls()], state.records.size, [...copy.acls()]]).toEqual([[], 0, [acl({})]]);
});

test("changeAccess() refuses all changes of a request that exceeds a limit, but still removes from a full state", () => {
  const many = (count: number) => Array.from({ length: count }, (_, at) => added({ resourceName: `t${at}` }));
  const refused = { records: [], reply: [{ ok: false, error: "POLICY_VIOLATION" }] };
  expect(changeAccess(new AccessState(), many(10_001))).toMatchObject(refused);
  expect(changeAccess(new AccessState(), [added({}), added({ resourceName: "x".repeat(3_000) })])).toMatchObject(refused);
  const full = stateOf(many(100_000));
  expect(changeAccess(full, [added({})])).toMatchObject(refused);
  expect(changeAccess(full, [removed({ resourceName: "t1" })]).records).toHaveLength(1);
});

test("changeAccess() creates the first user only once", () => {
  const first: AccessRecord[] = [{ type: "firstUserCreated" }, added({})];
  expect(changeAccess(new AccessState(), first).records).toEqual(first);
  expect(changeAccess(stateOf(first), first).records).toEqual([]);
});
