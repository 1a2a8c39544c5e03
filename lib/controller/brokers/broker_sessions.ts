/**
 * Fences brokers that no longer respond, so that others take over their partitions. Only the Raft leader does this. It detects failures
 * through unanswered Raft heartbeats and, much sooner, through closed connections.
 */
import type { Io, Timer } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { Raft } from "../../raft/mod.ts";
import type { BrokerImage, BrokerInstance, MetadataImage } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { ControllerSettings } from "../settings.ts";

export interface BrokerSessionsOptions {
  readonly io: Io;
  readonly raft: Raft;
  readonly image: () => MetadataImage;
  /**
   * Returns the time at which a node closed all its connections, probably because its process ended. Null if the node seems to be running.
   */
  readonly downSince: (node: NodeId) => number | null;
  /** Returns true if a node's process has definitely exited. The node can then be fenced at once, since it cannot be serving consumers. */
  readonly hasEnded: (node: NodeId) => boolean;
  /** Fences brokers if this node is still the Raft leader. */
  readonly fence: (brokers: readonly BrokerInstance[]) => Promise<unknown>;
  /**
   * Returns true while the Raft core is processing an input. Brokers are not fenced during that time: the fencing proposal would be
   * delayed, and meanwhile the broker could renew its read lease (its permission to serve consumers).
   */
  readonly isStepping: () => boolean;
  readonly settings: Pick<ControllerSettings, "sessionMs" | "toleratedPauseMs" | "raft" | "roundTrips">;
}

/** Delay before the sessions are checked again, after a fencing attempt or when this node is unsure that it is still the Raft leader. */
const RECHECK_MS = 100;

/**
 * Time that the previous Raft leader has to respond after an election before it is fenced. It gets less than a full session timeout,
 * because it has usually been unresponsive since before the election.
 */
const PREVIOUS_LEADER_MS = 300;

const NEVER = { answeredSentAt: -Infinity, replyReceivedAt: -Infinity };

const log = logOf("controller");

export class BrokerSessions {
  readonly #options: BrokerSessionsOptions;
  /** Sessions of the brokers that are not fenced. `startedAt` is the time at which this node learned that the broker is active. */
  readonly #sessions = new Map<NodeId, { readonly brokerEpoch: number; readonly startedAt: number }>();
  #timer: Timer | null = null;
  #isFencing = false;
  #isClosed = false;

  constructor(options: BrokerSessionsOptions) {
    this.#options = options;
  }

  /** Fences the brokers whose sessions have ended. Call this after each change of the leader, the brokers or the connections. */
  check(): void {
    const { io, raft, image, settings } = this.#options;
    const roundTripMs = settings.roundTrips.longestMs;
    const sessionMs = Math.max(settings.sessionMs, settings.toleratedPauseMs()) + roundTripMs;
    // This long after a broker's last response, its read lease (its permission to serve consumers) has certainly expired.
    const leaseMs = settings.raft.voteRefusalMs;
    const now = io.clock.mono();
    const { brokers } = image();
    // Followers also remember the start times, because one of them may be the next leader.
    for (const broker of brokers.values()) this.#update(broker, now);
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#isClosed || this.#isFencing || raft.role !== "leader") return;
    // Without a lease, this node may have been paused or cut off itself. Then it cannot know which brokers respond.
    if (raft.leaseUntil <= now) return this.#checkLater();
    const ended: BrokerInstance[] = [];
    let nextEnd = Infinity;
    for (const { id, brokerEpoch, fenced } of brokers.values()) {
      if (fenced || id === raft.id) continue;
      const { answeredSentAt, replyReceivedAt } = raft.follower(id) ?? NEVER;
      const isDown = this.#isDown(id);
      // `replyReceivedAt` is -Infinity only for the previous Raft leader, until its first reply.
      // Its `answeredSentAt` is then the time of the election.
      const silenceMs = replyReceivedAt === -Infinity ? Math.min(sessionMs, PREVIOUS_LEADER_MS + roundTripMs) : sessionMs;
      const sessionEndsAt = isDown ? now : Math.max(answeredSentAt + silenceMs, this.#sessions.get(id)!.startedAt + sessionMs);
      // A process may still run although its connections were closed. It must not answer consumers after others have taken over.
      const endsAt = isDown && this.#options.hasEnded(id) ? now : Math.max(sessionEndsAt, replyReceivedAt + leaseMs);
      if (endsAt <= now) ended.push({ id, brokerEpoch });
      else nextEnd = Math.min(nextEnd, endsAt);
    }
    if (ended.length > 0 && !this.#options.isStepping()) void this.#fence(ended);
    else if (ended.length > 0) this.#timer = io.timers.after(0, () => this.check());
    else if (nextEnd < Infinity) this.#timer = io.timers.after(nextEnd - now, () => this.check());
  }

  /** Starts a session for a broker that has registered or was unfenced. Deletes the session of a fenced broker. */
  #update({ id, brokerEpoch, fenced }: BrokerImage, now: number): void {
    if (fenced) this.#sessions.delete(id);
    else if (this.#sessions.get(id)?.brokerEpoch !== brokerEpoch) this.#sessions.set(id, { brokerEpoch, startedAt: now });
  }

  /** Returns whether the process of the broker has probably ended since the start of its session. */
  #isDown(id: NodeId): boolean {
    const downSince = this.#options.downSince(id);
    return downSince !== null && downSince >= this.#sessions.get(id)!.startedAt;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #fence(brokers: readonly BrokerInstance[]): Promise<void> {
    this.#isFencing = true;
    const ids = brokers.map(({ id }) => id);
    log("warn", "Brokers do not respond. Other brokers take over their partitions", { brokers: ids });
    try {
      await this.#options.fence(brokers);
    } catch (error) {
      log("warn", "Cannot fence brokers", { brokers: ids, cause: String(error) });
    }
    this.#isFencing = false;
    // Check again only after some time, because this node may not have applied the change yet.
    if (!this.#isClosed) this.#checkLater();
  }

  #checkLater(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.io.timers.after(RECHECK_MS, () => this.check());
  }
}
