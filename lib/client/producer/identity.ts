/** Requests a producer id before the first batch is sent, and a new one when the broker rejects the old one. Source: KIP-98. */
import type { Deadline } from "../../io/mod.ts";
import { InitProducerId } from "../../protocol/mod.ts";
import { expectNoError } from "../errors.ts";
import type { Cluster } from "../types.ts";
import type { Identity } from "./partition_queue.ts";

/** Placeholder for the transaction timeout in InitProducerId. The broker ignores it for a producer without transactions. */
const TRANSACTION_TIMEOUT_MS = 2_147_483_647;

export class ProducerIdentity {
  readonly #cluster: Cluster;
  #current: Identity | null = null;
  #renewal: Promise<Identity> | null = null;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Current producer id and epoch, or null before the first response. */
  get current(): Identity | null {
    return this.#current;
  }

  /** Requests a new id. Concurrent calls share one request. @throws {KafkaError} */
  renew(deadline: Deadline): Promise<Identity> {
    return this.#renewal ??= this.#request(deadline).finally(() => this.#renewal = null);
  }

  async #request(deadline: Deadline): Promise<Identity> {
    const reply = await this.#cluster.retry(deadline, async () => {
      const response = await this.#cluster.call("any", InitProducerId, {
        transactionalId: null,
        transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
      }, { deadline });
      expectNoError(response.errorCode, "get a producer id");
      return response;
    });
    return this.#current = { producerId: reply.producerId, producerEpoch: reply.producerEpoch };
  }
}
