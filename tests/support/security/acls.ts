/** ACLs for tests. Without further fields, an ACL lets alice read the topic `orders`. */
import type { Acl } from "../../../lib/protocol/mod.ts";
import type { AccessRecord } from "../../../lib/state/mod.ts";

export const acl = (fields: Partial<Acl>): Acl => ({
  resourceType: "topic",
  resourceName: "orders",
  patternType: "literal",
  principal: "User:alice",
  host: "*",
  operation: "read",
  permission: "allow",
  ...fields,
});

export const added = (fields: Partial<Acl>): AccessRecord => ({ type: "aclChanged", acl: acl(fields), isPresent: true });
export const removed = (fields: Partial<Acl>): AccessRecord => ({ type: "aclChanged", acl: acl(fields), isPresent: false });
