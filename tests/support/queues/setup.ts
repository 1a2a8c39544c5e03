/** A cluster with the topic `jobs`, and members of the share group `workers` that send their requests themselves. */
import type { ConfigResource } from "../../../lib/client/mod.ts";
import { Admin } from "../../../lib/connect.ts";
import {
  ACKNOWLEDGE_TYPES,
  type AcknowledgeType,
  decodeBatch,
  DescribeShareGroupOffsets,
  type Draft,
  encodeBatch,
  errorName,
  FindCoordinator,
  forEachBatch,
  type NewBatch,
  type NewRecord,
  Produce,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupHeartbeat,
  type Uuid,
} from "../../../lib/protocol/mod.ts";
import { TestClient } from "../node/client.ts";
import { TestCluster } from "../cluster.ts";

export const GROUP = "workers";
export const TOPIC = "jobs";
/** A fetch that expects records waits this long at most. */
export const PATIENT = { maxWaitMs: 20_000 };
const SETTINGS = { "group.share.min.record.lock.duration.ms": "1", "offsets.topic.num.partitions": "1" };

type Configs = Readonly<Record<string, string>>;
type Acknowledged = readonly [type: AcknowledgeType, first: number, last?: number];

export interface Options {
  readonly nodes?: number;
  readonly partitions?: number;
  readonly broker?: Configs;
  readonly topic?: Configs;
  /** Default: the group starts at the beginning. */
  readonly group?: Configs;
}

export const text = (bytes: Uint8Array | null): string | null => bytes && new TextDecoder().decode(bytes);

export class Queues implements AsyncDisposable {
  readonly #clients: TestClient[] = [];

  private constructor(readonly cluster: TestCluster, readonly admin: Admin) {}

  static async start({ nodes = 1, partitions = 1, broker, topic = {}, group }: Options = {}): Promise<Queues> {
    const cluster = await TestCluster.start({ nodes, settings: { ...SETTINGS, ...broker } });
    const queues = new Queues(cluster, await Admin.connect({ bootstrapServers: cluster.bootstrapServers }));
    await queues.configure({ "share.auto.offset.reset": "earliest", ...group });
    await queues.admin.createTopics([{ name: TOPIC, partitions, configs: topic }]);
    return queues;
  }

  async configure(configs: Configs, resource: ConfigResource = { type: "group", name: GROUP }): Promise<void> {
    const changes = Object.entries(configs).map(([name, value]) => ({ name, operation: "set", value } as const));
    const [outcome] = await this.admin.alterConfigs([{ resource, changes }]);
    if (!outcome!.ok) throw outcome!.error;
  }

  topic(name = TOPIC) {
    return this.cluster.node(this.cluster.controllerId).controller.image.topics.get(name)!;
  }

  leader(partition = 0, topic = TOPIC): number {
    return this.topic(topic).partitions[partition]!.leader;
  }

  /** Gives partition 0 another leader than the group's coordinator, and returns the coordinator. */
  async separateCoordinator(): Promise<number> {
    const client = await this.connect(1);
    await client.call(FindCoordinator, { key: GROUP, keyType: 0, coordinatorKeys: [GROUP] });
    const coordinator = this.leader(0, "__consumer_offsets");
    await this.admin.deleteTopics([TOPIC]);
    await this.admin.createTopics([{ name: TOPIC, assignments: new Map([[0, [0, 1, 2].map((step) => (coordinator + step) % 3 + 1)]]) }]);
    return coordinator;
  }

  async connect(node: number): Promise<TestClient> {
    this.#clients.push(await TestClient.connect({ address: this.cluster.address(node) }));
    return this.#clients.at(-1)!;
  }

  async member(memberId: string, node = this.leader()): Promise<Member> {
    return new Member(await this.connect(node), memberId, this.topic().topicId, this.topic().partitions.length);
  }

  /** Writes one batch. */
  async produce(
    values: readonly (string | Partial<NewRecord>)[],
    partition = 0,
    batch: Partial<NewBatch> = {},
    topic = TOPIC,
  ): Promise<void> {
    const records = values.map((one) => ({
      key: null,
      value: null,
      timestamp: Date.now(),
      ...typeof one === "string" ? { value: Buffer.from(one) } : one,
    }));
    using client = await TestClient.connect({ address: this.cluster.address(this.leader(partition, topic)) });
    const topicData = [{ ...this.topic(topic), partitionData: [{ index: partition, records: encodeBatch({ records, ...batch }) }] }];
    const { responses } = await client.call(Produce, { transactionalId: null, acks: -1, timeoutMs: 20_000, topicData });
    const { errorCode } = responses[0]!.partitionResponses[0]!;
    if (errorCode !== 0) throw new Error(errorName(errorCode));
  }

  /** Returns pairs of the start offset and the lag, for each partition in which the group has a position. */
  async offsets(): Promise<number[][]> {
    using client = await TestClient.connect({ address: this.cluster.address(this.leader(0, "__consumer_offsets")) });
    const { groups } = await client.call(DescribeShareGroupOffsets, { groups: [{ groupId: GROUP, topics: null }] });
    return groups[0]!.topics.flatMap(({ partitions }) => partitions.map(({ startOffset, lag }) => [startOffset, lag]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client[Symbol.dispose]();
    await this.admin.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}

export class Member {
  epoch = 0;

  constructor(readonly client: TestClient, readonly memberId: string, readonly topicId: Uuid, readonly partitions: number) {}

  async heartbeat(memberEpoch: number, subscribedTopicNames: readonly string[] | null = memberEpoch === 0 ? [TOPIC] : null) {
    // A heartbeat does not create `__consumer_offsets`.
    await this.client.call(FindCoordinator, { key: GROUP, keyType: 0, coordinatorKeys: [GROUP] });
    const reply = await this.client.call(ShareGroupHeartbeat, {
      groupId: GROUP,
      memberId: this.memberId,
      memberEpoch,
      subscribedTopicNames,
    });
    return {
      ...reply,
      error: errorName(reply.errorCode),
      partitions: reply.assignment?.topicPartitions.map(({ partitions }) => partitions),
    };
  }

  /** Fetches from all partitions. `jobs` has the value and the delivery count of each acquired record, such as "a#1". */
  async fetch(fields: Partial<Draft<typeof ShareFetch.request>> = {}, ...acknowledged: Acknowledged[]) {
    const partitions = Array.from({ length: this.partitions }, (_, partitionIndex) => ({
      partitionIndex,
      acknowledgementBatches: partitionIndex === 0 ? batchesOf(acknowledged) : [],
    }));
    const limits = { maxWaitMs: 0, minBytes: 1, maxRecords: 100, batchSize: 100, shareAcquireMode: 1 };
    const topics = [{ topicId: this.topicId, partitions }];
    const reply = await this.client.call(ShareFetch, { ...this.#session(), ...limits, topics, forgottenTopicsData: [], ...fields });
    const rows = reply.responses.flatMap(({ partitions }) => partitions);
    const jobs = rows.flatMap(({ records, acquiredRecords }) => {
      const values = new Map<number, string | null>();
      forEachBatch(records, (at) => decodeBatch(records, at, 1 << 24).forEach(({ offset, value }) => values.set(offset, text(value))));
      return acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
        Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => `${values.get(firstOffset + at)}#${deliveryCount}`)
      );
    });
    return { error: errorName(reply.errorCode), rows, jobs };
  }

  async jobs(fields: Partial<Draft<typeof ShareFetch.request>> = {}): Promise<string[]> {
    return (await this.fetch(fields)).jobs;
  }

  /** Acknowledges records of partition 0, and returns the error. */
  async acknowledge(...acknowledged: Acknowledged[]): Promise<string> {
    const topics = [{ topicId: this.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: batchesOf(acknowledged) }] }];
    const isRenewAck = acknowledged.some(([type]) => type === "renew");
    const reply = await this.client.call(ShareAcknowledge, { ...this.#session(), isRenewAck, topics });
    return errorName(reply.errorCode || (reply.responses[0]?.partitions[0]?.errorCode ?? 0));
  }

  #session() {
    return { groupId: GROUP, memberId: this.memberId, shareSessionEpoch: this.epoch++ };
  }
}

const batchesOf = (acknowledged: readonly Acknowledged[]) =>
  acknowledged.map(([type, firstOffset, lastOffset = firstOffset]) => ({
    firstOffset,
    lastOffset,
    acknowledgeTypes: [ACKNOWLEDGE_TYPES.indexOf(type)],
  }));
