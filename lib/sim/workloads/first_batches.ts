/**
 * Workload in which each new idempotent producer sends its second batch before the first one is acknowledged, as the Java client does. The
 * second batch must not overtake the first. The client library of Barnabas sends a first batch alone, so it cannot test this.
 *
 * With the knob `changesLeader`, the second batch goes to a random node, as if the client had learned of a new leader. Otherwise it takes
 * the same connection as the first batch.
 */
import { encodeBatch, errorName, InitProducerId, type KafkaErrorName, Produce, ZERO_UUID } from "../../protocol/mod.ts";
import { Violation } from "../world.ts";
import { type Client, NO_RESTARTS, runClient } from "./client.ts";
import { knob } from "./knobs.ts";
import { PRODUCE_BY_NAME_MAX } from "./plain_requests.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { createTopic } from "./set_up.ts";
import type { Workload } from "./types.ts";
import { WireConnection } from "./wire.ts";

const KIND = "first-batches";
const TOPIC = KIND;
const PARTITIONS = 3;
const TIMEOUT_MS = 5_000;
const RETRY_MS = 100;
/** Record timestamps are this far in the past, so that they stay valid if the broker's clock jumps back. */
const RECORD_AGE_MS = 12 * 3_600_000;

export const firstBatches: Workload = {
  kind: KIND,

  // One client for each partition. It uses fewer producer ids than a partition remembers.
  plan: (draws) => ({ kind: KIND, clients: PARTITIONS, operations: 30, knobs: { pauseMs: draws.between(100, 400) } }),

  async run(context) {
    await runClient(context, "first-batches-maker", (client) => createTopic(client, TOPIC, PARTITIONS));
    await runClients(context, "first-batches-producer", runProducers, { restarts: NO_RESTARTS });
  },

  finish: () => Promise.resolve(),

  oracles: [],
};

async function runProducers(client: Client, budget: Budget, partition: number): Promise<void> {
  const { context, draws } = client;
  while (budget.left-- > 0) {
    await withConnection(client, async (connection) => {
      const producer = await connection.call(InitProducerId, 4, { transactionalId: null, transactionTimeoutMs: TIMEOUT_MS });
      if (producer?.errorCode !== 0) return await client.sleep(RETRY_MS);
      const [first, second] = [0, 1].map((sequence) => batchOf(client, producer.producerId, sequence)) as [Uint8Array, Uint8Array];
      const firstResponse = send(connection, partition, first);
      await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
      if (await sendSecond(client, connection, partition, second) !== "NONE") return;
      for (let error = await firstResponse; error !== "NONE";) {
        if (error === "OUT_OF_ORDER_SEQUENCE_NUMBER") {
          throw new Violation(`${TOPIC}-${partition}: the second batch of producer ${producer.producerId} has overtaken the first one`);
        }
        await client.sleep(RETRY_MS);
        error = await withConnection(client, (again) => send(again, partition, first));
      }
    });
  }
}

async function sendSecond(client: Client, first: WireConnection, partition: number, batch: Uint8Array): Promise<KafkaErrorName | null> {
  if (client.context.plan.knobs.changesLeader === 1) return await withConnection(client, (other) => send(other, partition, batch));
  // On one connection, the order must also hold if the client repeats its second batch, as librdkafka does.
  const error = await send(first, partition, batch);
  return error === "NOT_ENOUGH_REPLICAS" ? await send(first, partition, batch) : error;
}

/** Calls `use` with a new connection. Closes the connection afterwards, or after `TIMEOUT_MS`. */
async function withConnection<T>(client: Client, use: (connection: WireConnection) => Promise<T>): Promise<T> {
  for (;; await client.sleep(RETRY_MS)) {
    const [host, port] = client.draws.pick(client.context.bootstrap).split(":");
    const connection = await WireConnection.open(client, { host: host!, port: Number(port) }, client.name, TIMEOUT_MS);
    if (connection === null) continue;
    const timeout = client.io.timers.after(TIMEOUT_MS, () => connection.close());
    const result = await use(connection);
    timeout.cancel();
    connection.close();
    return result;
  }
}

function batchOf({ io }: Client, producerId: number, baseSequence: number): Uint8Array {
  const record = { timestamp: io.clock.wall() - RECORD_AGE_MS, key: null, value: null, headers: [] };
  return encodeBatch({ records: [record], producerId, producerEpoch: 0, baseSequence });
}

/** Sends a batch. @returns the error code from the response, or null if no response arrived. */
async function send(connection: WireConnection, index: number, records: Uint8Array): Promise<KafkaErrorName | null> {
  const topicData = [{ name: TOPIC, topicId: ZERO_UUID, partitionData: [{ index, records }] }];
  const reply = await connection.call(Produce, PRODUCE_BY_NAME_MAX, { acks: -1, timeoutMs: TIMEOUT_MS, topicData });
  return reply === null ? null : errorName(reply.responses[0]!.partitionResponses[0]!.errorCode);
}
