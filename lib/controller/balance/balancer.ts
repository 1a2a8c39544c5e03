/**
 * Plans moves of partitions, starts them on the controller, and removes leaving nodes when they are empty (decision 58). Each round starts
 * from the metadata alone, so a new controller continues the work. All nodes note how long brokers have been fenced.
 */
import type { BrokerSettings } from "../../config/mod.ts";
import { type Deadline, type Io, stopIfBroken, type Timer } from "../../io/mod.ts";
import { type NodeId, toNumberOrInfinity } from "../../protocol/mod.ts";
import { type BalancePlan, type MetadataDelta, planMoves, topicWithReplicaOn } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { Controller } from "../types.ts";
import { type ClusterUsage, clusterUsage, type DescribeDisk } from "./usage.ts";

export interface BalancerOptions {
  readonly io: Io;
  readonly nodeId: NodeId;
  readonly controller: Pick<Controller, "image" | "onApplied" | "quorum" | "electLeaders" | "reassignPartitions" | "removeNode">;
  readonly settings: BrokerSettings;
  readonly describeDisk: DescribeDisk;
}

export interface Planned {
  readonly plan: BalancePlan;
  readonly disks: ClusterUsage["disks"];
}

const MOVES_MAX = 1_000;
const SLACK_BYTES = 2 ** 31;
/** Pause between two rounds. It grows with the number of partitions, so that planning takes a small share of the time. */
const PAUSE_MS_MIN = 200;
const PAUSE_MS_PER_PARTITION = 0.05;
/** Time until the next round while there is work, if no change of the metadata starts it sooner. */
const RETRY_MS = 2_000;
/** Time until the next round while a disk holds back moves. No event reports that it has room or answers again. */
const DISK_RETRY_MS = 15_000;
/** Time between two rounds in a calm cluster. Sizes change without any event. */
const CALM_MS = 300_000;
const COMMAND_MS = 10_000;

const log = logOf("controller");

export class Balancer {
  readonly #options: BalancerOptions;
  readonly #watching: { cancel(): void };
  /** Monotonic time since which this node has known each fenced broker as fenced. */
  readonly #fencedAt = new Map<NodeId, number>();
  /** Monotonic time of the last change of any broker or node, and the number of such changes. */
  #changedAt = 0;
  #changes = 0;
  #timer: Timer | null = null;
  /** Monotonic time of the next round. */
  #dueAt = Infinity;
  #isInRound = false;
  /** Whether the last round has left work. Each change of the metadata then starts the next one. */
  #isBusy = false;
  #preview: Promise<Planned> | null = null;
  #loggedObstacles = "";
  #isClosed = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#brokersChanged();
    this.#watching = options.controller.onApplied((delta) => this.#applied(delta));
    this.#wake(this.#pauseMs);
  }

  /** Returns all moves that balancing would make now. Concurrent callers share one plan. */
  preview(): Promise<Planned> {
    return this.#preview ??= this.#plan(true, true, Infinity).finally(() => this.#preview = null);
  }

  /** Starts the next moves of the plan, even if automatic balancing is off or still waits. */
  async balanceNow(deadline: Deadline): Promise<void> {
    const { moves } = await this.#startMoves(true, true, deadline);
    // The controller would do this only after some seconds.
    if (moves.every(({ reason }) => reason === "leaders")) await this.#options.controller.electLeaders(null, false, deadline);
  }

  /** Returns why automatic balancing does not run now, or null. */
  get waitsFor(): string | null {
    const { controller: { image }, settings, io } = this.#options;
    const gone = this.#fencedFor(this.#rebuildMs);
    const away = [...this.#fencedAt.keys()].filter((id) => !gone.has(id) && !image.leaving.has(id));
    if (!settings.balanceEnable) return 'Automatic balancing is off ("balance.enable=false")';
    const secondsUntil = (at: number) => Math.ceil((at - io.clock.mono()) / 1_000);
    if (away.length > 0) {
      const rebuildAt = Math.min(...away.map((id) => this.#fencedAt.get(id)!)) + this.#rebuildMs;
      const rebuild = rebuildAt === Infinity ? "" : `. The rebuild of missing replicas starts in ${secondsUntil(rebuildAt)} s`;
      return `Nothing is balanced while node ${away.join(" and node ")} ${away.length === 1 ? "is" : "are"} down${rebuild}`;
    }
    const left = secondsUntil(this.#changedAt + this.#delayMs);
    return left > 0 && image.brokers.size > 1 ? `The nodes have changed recently, so automatic balancing starts in ${left} s` : null;
  }

  close(): void {
    this.#isClosed = true;
    this.#watching.cancel();
    this.#timer?.cancel();
  }

  get #delayMs(): number {
    return toNumberOrInfinity(this.#options.settings.balanceDelayMs);
  }
  get #rebuildMs(): number {
    return toNumberOrInfinity(this.#options.settings.balanceRebuildAfterMs);
  }
  get #pauseMs(): number {
    return Math.max(PAUSE_MS_MIN, this.#options.controller.image.partitionCount * PAUSE_MS_PER_PARTITION);
  }

  #applied({ brokersChanged, configsChanged }: MetadataDelta): void {
    if (brokersChanged) this.#brokersChanged();
    const isUrgent = this.#isBusy || this.#options.controller.image.leaving.size > 0 ||
      configsChanged.some(({ type }) => type === "broker");
    this.#wake(isUrgent ? this.#pauseMs : Math.min(this.#delayMs, this.#rebuildMs));
  }

  #brokersChanged(): void {
    const { controller: { image: { brokers } }, io } = this.#options;
    this.#changedAt = io.clock.mono();
    this.#changes++;
    for (const id of this.#fencedAt.keys()) if (brokers.get(id)?.fenced !== true) this.#fencedAt.delete(id);
    for (const { id, fenced } of brokers.values()) if (fenced && !this.#fencedAt.has(id)) this.#fencedAt.set(id, this.#changedAt);
  }

  #fencedFor(ms: number): ReadonlySet<NodeId> {
    const now = this.#options.io.clock.mono();
    return new Set([...this.#fencedAt].flatMap(([id, at]) => now - at >= ms ? [id] : []));
  }

  /** Returns whether this node is the controller of a cluster in which partitions may have to move. */
  #isResponsible(): boolean {
    const { controller, settings, nodeId } = this.#options;
    const { image } = controller;
    const mayHaveWork = image.leaving.size > 0 || settings.balanceEnable && image.brokers.size > 1;
    return !this.#isClosed && mayHaveWork && controller.quorum().leader === nodeId;
  }

  /** Ensures that a round starts after `delayMs` at the latest. */
  #wake(delayMs: number): void {
    const { clock, timers } = this.#options.io;
    const afterMs = Math.min(CALM_MS, Math.max(this.#pauseMs, delayMs));
    if (clock.mono() + afterMs >= this.#dueAt || !this.#isResponsible()) return;
    this.#dueAt = clock.mono() + afterMs;
    this.#timer?.cancel();
    if (!this.#isInRound) this.#timer = timers.after(afterMs, () => void this.#runRound(), false);
  }

  async #runRound(): Promise<void> {
    const { io } = this.#options;
    this.#dueAt = Infinity;
    this.#isInRound = true;
    const startedAt = io.clock.mono();
    try {
      this.#isBusy = this.#isResponsible() && await this.#round();
    } catch (error) {
      stopIfBroken(io, error);
      this.#isBusy = true;
      if (!this.#isClosed) log("warn", "Cannot balance the cluster now. Trying again", { cause: String(error) });
    }
    this.#isInRound = false;
    const timeouts = [...this.#fencedAt.values()].flatMap((at) => [at + this.#delayMs, at + this.#rebuildMs]);
    const nextAt = Math.min(this.#dueAt, ...[this.#changedAt + this.#delayMs, ...timeouts].filter((at) => at > startedAt));
    this.#dueAt = Infinity;
    this.#wake(Math.min(nextAt - io.clock.mono(), this.#isBusy ? RETRY_MS : CALM_MS));
  }

  /** Returns whether work is left. */
  async #round(): Promise<boolean> {
    const { controller, settings: { balanceEnable }, io } = this.#options;
    const evensOut = balanceEnable && io.clock.mono() - this.#changedAt >= this.#delayMs;
    const rebuilds = balanceEnable && this.#fencedFor(this.#rebuildMs).size > 0;
    if (!evensOut && !rebuilds && controller.image.leaving.size === 0) return false;
    const deadline = io.deadlines.in("balance", COMMAND_MS + this.#pauseMs);
    const { moves, isComplete, obstacles, runningCount, waitsForDisk } = await this.#startMoves(evensOut, rebuilds, deadline);
    if (waitsForDisk) this.#wake(DISK_RETRY_MS);
    const messages = obstacles.map(({ message }) => message);
    if (messages.join() !== this.#loggedObstacles) { for (const cause of messages) log("warn", "Replicas cannot move", { cause }); }
    this.#loggedObstacles = messages.join();
    await this.#removeEmptyNodes(new Set(obstacles.map(({ node }) => node)), deadline);
    return moves.length > 0 || !isComplete || this.#isBusy && runningCount > 0 || controller.image.leaving.size > 0;
  }

  async #startMoves(evensOut: boolean, rebuilds: boolean, deadline: Deadline): Promise<BalancePlan> {
    const { controller, settings } = this.#options;
    const changes = this.#changes;
    const { plan } = await this.#plan(evensOut, rebuilds, settings.balanceCopiesPerBroker);
    // A broker may have returned meanwhile, or a removal may have been cancelled.
    if (changes !== this.#changes) return { ...plan, isComplete: false };
    if (plan.moves.length === 0 || this.#isClosed) return plan;
    const rows = await controller.reassignPartitions(
      plan.moves.map(({ topic, partition, to, topicId, partitionEpoch }) => ({
        topic,
        partition,
        replicas: to,
        plannedFor: { topicId, partitionEpoch },
      })),
      deadline,
    );
    // The next round plans the refused moves again.
    const started = plan.moves.filter((_, at) => rows[at]!.ok);
    const reasons = [...new Set(started.map(({ reason }) => reason))];
    log("info", "Moving partitions", { partitions: started.length, outdated: rows.length - started.length, reasons });
    return plan;
  }

  async #plan(evensOut: boolean, rebuilds: boolean, copiesMax: number): Promise<Planned> {
    const { controller, settings, io, describeDisk } = this.#options;
    const { disks, sizes } = await clusterUsage(io, controller.image, describeDisk);
    const { brokers, topics, leaving, pinned } = controller.image;
    const steps = planMoves({
      brokers: [...brokers.values()],
      topics: [...topics.values()],
      leaving: new Set(leaving),
      pinned: new Set(pinned),
      down: this.#fencedFor(this.#delayMs),
      gone: rebuilds ? this.#fencedFor(this.#rebuildMs) : new Set(),
      disks,
      sizes,
      evensOut,
      copiesMax,
      movesMax: MOVES_MAX,
      slackBytes: SLACK_BYTES,
      freeBytesMin: Math.max(0, toNumberOrInfinity(settings.logMinFreeBytes)),
    });
    let step = steps.next();
    for (; !step.done; step = steps.next()) await new Promise<void>((resolve) => io.timers.soon(resolve));
    return { plan: step.value, disks };
  }

  /** Removes running nodes together, because a user may follow the progress through any one of them. */
  async #removeEmptyNodes(blocked: ReadonlySet<NodeId>, deadline: Deadline): Promise<void> {
    const { controller } = this.#options;
    const { image } = controller;
    const voters = controller.quorum().voters.map(({ id }) => id);
    const empty = [...image.leaving].filter((id) => !voters.includes(id) && topicWithReplicaOn(image, id) === null);
    const isLast = [...image.leaving].every((id) => empty.includes(id) || blocked.has(id));
    const due = this.#isClosed ? [] : empty.filter((id) => isLast || this.#fencedAt.has(id));
    await Promise.all(due.map(async (id) => {
      const row = await controller.removeNode(id, deadline, true);
      log("info", row.ok ? "Removed a node from the cluster" : "Cannot remove a node yet", {
        node: id,
        ...!row.ok && { cause: row.message },
      });
    }));
  }
}
