/**
 * Samples a node's traffic, latency, disk use and consumer lag, and keeps the last hour in memory. Runs from the start of the node, so it
 * must not import large libraries. Source: docs/decisions/54_history.md.
 */
import type { KafkaServer, Services, Traffic } from "../../broker/mod.ts";
import { nextTurn, stopIfBroken, type Timer } from "../../io/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { VERSION } from "../../version.ts";
import { RecordTimes } from "../lag/record_times.ts";
import { DiskSpace } from "../facts/disk_space.ts";
import { LagHistory } from "./lag_history.ts";
import { combined, type Counts, KEPT_MS, type Sample, STEP_MS } from "./samples.ts";

/** Number of steps over which the throughput of a topic is averaged. */
const TOPIC_STEPS = 6;

export class History<NodeServices extends Services = Services> {
  readonly services: NodeServices;
  readonly recordTimes: RecordTimes;
  readonly lags: LagHistory;
  readonly #disk: DiskSpace;
  readonly #startedAtMs: number;
  readonly #samples: Sample[] = [];
  /** Oldest first. The last step is still counting. */
  readonly #topicSteps: { readonly beganAt: number; readonly produced: ReturnType<Traffic["countByTopic"]> }[] = [];
  /** Null unless the history is recording. */
  #recording: { readonly server: KafkaServer; totals: Counts; timer: Timer; readonly rebalances: { cancel(): void } } | null = null;

  constructor(services: NodeServices, recordTimes = new RecordTimes(services)) {
    this.services = services;
    this.recordTimes = recordTimes;
    this.lags = new LagHistory(this);
    this.#disk = new DiskSpace(services.storage, services.io.deadlines);
    this.#startedAtMs = Math.round(services.io.clock.wall());
  }

  start(server: KafkaServer): void {
    const rebalances = this.services.groups.onRebalanced(async ({ groupId }) => {
      // The coordinator must not be called while it calls its listeners.
      await nextTurn(this.services.io);
      this.lags.noteRebalance(groupId);
    });
    this.#recording = { server, totals: this.#totals(server), timer: this.#schedule(), rebalances };
    this.#beginTopicStep();
  }

  stop(): void {
    this.#recording?.timer.cancel();
    this.#recording?.rebalances.cancel();
    this.#recording = null;
  }

  /** Returns the current state of the node, and its samples. */
  async report() {
    const space = await this.#disk.look();
    const disk = space && { totalBytes: space.totalBytes, freeBytes: space.usableBytes, logBytes: this.#logBytes() };
    return { version: VERSION, startedAtMs: this.#startedAtMs, disk, samples: this.#samples };
  }

  /** Returns the rates at which clients have written to a topic on this node, in about the last minute. */
  throughputOf(topicId: string): { readonly bytesInPerSecond: number; readonly recordsInPerSecond: number } {
    const now = this.services.io.clock.mono();
    const seconds = Math.max(1, (now - (this.#topicSteps[0]?.beganAt ?? now)) / 1_000);
    const total = (unit: "bytes" | "records") =>
      this.#topicSteps.reduce((sum, { produced }) => sum + (produced.get(topicId)?.[unit] ?? 0), 0);
    return { bytesInPerSecond: total("bytes") / seconds, recordsInPerSecond: total("records") / seconds };
  }

  async sample(): Promise<void> {
    const recording = this.#recording;
    if (recording === null) return;
    const totals = this.#totals(recording.server);
    const sample = { ...combined(totals, recording.totals, -1), atMs: this.services.io.clock.wall(), logBytes: this.#logBytes() };
    recording.totals = totals;
    this.#beginTopicStep();
    const freeBytes = (await this.#disk.look())?.usableBytes ?? null;
    if (this.#samples.push({ ...sample, freeBytes }) > KEPT_MS / STEP_MS) this.#samples.shift();
    if (this.#recording !== null) await this.lags.sample();
  }

  #beginTopicStep(): void {
    const { io, traffic } = this.services;
    if (this.#topicSteps.push({ beganAt: io.clock.mono(), produced: traffic.countByTopic() }) > TOPIC_STEPS) this.#topicSteps.shift();
  }

  /** Samples at multiples of the step, so that the samples of all nodes have the same times. */
  #schedule(): Timer {
    const { io } = this.services;
    const now = io.clock.wall();
    return io.timers.after((Math.round(now / STEP_MS) + 1) * STEP_MS - now, async () => {
      await this.sample().catch((error) => {
        stopIfBroken(io, error);
        logOf("admin")("warn", "Cannot record the history", { cause: String(error) });
      });
      if (this.#recording !== null) this.#recording.timer = this.#schedule();
    }, false);
  }

  #totals(server: KafkaServer): Counts {
    const { io, traffic } = this.services;
    const apis = server.router.counts();
    const buckets = (api: string) => apis.find(({ name }) => name === api)!.seconds.cumulative;
    return { ...traffic, durationMs: io.clock.mono(), produce: buckets("Produce"), fetch: buckets("Fetch") };
  }

  #logBytes(): number {
    let sum = 0;
    for (const { sizeBytes } of this.services.storage.logs()) sum += sizeBytes;
    return sum;
  }
}
