/** Applies defaults to the client options and validates them. */
import type { Address } from "../io/mod.ts";
import { KafkaError } from "./errors.ts";
import type { ClientOptions, Cluster, ConsumerOptions, ProducerOptions } from "./types.ts";

export type ClientSettings = Cluster["options"];

/** The options of all clients, so that one object can configure several. The type keeps this list complete. */
const OPTIONS: Readonly<Record<keyof ProducerOptions | keyof ConsumerOptions, 1>> = {
  bootstrapServers: 1,
  ssl: 1,
  sasl: 1,
  clientId: 1,
  requestTimeoutMs: 1,
  connectTimeoutMs: 1,
  metadataMaxAgeMs: 1,
  retryBackoffMs: 1,
  retryBackoffMaxMs: 1,
  connectionsMaxIdleMs: 1,
  acks: 1,
  idempotent: 1,
  compression: 1,
  lingerMs: 1,
  batchBytes: 1,
  deliveryTimeoutMs: 1,
  inFlightMax: 1,
  bufferBytes: 1,
  transactionalId: 1,
  transactionTimeoutMs: 1,
  partitioner: 1,
  groupId: 1,
  groupInstanceId: 1,
  groupProtocol: 1,
  assignors: 1,
  sessionTimeoutMs: 1,
  heartbeatIntervalMs: 1,
  maxPollIntervalMs: 1,
  autoOffsetReset: 1,
  autoCommitIntervalMs: 1,
  isolation: 1,
  fetchMinBytes: 1,
  fetchMaxWaitMs: 1,
  partitionBytes: 1,
  rackId: 1,
  closeTimeoutMs: 1,
  onAssigned: 1,
  onRevoked: 1,
  onLost: 1,
  onFetchRetry: 1,
};

/** Returns the options with defaults. @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export function clientSettings(options: ClientOptions): ClientSettings {
  const settings = {
    bootstrapServers: serverList(options.bootstrapServers),
    clientId: options.clientId ?? "barnabas",
    requestTimeoutMs: options.requestTimeoutMs ?? 30_000,
    connectTimeoutMs: options.connectTimeoutMs ?? 10_000,
    metadataMaxAgeMs: options.metadataMaxAgeMs ?? 300_000,
    retryBackoffMs: options.retryBackoffMs ?? 100,
    retryBackoffMaxMs: options.retryBackoffMaxMs ?? 1_000,
    connectionsMaxIdleMs: options.connectionsMaxIdleMs ?? 540_000,
  };
  expectAtLeast(
    settings,
    ["requestTimeoutMs", "connectTimeoutMs", "metadataMaxAgeMs", "retryBackoffMs", "retryBackoffMaxMs", "connectionsMaxIdleMs"],
    1,
  );
  for (const server of settings.bootstrapServers) addressOf(server);
  expectKnown(options, Object.keys(OPTIONS));
  return settings;
}

/** Checks the names of options. @throws {KafkaError} `INVALID_CONFIG` */
export function expectKnown(options: object, known: readonly string[], prefix = ""): void {
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) rejectOptions(`"${prefix}${unknown}" is unknown, expected one of ${known.join(", ")}`);
}

/** Checks numeric options. @throws {KafkaError} `INVALID_CONFIG` if an option in `names` is not an integer or is less than `min`. */
export function expectAtLeast<Name extends string>(options: Readonly<Record<Name, number>>, names: readonly Name[], min: number): void {
  for (const name of names) {
    const value = options[name];
    if (!(Number.isSafeInteger(value) && value >= min)) rejectOptions(`"${name}" is ${value}, expected an integer of at least ${min}`);
  }
}

/** Throws `INVALID_CONFIG` with the message "Cannot use the options: <why>". */
export function rejectOptions(why: string): never {
  throw new KafkaError("INVALID_CONFIG", `Cannot use the options: ${why}`);
}

function serverList(servers: string | readonly string[] | undefined): readonly string[] {
  if (servers === undefined) rejectOptions(`"bootstrapServers" is missing, expected host:port`);
  const list = (typeof servers === "string" ? servers.split(",") : servers.flatMap((one) => one.split(","))).map((one) => one.trim())
    .filter((one) => one !== "");
  if (list.length === 0) rejectOptions(`"bootstrapServers" is empty, expected host:port`);
  return [...new Set(list)];
}

/** Parses `host:port`, or `[address]:port` for IPv6. @throws {KafkaError} `INVALID_CONFIG` */
export function addressOf(server: string): Address {
  const [, ipv6, name, digits] = /^(?:\[([0-9a-fA-F:.%\w]+)\]|([^\s:/[\]]+)):(\d{1,5})$/.exec(server) ?? [];
  const port = Number(digits);
  if (!(port >= 1 && port <= 65_535)) rejectOptions(`bootstrap server "${server}" is not host:port, or [address]:port for IPv6`);
  return { host: (ipv6 ?? name)!, port };
}

export const addressText = ({ host, port }: Address): string => host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
