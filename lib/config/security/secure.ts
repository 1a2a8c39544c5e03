/** The settings that a secrets directory stands for (decision 51): TLS, logins and ACLs on all listeners. */
import { ADMIN_LISTENER, httpListenersOf, isWildcard, parseAddress } from "../addresses/listeners.ts";
import type { BrokerSettings } from "../node_settings.ts";
import { STANDARD_AUTHORIZER } from "./acl_settings.ts";
import { contentOf } from "./secrets.ts";

/** Names of the files that a node needs in its secrets directory. */
export const SECRET_FILES = {
  certificate: "ca.pem",
  key: "ca.key",
  clusterSecret: "cluster.secret",
  password: "admin.password",
} as const;

/**
 * Returns the settings to add. They extend two lists of the user, and replace no other setting.
 * @param given the configured settings.
 */
export function secureSettings(values: BrokerSettings, given: ReadonlyMap<string, unknown>): ReadonlyMap<string, string> {
  const pathOf = (file: string) => `${values.secretsDir}/${file}`;
  const peers = (values.controllerListenerNames[0] ?? "CONTROLLER").toUpperCase();
  const issuing = {
    "ssl.keystore.location": pathOf(SECRET_FILES.key),
    "ssl.certificate.location": pathOf(SECRET_FILES.certificate),
    "ssl.issued.names": hostsOf(values).join(),
  };
  // The user's own key store, for all listeners or for one, replaces the issued certificate.
  const prefixes = [...given.keys()].flatMap((name) => /^(listener\.name\..+\.|)ssl\.keystore\.(?:location|key)$/.exec(name)?.[1] ?? []);
  const defaults = {
    ...prefixes.includes("") ? {} : {
      ...issuing,
      ...Object.fromEntries(prefixes.flatMap((prefix) => Object.keys(issuing).map((name) => [prefix + name, ""] as const))),
      [`listener.name.${peers.toLowerCase()}.ssl.truststore.location`]: pathOf(SECRET_FILES.certificate),
    },
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "bootstrap.user.password": contentOf(pathOf(SECRET_FILES.password)),
    "cluster.secret": contentOf(pathOf(SECRET_FILES.clusterSecret)),
  };
  const map = values.listenerSecurityProtocolMap;
  const mapped = map.map((entry) => entry.split(":")[0]!.trim().toUpperCase());
  const names = new Set([...addressesIn(values.listeners).map(({ name }) => name), ADMIN_LISTENER, peers]);
  const added = [...names].filter((name) => !mapped.includes(name)).map((name) => `${name}:SASL_SSL`);
  return new Map([
    ...Object.entries(defaults).filter(([name]) => !given.has(name)),
    ["listener.security.protocol.map", [...map, ...added].join()],
    ["super.users", [...values.superUsers.split(";").filter(Boolean), `User:${values.bootstrapUserName}`].join(";")],
  ]);
}

/** Returns the hosts under which clients and other nodes reach this node. */
function hostsOf(values: BrokerSettings): readonly string[] {
  const voter = values.controllerQuorumVoters.filter((text) => text.startsWith(`${values.nodeId}@`)).map((text) => text.split("@")[1]!);
  const addresses = addressesIn([
    ...values.advertisedListeners,
    ...values.listeners,
    ...httpListenersOf(values).values(),
    ...voter,
    values.peerListener,
    values.peerAdvertisedListener,
  ]);
  const hosts = [
    ...addresses.map(({ host }) => host),
    values.advertisedHostName,
    ...values.secretsHostNames,
    "localhost",
    "127.0.0.1",
    "::1",
  ];
  return [...new Set(hosts.filter((host) => !isWildcard(host)))];
}

/** Skips invalid addresses, because `settingProblems` reports them. */
const addressesIn = (texts: readonly string[]) => texts.map((text) => parseAddress(text)).flatMap((one) => one.ok ? [one.value] : []);
