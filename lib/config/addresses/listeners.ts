/**
 * Parses listener addresses: `NAME://host:port` as in Kafka, or `host:port`. Also reports advertised addresses that clients cannot reach.
 * Does no I/O.
 */
import { type Parsed, withoutUrlSecrets } from "../declarations/setting.ts";

export interface ListenerAddress {
  readonly name: string;
  /** Host name or IP address without brackets; empty for all interfaces. */
  readonly host: string;
  readonly port: number;
}

export type SecurityProtocol = "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL";
export const usesTls = (protocol: SecurityProtocol): boolean => protocol.endsWith("SSL");
export const usesSasl = (protocol: SecurityProtocol): boolean => protocol.startsWith("SASL");

export interface Listener extends ListenerAddress {
  readonly securityProtocol: SecurityProtocol;
  /**
   * Address that clients are told to connect to, or null to advertise the listening address. If its port is 0, the listening port is used.
   */
  readonly advertised: { readonly host: string; readonly port: number } | null;
  /**
   * Whether this listener acts as a proxy: clients see this node as the only broker, and the node forwards their requests to the others.
   */
  readonly isForwarding: boolean;
}

/** The settings that define the listeners; part of `BrokerSettings`. */
export interface ListenerSettings {
  /** A node that is only a controller has no listeners for clients. */
  readonly processRoles?: readonly string[];
  readonly listeners: readonly string[];
  readonly advertisedListeners: readonly string[];
  readonly forwardingListeners: readonly string[];
  readonly advertisedHostName: string;
  readonly listenerSecurityProtocolMap: readonly string[];
}

export type PlannedListeners =
  | { readonly ok: true; readonly value: readonly Listener[] }
  | { readonly ok: false; readonly problems: readonly string[] };

const SHAPE = /^(?:([A-Za-z][A-Za-z0-9_.-]*):\/\/)?(?:\[([0-9a-fA-F:.]+(?:%[\w.]+)?)\]|([^\[\]:/\s,]*)):(\d{1,5})$/;
const PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

/** Parses one listener address. @param name default for the listener name. */
export function parseAddress(text: string, name = "PLAINTEXT"): Parsed<ListenerAddress> {
  const match = SHAPE.exec(text.trim());
  const port = Number(match?.[4]);
  if (!match || port > 65_535) {
    return {
      ok: false,
      message: `Invalid address "${withoutUrlSecrets(text)}": write host:port or NAME://host:port, with IPv6 in brackets`,
    };
  }
  return { ok: true, value: { name: (match[1] ?? name).toUpperCase(), host: match[2] ?? match[3] ?? "", port } };
}

export const isWildcard = (host: string): boolean => /^(?:|0\.0\.0\.0|[0:]*:[0:]*)$/.test(host);
export const isLoopback = (host: string): boolean =>
  /^localhost\.?$/i.test(host) || /\.localhost$/i.test(host) || host === "::1" || /^(?:::ffff:)?127\.\d+\.\d+\.\d+$/i.test(host);

/** Returns `host:port`, with brackets around an IPv6 address. */
export const formatAddress = (host: string, port: number): string => host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** Returns a warning if a listener that other machines can reach advertises a loopback address; otherwise null. */
export function reachProblem({ name, host, port, advertised }: Listener): string | null {
  if (advertised === null || !isLoopback(advertised.host) || isLoopback(host)) return null;
  const address = formatAddress(advertised.host, advertised.port || port);
  return `Listener "${name}" advertises ${address}, which only programs on this machine can reach. For other machines set "advertised.listeners" (--advertise ${name}://HOST:${
    port || 9092
  }) or "advertised.host.name"`;
}

/** Returns the listeners of the broker, or all problems of their settings. */
export function parseListeners(settings: ListenerSettings): PlannedListeners {
  if (settings.processRoles?.join() === "controller") return { ok: true, value: [] };
  const problems: string[] = [];
  const protocols = protocolsOf(settings.listenerSecurityProtocolMap, problems);
  const advertised = advertisedBy(settings.advertisedListeners, problems);
  const forwarding = new Set(settings.forwardingListeners.map((name) => name.toUpperCase()));
  const found: Listener[] = [];
  if (settings.listeners.length === 0) problems.push(`Cannot listen: give "listeners" at least one address`);
  for (const text of settings.listeners) {
    const parsed = parseAddress(text);
    if (!parsed.ok) {
      problems.push(`${parsed.message} (in "listeners")`);
      continue;
    }
    const { name, host, port } = parsed.value;
    if (found.some((other) => other.name === name)) {
      problems.push(`Cannot listen at "${text}": the listener name "${name}" is used twice, give each its own as NAME://host:port`);
    } else if (
      port !== 0 && found.some((other) => other.port === port && (other.host === host || isWildcard(other.host) || isWildcard(host)))
    ) {
      problems.push(`Cannot listen at "${text}": another listener has this address, give each its own port`);
    }
    found.push({
      name,
      host,
      port,
      securityProtocol: protocolOf(name, protocols),
      advertised: advertised.get(name) ?? fallback(settings, parsed.value, text, problems),
      isForwarding: forwarding.has(name),
    });
  }
  const names = found.map((listener) => listener.name);
  const noListener = `no listener has this name${
    names.length === 0 ? "" : `, there ${names.length > 1 ? "are" : "is"} ${names.join(", ")}`
  }`;
  for (const name of advertised.keys()) if (!names.includes(name)) problems.push(`Cannot advertise listener "${name}": ${noListener}`);
  for (const name of forwarding) {
    if (!names.includes(name)) problems.push(`Cannot forward requests from listener "${name}": ${noListener} (in "forwarding.listeners")`);
  }
  problems.push(...duplicateAddresses(found));
  return problems.length > 0 ? { ok: false, problems } : { ok: true, value: found };
}

/** Returns the protocol of a listener, also if it is not in "listeners". */
export const listenerProtocolOf = (name: string, settings: Pick<ListenerSettings, "listenerSecurityProtocolMap">): SecurityProtocol =>
  protocolOf(name, protocolsOf(settings.listenerSecurityProtocolMap, []));

/** Name of the HTTP listener in "listener.security.protocol.map" and "listener.name.*". */
export const ADMIN_LISTENER = "ADMIN";

/** Returns the addresses of the HTTP listeners that are on, by the name of their setting. All have the security of `ADMIN_LISTENER`. */
export function httpListenersOf(
  settings: { readonly adminListener: string; readonly schemaRegistryEnable: boolean; readonly schemaRegistryListener: string },
): ReadonlyMap<"admin.listener" | "schema.registry.listener", string> {
  return new Map([
    ...settings.adminListener === "none" ? [] : [["admin.listener", settings.adminListener] as const],
    ...settings.schemaRegistryEnable ? [["schema.registry.listener", settings.schemaRegistryListener] as const] : [],
  ]);
}

/** Returns the protocol of the HTTP listener: SSL means HTTPS, and SASL means logins. */
export const adminProtocolOf = (settings: Pick<ListenerSettings, "listenerSecurityProtocolMap">): SecurityProtocol =>
  listenerProtocolOf(ADMIN_LISTENER, settings);

export const httpSchemeOf = (settings: Parameters<typeof adminProtocolOf>[0]): string =>
  usesTls(adminProtocolOf(settings)) ? "https" : "http";

const protocolOf = (name: string, protocols: ReadonlyMap<string, string>): SecurityProtocol =>
  (protocols.get(name) ?? (PROTOCOLS.includes(name) ? name : "PLAINTEXT")) as SecurityProtocol;

function protocolsOf(map: readonly string[], problems: string[]): ReadonlyMap<string, string> {
  const protocols = new Map<string, string>();
  for (const entry of map) {
    const [name = "", protocol = ""] = entry.split(":").map((part) => part.trim().toUpperCase());
    if (name === "" || !PROTOCOLS.includes(protocol)) {
      problems.push(
        `Invalid entry "${entry}" in "listener.security.protocol.map": write NAME:PLAINTEXT, NAME:SSL, NAME:SASL_PLAINTEXT or NAME:SASL_SSL`,
      );
    } else if (protocols.has(name)) problems.push(`Invalid "listener.security.protocol.map": "${name}" is in it twice`);
    else protocols.set(name, protocol);
  }
  return protocols;
}

function advertisedBy(texts: readonly string[], problems: string[]): ReadonlyMap<string, ListenerAddress> {
  const advertised = new Map<string, ListenerAddress>();
  for (const text of texts) {
    const parsed = parseAddress(text);
    if (!parsed.ok) {
      problems.push(`${parsed.message} (in "advertised.listeners")`);
      continue;
    }
    const { name, host, port } = parsed.value;
    if (isWildcard(host)) {
      problems.push(`Cannot advertise "${text}": clients cannot connect to a wildcard address, use a host name or an IP address`);
    }
    if (port === 0) problems.push(`Cannot advertise "${text}": clients cannot connect to port 0`);
    if (advertised.has(name)) problems.push(`Cannot advertise "${text}": listener "${name}" is advertised already`);
    else advertised.set(name, parsed.value);
  }
  return advertised;
}

/** Returns the address to advertise for a listener that "advertised.listeners" does not mention. */
function fallback(
  { advertisedHostName: host }: ListenerSettings,
  { name, host: bound, port }: ListenerAddress,
  text: string,
  problems: string[],
) {
  if (!isWildcard(bound)) return null;
  if (host !== "" && !isWildcard(host)) return { host, port };
  problems.push(
    host === ""
      ? `Cannot listen at "${text}" without an advertised address: set the host that clients connect to, for example --advertise ${name}://broker.example:${
        port || 9092
      }`
      : `Cannot advertise "${host}" of "advertised.host.name": clients cannot connect to a wildcard address, use a host name or an IP address`,
  );
  return null;
}

/** Returns an error for each address that several listeners advertise, because clients cannot distinguish these listeners. */
function duplicateAddresses(listeners: readonly Listener[]): readonly string[] {
  const byAddress = Map.groupBy(
    listeners.filter(({ advertised }) => advertised !== null && advertised.port !== 0),
    ({ advertised }) => formatAddress(advertised!.host.toLowerCase(), advertised!.port),
  );
  return [...byAddress].filter(([, same]) => same.length > 1).map(([address, same]) =>
    `Cannot advertise "${address}" for listeners ${
      same.map(({ name }) => name).join(" and ")
    }: give each its own address in "advertised.listeners"`
  );
}
