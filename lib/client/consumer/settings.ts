/** Applies defaults to the consumer options and validates them. */
import type { ClientSettings } from "../options.ts";
import { rejectOptions } from "../options.ts";
import type { Assignor, ConsumerOptions } from "../types.ts";
import type { GroupProtocol } from "./group/protocol_choice.ts";

type Callbacks = Pick<ConsumerOptions, "onAssigned" | "onRevoked" | "onLost" | "onFetchRetry">;

export interface ConsumerSettings extends Callbacks {
  readonly groupId: string | null;
  readonly groupInstanceId: string | null;
  readonly groupProtocol: GroupProtocol;
  /** Whether the consumer may change to the classic protocol. False if the application has set `groupProtocol`. */
  readonly mayFallBack: boolean;
  readonly assignors: readonly Assignor[];
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly maxPollIntervalMs: number;
  readonly autoOffsetReset: "earliest" | "latest" | "none";
  /** Interval of automatic commits, or null if they are off. */
  readonly autoCommitIntervalMs: number | null;
  readonly isCommittedOnly: boolean;
  readonly fetchMinBytes: number;
  readonly fetchMaxWaitMs: number;
  readonly partitionBytes: number;
  readonly bufferBytes: number;
  readonly rackId: string;
  readonly closeTimeoutMs: number;
  readonly client: ClientSettings;
}

/** Returns the options with defaults. @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export function consumerSettings(
  options: ConsumerOptions,
  client: ClientSettings,
  defaultProtocol: GroupProtocol = "classic",
): ConsumerSettings {
  const numbers = {
    sessionTimeoutMs: options.sessionTimeoutMs ?? 45_000,
    heartbeatIntervalMs: options.heartbeatIntervalMs ?? 3_000,
    maxPollIntervalMs: options.maxPollIntervalMs ?? 300_000,
    partitionBytes: options.partitionBytes ?? 1024 * 1024,
    bufferBytes: options.bufferBytes ?? 16 * 1024 * 1024,
    closeTimeoutMs: options.closeTimeoutMs ?? 10_000,
  };
  const fetchMinBytes = options.fetchMinBytes ?? 1;
  const fetchMaxWaitMs = options.fetchMaxWaitMs ?? 500;
  const autoCommitIntervalMs = options.autoCommitIntervalMs === undefined ? 5_000 : options.autoCommitIntervalMs;
  if (numbers.heartbeatIntervalMs >= numbers.sessionTimeoutMs) {
    rejectOptions(
      `"heartbeatIntervalMs" is ${numbers.heartbeatIntervalMs}, expected less than "sessionTimeoutMs" (${numbers.sessionTimeoutMs})`,
    );
  }
  const { groupProtocol, assignors } = protocolSettings(options, defaultProtocol);
  const autoOffsetReset = options.autoOffsetReset ?? "latest";
  if (options.groupInstanceId !== undefined && options.groupId === undefined) rejectOptions(`"groupInstanceId" needs a "groupId"`);
  const { onAssigned, onRevoked, onLost, onFetchRetry } = options;
  return {
    ...numbers,
    ...(onAssigned && { onAssigned }),
    ...(onRevoked && { onRevoked }),
    ...(onLost && { onLost }),
    ...(onFetchRetry && { onFetchRetry }),
    groupId: options.groupId ?? null,
    groupInstanceId: options.groupInstanceId ?? null,
    groupProtocol,
    mayFallBack: options.groupProtocol === undefined,
    assignors,
    autoOffsetReset,
    autoCommitIntervalMs: options.groupId === undefined ? null : autoCommitIntervalMs,
    isCommittedOnly: options.isolation === "read_committed",
    fetchMinBytes,
    fetchMaxWaitMs,
    rackId: options.rackId ?? "",
    client,
  };
}

function protocolSettings(options: ConsumerOptions, defaultProtocol: GroupProtocol): Pick<ConsumerSettings, "groupProtocol" | "assignors"> {
  const groupProtocol = options.groupProtocol ?? defaultProtocol;
  if (groupProtocol === "consumer" && options.assignors !== undefined) {
    rejectOptions(`"assignors" needs "groupProtocol" classic: with the consumer protocol, the broker assigns the partitions`);
  }
  const assignors = options.assignors ?? ["range", "cooperative-sticky"];
  if (assignors.length === 0 || new Set(assignors).size < assignors.length) rejectOptions(`"assignors" is empty or contains a duplicate`);
  return { groupProtocol, assignors };
}
