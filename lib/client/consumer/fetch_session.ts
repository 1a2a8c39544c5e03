/**
 * Client side of an incremental fetch session with one broker. Each request contains only the partitions that have changed since the
 * previous request. Starts a new session if the broker has lost the old one. Does no I/O. Source: KIP-227, KIP-516 (topic ids).
 */
import type { FetchRequest, KafkaErrorName, Uuid } from "../../protocol/mod.ts";

export interface FetchTarget {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly fetchOffset: number;
  readonly leaderEpoch: number;
  readonly maxBytes: number;
}

export type SessionRequest = Pick<FetchRequest, "sessionId" | "sessionEpoch"> & {
  readonly topics: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partitions: readonly {
      readonly partition: number;
      readonly fetchOffset: number;
      readonly currentLeaderEpoch: number;
      readonly partitionMaxBytes: number;
    }[];
  }[];
  readonly forgottenTopicsData: readonly { readonly topic: string; readonly topicId: Uuid; readonly partitions: readonly number[] }[];
};

const EPOCH_MAX = 0x7fffffff;

export class FetchSession {
  /** Session id, 0 if there is no session. */
  #id = 0;
  /** Epoch of the next request. With 0, the request starts a new session and contains all partitions. */
  #epoch = 0;
  /** Partitions in the session, including the changes that the latest request made. */
  #partitions = new Map<string, FetchTarget>();
  #byTopicId = false;

  get isFull(): boolean {
    return this.#epoch === 0;
  }

  /** Builds the next request. @param byTopicId whether the API version identifies topics by id. A session cannot mix ids and names. */
  request(targets: readonly FetchTarget[], byTopicId: boolean): SessionRequest {
    if (byTopicId !== this.#byTopicId) this.#epoch = 0;
    this.#byTopicId = byTopicId;
    const next = new Map(targets.map((target) => [nameOf(target, byTopicId), target]));
    const [changed, forgotten] = this.isFull ? [targets, []] : [
      targets.filter((target) => this.#hasChanged(target)),
      [...this.#partitions].filter(([name]) => !next.has(name)).map(([, target]) => target),
    ];
    this.#partitions = next;
    return {
      sessionId: this.#id,
      sessionEpoch: this.#epoch,
      topics: grouped(changed).map(([first, targets]) => ({
        topic: first.topic,
        topicId: first.topicId,
        partitions: targets.map(({ partition, fetchOffset, leaderEpoch, maxBytes }) => ({
          ...{ partition, fetchOffset, currentLeaderEpoch: leaderEpoch, partitionMaxBytes: maxBytes },
        })),
      })),
      forgottenTopicsData: grouped(forgotten).map(([first, targets]) => ({
        ...{ topic: first.topic, topicId: first.topicId, partitions: targets.map(({ partition }) => partition) },
      })),
    };
  }

  /** Returns the fetch target for a partition in the response, or undefined if it was not requested. */
  target(topic: string, topicId: Uuid, partition: number): FetchTarget | undefined {
    return this.#partitions.get(`${this.#byTopicId ? topicId : topic}/${partition}`);
  }

  /**
   * Advances the session after a successful response.
   * @param sessionId the id in the response. If it is 0, the broker keeps no session, and the next request lists all partitions again.
   */
  answered(sessionId: number): void {
    this.#id = sessionId;
    this.#epoch = sessionId === 0 ? 0 : this.#epoch === EPOCH_MAX ? 1 : this.#epoch + 1;
  }

  /** Ends the session after the broker has rejected the whole request. The next request starts a new one. */
  refused(error: KafkaErrorName): void {
    // The broker does not know the session any more, so the next request need not close it.
    if (error === "FETCH_SESSION_ID_NOT_FOUND") this.#id = 0;
    this.#epoch = 0;
  }

  /** Makes the next request replace this session with a new one, for example because a response was lost. */
  restart(): void {
    this.#epoch = 0;
  }

  #hasChanged(target: FetchTarget): boolean {
    const previous = this.#partitions.get(nameOf(target, this.#byTopicId));
    return previous === undefined || previous.fetchOffset !== target.fetchOffset || previous.leaderEpoch !== target.leaderEpoch ||
      previous.maxBytes !== target.maxBytes;
  }
}

const nameOf = ({ topic, topicId, partition }: FetchTarget, byTopicId: boolean): string => `${byTopicId ? topicId : topic}/${partition}`;

/** Groups targets by topic, in order of first appearance. */
function grouped(targets: readonly FetchTarget[]): readonly (readonly [FetchTarget, readonly FetchTarget[]])[] {
  const groups = new Map<string, FetchTarget[]>();
  for (const target of targets) {
    const name = `${target.topicId}/${target.topic}`;
    const group = groups.get(name);
    if (group) group.push(target);
    else groups.set(name, [target]);
  }
  return [...groups.values()].map((group) => [group[0]!, group]);
}
