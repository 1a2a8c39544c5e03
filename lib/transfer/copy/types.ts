/** The types that backup, restore and mirror share. */
import type { Outcome, TopicPartition } from "../../client/mod.ts";

/** A problem of a backup, of a source or of a target. The message says what to do. */
export class TransferFailed extends Error {}

export type Settings = Readonly<Record<string, string>>;

export type Place = TopicPartition & { readonly topicId: string };

/** The committed records of a partition, in a cluster or in a backup. */
export interface Log {
  readonly startOffset: number;
  readonly endOffset: number;
  /** Yields whole batches in the form of a copy (`protocol/records/copies.ts`), from the one that contains `offset` or an earlier one. */
  chunksFrom(offset: number): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;

/** @throws {KafkaError} */
export function valueOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}
