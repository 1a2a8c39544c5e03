/**
 * Manages this broker's membership in the cluster:
 * - Registers the broker with the controller.
 * - Requests fencing when the broker cannot serve clients.
 * - Requests unfencing when the broker is healthy but fenced, for example after missed heartbeats.
 */
import type { Deadline, Io, Timer } from "../io/mod.ts";
import type { NodeId } from "../protocol/ids.ts";
import { logOf } from "../telemetry/mod.ts";
import { READ_LEASE_MS_MAX } from "./read_lease.ts";
import type { BrokerRegistration, Controller } from "./types.ts";

/** Delay before a fenced broker asks to be unfenced. Keeps partition leadership from flapping when the connection is unstable. */
const RETURN_AFTER_MS = 200;
const COMMAND_MS = 10_000;

const REPLACED = "Other brokers take over the partitions of this broker";

const log = logOf("controller");

export class Membership {
  readonly #io: Io;
  readonly #controller: Controller;
  readonly #id: NodeId;
  readonly #watching: { cancel(): void };
  readonly #onReplaced: () => void;
  #brokerEpoch: number | null = null;
  #isAvailable = true;
  /** True if the disk is full. The controller then fences this broker only if no partition would fall below `min.insync.replicas`. */
  #isFull = false;
  /**
   * True once this broker has been fenced at its own request because its disk is stalled. The local metadata cannot show this, since a node
   * with a stalled disk applies no updates.
   */
  #isFencedForStall = false;
  /** True if this broker has asked to be fenced because its disk is full, and the metadata does not show it as fenced yet. */
  #awaitsFencing = false;
  #isChanging = false;
  #timer: Timer | null = null;
  #isClosed = false;

  /** @param onReplaced called when other brokers have taken over because this one is not available. */
  constructor(io: Io, controller: Controller, id: NodeId, onReplaced: () => void = () => {}) {
    this.#onReplaced = onReplaced;
    this.#io = io;
    this.#controller = controller;
    this.#id = id;
    this.#watching = controller.onApplied((delta) => {
      if (!delta.brokersChanged) return;
      this.#reportIfFenced();
      this.#check();
    });
  }

  async register(broker: BrokerRegistration, deadline: Deadline): Promise<void> {
    const registered = (brokerEpoch: number): void => {
      this.#brokerEpoch = brokerEpoch;
      this.#check();
    };
    // If the disk stalls now, this node cannot apply its registration. It still needs the broker epoch to ask to be fenced.
    registered(await this.#controller.registerBroker(broker, deadline, registered));
  }

  /** Sets whether this broker can serve its partitions. @param isFull true if the reason is a full disk. */
  setAvailable(isAvailable: boolean, isFull = false): void {
    this.#isAvailable = isAvailable;
    this.#isFull = isFull;
    if (isAvailable) this.#isFencedForStall = this.#awaitsFencing = false;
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
  }

  /**
   * True if this broker must ask to be unfenced (it is available again) or to be fenced (it is unavailable). Always false once a newer
   * process has registered with the same broker id.
   */
  get #needsFencingChange(): boolean {
    const image = this.#controller.image.brokers.get(this.#id);
    if (this.#isFencedForStall || this.#brokerEpoch === null) return false;
    // While the disk hangs, this node applies no metadata. The controller may have registered or unfenced this broker meanwhile.
    const hasStalledDisk = !this.#isAvailable && !this.#isFull;
    if (hasStalledDisk) return image === undefined || image.brokerEpoch <= this.#brokerEpoch;
    return image?.brokerEpoch === this.#brokerEpoch && image.fenced === this.#isAvailable;
  }

  #check(): void {
    if (!this.#needsFencingChange || this.#isClosed || this.#isChanging || this.#timer !== null) return;
    if (this.#isAvailable) this.#checkLater();
    else void this.#change(false);
  }

  /** Logs a message once the fencing that this broker requested because of a full disk appears in the metadata. */
  #reportIfFenced(): void {
    if (!this.#awaitsFencing || this.#controller.image.brokers.get(this.#id)?.fenced !== true) return;
    this.#awaitsFencing = false;
    log("info", REPLACED);
  }

  #checkLater(): void {
    this.#timer = this.#io.timers.after(RETURN_AFTER_MS, () => {
      this.#timer = null;
      if (!this.#isClosed && this.#needsFencingChange) void this.#change(this.#isAvailable);
    });
  }

  async #change(isReturning: boolean): Promise<void> {
    this.#isChanging = true;
    const broker = { id: this.#id, brokerEpoch: this.#brokerEpoch! };
    const deadline = this.#io.deadlines.in("membership", COMMAND_MS);
    const unlessNeeded = this.#isFull;
    const resumeReads = isReturning ? null : this.#controller.readLease.suspend();
    try {
      // Do not wait until this node has applied the change, because its disk may not respond.
      if (isReturning) await this.#controller.unfenceBroker(broker, deadline);
      else {
        await this.#controller.fenceBrokers([{ ...broker, unlessNeeded }], deadline, false);
        // With a full disk, the controller may have refused. The metadata will show whether this broker is fenced.
        this.#isFencedForStall = !unlessNeeded && !this.#isAvailable && !this.#isFull;
        if (this.#isFencedForStall) this.#onReplaced();
      }
      if (isReturning) log("info", "This broker takes part in the cluster again");
      else if (this.#isFull) {
        this.#awaitsFencing = true;
        this.#reportIfFenced();
      } else if (!unlessNeeded) log("info", REPLACED);
    } catch (error) {
      log("warn", isReturning ? "Cannot unfence this broker" : "Cannot fence this broker", { cause: String(error) });
    }
    this.#isChanging = false;
    if (resumeReads !== null) this.#io.timers.after(READ_LEASE_MS_MAX, resumeReads);
    // Check again only after some time, because this node may not have applied the change yet.
    if (!this.#isClosed) this.#checkLater();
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
