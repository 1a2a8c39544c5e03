/**
 * The Kafka client for applications: `Producer`, `Consumer`, `ShareConsumer`, `Worker` and `Admin`. This file connects the `client`
 * module to the network and the clock of the machine.
 */
import {
  type AdminApi,
  checkedAdmin,
  checkedConsumer,
  checkedOptions,
  checkedShareConsumer,
  type ClientOptions,
  type Cluster,
  type ConsumerApi,
  type ConsumerOptions,
  defaultGroupProtocol,
  type JobHandler,
  openAdmin,
  openCluster,
  openConsumer,
  openProducer,
  openShareConsumer,
  openWorker,
  type ProducerApi,
  type ProducerOptions,
  type ShareConsumerApi,
  type ShareConsumerOptions,
  type WorkerApi,
  type WorkerOptions,
} from "./client/mod.ts";
import { invariant } from "./base/mod.ts";
import type { Deadline, Io } from "./io/mod.ts";
import { createClientIo } from "./io/real/mod.ts";

export type Producer = ProducerApi;
/**
 * Writes records to topics. It batches them, retries after errors, and writes each record once.
 *
 * ```ts
 * import { Producer } from "barnabas";
 *
 * await using producer = await Producer.connect({ bootstrapServers: "127.0.0.1:9092" });
 * const { offset } = await producer.send({ topic: "orders", key: "42", value: "paid" });
 * console.log(offset); // → 1
 * ```
 *
 * Calls fail with a `KafkaError`, whose `error` is Kafka's name for the cause. With `isOutcomeUnknown`, the record may have been written.
 * With `isFenced`, another producer has taken over the `transactionalId`: close this one.
 */
export const Producer = {
  /**
   * Creates a producer, and resolves when a broker has answered.
   * @throws {KafkaError} for invalid options, or if no broker answers within `connectTimeoutMs`.
   */
  connect: (given: ProducerOptions): Promise<Producer> =>
    connected(given, async (io, options, cluster, deadline) => {
      const producer = openProducer(io, options, cluster);
      await cluster.connect(deadline);
      await producer.start(deadline);
      return producer;
    }),
};

export type Consumer = ConsumerApi;
/**
 * Reads records from topics, alone or as a member of a group that divides the partitions and stores its offsets.
 *
 * ```ts
 * import { Consumer } from "barnabas";
 *
 * await using consumer = await Consumer.connect({ bootstrapServers: "127.0.0.1:9092", groupId: "billing", autoOffsetReset: "earliest" });
 * consumer.subscribe(["orders"]);
 * for await (const record of consumer) {
 *   console.log(new TextDecoder().decode(record.value!)); // → placed
 *   break;
 * }
 * ```
 *
 * The consumer retries after network errors and changes of leaders. Other failures throw a `KafkaError`, whose `error` is Kafka's name for
 * the cause, such as `TOPIC_AUTHORIZATION_FAILED`.
 */
export const Consumer = {
  /**
   * Creates a consumer, and resolves when a broker has answered. Call `subscribe` or `assign` before the first read.
   * @throws {KafkaError} for invalid options, or if no broker answers within `connectTimeoutMs`.
   */
  connect: (given: ConsumerOptions): Promise<Consumer> =>
    connected(given, async (io, options, cluster, deadline) => {
      // Create the consumer before the first request, only to report invalid options at once.
      const consumer = openConsumer(io, options, cluster);
      await cluster.connect(deadline);
      if (options.groupProtocol !== undefined) return checkedConsumer(consumer);
      return checkedConsumer(openConsumer(io, options, cluster, await defaultGroupProtocol(options, cluster, deadline)));
    }),
};

export type ShareConsumer = ShareConsumerApi;
export const ShareConsumer = {
  /**
   * Creates a member of a share group, and resolves when a broker has answered. Call `subscribe` before the first poll.
   * @throws {KafkaError} for invalid options, or if no broker answers within `connectTimeoutMs`.
   */
  connect: async (options: ShareConsumerOptions): Promise<ShareConsumer> => {
    const consumer = openShareConsumer(realIo(), options);
    await consumer.connect();
    return checkedShareConsumer(consumer);
  },
};

export type Worker = WorkerApi;
/**
 * Runs the records of a queue (a share group) as jobs: in parallel, in any order, and at least once.
 *
 * ```ts
 * import { Producer, Worker } from "barnabas";
 *
 * const bootstrapServers = "127.0.0.1:9092";
 * const { promise, resolve } = Promise.withResolvers<string>();
 * await using worker = await Worker.start({ bootstrapServers, groupId: "mailers", topics: ["emails"] }, (job) => {
 *   resolve(new TextDecoder().decode(job.value!));
 * });
 * await using producer = await Producer.connect({ bootstrapServers });
 * await producer.send({ topic: "emails", value: "ada@example.com" });
 * console.log(await promise); // → ada@example.com
 * ```
 *
 * A job is done when the handler returns, and is delivered again if the handler throws. `start` throws a `KafkaError`. Later errors go to
 * the option `onError`, which prints them by default.
 */
export const Worker = {
  /**
   * Starts a worker that calls `handler` for the records of a share group. Resolves when the group has assigned partitions to it.
   * @throws {KafkaError} for invalid options, if a topic is missing, or if the worker cannot join the group.
   */
  start: async (options: WorkerOptions, handler: JobHandler): Promise<Worker> => {
    const worker = openWorker(realIo(), options, handler, { onError: printError });
    await worker.start();
    return worker;
  },
};

const printError: WorkerOptions["onError"] & object = (error, job) =>
  console.error(job === undefined ? "Worker:" : `Job at offset ${job.offset} of "${job.topic}-${job.partition}":`, error);

const realIo = (): Io => createClientIo({ onFatal: (_code, why) => invariant(false, why) });

export type Admin = AdminApi;
/**
 * Manages the topics, groups, settings and permissions of a cluster.
 *
 * ```ts
 * import { Admin } from "barnabas";
 *
 * await using admin = await Admin.connect({ bootstrapServers: "127.0.0.1:9092" });
 * const results = await admin.createTopics([{ name: "orders", partitions: 3 }]);
 * const result = results.get("orders")!;
 * console.log(result.ok ? "created" : result.error.error); // → TOPIC_ALREADY_EXISTS
 * ```
 *
 * A call for several items returns a result for each: `{ ok: true, value }`, or `{ ok: false, error }` with a `KafkaError`. Other calls, and
 * calls with invalid arguments, throw a `KafkaError`.
 */
export const Admin = {
  /**
   * Creates an admin client, and resolves when a broker has answered.
   * @throws {KafkaError} for invalid options, or if no broker answers within `connectTimeoutMs`.
   */
  connect: (given: ClientOptions): Promise<Admin> =>
    connected(given, async (io, options, cluster, deadline) => {
      await cluster.connect(deadline);
      return checkedAdmin(openAdmin(io, options, cluster));
    }),
};

/**
 * Creates a connection pool and passes it to `open`, which builds the client. Closes the pool if `open` fails.
 * @param open must contact a broker before it resolves, so that an unreachable cluster is detected at once.
 */
async function connected<Client>(
  given: ClientOptions,
  open: (io: Io, options: ProducerOptions & ConsumerOptions, cluster: Cluster, deadline: Deadline) => Promise<Client>,
): Promise<Client> {
  const options = checkedOptions(given);
  const io = realIo();
  const cluster = openCluster(io, options);
  try {
    return await open(io, options, cluster, io.deadlines.in("connect", cluster.options.connectTimeoutMs));
  } catch (error) {
    await cluster.close();
    throw error;
  }
}
