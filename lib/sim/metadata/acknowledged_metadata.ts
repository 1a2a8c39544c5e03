/**
 * Remembers all acknowledged changes of the cluster metadata, and checks at the end of the run that every node has them. Just comparing the
 * nodes with each other would miss a change that all of them have lost.
 */
import type { MetadataImage } from "../../state/mod.ts";
import type { World } from "../world.ts";

/** A created topic. Its name is not used for any other topic in the run. */
export interface AcknowledgedTopic {
  readonly name: string;
  readonly partitions: number;
  /** Unique text stored in the topic's `mark` setting. At the end of the run, every node must still have this value. */
  readonly recordId: string;
}

export class AcknowledgedMetadata {
  readonly #world: World;
  /** Created topics that no client has tried to delete. */
  readonly #topics = new Map<string, AcknowledgedTopic>();
  /** Topics whose deletion was acknowledged. */
  readonly #deleted = new Set<string>();
  readonly #producerIds = new Set<number>();
  /** Newest epoch of each broker. */
  readonly #epochs = new Map<number, number>();

  constructor(world: World) {
    this.#world = world;
  }

  created(topic: AcknowledgedTopic): void {
    this.#topics.set(topic.name, topic);
  }
  /**
   * Call this before requesting the deletion of a topic. Until the deletion is acknowledged, `check` does not look for the topic, because
   * it may or may not exist.
   */
  deleting(name: string): void {
    this.#topics.delete(name);
  }
  deleted(name: string): void {
    this.#deleted.add(name);
  }

  /** Checks that a producer id was not allocated before (KIP-730). */
  producerId(id: number): void {
    if (this.#producerIds.has(id)) this.#world.fail(`Producer id ${id} was given twice`);
    this.#producerIds.add(id);
  }

  /** Checks that a broker gets a new epoch with every registration. */
  registered(broker: number, epoch: number): void {
    const before = this.#epochs.get(broker) ?? -1;
    if (epoch === before) this.#world.fail(`Broker ${broker} was registered twice with epoch ${epoch}`);
    this.#epochs.set(broker, Math.max(before, epoch));
  }

  /** Checks that a node has all acknowledged changes. Call this when the node has applied all committed entries. */
  check(node: number, image: MetadataImage): void {
    const has = (what: string, is: boolean): void => {
      if (!is) this.#world.fail(`Node ${node} has lost an acknowledged change: ${what}`);
    };
    for (const { name, partitions, recordId } of this.#topics.values()) {
      const topic = image.topics.get(name);
      has(`topic "${name}"`, topic !== undefined);
      has(`the id of topic "${name}"`, topic !== undefined && image.topicById(topic.topicId) === topic);
      has(`${partitions} partition(s) of topic "${name}"`, topic?.partitions.length === partitions);
      has(`the config of topic "${name}"`, topic?.configs.get("mark") === recordId);
    }
    for (const name of this.#deleted) has(`that topic "${name}" is deleted`, !image.topics.has(name));
    const partitions = [...image.topics.values()].reduce((sum, topic) => sum + topic.partitions.length, 0);
    has(`${partitions} partitions in all, counted ${image.partitionCount}`, image.partitionCount === partitions);
    for (const [broker, epoch] of this.#epochs) {
      const registered = [...image.brokers.values()].find(({ id }) => id === broker);
      has(`broker ${broker} with epoch ${epoch} or a later one`, (registered?.brokerEpoch ?? -1) >= epoch);
    }
  }
}
