/** A transaction that stays open while a test continues. */
import type { ClientOptions } from "../../lib/client/mod.ts";
import { Producer } from "../../lib/connect.ts";

/** Writes a record to partition 0. The end of the scope commits the transaction, if the test has not. */
export async function openTransaction({ bootstrapServers }: Pick<ClientOptions, "bootstrapServers">, topic: string) {
  const producer = await Producer.connect({ bootstrapServers, transactionalId: crypto.randomUUID(), transactionTimeoutMs: 900_000 });
  const [sent, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const committed = producer.transaction(async (transaction) => {
    await transaction.send({ topic, partition: 0, value: "open" });
    sent.resolve();
    await ended.promise;
  }).finally(() => producer.close());
  await Promise.race([sent.promise, committed]);
  const commit = (): Promise<void> => (ended.resolve(), committed);
  return { commit, [Symbol.asyncDispose]: commit };
}
