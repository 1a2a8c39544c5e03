/** Fault injection: a transaction is written completely and once, or not at all, whichever requests and responses are lost. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { type Cluster, openAdmin, openProducer } from "../../../lib/client/mod.ts";
import type { PartitionQueue } from "../../../lib/client/producer/partition_queue.ts";
import { OpenTransaction, type TransactionContext } from "../../../lib/client/producer/transaction.ts";
import { TransactionRequests } from "../../../lib/client/producer/transaction_requests.ts";
import { AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, errorCode, InitProducerId, TxnOffsetCommit } from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { committedValues, eventually } from "../../support/client/scenarios/support.ts";
import { type Fault, faultyIo } from "./faulty_net.ts";
import { io, soon } from "../../support/client/setup.ts";

const APIS = [InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit, EndTxn];
const faults = fc.constantFrom<Fault>("none", "none", "lost-request", "lost-reply", "cut-reply");
const groupId = "billing";

test("random faults: transactions are complete, and so are their offsets", async () => {
  await using broker = await Broker.start({ storage: "memory", settings: { "num.partitions": "2" } });
  const { bootstrapServers } = broker;
  await using admin = openAdmin(io, { bootstrapServers });
  let round = 0;
  await fc.assert(
    fc.asyncProperty(fc.array(faults, { maxLength: 30 }), async (script) => {
      const topic = `transactions-${round++}`;
      let at = 0;
      const faulty = faultyIo(io, () => script[at++] ?? "none", APIS);
      await using producer = openProducer(faulty, { bootstrapServers, transactionalId: topic, retryBackoffMs: 1, retryBackoffMaxMs: 3 });
      for (let i = 0; i < 6; i++) {
        const isAborted = i % 3 === 2;
        const transaction = producer.transaction(async (transaction) => {
          void transaction.sendAll([0, 1].map((partition) => ({ topic, partition, value: `${i}-${partition}` })));
          await transaction.commitOffsets({ groupId }, [{ topic, partition: 0, offset: i }]);
          if (isAborted) throw new RangeError("aborted");
        });
        if (isAborted) await expect(transaction).rejects.toThrow("aborted");
        else await transaction;
      }
      expect(await committedValues(bootstrapServers, topic, 2)).toEqual(["0-0", "0-1", "1-0", "1-1", "3-0", "3-1", "4-0", "4-1"]);
      // An aborted transaction commits no offsets. The last one was aborted.
      const offsets = () => admin.listGroupOffsets(groupId, [{ topic, partition: 0 }]);
      await eventually(offsets, ([committed]) => committed?.offset === 4);
    }),
    { numRuns: 10, endOnFailure: true },
  );
}, 60_000);

test("an abort that is fenced at its second attempt has a known outcome", async () => {
  const errors = ["CONCURRENT_TRANSACTIONS", "PRODUCER_FENCED"] as const;
  let attempts = 0;
  const cluster = {
    coordinator: () => Promise.resolve(1),
    retry: (_: unknown, attempt: () => Promise<unknown>) => attempt().catch(attempt),
    call: () => Promise.resolve({ errorCode: errorCode(errors[attempts++]!) }),
  } as unknown as Cluster;
  const ended = new TransactionRequests(cluster, "writer", 1_000).end({ producerId: 1, producerEpoch: 0 }, 2, false, soon());
  await expect(ended).rejects.toMatchObject({ isFenced: true, isOutcomeUnknown: false });
});

test("version 1: an aborted transaction does not retry AddPartitionsToTxn, which would open it again", async () => {
  const backoff = Promise.withResolvers<void>();
  let attempts = 0;
  const resultsByPartition = [{ partitionErrorCode: errorCode("CONCURRENT_TRANSACTIONS") }];
  const cluster = {
    coordinator: () => Promise.resolve(1),
    retry: (_: unknown, attempt: () => Promise<unknown>) => attempt().catch(() => backoff.promise.then(attempt)),
    call: () => (attempts++, Promise.resolve({ resultsByTopicV3AndBelow: [{ resultsByPartition }] })),
  } as unknown as Cluster;
  const requests = new TransactionRequests(cluster, "writer", 1_000);
  const context = { io, requests, timeoutMs: 10_000, discard: () => Promise.resolve() } as unknown as TransactionContext;
  const transaction = new OpenTransaction(context, { producerId: 1, producerEpoch: 0 }, 1);
  const added = new Promise<void>((resume) => transaction.isReady([{ topic: "t", partition: 0 } as PartitionQueue], resume));
  await new Promise((resolve) => setImmediate(resolve));
  await transaction.stop();
  backoff.resolve();
  await added;
  expect(attempts).toBe(1);
});
