/** Checks the options of `ShareConsumer` and `Worker`, and applies the defaults. */
import { TOPIC_NAMES } from "../input/arguments.ts";
import * as input from "../input/checks.ts";
import { CLIENT_ADVICE, SHARE_ADVICE } from "../input/foreign_names.ts";
import { CLIENT_FIELDS, optionsError } from "../options.ts";
import type { ClientOptions } from "../types.ts";
import type { ShareConsumerOptions, WorkerOptions } from "./types.ts";

export interface ShareSettings extends Required<Omit<ShareConsumerOptions, keyof ClientOptions>> {
  readonly client: ClientOptions;
}

const POSITIVE = input.optional(input.integer(1));
const FIELDS = { ...CLIENT_FIELDS, groupId: input.nonEmptyText, fetchMaxWaitMs: POSITIVE, closeTimeoutMs: POSITIVE };
const CONSUMER = input.object<ShareConsumerOptions>(FIELDS, { ...SHARE_ADVICE, ...CLIENT_ADVICE });
const WORKER = input.object<WorkerOptions>(
  { ...FIELDS, topics: TOPIC_NAMES, concurrency: POSITIVE, onError: input.optional(input.callback<never>) },
  { topics: "topic queue", ...SHARE_ADVICE, ...CLIENT_ADVICE },
);

/** @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export function shareSettings(options: ShareConsumerOptions): ShareSettings {
  const { groupId, fetchMaxWaitMs = 500, closeTimeoutMs = 30_000, ...client } = input.check(options, CONSUMER, "", optionsError);
  return { groupId, fetchMaxWaitMs, closeTimeoutMs, client };
}

/** @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
export function workerSettings(options: WorkerOptions) {
  const { topics, concurrency = 1, onError, ...shared } = input.check(options, WORKER, "", optionsError);
  return { ...shareSettings(shared), topics, concurrency, onError };
}
