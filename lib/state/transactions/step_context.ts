/** Collects the records, replies and markers of one step of `TransactionsMachine`, and builds the replies to client commands. */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { Now } from "../groups/types.ts";
import type { Transaction } from "./transaction.ts";
import type {
  AddPartitionsCommand,
  ClientCommand,
  MarkersToWrite,
  StoredTransaction,
  TransactionRecord,
  TransactionReply,
} from "./types.ts";

/** Maximum number of requests that may wait for the same transaction to end. Normal producers stay far below this limit. */
const WAITING_MAX = 100;

export interface StepContext {
  readonly now: Now;
  readonly records: TransactionRecord[];
  readonly changed: Set<Transaction>;
  readonly callbacks: Callback[];
  readonly replies: { readonly requestId: number; readonly reply: TransactionReply }[];
  readonly markers: MarkersToWrite[];
  /** Replies and markers that can be sent before the records are durable: see `TransactionsAppend`. */
  readonly early: { readonly replies: StepContext["replies"]; readonly markers: MarkersToWrite[] };
}

/** Runs in a later step, when an append has ended. `error` is null if its records are durable. */
export type Callback = (context: StepContext, error: KafkaErrorName | null) => void;

export const contextAt = (now: Now): StepContext => ({
  now,
  records: [],
  changed: new Set(),
  callbacks: [],
  replies: [],
  markers: [],
  early: { replies: [], markers: [] },
});

/** Queues a command until the transaction has ended. Refuses the command if the queue is full. */
export function wait(context: StepContext, { waiting }: Transaction, command: ClientCommand): void {
  const { mono } = context.now;
  const expired = waiting.length < WAITING_MAX ? -1 : waiting.findIndex(({ untilMs }) => untilMs <= mono);
  if (expired >= 0) waiting.splice(expired, 1);
  if (waiting.length >= WAITING_MAX) refuse(context, command, "CONCURRENT_TRANSACTIONS");
  else waiting.push(command);
}

export function refuse(context: StepContext, { requestId }: ClientCommand, error: KafkaErrorName): void {
  context.replies.push({ requestId, reply: { error, producerId: -1, producerEpoch: -1 } });
}

export function reply(
  context: StepContext,
  command: ClientCommand,
  stored: StoredTransaction,
  error: KafkaErrorName | null,
  missing?: AddPartitionsCommand["partitions"],
): void {
  if (error !== null) return refuse(context, command, error);
  context.replies.push(replyTo(command, stored, missing));
}

/** Returns a reply with the producer id and epoch that the client uses from now on. */
export function replyTo(
  { requestId }: ClientCommand,
  { producerId, producerEpoch, nextProducerId }: StoredTransaction,
  missing?: AddPartitionsCommand["partitions"],
): StepContext["replies"][number] {
  const identity = nextProducerId < 0 ? { producerId, producerEpoch } : { producerId: nextProducerId, producerEpoch: 0 };
  return { requestId, reply: { error: "NONE", ...identity, ...(missing && { missing }) } };
}
