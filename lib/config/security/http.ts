/** Decides whether the HTTP API needs a login. It must not offer a way around the logins of the Kafka listeners. */
import {
  adminProtocolOf,
  httpListenersOf,
  isLoopback,
  isWildcard,
  parseAddress,
  parseListeners,
  usesSasl,
  usesTls,
} from "../addresses/listeners.ts";
import type { NodeSettings } from "../node_settings.ts";
import { parseCluster } from "../addresses/voters.ts";
import { peerSecurityOf } from "./peers.ts";

/**
 * Returns true if the HTTP listeners have a SASL protocol, or if one of them can be reached from a network in which the Kafka listeners
 * serve no client without a login or a client certificate.
 */
export function httpNeedsLogin(config: NodeSettings): boolean {
  // A node that is only a controller does not know the listeners of the brokers. Its HTTP API is as closed as its port for other nodes.
  if (!config.values.processRoles.includes("broker")) {
    const { tls, secrets } = peerSecurityOf(config);
    return usesSasl(adminProtocolOf(config.values)) || tls !== null || secrets.length > 0;
  }
  const planned = parseListeners(config.values);
  if (usesSasl(adminProtocolOf(config.values)) || !planned.ok) return true;
  const open = planned.value.filter(({ name, securityProtocol: protocol }) =>
    !usesSasl(protocol) && !(usesTls(protocol) && config.ofListener(name).sslClientAuth.toLowerCase() === "required")
  );
  // A node without any login does not separate its networks, except from the loopback interface.
  const isAllOpen = open.length === planned.value.length;
  const isOpenAt = (httpHost: string) => open.some(({ host }) => covers(host, httpHost) || (isAllOpen && !isLoopback(host)));
  return open.length === 0 || [...httpListenersOf(config.values).values()].some((text) => {
    const parsed = parseAddress(text);
    return parsed.ok && !isOpenAt(parsed.value.host);
  });
}

/** Returns whether every client that can reach a listener at `other` can also reach one at `host`. */
const covers = (host: string, other: string): boolean =>
  isLoopback(other) || host === other || (isWildcard(host) && (host.includes(":") || !other.includes(":")));

/** Returns whether it matters who sends an HTTP request. */
export const isHttpRestricted = (config: NodeSettings): boolean => config.values.authorizerClassName !== "" || httpNeedsLogin(config);

/** Returns the hosts at which this node listens, and those that it advertises to clients and to other nodes. */
export function hostNamesOf(values: NodeSettings["values"]): readonly string[] {
  const cluster = parseCluster(values);
  const addresses = [...values.listeners, ...values.advertisedListeners, ...httpListenersOf(values).values()].map((text) =>
    parseAddress(text)
  );
  return [
    values.advertisedHostName,
    ...addresses.flatMap((parsed) => parsed.ok ? [parsed.value.host] : []),
    ...cluster.ok && cluster.value ? [cluster.value.advertised.host] : [],
  ];
}
