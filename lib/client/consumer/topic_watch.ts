/**
 * Periodically checks for new topics that match a pattern subscription, and for changed partition counts. Reports changes through
 * callbacks, and leaves starting a rebalance to `GroupMember`.
 */
import type { Deadline, Io, Timer } from "../../io/mod.ts";
import type { Cluster } from "../types.ts";
import { Loop } from "./signal.ts";
import { compare } from "./assignors/types.ts";
import type { ConsumerSettings } from "./settings.ts";
import { KafkaError } from "../errors.ts";

export interface TopicWatchContext {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  /** Called when the pattern matches a different set of topics. */
  onTopics(topics: readonly string[]): void;
  /** Called periodically, so that the group leader can check for changed partition counts. */
  checkTopics(deadline: Deadline): Promise<void>;
  /** Returns whether the group subscribes to a topic that does not exist yet. While it does, topics are checked more often. */
  hasMissingTopics(): boolean;
  onError(error: unknown): void;
}

export class TopicWatch {
  readonly #context: TopicWatchContext;
  readonly #loop: Loop;
  #pattern: RegExp | null = null;
  #matched: readonly string[] | null = null;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(context: TopicWatchContext) {
    this.#context = context;
    this.#loop = new Loop(context.io, context.settings.client, () => this.#step(), (error) => context.onError(error));
  }

  /** Starts watching the subscribed topics. @param pattern null if the subscription lists topic names. */
  watch(pattern: RegExp | null): void {
    // Remove the flags `g` and `y`: with them, the result of `test` depends on the previous call.
    this.#pattern = pattern === null ? null : new RegExp(pattern.source, pattern.flags.replace(/[gy]/g, ""));
    this.#matched = null;
    if (pattern !== null) this.#loop.wake();
    else this.schedule();
  }

  /** Checks the topics at once. Called after a topic has changed. */
  check(): void {
    this.#loop.wake();
  }

  /** Schedules the next check. Called after each rebalance, because the group's topics may have changed. */
  schedule(): void {
    this.#timer?.cancel();
    if (this.#isStopped) return;
    const { metadataMaxAgeMs, retryBackoffMaxMs } = this.#context.settings.client;
    const delayMs = this.#context.hasMissingTopics() ? Math.min(retryBackoffMaxMs, metadataMaxAgeMs) : metadataMaxAgeMs;
    this.#timer = this.#context.io.timers.after(delayMs, () => this.#loop.wake(), false);
  }

  /** Restarts the regular checks if an error has stopped them. */
  resume(): void {
    this.#loop.resume();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#loop.stop();
  }

  async #step(): Promise<"done" | "failed"> {
    const { io, cluster, settings } = this.#context;
    const deadline = io.deadlines.in("watch topics", settings.client.requestTimeoutMs);
    try {
      const pattern = this.#pattern;
      if (pattern !== null) {
        const all = await cluster.allTopics(deadline);
        const names = all.filter(({ name, isInternal }) => !isInternal && pattern.test(name)).map(({ name }) => name).sort(compare);
        if (pattern === this.#pattern && names.join("/") !== this.#matched?.join("/")) {
          this.#matched = names;
          this.#context.onTopics(names);
        }
      }
      await this.#context.checkTopics(deadline);
    } catch (error) {
      if (error instanceof KafkaError && error.retriable) return "failed";
      throw error;
    }
    this.schedule();
    return "done";
  }
}
