/** Settings of a node that takes its security from a secrets directory. */
import { list, text } from "../declarations/declare.ts";

export const secretsSettings = [
  text("secrets.dir", "", 'Directory from "barnabas secrets init". If set, all listeners require TLS and logins, and ACLs are on', {
    own: true,
    flag: "secrets",
  }),
  list("secrets.host.names", [], "More hosts for the node's certificate, such as a load balancer. It always has those of the listeners", {
    own: true,
  }),
] as const;
