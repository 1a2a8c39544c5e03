/** Finds the listeners that other machines can use without authentication (decision 8). */
import {
  ADMIN_LISTENER,
  formatAddress,
  httpListenersOf,
  isLoopback,
  listenerProtocolOf,
  parseAddress,
  usesSasl,
} from "../addresses/listeners.ts";
import type { NodeSettings } from "../node_settings.ts";
import { parseCluster } from "../addresses/voters.ts";
import { httpNeedsLogin } from "./http.ts";
import { arePeersAuthenticated } from "./peers.ts";

/** Returns their addresses as the user wrote them. Skips invalid addresses, because `settingProblems` reports them. */
export function openAddresses(config: NodeSettings): readonly string[] {
  const { values } = config;
  const authenticates = (name: string): boolean => {
    const protocol = listenerProtocolOf(name, values);
    return usesSasl(protocol) || (protocol === "SSL" && config.ofListener(name).sslClientAuth.toLowerCase() === "required");
  };
  const kafka = (values.processRoles.includes("broker") ? values.listeners : []).filter((text) => {
    const parsed = parseAddress(text);
    return parsed.ok && !authenticates(parsed.value.name);
  });
  const admin = authenticates(ADMIN_LISTENER) || httpNeedsLogin(config) ? [] : httpListenersOf(values).values();
  const cluster = parseCluster(values);
  const listen = cluster.ok && !arePeersAuthenticated(config) ? cluster.value?.listen : undefined;
  return [...kafka, ...admin, ...listen === undefined ? [] : [formatAddress(listen.host, listen.port)]].filter((text) => {
    const parsed = parseAddress(text);
    return parsed.ok && !isLoopback(parsed.value.host);
  });
}
