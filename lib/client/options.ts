/** Applies defaults to the client options and validates them. */
import type { Address } from "../io/mod.ts";
import { COMPRESSION_TYPES } from "../protocol/mod.ts";
import { ASSIGNORS } from "./consumer/assignors/by_name.ts";
import { KafkaError } from "./errors.ts";
import * as input from "./input/checks.ts";
import { CLIENT_ADVICE } from "./input/foreign_names.ts";
import type { Assignor, ClientOptions, Cluster, ConsumerOptions, ProducerOptions } from "./types.ts";

export type ClientSettings = Cluster["options"];

const { boolean, callback, integer, nonEmptyText, oneOf, optional, text } = input;
const CALLBACK = optional(callback<never>);
const INT32 = optional(integer(1));
/** For values that no request contains. */
const POSITIVE = optional(integer(1, Number.MAX_SAFE_INTEGER));

export const CLIENT_FIELDS: input.Fields<ClientOptions> = {
  bootstrapServers: serverList,
  // security/settings.ts checks these two.
  ssl: (value) => value as ClientOptions["ssl"],
  sasl: (value) => value as ClientOptions["sasl"],
  clientId: optional(text),
  requestTimeoutMs: INT32,
  connectTimeoutMs: POSITIVE,
  metadataMaxAgeMs: POSITIVE,
  retryBackoffMs: POSITIVE,
  retryBackoffMaxMs: POSITIVE,
  connectionsMaxIdleMs: POSITIVE,
};

/** The options of the producer, the consumer and the admin client, so that one object can configure several. */
const OPTIONS = input.object<ProducerOptions & ConsumerOptions>({
  ...CLIENT_FIELDS,
  acks: optional(oneOf<"all" | 1 | 0>("all", 1, 0)),
  idempotent: optional(boolean),
  compression: optional(oneOf(...COMPRESSION_TYPES)),
  lingerMs: optional(integer(0, Number.MAX_SAFE_INTEGER)),
  batchBytes: POSITIVE,
  deliveryTimeoutMs: POSITIVE,
  inFlightMax: POSITIVE,
  bufferBytes: POSITIVE,
  transactionalId: optional(nonEmptyText),
  transactionTimeoutMs: INT32,
  partitioner: CALLBACK,
  groupId: optional(nonEmptyText),
  groupInstanceId: optional(nonEmptyText),
  groupProtocol: optional(oneOf("classic", "consumer")),
  assignors: optional(input.list(oneOf(...Object.keys(ASSIGNORS) as Assignor[]))),
  sessionTimeoutMs: INT32,
  heartbeatIntervalMs: INT32,
  maxPollIntervalMs: INT32,
  autoOffsetReset: optional(oneOf("earliest", "latest", "none")),
  autoCommitIntervalMs: input.nullable(POSITIVE),
  isolation: optional(oneOf("read_uncommitted", "read_committed")),
  fetchMinBytes: optional(integer(0)),
  fetchMaxWaitMs: optional(integer(0)),
  partitionBytes: INT32,
  rackId: optional(text),
  closeTimeoutMs: POSITIVE,
  onAssigned: CALLBACK,
  onRevoked: CALLBACK,
  onLost: CALLBACK,
  onFetchRetry: CALLBACK,
}, CLIENT_ADVICE);

/** Checks the name and the type of each option, and returns the options in their normal form. @throws {KafkaError} `INVALID_CONFIG` */
export const checkedOptions = (options: ClientOptions): ProducerOptions & ConsumerOptions =>
  input.check(options, OPTIONS, "", optionsError);

/** Returns the options with defaults. @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export function clientSettings(given: ClientOptions): ClientSettings {
  const options = checkedOptions(given);
  return {
    bootstrapServers: [options.bootstrapServers].flat(),
    clientId: options.clientId ?? "barnabas",
    requestTimeoutMs: options.requestTimeoutMs ?? 30_000,
    connectTimeoutMs: options.connectTimeoutMs ?? 10_000,
    metadataMaxAgeMs: options.metadataMaxAgeMs ?? 300_000,
    retryBackoffMs: options.retryBackoffMs ?? 100,
    retryBackoffMaxMs: options.retryBackoffMaxMs ?? 1_000,
    connectionsMaxIdleMs: options.connectionsMaxIdleMs ?? 540_000,
  };
}

export const optionsError = (why: string): KafkaError => new KafkaError("INVALID_CONFIG", `Cannot use the options: ${why}`);

/** Throws `INVALID_CONFIG` with the message "Cannot use the options: <why>". */
export function rejectOptions(why: string): never {
  throw optionsError(why);
}

function serverList(value: unknown, name: string): readonly string[] {
  if (typeof value !== "string" && !input.isList(value)) input.rejectType(name, value, "host:port");
  const servers = typeof value === "string" ? [value] : input.list(text)(value, name);
  const list = servers.flatMap((one) => one.split(",")).map((one) => one.trim()).filter((one) => one !== "");
  if (list.length === 0) input.reject(name, "is empty, expected host:port");
  if (list.some((one) => one.includes("@"))) input.reject(name, 'contains a login, expected host:port. Use the option "sasl"');
  for (const server of list) addressOf(server);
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
