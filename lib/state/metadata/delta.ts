/** Tracks what changes in the metadata as records are replayed. */
import type { Uuid } from "../../protocol/ids.ts";
import type { ConfigResourceType, MetadataDelta, MetadataImage, TopicImage } from "./image.ts";

export class DeltaRecorder {
  #created = new Map<Uuid, TopicImage>();
  #deleted = new Map<Uuid, TopicImage>();
  #changed = new Map<Uuid, TopicImage>();
  #configs = new Map<string, { readonly type: ConfigResourceType; readonly name: string }>();
  #brokers = false;

  created(topic: TopicImage): void {
    this.#created.set(topic.topicId, topic);
  }
  /** Records a deletion. A topic that is created and deleted between two calls of `take` does not appear in the changes. */
  deleted(topic: TopicImage): void {
    this.#changed.delete(topic.topicId);
    if (!this.#created.delete(topic.topicId)) this.#deleted.set(topic.topicId, topic);
  }
  changed(topic: TopicImage): void {
    if (this.#created.has(topic.topicId)) this.#created.set(topic.topicId, topic);
    else this.#changed.set(topic.topicId, topic);
  }
  configs(type: ConfigResourceType, name: string): void {
    this.#configs.set(`${type} ${name}`, { type, name });
  }
  brokers(): void {
    this.#brokers = true;
  }

  take(): MetadataDelta {
    const delta: MetadataDelta = {
      topicsCreated: [...this.#created.values()],
      topicsDeleted: [...this.#deleted.values()],
      topicsChanged: [...this.#changed.values()],
      brokersChanged: this.#brokers,
      configsChanged: [...this.#configs.values()],
    };
    this.#created.clear();
    this.#deleted.clear();
    this.#changed.clear();
    this.#configs.clear();
    this.#brokers = false;
    return delta;
  }
}

/** Returns the changes between two states. Used to notify listeners when a snapshot replaces the state. */
export function deltaBetween(before: MetadataImage, after: MetadataImage): MetadataDelta {
  const topics = [...after.topics.values()];
  const types = ["broker", "group", "client-metrics"] as const;
  return {
    topicsCreated: topics.filter((topic) => before.topicById(topic.topicId) === null),
    topicsDeleted: [...before.topics.values()].filter((topic) => after.topicById(topic.topicId) === null),
    topicsChanged: topics.filter((topic) => before.topicById(topic.topicId) !== null),
    brokersChanged: true,
    configsChanged: types.flatMap((type) =>
      [...new Set([...before.configured(type), ...after.configured(type)])].map((name) => ({ type, name }))
    ),
  };
}
