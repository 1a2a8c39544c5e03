/** The services and request contexts of a broker whose disk and clock the test controls. */
import { Traffic } from "../../../../lib/broker/traffic.ts";
import { FetchBudget } from "../../../../lib/broker/fetch/fetch_budget.ts";
import { DelayedFetches } from "../../../../lib/broker/fetch/delayed_fetches.ts";
import { FETCH_SESSION_LIMITS, FetchSessions } from "../../../../lib/broker/fetch/fetch_session.ts";
import type { RequestContext } from "../../../../lib/broker/handler.ts";
import type { Services } from "../../../../lib/broker/services.ts";
import { UnansweredAppends } from "../../../../lib/broker/produce/unanswered_appends.ts";
import type { TopicConfig } from "../../../../lib/config/mod.ts";
import { type BufferRef, type Deadline, MemoryBudget, unpooled } from "../../../../lib/io/mod.ts";
import { producerId, ZERO_UUID } from "../../../../lib/protocol/mod.ts";
import { type Partition, ReplicaSet } from "../../../../lib/replication/mod.ts";
import type { BrokerImage, TopicImage } from "../../../../lib/state/metadata/image.ts";
import type { Storage } from "../../../../lib/storage/types.ts";
import { ManualTime } from "../../../support/replication/manual_time.ts";
import { type MemoryLog, MemoryStorage } from "../../../support/replication/memory_log.ts";
import { metadataDelta, metadataImage } from "../../replication/metadata.ts";
import { NODE, SETTINGS, timeOnly } from "../../../support/replication/partition_setup.ts";
import { NO_ACLS } from "../../../support/no_acls.ts";

export const BROKER: BrokerImage = {
  id: NODE,
  rack: null,
  endpoints: [{ listener: "PLAINTEXT", host: "broker.test", port: 9092, securityProtocol: "PLAINTEXT" }],
  brokerEpoch: 1,
  directoryId: ZERO_UUID,
  fenced: false,
};

export interface Setup {
  readonly topics: readonly TopicImage[];
  /** Topics that exist in the metadata, but that this broker does not host. */
  readonly elsewhere?: readonly TopicImage[];
  readonly settings?: (topic: TopicImage) => TopicConfig;
  readonly fetchMaxBytes?: number;
  readonly fetchBudgetBytes?: number;
}

export class TestBroker {
  readonly time = new ManualTime();
  readonly storage = new MemoryStorage();
  readonly replicaSet: ReplicaSet;
  readonly services: Services;
  /** Buffer references of unsent responses. `sent()` releases them. */
  readonly held: BufferRef[] = [];
  /** Callbacks for the disconnect of the client. */
  readonly whenInterrupted = new Set<() => void>();
  /** Reasons for which handlers closed the connection. */
  readonly closeReasons: string[] = [];
  /** Open reply slots of requests without a response. */
  openSlots = 0;
  readonly unansweredAppends = new UnansweredAppends(() => {
    this.openSlots++;
    return { answer() {}, holds() {}, skip: () => void this.openSlots-- };
  });
  #nextProducerId = 1_000;

  constructor({ topics, elsewhere = [], settings = () => SETTINGS, fetchMaxBytes = 57_671_680, fetchBudgetBytes }: Setup) {
    const io = timeOnly(this.time);
    const image = metadataImage([...topics, ...elsewhere], [BROKER]);
    this.replicaSet = new ReplicaSet({
      io,
      nodeId: NODE,
      storage: this.storage as unknown as Storage,
      settingsOf: settings,
    });
    this.replicaSet.apply(metadataDelta({ topicsCreated: topics }), image);
    let seed = 1;
    const random = {
      float: () => (seed = (seed * 16_807) % 2_147_483_647) / 2_147_483_647,
      bytes: (length: number) => new Uint8Array(length),
    };
    this.services = {
      io,
      nodeId: NODE,
      settings: { fetchMaxBytes, transactionMaxTimeoutMs: 900_000 },
      controller: { image, current: async () => true, nextProducerId: async () => producerId(this.#nextProducerId++) },
      authorizer: NO_ACLS,
      partitions: this.replicaSet,
      storage: this.storage,
      fetchSessions: new FetchSessions(this.time, random, FETCH_SESSION_LIMITS),
      traffic: new Traffic(),
      recordCheck: { appliesTo: () => false },
      memory: new MemoryBudget(512 << 20, this.time.deadlines),
      fetchBudget: new FetchBudget(this.time.deadlines, fetchBudgetBytes),
      delayedFetches: new DelayedFetches(this.time.deadlines),
    } as unknown as Services;
  }

  context(apiVersion: number, more: Partial<RequestContext> = {}): RequestContext {
    const address = { host: "127.0.0.1", port: 1 };
    return {
      connection: {
        id: 1,
        listener: "PLAINTEXT",
        remote: address,
        local: address,
        onlyBroker: null,
        isForwarded: false,
        principal: "User:ANONYMOUS",
        groups: "",
        clientSoftwareName: "",
        clientSoftwareVersion: "",
        clientId: null,
      },
      clientId: "test",
      apiVersion,
      deadline: this.deadline(60_000),
      bufferRef: unpooled,
      services: this.services,
      unansweredAppends: this.unansweredAppends,
      holdUntilSent: (bufferRef) => this.held.push(bufferRef),
      isGone: false,
      whenInterrupted: (fire) => {
        this.whenInterrupted.add(fire);
        return { cancel: () => void this.whenInterrupted.delete(fire) };
      },
      closeConnection: (why) => this.closeReasons.push(why),
      ...more,
    };
  }

  deadline(ms: number): Deadline {
    return this.time.deadlines.in("test", ms);
  }

  log(topic: TopicImage, partition = 0): MemoryLog {
    return this.storage.log(topic.topicId, partition)!;
  }

  partition(topic: TopicImage, partition = 0): Partition {
    return this.replicaSet.byId(topic.topicId, partition)!;
  }

  /** Simulates that all responses have been sent. */
  sent(): void {
    for (const bufferRef of this.held.splice(0)) bufferRef.release();
  }
}

/** Runs all pending microtasks. */
export async function settle(): Promise<void> {
  for (let tick = 0; tick < 200; tick++) await Promise.resolve();
}
