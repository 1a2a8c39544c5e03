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
