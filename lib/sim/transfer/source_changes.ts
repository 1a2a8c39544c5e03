/** The application and the careless operator of a source. They write, delete, create the topic again, and put old disks back. */
import { type AdminApi, type ClientOptions, KafkaError, openAdmin, openProducer, type OutgoingRecord } from "../../client/mod.ts";
import type { Client } from "../workloads/client.ts";
import { knob } from "../workloads/knobs.ts";
import { GROUP, PARTITIONS, TOPIC, valueOf } from "./content.ts";
import type { SideNode } from "./side_node.ts";

/** A second topic, for backups of single topics. */
export const OTHER_TOPIC = "other";
/** Age of all records. It is above the target's default retention. */
const AGE_MS = 30 * 86_400_000;
const KEYS = 6;
const TRANSACTION_TIMEOUT_MS = 3_000;

/** `deleted`: old records may be gone. `replaced`: the log no longer continues its earlier copies, or they may have missed a tombstone. */
export type Disruption = "deleted" | "replaced";

class Aborted extends Error {}

export class SourceChanges {
  /** The disruptions since the caller has last cleared this set. */
  readonly disruptions = new Set<Disruption>();
  readonly #client: Client;
  readonly #options: ClientOptions;
  readonly #side: SideNode;
  readonly #admin: AdminApi;
  #topicId = "";
  #recordCount = 0;

  constructor(client: Client, options: ClientOptions, side: SideNode) {
    this.#client = client;
    this.#options = options;
    this.#side = side;
    this.#admin = openAdmin(client.io, options);
  }

  #is(name: string): boolean {
    return knob(this.#client.context, name) === 1;
  }

  /** Creates the topics that are missing. @throws {KafkaError} */
  async createTopics(): Promise<void> {
    const configs = { "cleanup.policy": this.#is("isCompacted") ? "compact" : "delete" };
    const topics = [{ name: TOPIC, partitions: PARTITIONS.length, configs }, { name: OTHER_TOPIC, partitions: 1 }];
    for (const outcome of (await this.#admin.createTopics(topics)).values()) {
      if (!outcome.ok && outcome.error.error !== "TOPIC_ALREADY_EXISTS") throw outcome.error;
    }
    const { topicId } = valueOf((await this.#admin.describeTopics([TOPIC])).get(TOPIC));
    if (this.#topicId !== "" && topicId !== this.#topicId) this.disruptions.add("replaced");
    this.#topicId = topicId;
  }

  /** Makes one random change. @throws {KafkaError} if its outcome is unknown. */
  async change(): Promise<void> {
    const { draws, context } = this.#client;
    await this.createTopics();
    const downMs = draws.skewed(1, 1_000);
    if (draws.chance(0.05)) this.#side.crash(draws.pick(["kill", "powerLoss"] as const), downMs);
    else if (this.#is("sideIsSource") && draws.chance(knob(context, "rewindShare"))) await this.#rewind(downMs);
    else if (draws.chance(knob(context, "recreateShare"))) await this.#recreate();
    else if (draws.chance(knob(context, "deleteShare"))) await this.#deleteRecords();
    else if (draws.chance(0.1)) await this.#commitOffsets();
    else if (draws.chance(0.3)) await this.#writeTransaction();
    else await this.#write(this.#records());
  }

  async #rewind(downMs: number): Promise<void> {
    const ends = await this.#ends();
    if (!this.#side.saveOrRewind(downMs)) return;
    this.#disrupt("replaced", "rewinds");
    await this.#refill(ends);
  }

  async #recreate(): Promise<void> {
    const ends = await this.#ends();
    this.#disrupt("replaced", "recreations");
    valueOf((await this.#admin.deleteTopics([TOPIC])).get(TOPIC));
    await this.#refill(ends);
    if (this.#client.draws.chance(0.5)) await this.#deleteRecords();
  }

  /** Usually writes past the former log ends, so that the offsets alone do not show the loss. */
  async #refill(formerEnds: readonly { readonly offset: number }[]): Promise<void> {
    const { draws } = this.#client;
    if (draws.chance(0.3)) return;
    await this.createTopics();
    const records = (await this.#ends()).flatMap(({ partition, offset }) => {
      const length = Math.max(0, formerEnds[partition]!.offset - offset) + draws.below(6);
      return Array.from({ length }, () => ({ ...this.#record(), partition }));
    });
    await this.#write(records);
  }

  async #write(records: readonly OutgoingRecord[]): Promise<void> {
    const { io, draws } = this.#client;
    await using producer = openProducer(io, { ...this.#options, idempotent: draws.chance(0.5), deliveryTimeoutMs: 10_000 });
    await producer.sendAll(records);
  }

  #disrupt(disruption: Disruption, counter: string): void {
    this.disruptions.add(disruption);
    this.#client.context.count(counter);
  }

  #records(): readonly OutgoingRecord[] {
    return Array.from({ length: 1 + this.#client.draws.below(8) }, () => this.#record());
  }

  #record(): OutgoingRecord {
    const { draws, io, context } = this.#client;
    if (this.#is("isCompacted")) this.disruptions.add("deleted");
    const isTombstone = this.#is("isCompacted") && draws.chance(knob(context, "tombstoneShare"));
    if (isTombstone) this.#disrupt("replaced", "tombstones");
    const value = isTombstone ? null : `${this.#topicId} ${++this.#recordCount}`;
    return { ...draws.pick(PARTITIONS), key: `k${draws.below(KEYS)}`, value, timestamp: io.clock.wall() - AGE_MS };
  }

  async #writeTransaction(): Promise<void> {
    const { io, draws, context } = this.#client;
    const options = { transactionalId: "writer", transactionTimeoutMs: TRANSACTION_TIMEOUT_MS, deliveryTimeoutMs: 10_000 };
    await using producer = openProducer(io, { ...this.#options, ...options });
    await producer.transaction(async (transaction) => {
      await transaction.sendAll(this.#records());
      if (draws.chance(2 * knob(context, "deleteShare"))) await this.#deleteRecords();
      await this.#client.sleep(draws.skewed(1, 1_000));
      if (draws.chance(0.3)) throw new Aborted();
    }).catch((error: unknown) => {
      if (!(error instanceof Aborted)) throw error;
    });
  }

  async #ends() {
    const rows = await this.#admin.listOffsets(PARTITIONS.map((partition) => ({ ...partition, position: "latest" })));
    return rows.map((row, partition) => ({ topic: TOPIC, partition, offset: valueOf<number | null>(row)! }));
  }

  async #deleteRecords(): Promise<void> {
    if (this.#is("isCompacted")) return;
    const before = (await this.#ends()).map((end) => ({ ...end, offset: Math.max(0, end.offset - this.#client.draws.below(4)) }));
    this.#disrupt("deleted", "deletions");
    for (const row of await this.#admin.deleteRecords(before)) valueOf<number>(row);
  }

  async #commitOffsets(): Promise<void> {
    for (const row of await this.#admin.alterGroupOffsets(GROUP, await this.#ends())) valueOf<void>(row);
  }
}

/** Runs a step. Returns null if a cluster has failed it. */
export function unlessFailed<T>(step: Promise<T>): Promise<T | null> {
  return step.catch((error: unknown) => {
    if (error instanceof KafkaError) return null;
    throw error;
  });
}
