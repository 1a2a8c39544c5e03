/** Converts between ACLs and their fields in Kafka's messages. */
import { type Acl, ACL_OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from "../../../protocol/mod.ts";

export interface CodedAcl<Text> {
  readonly resourceType: number;
  readonly resourceName: Text;
  readonly patternType?: number;
  readonly principal: Text;
  readonly host: Text;
  readonly operation: number;
  readonly permissionType: number;
}

/** Replaces codes with names. The result can contain `unknown`, and the names that only filters may use. */
export const aclFieldsOf = <Text>(coded: CodedAcl<Text>) => ({
  resourceType: RESOURCE_TYPES[coded.resourceType] ?? "unknown",
  resourceName: coded.resourceName,
  patternType: PATTERN_TYPES[coded.patternType ?? 0] ?? "unknown",
  principal: coded.principal,
  host: coded.host,
  operation: ACL_OPERATIONS[coded.operation] ?? "unknown",
  permission: PERMISSIONS[coded.permissionType] ?? "unknown",
});

export const codedAcl = (acl: Acl): Required<CodedAcl<string>> => ({
  resourceType: RESOURCE_TYPES.indexOf(acl.resourceType),
  resourceName: acl.resourceName,
  patternType: PATTERN_TYPES.indexOf(acl.patternType),
  principal: acl.principal,
  host: acl.host,
  operation: ACL_OPERATIONS.indexOf(acl.operation),
  permissionType: PERMISSIONS.indexOf(acl.permission),
});
