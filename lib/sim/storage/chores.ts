/**
 * Administrative operations at random times: deletes records and topics, writes checkpoints, applies retention and compaction, and restarts
 * the storage.
 */
import { Closed, DeadlineExceeded } from "../../io/mod.ts";
import { Actor } from "./actor.ts";
import { Violation } from "../world.ts";
import { retainAlone } from "./retain_alone.ts";
import type { RunningNode, StorageRun } from "./run.ts";
import type { Knobs } from "./settings.ts";

const CHORE_MS = 20_000;

export type Chore = "deleteRecords" | "recreate" | "reassign" | "checkpoint" | "maintain" | "restart";

/** Repeats one kind of administrative operation. */
export class Chores extends Actor {
  readonly #chore: Chore;
  readonly #topicName: string;
  readonly #knobs: Knobs;
  #running = 0;

  constructor(run: StorageRun, chore: Chore, topicName: string, operations: number, knobs: Knobs) {
    super(run, chore, topicName, operations, knobs);
    this.#chore = chore;
    this.#topicName = topicName;
    this.#knobs = knobs;
  }

  protected get isBusy(): boolean {
    return this.#running > 0;
  }
  protected override lost(): void {
    this.#running = 0;
  }
  override finish(): void {
    super.finish();
    this.left = 0;
  }

  protected override act(node: RunningNode): void {
    if (this.left === 0 || this.#running > 0) return;
    this.left--;
    switch (this.#chore) {
      case "deleteRecords":
        return this.#deleteRecords(node);
      case "recreate":
      case "reassign":
        return recreate(this.run, node, this.#topicName, this.#knobs, this.#chore === "reassign");
      case "restart":
        return this.run.close(() => this.run.restartSoon());
      case "checkpoint":
        return this.#await(node, node.storage.checkpoint());
      case "maintain":
        return this.#await(node, node.storage.maintain());
    }
  }

  #await(node: RunningNode, work: Promise<void>): void {
    this.#running++;
    this.watch(node, work, () => this.#settled(node), (error) => {
      throw new Violation(`${this.#chore} fails: ${error.stack}`);
    });
  }

  #settled(node: RunningNode): void {
    if (this.node === node) this.#running--;
  }

  #deleteRecords(node: RunningNode): void {
    const number = this.draws.below(this.#knobs["partitions"] ?? 1);
    const model = this.run.topics.byName(this.#topicName).partitions[number]!;
    const partition = node.replicas.byName(this.#topicName, number)!;
    if (model.isUnknown || model.isOffline) return;
    const start = partition.logStartOffset, end = partition.highWatermark;
    const offset = this.draws.chance(0.1) ? end : start + this.draws.below(end - start + 1);
    model.requestedStart = Math.max(model.requestedStart, offset);
    this.#running++;
    this.watch(node, partition.advanceLogStart(offset, node.io.deadlines.in("deleteRecords", CHORE_MS)), (now) => {
      this.#settled(node);
      if (now < offset) throw new Violation(`${model.name}: the log starts at ${now}, although all records below ${offset} were deleted`);
      model.sawStart(now);
    }, (error) => {
      this.#settled(node);
      // If the topic was deleted meanwhile, or the broker stops, the outcome is unknown.
      const isGone = this.node !== node || !this.run.topics.byName(this.#topicName).partitions.includes(model);
      if (!(error instanceof Closed) && !(isGone && error instanceof DeadlineExceeded) && !this.run.isExplained(error)) {
        throw new Violation(`${model.name}: cannot delete records: ${error.stack}`);
      }
    });
  }
}

/**
 * Deletes the topic and creates another one with the same name, in a single metadata change.
 * @param keepsId true to keep the topic id, as if the partitions moved to another node and back. The new logs then use the same
 * directories and the same names in the WAL.
 */
export function recreate({ topics, world }: StorageRun, node: RunningNode, name: string, knobs: Knobs, keepsId: boolean): void {
  const deleted = topics.byName(name).image(node.leaderEpoch);
  const created = topics.create(name, knobs, keepsId ? deleted.topicId : undefined).image(node.leaderEpoch);
  const delta = { topicsCreated: [created], topicsDeleted: [deleted], topicsChanged: [], brokersChanged: false, configsChanged: [] };
  world.coveragePoint("sim.storage.recreated");
  node.replicas.apply(delta, topics.image(node.leaderEpoch));
  retainAlone(node.storage);
}
