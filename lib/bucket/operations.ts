/** The operations that operators start. They run on the controller. */
import { ALLOW_LOSS_CONFIG } from "../protocol/mod.ts";
import { isProtectedTopic, refused } from "../state/mod.ts";
import { contentsOf } from "./catalog/contents.ts";
import { hasRecords, type TopicMetadata } from "./catalog/types.ts";
import { type Context, isController, STEP_MS, undoMs } from "./context.ts";
import { Refused } from "./errors.ts";
import { verify } from "./objects/inspect.ts";
import { restoredTopic } from "./restore/metadata.ts";
import type { Restorer } from "./restore/restorer.ts";
import type { BucketHealth, BucketStatus, TopicToRestore, Verification } from "./types.ts";
import type { Writer } from "./upload/writer.ts";

/** How long an operation waits for a round, so that it sees or stores the latest changes. */
const ROUND_MS = 10_000;

export class OperatorRequests {
  readonly #context: Context;
  readonly #writer: Writer;
  readonly #restorer: Restorer;
  readonly #health: () => BucketHealth;
  #verification: Verification | null = null;

  constructor(context: Context, writer: Writer, restorer: Restorer, health: () => BucketHealth) {
    this.#health = health;
    this.#context = context;
    this.#writer = writer;
    this.#restorer = restorer;
  }

  status(): BucketStatus {
    const { services: { controller }, store } = this.#context;
    const { manifests } = this.#writer;
    const restores = [...controller.image.topics.values()].flatMap(({ name: topic, topicId, restore }): BucketStatus["restores"] => {
      if (restore?.source) return [{ topic, phase: "filling", ...this.#restorer.progressOf(topicId) }];
      return restore?.isUnconfirmed ? [{ topic, phase: "unconfirmed", bytesLeft: 0, problem: this.#restorer.skippedIn(topicId) }] : [];
    });
    const stored = manifests && contentsOf(store.url, manifests.catalog);
    const contents = stored && { ...stored, completeAtMs: manifests.completeAtMs };
    const lackingTopics = [...this.#writer.lacking].flatMap((topicId) => controller.image.topicById(topicId)?.name ?? []);
    return { health: this.#health(), undoMs: undoMs(this.#context), contents, restores, lackingTopics, verification: this.#verification };
  }

  verify(): Verification {
    if (this.#verification?.state !== "running") void this.#verify();
    return this.#verification!;
  }

  async #verify(): Promise<void> {
    const show = (state: Verification) => void (state.state === "running" && (this.#verification = state));
    const isStopped = () => !isController(this.#context);
    const { store, services: { controller: { image: { bucket } } } } = this.#context;
    const { verification, damage } = await verify(store, show, isStopped, this.#writer.manifests, bucket?.neededManifest);
    this.#writer.repair(damage);
    if (verification.damagedCount + damage.mendedPacks.length > 0) await this.#nextRound();
    this.#verification = verification;
  }

  /** @throws {Refused} */
  async restoreTopic({ topic: name, topicId: chosenId, as, withDeletedRecords }: TopicToRestore): Promise<void> {
    const { io, controller } = this.#context.services;
    const cannot = `Cannot restore "${name}"`;
    if (controller.image.topics.has(as)) {
      throw new Refused(refused("TOPIC_ALREADY_EXISTS", `${cannot}: the topic "${as}" exists. Choose another name with --as`));
    }
    if (as !== name && isProtectedTopic(as)) throw invalid(`${cannot} as "${as}": the cluster stores its own state under this name`);
    await this.#nextRound();
    const { manifests } = this.#writer;
    if (manifests === null) {
      const { state, problem } = this.#health();
      if (state !== "copying") throw invalid(`${cannot}: this cluster does not write to its bucket, because it is ${state}`);
      throw new Refused(
        refused("BROKER_NOT_AVAILABLE", `${cannot} now: try again later. ${problem ?? "The controller is reading the bucket"}`),
      );
    }
    const { catalog: { deletions, topics }, lastNumber } = manifests;
    const matches = ({ metadata }: { readonly metadata: TopicMetadata }) =>
      metadata.name === name && (chosenId ?? metadata.topicId) === metadata.topicId;
    const removal = deletions.find((one) => matches(one) && one.kind !== "records" && !topics.has(one.metadata.topicId));
    const found = removal?.metadata ?? [...topics.values()].find(matches)?.metadata;
    if (found === undefined) {
      throw new Refused(
        refused("UNKNOWN_TOPIC_OR_PARTITION", `${cannot}: the bucket has no such topic. "barnabas bucket status" lists its topics`),
      );
    }
    const { topicId } = found;
    if (removal === undefined && !this.#writer.hasWritten(topicId)) {
      throw new Refused(refused("BROKER_NOT_AVAILABLE", `${cannot} now: try again later. The bucket has not stored it yet`));
    }
    const versions = [found, ...deletions.map(({ metadata }) => metadata).filter((one) => one.topicId === topicId)];
    const takesAll = withDeletedRecords || controller.image.topicById(topicId) !== null;
    const hadRecords = takesAll && deletions.some(({ metadata, kind }) => metadata.topicId === topicId && kind === "records");
    if (!hasRecords(found) && !hadRecords) throw invalid(`${cannot}: it has "bucket.enable=false", so the bucket lacks its records`);
    const { [ALLOW_LOSS_CONFIG]: _, ...settings } = found.settings;
    const highest = (field: "partitionCount" | "leaderEpoch") => Math.max(...versions.map((version) => version[field]));
    const metadata = { ...found, name: as, settings, partitionCount: highest("partitionCount"), leaderEpoch: highest("leaderEpoch") };
    const source = { topicId, manifestNumber: removal?.manifestNumber ?? lastNumber, withDeletedRecords: takesAll };
    const [row] = await controller.createTopics(
      [restoredTopic(this.#context, metadata, source)],
      false,
      io.deadlines.in("bucket.metadata", STEP_MS),
    );
    if (!row!.ok) throw new Refused(row!);
  }

  /** @throws {Refused} */
  async confirm(name: string | null): Promise<void> {
    const { io, controller } = this.#context.services;
    const isChosen = (topic: { readonly name: string }) => name === null || topic.name === name;
    const restored = [...controller.image.topics.values()].filter((topic) =>
      isChosen(topic) && topic.restore?.isUnconfirmed && !topic.restore.source
    );
    const losses = () => this.#writer.manifests?.catalog.deletions.filter(({ kind, metadata }) => kind === "lost" && isChosen(metadata));
    const lost = losses() ?? [];
    const lacking = [...controller.image.topics.values()].filter((topic) => isChosen(topic) && this.#writer.lacking.has(topic.topicId));
    if (name !== null && restored.length + lost.length + lacking.length === 0) {
      throw invalid(
        `Cannot confirm "${name}": it has no finished restore, and no lost records. "barnabas bucket status" lists those that have`,
      );
    }
    const topicIds = restored.map(({ topicId }) => topicId);
    await controller.changeBucket({ kind: "finishRestoreStep", step: "confirmed", topicIds }, io.deadlines.in("bucket.metadata", STEP_MS));
    if (lost.length + lacking.length === 0) return;
    for (const { topicId } of lacking) this.#writer.giveUp(topicId);
    for (const { metadata, manifestNumber } of lost) this.#writer.confirmLoss(metadata.topicId, manifestNumber);
    const isGivenUp = () => lost.length === 0 && lacking.every(({ topicId }) => !this.#writer.lacking.has(topicId));
    if (await this.#nextRound() && (losses()?.every((one) => !lost.includes(one)) ?? isGivenUp())) return;
    throw new Refused(refused("REQUEST_TIMED_OUT", 'The bucket has not stored the confirmation yet. Check "barnabas bucket status" later'));
  }

  /** @throws {Refused} */
  async takeOver(): Promise<void> {
    this.#refuseTakeover();
    const deadline = this.#context.services.io.deadlines.in("bucket.round", ROUND_MS);
    this.#writer.takeOver();
    while (this.#writer.isTakingOver && !this.#context.isClosed && await this.#writer.loop.wakeUntil(deadline));
    this.#refuseTakeover();
    const { problem, url } = this.#health();
    if (!this.#writer.isTakingOver && this.#writer.manifests !== null) return;
    const why = this.#writer.isTakingOver ? 'it takes longer, and continues. Check "barnabas bucket status" later' : problem;
    throw new Refused(refused("REQUEST_TIMED_OUT", `Cannot take over "${url}" yet: ${why ?? "the controller has changed"}`));
  }

  #refuseTakeover(): void {
    const { state, fenceReason, url } = this.#health();
    const cannot = `Cannot take over "${url}"`;
    if (fenceReason === "foreign") {
      throw invalid(`${cannot}: it has the copy of an unrelated cluster. Correct the address, or use an empty prefix`);
    }
    if (fenceReason === "copy-flag") throw invalid(`${cannot}: the controller has --restore-copy. Restart the nodes without that flag`);
    if (state === "read-only") throw invalid(`${cannot}: this cluster was made with --restore-copy. Use --restore on empty disks`);
    if (state === "restoring") throw invalid(`${cannot}: this cluster is being restored, which does that by itself`);
  }

  /** Returns false if the round takes too long. */
  #nextRound(): Promise<boolean> {
    return this.#writer.loop.wakeUntil(this.#context.services.io.deadlines.in("bucket.round", ROUND_MS));
  }
}

const invalid = (message: string): Refused => new Refused(refused("INVALID_REQUEST", message));
