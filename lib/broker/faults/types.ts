/** The description of a fault for single requests, as tests write it (docs/decisions/64_request_faults.md). */
import type { KafkaErrorName } from "../../protocol/mod.ts";

/** Name of a Kafka API. All APIs of the broker are allowed. The listed ones are those of producers and consumers. */
export type FaultApi =
  | "Produce"
  | "Fetch"
  | "Metadata"
  | "ListOffsets"
  | "FindCoordinator"
  | "JoinGroup"
  | "SyncGroup"
  | "Heartbeat"
  | "LeaveGroup"
  | "ConsumerGroupHeartbeat"
  | "OffsetCommit"
  | "OffsetFetch"
  | "InitProducerId"
  | "AddPartitionsToTxn"
  | "AddOffsetsToTxn"
  | "TxnOffsetCommit"
  | "EndTxn"
  | (string & Record<never, never>);

/** A request must match all given selectors. A fault has one of `error`, `dropResponse` and `close`, or `delayMs`, or both. */
export interface FaultOptions {
  /** Selects requests of this API. Default: all APIs to which the other selectors apply. Required with `error`. */
  readonly api?: FaultApi;
  /** Selects requests for this topic, also if they name it by its id. */
  readonly topic?: string;
  /** Selects requests for this partition of `topic`. */
  readonly partition?: number;
  /** Selects requests for this consumer group. */
  readonly groupId?: string;
  /** Selects requests with this client id. */
  readonly clientId?: string;
  /** Selects requests that clients send to the node with this id. Default: all nodes. */
  readonly node?: number;
  /** Responds with this error instead of executing the request. Other topics, partitions and groups of the request still work. */
  readonly error?: KafkaErrorName;
  /** Executes the request, and sends no response. The connection stays open, but ignores all later requests. */
  readonly dropResponse?: boolean;
  /** Closes the connection before the request is executed, or after that and without a response. */
  readonly close?: "before" | "after";
  /** Holds the request and later ones of its connection for this many milliseconds, or until the fault is removed. */
  readonly delayMs?: number;
  /** Number of requests that the fault affects, on all nodes together. Default: 1. */
  readonly count?: number | "always";
}

/** A request that a fault has affected. */
export interface FaultHit {
  readonly api: string;
  readonly apiVersion: number;
  readonly clientId: string | null;
  /** Id of the node that has received the request. */
  readonly node: number;
}
