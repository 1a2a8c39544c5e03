/** The transaction coordinator of a node. Each shard holds the transactional ids of one `__transaction_state` partition. Source: KIP-98. */
import type { Controller } from "../../controller/types.ts";
import { type Deadline, type Io, narrow, type Timer } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import { type NodeId, nodeId, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import type { Partition, Partitions } from "../../replication/types.ts";
import type {
  ClientCommand,
  TransactionPartitions,
  TransactionReply,
  TransactionsAppend,
  TransactionsCommand,
  TransactionStateName,
} from "../../state/transactions/mod.ts";
import { type Log, logOf } from "../../telemetry/mod.ts";
import { InternalTopic } from "../internal_topic.ts";
import { UNKNOWN_OUTCOME } from "../pending_requests.ts";
import { Shards } from "../shards.ts";
import { MarkerSender } from "./marker_sender.ts";
import type { MarkerWriter } from "./marker_writer.ts";
import { TransactionShard } from "./transaction_shard.ts";
import type { RemoteMarkers, TransactionCoordinator, TransactionCoordinatorSettings, TransactionStats } from "./types.ts";

/** Maximum time that a request waits for the producer's previous transaction to end. The client then gets an error and retries. */
const WAIT_MS = 5_000;
const CLEAN_UP_MS = 3_600_000;

export interface TransactionCoordinatorOptions {
  readonly io: Io;
  readonly nodeId: NodeId;
  readonly controller: Controller;
  readonly partitions: Partitions;
  readonly settings: TransactionCoordinatorSettings;
  readonly writer: MarkerWriter;
  /** Sends markers to other nodes. Null on a single node. */
  readonly remote: RemoteMarkers | null;
  /** Writes log messages. Default: the application log. */
  readonly log?: Log;
}

export class Transactions implements TransactionCoordinator {
  readonly #io: Io;
  readonly #nodeId: NodeId;
  readonly #controller: Controller;
  readonly #topic: InternalTopic;
  readonly #markers: MarkerSender;
  readonly #shards: Shards<TransactionsCommand, TransactionsAppend, TransactionShard>;
  #cleanUp: Timer;

  /** Starts to load the transactional ids of all partitions that this node leads. */
  constructor(options: TransactionCoordinatorOptions) {
    const { io, controller, partitions, settings, log = logOf("coordinator") } = options;
    this.#io = io;
    this.#nodeId = options.nodeId;
    this.#controller = controller;
    this.#topic = new InternalTopic(TRANSACTIONS_TOPIC, controller, () => settings.topic, log, "Transactions do not work");
    this.#markers = new MarkerSender({ ...options, log });
    this.#shards = new Shards({
      io,
      nodeId: options.nodeId,
      controller,
      partitions,
      topic: this.#topic,
      content: "transactions",
      log,
      loadBufferBytes: settings.loadBufferBytes,
      create: (partition) => new TransactionShard(partition, settings, this.#markers, (others) => this.#areOnSameDisk(partition, others)),
      opened: (host) => void (host.shard.submit = (command) => host.submit(command)),
    });
    this.#cleanUp = this.#cleanUpLater();
  }

  async stop(deadline: Deadline): Promise<void> {
    this.#cleanUp.cancel();
    await this.#shards.stop(deadline);
    this.#markers.close();
  }

  close(): void {
    this.#cleanUp.cancel();
    this.#shards.close();
    this.#markers.close();
  }

  partitionFor(transactionalId: string): number {
    return this.#topic.partitionFor(transactionalId);
  }

  ensureTopic(deadline: Deadline): Promise<KafkaErrorName> {
    return this.#topic.ensure(deadline);
  }

  async locate(transactionalId: string, deadline: Deadline): ReturnType<TransactionCoordinator["locate"]> {
    const error = await this.#topic.ensure(deadline);
    const leader = this.#topic.image?.partitions[this.partitionFor(transactionalId)]?.leader ?? -1;
    if (error !== "NONE" || leader === -1) return { error: "COORDINATOR_NOT_AVAILABLE", nodeId: null };
    return { error: "NONE", nodeId: nodeId(leader) };
  }

  async initialize(request: Parameters<TransactionCoordinator["initialize"]>[0], deadline: Deadline): Promise<TransactionReply> {
    const newProducerId = await this.#controller.nextProducerId(deadline);
    return await this.#request({ ...request, kind: "init", newProducerId }, deadline);
  }

  async abort(transactionalId: string, deadline: Deadline): Promise<KafkaErrorName> {
    const newProducerId = await this.#controller.nextProducerId(deadline);
    // The check and the command run in the same step, so that the producer cannot commit between them.
    const { error, stored } = this.describe(transactionalId);
    if (stored === null) return error;
    if (stored.state !== "Ongoing") return "INVALID_TXN_STATE";
    const newInstance = { transactionalId, timeoutMs: stored.timeoutMs, producerId: -1, producerEpoch: -1, newProducerId };
    const reply = await this.#request({ ...newInstance, kind: "init" }, deadline);
    // The command writes several records. After any error, the abort may already be in the log.
    return reply.error === "NONE" ? "NONE" : UNKNOWN_OUTCOME;
  }

  addPartitions(request: Parameters<TransactionCoordinator["addPartitions"]>[0], deadline: Deadline): Promise<TransactionReply> {
    return this.#request({ ...request, kind: "addPartitions", newProducerId: -1 }, deadline);
  }

  async end(request: Parameters<TransactionCoordinator["end"]>[0], deadline: Deadline): Promise<TransactionReply> {
    const host = this.#shards.host(request.transactionalId);
    const needsId = typeof host !== "string" && host.shard.machine.isEpochExhausted(request.transactionalId);
    const newProducerId = needsId ? await this.#controller.nextProducerId(deadline) : -1;
    return await this.#request({ ...request, kind: "end", newProducerId }, deadline);
  }

  list(): ReturnType<TransactionCoordinator["list"]> {
    const shards = this.#shards.allLoaded();
    if (typeof shards === "string") return { error: shards, transactions: [] };
    return { error: "NONE", transactions: shards.flatMap((shard) => [...shard.machine.list()]) };
  }

  describe(transactionalId: string): ReturnType<TransactionCoordinator["describe"]> {
    const host = this.#shards.host(transactionalId);
    if (typeof host === "string") return { error: host, stored: null };
    const stored = host.shard.machine.describe(transactionalId);
    return { error: stored === null ? "TRANSACTIONAL_ID_NOT_FOUND" : "NONE", stored };
  }

  stats(): TransactionStats {
    const { hosts } = this.#shards;
    const states = new Map<TransactionStateName, number>();
    for (const { shard } of hosts) {
      for (const { stored: { state } } of shard.machine.list()) states.set(state, (states.get(state) ?? 0) + 1);
    }
    return {
      loading: hosts.filter(({ state }) => state === "loading").length,
      active: hosts.filter(({ state }) => state === "active").length,
      loadFailures: this.#shards.loadFailures,
      states,
      ending: this.#markers.size,
    };
  }

  /** Returns true if this node holds the only replica of the given `__transaction_state` partition and of every partition in `others`. */
  #areOnSameDisk({ partition }: Partition, others: TransactionPartitions): boolean {
    const { topics } = this.#controller.image;
    const isAlone = (topic: string, index: number): boolean => {
      const replicas = topics.get(topic)?.partitions[index]?.replicas;
      return replicas?.length === 1 && replicas[0] === this.#nodeId;
    };
    if (!isAlone(TRANSACTIONS_TOPIC, partition)) return false;
    for (const [topic, numbers] of others) if (!numbers.every((index) => isAlone(topic, index))) return false;
    return true;
  }

  async #request(command: DistributiveOmit<ClientCommand, "requestId" | "untilMs">, deadline: Deadline): Promise<TransactionReply> {
    const errorReply = (error: KafkaErrorName): TransactionReply => ({ error, producerId: -1, producerEpoch: -1 });
    const host = this.#shards.host(command.transactionalId);
    if (typeof host === "string") return errorReply(host);
    const until = narrow(deadline, "transaction", this.#io.clock.mono(), WAIT_MS);
    // After a timeout, the request may have taken effect. Clients can safely repeat it.
    return await host.request((requestId) => ({ ...command, requestId, untilMs: until.at }), errorReply, "CONCURRENT_TRANSACTIONS", until);
  }

  #cleanUpLater(): Timer {
    return this.#io.timers.after(CLEAN_UP_MS, () => {
      for (const host of this.#shards.hosts) host.submit({ kind: "cleanUp" });
      this.#cleanUp = this.#cleanUpLater();
    });
  }
}

type DistributiveOmit<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;
