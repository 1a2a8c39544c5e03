/**
 * Manages this broker's membership in the cluster:
 * - Registers the broker with the controller.
 * - Requests fencing when the broker cannot serve clients.
 * - Hands over partitions while its disk is full.
 * - Requests unfencing when the broker is healthy but fenced, for example after missed heartbeats. A broker that is fenced again and again
 *   returns less and less often, unless a partition needs it.
 */
import type { Deadline, Io, Timer } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { hasPartitionsToHandOver, isNeeded, type MetadataRules } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { BrokerRegistration, Controller } from "../types.ts";

/** Delay before a fenced broker asks to be unfenced. Keeps partition leadership from flapping when the connection is unstable. */
const RETURN_AFTER_MS = 200;
/** Upper limit of the backoff: the minimum time between two returns, which doubles with each return. */
const BACKOFF_MS_MAX = 30_000;
/** Time between two returns after which the backoff starts again. */
const BACKOFF_RESET_MS = 2 * BACKOFF_MS_MAX;
const COMMAND_MS = 10_000;
/** Longest wait for followers in one attempt to hand over. Meanwhile, the broker cannot react to a stall of its disk. */
const DRAIN_MS = 1_000;

/** The state of this broker's disk, as far as it concerns the cluster. */
export type DiskState = "ok" | "full" | "stalled";

type Change = "fence" | "unfence" | "handOver" | "stay";

const LOG_LINES: Readonly<Record<Change, { readonly done: string; readonly failed: string }>> = {
  fence: { done: "Other brokers take over the partitions of this broker", failed: "Cannot fence this broker" },
  unfence: { done: "This broker takes part in the cluster again", failed: "Cannot unfence this broker" },
  handOver: {
    done: "The disk is full. Other brokers take over the partitions that have enough replicas without this broker",
    failed: "Cannot hand over the partitions of this broker",
  },
  stay: { done: "The disk has space again. This broker keeps its other partitions", failed: "Cannot end the handover of partitions" },
};

/** Prepares the partitions of this broker for other leaders (`replication/leader/departure.ts`). */
export interface Departure {
  /** Makes `acks=1` wait for the in-sync followers, until the returned function is called. */
  begin(): () => void;
  /** Waits until the followers have all acknowledged records. Returns the partitions in which they do not at the deadline. */
  drained(deadline: Deadline): Promise<readonly string[]>;
}

export interface MembershipOptions {
  readonly io: Io;
  readonly controller: Controller;
  readonly id: NodeId;
  readonly rules: MetadataRules;
  /** Null on a single node. */
  readonly departure: Departure | null;
  /** Called when other brokers have taken over because the disk is stalled. */
  readonly onReplaced: () => void;
}

const log = logOf("controller");

export class Membership {
  readonly #io: Io;
  readonly #controller: Controller;
  readonly #id: NodeId;
  readonly #rules: MetadataRules;
  readonly #watching: { cancel(): void };
  readonly #onReplaced: () => void;
  readonly #departure: Departure | null;
  /** Ends the departure that a full disk has begun. Null without one. */
  #endDeparture: (() => void) | null = null;
  #brokerEpoch: number | null = null;
  #disk: DiskState = "ok";
  /**
   * True once this broker has been fenced at its own request because its disk is stalled. The local metadata cannot show this, since a node
   * with a stalled disk applies no updates.
   */
  #isFencedForStall = false;
  /** Raft index of the local metadata at the last handover. Repeating it with the same metadata would only interrupt reads. */
  #handedOverAt = -1;
  #isChanging = false;
  #timer: Timer | null = null;
  #returnedAt = -Infinity;
  #backoffMs = 0;
  /** Runs for `#backoffMs` after each return. */
  #backoff: Timer | null = null;
  #isClosed = false;

  constructor({ io, controller, id, rules, departure, onReplaced }: MembershipOptions) {
    this.#io = io;
    this.#controller = controller;
    this.#id = id;
    this.#rules = rules;
    this.#departure = departure;
    this.#onReplaced = onReplaced;
    this.#watching = controller.onApplied(() => this.#check());
  }

  /** Resolves to the new broker epoch. */
  async register(broker: BrokerRegistration, deadline: Deadline): Promise<number> {
    const registered = (brokerEpoch: number): void => {
      this.#brokerEpoch = brokerEpoch;
      this.#check();
    };
    // If the disk stalls now, this node cannot apply its registration. It still needs the broker epoch to ask to be fenced.
    registered(await this.#controller.registerBroker(broker, deadline, registered));
    return this.#brokerEpoch!;
  }

  setDisk(disk: DiskState): void {
    this.#disk = disk;
    if (disk !== "stalled") this.#isFencedForStall = false;
    this.#check();
  }

  /** Takes this broker out of the cluster, because the node stops. Resolves when other brokers have taken over its partitions. */
  async leave(deadline: Deadline): Promise<void> {
    this.close();
    if (this.#brokerEpoch === null) return;
    this.#controller.readLease.suspend();
    await this.#controller.fenceBrokers([{ id: this.#id, brokerEpoch: this.#brokerEpoch }], deadline);
  }

  close(): void {
    this.#isClosed = true;
    this.#watching.cancel();
    this.#timer?.cancel();
    this.#backoff?.cancel();
  }

  /** Returns the change that this broker must request, or null. Always null once a newer process has registered with the same id. */
  #nextChange(): Change | null {
    if (this.#isClosed || this.#isFencedForStall || this.#brokerEpoch === null) return null;
    const { image } = this.#controller;
    const own = image.brokers.get(this.#id);
    // While the disk hangs, this node applies no metadata. The controller may have registered or unfenced this broker meanwhile.
    if (this.#disk === "stalled") return own === undefined || own.brokerEpoch <= this.#brokerEpoch ? "fence" : null;
    if (own?.brokerEpoch !== this.#brokerEpoch) return null;
    if (own.fenced) return this.#backoff === null || isNeeded(image, this.#id, this.#rules) ? "unfence" : null;
    if (this.#disk === "ok" && this.#endDeparture !== null) return "stay";
    const isDue = this.#disk === "full" && image.index > this.#handedOverAt;
    return isDue && hasPartitionsToHandOver(image, this.#id, this.#rules) ? "handOver" : null;
  }

  #check(): void {
    const change = this.#isChanging || this.#timer !== null ? null : this.#nextChange();
    if (change === "unfence") this.#checkLater();
    else if (change !== null) void this.#change(change);
  }

  #checkLater(): void {
    this.#timer = this.#io.timers.after(RETURN_AFTER_MS, () => {
      this.#timer = null;
      const change = this.#nextChange();
      if (change !== null) void this.#change(change);
    });
  }

  async #change(change: Change): Promise<void> {
    this.#isChanging = true;
    let resumeReads: (() => void) | null = null;
    try {
      if (change === "handOver") await this.#drain();
      if (change === "handOver" || change === "fence") resumeReads = this.#controller.readLease.suspend();
      await this.#request(change);
      log("info", LOG_LINES[change].done);
    } catch (error) {
      log("warn", LOG_LINES[change].failed, { cause: String(error) });
    }
    this.#isChanging = false;
    if (resumeReads !== null) this.#io.timers.after(this.#controller.readLease.maxMs, resumeReads);
    // Check again only after some time, because this node may not have applied the change yet.
    if (!this.#isClosed) this.#checkLater();
  }

  #startBackoff(): void {
    if (this.#isClosed) return;
    const now = this.#io.clock.mono();
    this.#backoffMs = Math.min(BACKOFF_MS_MAX, 2 * (now - this.#returnedAt < BACKOFF_RESET_MS ? this.#backoffMs : RETURN_AFTER_MS));
    this.#returnedAt = now;
    this.#backoff?.cancel();
    this.#backoff = this.#io.timers.after(this.#backoffMs, () => {
      this.#backoff = null;
      this.#check();
    });
  }

  /** Waits until the next leaders have the records that this broker has acknowledged with `acks=1`. */
  async #drain(): Promise<void> {
    if (this.#departure === null) return;
    this.#endDeparture ??= this.#departure.begin();
    const behind = await this.#departure.drained(this.#io.deadlines.in("drain partitions", DRAIN_MS));
    if (behind.length > 0) {
      throw new Error(`The followers of ${behind.length} partitions lack acknowledged records, such as "${behind[0]}"`);
    }
  }

  /** Waits until the controller has committed the change. Does not wait until this node has applied it, because the disk may not work. */
  async #request(change: Change): Promise<void> {
    const broker = { id: this.#id, brokerEpoch: this.#brokerEpoch! };
    const deadline = this.#io.deadlines.in("membership", COMMAND_MS);
    const { index } = this.#controller.image;
    switch (change) {
      case "unfence":
        await this.#controller.unfenceBroker(broker, deadline);
        return this.#startBackoff();
      case "handOver":
        await this.#controller.handOverPartitions(broker, deadline);
        this.#handedOverAt = index;
        return;
      case "stay":
        // The controller may have executed a handover that this node has not applied yet.
        await this.#controller.catchUp(deadline);
        this.#endDeparture?.();
        this.#endDeparture = null;
        return;
      case "fence":
        await this.#controller.fenceBrokers([broker], deadline, false);
        this.#isFencedForStall = this.#disk === "stalled";
        if (this.#isFencedForStall) this.#onReplaced();
    }
  }
}

/** Waits until at least `count` brokers have registered. Has no time limit, because the other nodes may start at any time. */
export async function untilRegistered(controller: Controller, count: number): Promise<void> {
  if (controller.image.brokers.size >= count) return;
  let watching: { cancel(): void } | undefined;
  await new Promise<void>((resolve) => {
    watching = controller.onApplied((_, { brokers }) => brokers.size >= count && resolve());
  });
  watching?.cancel();
}
