/** Prepares share groups for the scenarios, and sends the requests of share sessions. */
import {
  ACKNOWLEDGE_TYPES,
  type AcknowledgeType,
  AlterShareGroupOffsets,
  type AnyApi,
  baseOffsetOf,
  DescribeShareGroupOffsets,
  forEachBatch,
  IncrementalAlterConfigs,
  lastOffsetOf,
  Produce,
  ShareAcknowledge,
  ShareFetch,
} from "../../../../lib/protocol/mod.ts";
import { KafkaClient } from "../../../support/node/kafka_client.ts";
import { type Peer, type Reply, until } from "../peer.ts";
import { batch } from "./batches.ts";
import { made } from "./topics.ts";

/** Resource type of settings. */
const GROUP = 32;

/** A share group and its topic. Both have the same name. */
export interface Queue {
  readonly peer: Peer;
  readonly groupId: string;
  readonly topicId: string;
}

/** Sets the settings of a group. Create a topic afterwards: when Kafka serves the topic, it has also applied the settings. */
export async function configure(peer: Peer, groupId: string, settings: Readonly<Record<string, string>>): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }));
  const resources = [{ resourceType: GROUP, resourceName: groupId, configs }];
  await peer.ask(`settings of ${groupId}`, IncrementalAlterConfigs, 1, { resources, validateOnly: false });
}

/**
 * Creates a topic with batches of the given sizes in partition 0, and a share group that starts at offset 0. The group has no members,
 * because a fetch needs none.
 */
export async function queueOf(
  peer: Peer,
  groupId: string,
  batchSizes: readonly number[],
  settings: Readonly<Record<string, string>> = {},
  partitionCount = 1,
): Promise<Queue> {
  await configure(peer, groupId, settings);
  const queue = { peer, groupId, topicId: await made(peer, groupId, partitionCount) };
  for (const count of batchSizes) await write(queue, batch({ count }));
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => ({ partitionIndex, startOffset: 0 }));
  await until(peer.bootstrap, `share group "${groupId}" has offsets`, async (other) => {
    const reply = await other.ask("", AlterShareGroupOffsets, 0, { groupId, topics: [{ topicName: groupId, partitions }] });
    return reply?.errorCode === 0 && reply.responses[0].partitions.every((row: Reply) => row.errorCode === 0);
  });
  return queue;
}

export async function write({ peer, groupId }: Queue, records: Uint8Array, index = 0, transactionalId: string | null = null) {
  const topicData = [{ name: groupId, partitionData: [{ index, records }] }];
  await peer.ask(`to ${groupId}`, Produce, 12, { transactionalId, acks: -1, timeoutMs: 10_000, topicData });
}

/** Records the offsets of the group when the lag of partition 0 is `lag`. Kafka stores some changes after its response. */
export async function offsetsAtLag({ peer, groupId }: Queue, what: string, lag: number): Promise<void> {
  const request = { groups: [{ groupId, topics: [{ topicName: groupId, partitions: [0] }] }] };
  await until(peer.bootstrap, `share group "${groupId}" has the lag ${lag} ${what}`, async (other) => {
    return (await other.ask("", DescribeShareGroupOffsets, 1, request))?.groups[0].topics[0].partitions[0].lag === lag;
  });
  await peer.ask(`${groupId}, ${what}`, DescribeShareGroupOffsets, 1, request);
}

/** Returns an acknowledgement batch. A number is sent as the code of a type. */
export const range = (firstOffset: number, lastOffset: number, ...types: readonly (AcknowledgeType | number)[]) => ({
  firstOffset,
  lastOffset,
  acknowledgeTypes: types.map((type) => typeof type === "number" ? type : ACKNOWLEDGE_TYPES.indexOf(type)),
});

type Range = ReturnType<typeof range>;

/** A consumer with a connection of its own, because a share session ends with its connection. */
export class Worker implements Disposable {
  /** The session epoch of the next request. */
  epoch = 0;

  private constructor(readonly queue: Queue, readonly memberId: string, readonly version: number, readonly client: KafkaClient) {}

  static async connect(queue: Queue, memberId: string, version = 2): Promise<Worker> {
    const [host, port] = queue.peer.bootstrap.split(":") as [string, string];
    return new Worker(queue, memberId, version, await KafkaClient.connect({ host, port: Number(port) }));
  }

  /** Returns the field `topics` of a request for one partition. */
  topics(acknowledgementBatches: readonly Range[] = [], partitionIndex = 0, topicId = this.queue.topicId) {
    return [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }];
  }

  /** Fetches until there are records or an error. Kafka does not wake a waiting fetch for each record that becomes available. */
  async fetch(what: string, more: object = {}): Promise<Reply> {
    const { peer } = this.queue;
    let reply = await this.poll(what, more);
    await until(peer.bootstrap, `a fetch returns ${what}`, async () => {
      if (/deliveryCount|rrorCode":[^0]/.test(JSON.stringify(reply))) return true;
      peer.steps.pop();
      reply = await this.poll(what, { ...more, topics: [] });
      return false;
    });
    return reply;
  }

  /** Sends one fetch. */
  poll(what: string, more: object = {}): Promise<Reply> {
    const limits = { maxWaitMs: 20, minBytes: 1, maxBytes: 1 << 20, maxRecords: 500, batchSize: 500 };
    return this.#ask(what, ShareFetch, { ...limits, topics: this.topics(), forgottenTopicsData: [], ...more });
  }

  acknowledge(what: string, ranges: readonly Range[], more: object = {}): Promise<Reply> {
    return this.#ask(what, ShareAcknowledge, { topics: this.topics(ranges), ...more });
  }

  [Symbol.dispose](): void {
    this.client[Symbol.dispose]();
  }

  /** Records the response with the offsets of its batches in place of their bytes. A request with its own epoch does not count. */
  async #ask(what: string, api: AnyApi, body: object): Promise<Reply> {
    const { queue: { peer, groupId }, memberId, version } = this;
    const shareSessionEpoch = "shareSessionEpoch" in body ? body.shareSessionEpoch : this.epoch++;
    const reply: Reply = await this.client.ask(api as never, version, { groupId, memberId, shareSessionEpoch, ...body });
    const summary = JSON.stringify(reply, function (this: Reply, field, value) {
      return field === "records" ? batchesOf(this[field]) : value;
    });
    peer.record(`${api.name} v${version}: ${groupId}, ${what}`, JSON.parse(summary));
    return reply;
  }
}

function batchesOf(records: Uint8Array): string {
  const found: string[] = [];
  forEachBatch(records, (at) => found.push(`${baseOffsetOf(records, at)}-${lastOffsetOf(records, at)}`));
  return found.join();
}
