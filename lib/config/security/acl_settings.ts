/** Settings of the authorizer. */
import { flag, text } from "../declarations/declare.ts";

export const STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

export const aclSettings = [
  text("authorizer.class.name", "", "Turns ACLs on. Without it, every client may do everything", {
    oneOf: ["", STANDARD_AUTHORIZER, "kafka.security.authorizer.AclAuthorizer"],
    form: { accepted: `"${STANDARD_AUTHORIZER}", or nothing` },
    kafka: "can load other Java classes",
  }),
  flag("authorizer.log.only", false, "Logs denials but allows the requests. For adding ACLs to a running cluster", { own: true }),
  text("super.users", "", "Principals that may do everything", {
    form: { accepted: "principals such as User:admin, separated by semicolons", matches: /^(?:\s*[^:;\s]+:[^;]+(?:;|$))*$/ },
  }),
  flag("allow.everyone.if.no.acl.found", false, "Whether everyone may use a resource that has no ACL at all"),
] as const;
