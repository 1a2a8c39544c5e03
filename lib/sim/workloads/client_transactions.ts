/** Transactions with the producer of the client library, as applications use it. */
import { KafkaError, openProducer, type ProducerApi, type Transaction } from "../../client/mod.ts";
import type { RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";
import { clientOptions, knob } from "./knobs.ts";
import { drawKey } from "./producing.ts";
import { RecordedTransaction } from "./recorded_transaction.ts";
import type { Budget } from "./run_clients.ts";
import type { TransactionalProducerOptions } from "./transactional_producer.ts";
import { tombstoneOf, valueOf } from "./values.ts";

const RECORDS_MAX = 10;

type Options = Omit<TransactionalProducerOptions, "isNewEpoch">;

/** Thrown inside a transaction to abort it. */
class Abort extends Error {}

/** Runs transactions until `budget.left` has counted down to 0. Reopens the producer whenever it is fenced. */
export async function runClientTransactions(client: Client, options: Options, budget: Budget): Promise<void> {
  const { context, draws, io } = client;
  const open = (): ProducerApi =>
    openProducer(io, {
      ...clientOptions(context),
      transactionalId: options.transactionalId,
      transactionTimeoutMs: knob(context, "transactionTimeoutMs"),
      deliveryTimeoutMs: knob(context, "requestTimeoutMs") + knob(context, "patienceMs"),
    });
  let producer = open();
  for (let number = 1; budget.left > 0; number++) {
    budget.left--;
    const transaction = new RecordedTransaction(client, `${client.name}/${number}`);
    let outcome: RequestOutcome = "ok";
    try {
      await producer.transaction((open) => write(client, options, transaction, open));
    } catch (error) {
      if (!(error instanceof KafkaError) && !(error instanceof Abort)) throw error;
      outcome = error instanceof KafkaError && error.isOutcomeUnknown ? "unknown" : "failed";
      if (error instanceof KafkaError && error.isFenced) {
        await producer.close();
        producer = open();
      }
    }
    transaction.end(outcome);
    await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
  }
  await producer.close();
}

async function write(
  client: Client,
  { topic, partitions, group, nextOffset }: Options,
  recorded: RecordedTransaction,
  transaction: Transaction,
): Promise<void> {
  const { context, draws } = client;
  const share = (name: string): boolean => draws.chance(knob(context, name));
  const offset = share("offsetShare") ? nextOffset() : null;
  if (offset !== null) recorded.addOffset(group, topic, offset);
  for (let left = 1 + draws.below(RECORDS_MAX); left > 0; left--) {
    const partition = draws.below(partitions);
    const keyed = drawKey(client);
    const { recordId, setOffset } = recorded.addRecord(topic, partition, keyed);
    const value = valueOf(recordId, draws.skewed(1, knob(context, "valueBytes")));
    const sent = transaction.send({ topic, partition, key: keyed.key ?? null, ...keyed.isTombstone ? tombstoneOf(recordId) : { value } })
      .then(({ offset }) => setOffset(offset), (error: unknown) => {
        // Ignore the error here: the transaction itself will fail, and its caller handles that.
        if (!(error instanceof KafkaError)) throw error;
      });
    if (draws.chance(0.2)) await sent;
  }
  if (offset !== null) await transaction.commitOffsets({ groupId: group }, [{ topic, partition: 0, offset }]);
  if (share("slowShare")) await client.sleep(draws.between(0.5, 1.5) * knob(context, "transactionTimeoutMs"));
  if (share("abortShare")) throw new Abort();
  recorded.commitRequested();
}
