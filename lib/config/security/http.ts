/** Decides whether the HTTP API needs a login. It must not offer a way around the logins of the Kafka listeners. */
import { adminProtocolOf, parseListeners, usesSasl, usesTls } from "../listeners.ts";
import type { NodeSettings } from "../node_settings.ts";
import { peerSecurityOf } from "./peers.ts";

/** Returns true if the HTTP listener has a SASL protocol, or if every Kafka listener needs a login or a client certificate. */
export function httpNeedsLogin(config: NodeSettings): boolean {
  // A node that is only a controller does not know the listeners of the brokers. Its HTTP API is as closed as its port for other nodes.
  if (!config.values.processRoles.includes("broker")) {
    const { tls, secrets } = peerSecurityOf(config);
    return usesSasl(adminProtocolOf(config.values)) || tls !== null || secrets.length > 0;
  }
  const planned = parseListeners(config.values);
  return usesSasl(adminProtocolOf(config.values)) || !planned.ok ||
    planned.value.every(({ name, securityProtocol: protocol }) =>
      usesSasl(protocol) || (usesTls(protocol) && config.ofListener(name).sslClientAuth.toLowerCase() === "required")
    );
}

/** Returns whether it matters who sends an HTTP request. */
export const isHttpRestricted = (config: NodeSettings): boolean => config.values.authorizerClassName !== "" || httpNeedsLogin(config);
