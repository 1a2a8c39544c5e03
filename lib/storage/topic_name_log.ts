/** Adds the topic name to log lines that have a `topicId`. The storage knows only ids, and recovers before the metadata is available. */
import type { Uuid } from "../protocol/ids.ts";
import type { StorageLog } from "./settings.ts";

/** Maximum number of lines that wait for the metadata. Further lines are written at once, without the name. */
const WAITING_MAX = 1_000;

type NameOf = (topicId: Uuid) => string | undefined;

export class TopicNameLog {
  readonly #write: StorageLog;
  readonly #waiting: Parameters<StorageLog>[] = [];
  #nameOf: NameOf | null = null;

  constructor(write: StorageLog) {
    this.#write = write;
  }

  /** Writes a line. A line with a `topicId` waits until `release` is called. */
  readonly log: StorageLog = (level, event, properties) => {
    const topicId = properties["topicId"] as Uuid | undefined;
    if (topicId === undefined) return this.#write(level, event, properties);
    if (this.#nameOf === null && this.#waiting.length < WAITING_MAX) return void this.#waiting.push([level, event, properties]);
    const topic = this.#nameOf?.(topicId);
    this.#write(level, event, topic === undefined ? properties : { topic, ...properties });
  };

  /** Writes the waiting lines. Call this when the metadata is available, or without `nameOf` when the start has failed. */
  release(nameOf: NameOf = () => undefined): void {
    this.#nameOf ??= nameOf;
    for (const line of this.#waiting.splice(0)) this.log(...line);
  }
}
