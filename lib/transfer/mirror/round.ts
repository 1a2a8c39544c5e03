/** The state that the steps of a mirror share. All of it can be read from the two clusters again. */
import { KafkaError, type TopicView } from "../../client/mod.ts";
import type { Anchor } from "../copy/export.ts";
import type { Notes, Session } from "../copy/session.ts";
import type { TopicSettings } from "../copy/topics.ts";
import { nameOf, type Place, TransferFailed } from "../copy/types.ts";

const TIMEOUTS_MAX = 8;

/** A partition of the source, and the progress of its copy. */
export interface Copy extends Place {
  /** The target's log end. Null until the target has been compared with the source. */
  position: number | null;
  /** The target's log start. */
  targetStart: number;
  anchor: Anchor;
  /** The source's log start, last stable offset and high watermark. */
  start: number;
  stableEnd: number;
  end: number;
  /** Whether compaction may hide a difference from the source, such as a tombstone that expired before it was copied. */
  needsKeyCheck: boolean;
  /** Monotonic time of the last append. The partitions that have waited longest are fetched first. */
  servedAt: number;
  /** The reason why the copy has stopped, or null. */
  failure: string | null;
}

export interface MirroredTopic {
  readonly source: TopicView;
  readonly target: TopicView;
  /** The settings in the source. */
  readonly settings: TopicSettings;
  readonly copies: Copy[];
  /** Whether the target's topic is known to be a copy of the source's. Until then, it may belong to another application. */
  isCopy: boolean;
  /** Whether records may be copied. With the wrong settings, the target's retention could delete them. */
  isReady: boolean;
  /** Settings that the target has refused, as `name=value`. */
  readonly refused: Set<string>;
}

export interface Round {
  readonly source: Session;
  readonly target: Session;
  /** Errors after which the next round tries again. */
  readonly problems: Set<string>;
  /** One sentence for each range of offsets that this round has skipped. */
  readonly gaps: string[];
  readonly notes: Notes;
  recordCount: number;
}

export function stop(copy: Copy, why: string, advice = "To copy the topic again, delete it in the target"): void {
  copy.failure ??= `Stopped copying "${nameOf(copy)}": ${why}. ${advice}`;
}

/** Runs a step. Records an error of a cluster as a problem of the round, and then returns null. */
export async function attempt<T>({ problems }: Round, step: () => T | Promise<T>): Promise<T | null> {
  try {
    return await step();
  } catch (error) {
    if (!(error instanceof KafkaError || error instanceof TransferFailed)) throw error;
    problems.add(error.message);
    return null;
  }
}

/** Attempts a step for each item. After several timeouts, leaves the rest to the next round, because each could take as long. */
export async function attemptEach<Item>(round: Round, items: readonly Item[], step: (item: Item) => Promise<void>): Promise<void> {
  let timeouts = 0;
  const count = (error: unknown) => {
    // A retriable error arrives here only after its retries have used up their time.
    if (error instanceof KafkaError && (error.retriable || error.error === "REQUEST_TIMED_OUT")) timeouts++;
    throw error;
  };
  await round.target.work.map(items, async (item) => {
    if (timeouts < TIMEOUTS_MAX) await attempt(round, () => step(item).catch(count));
  });
}
