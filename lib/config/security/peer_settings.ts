/** Settings of the encryption and authentication between the nodes of a cluster. */
import { list, password, text } from "../declarations/declare.ts";

const STAGE = { own: true, oneOf: ["accept", "use", "require"] } as const;
const STAGES = '"accept" from other nodes, also "use" towards them, or "require"';

export const peerSettings = [
  password("cluster.secret", "", "Secret with which the nodes authenticate each other. At least 16 characters", { own: true }),
  password("cluster.secret.previous", "", "Second accepted secret, while the nodes restart with a new one", { own: true }),
  text("peer.secret.stage", "require", `Step in adding cluster.secret to a running cluster: ${STAGES}`, STAGE),
  text("peer.tls.stage", "require", `Step in adding TLS between the nodes of a running cluster: ${STAGES}`, STAGE),
  list("controller.listener.names", [], "Listeners that are not for clients. The first one connects the nodes. Default: CONTROLLER", {
    kafka: "uses these listeners only for metadata. In Barnabas, they also carry the records between nodes",
  }),
  text("inter.broker.listener.name", "", "A listener whose TLS and logins are also the minimum between nodes", {
    kafka: "copies records through this listener",
  }),
  text("security.inter.broker.protocol", "", "Like inter.broker.listener.name, for the listener that is named after this protocol", {
    form: { accepted: "PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL or nothing", matches: /^(?:(?:SASL_)?(?:PLAINTEXT|SSL))?$/i },
    kafka: "has the default PLAINTEXT",
  }),
] as const;
