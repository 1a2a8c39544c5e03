/** The bucket of one node: it executes the requests of the controller, knows the age of the copy, and works as the controller when elected. */
import { type AnyHandler, callUntil, nodeOperation, type Services } from "../broker/mod.ts";
import type { Deadline, ObjectStore } from "../io/mod.ts";
import { bytes, type NodeId, string } from "../protocol/mod.ts";
import {
  done,
  type MetadataDelta,
  type MetadataImage,
  refused,
  type Result,
  type TopicImage,
  VERSION_LEVELS,
  versionLevel,
} from "../state/mod.ts";
import { checkAtStart } from "./check.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { endOf } from "./catalog/types.ts";
import { atController, type BucketLimits, type Context, isController, log, PACKS_IN_MEMORY, STEP_MS } from "./context.ts";
import { problemOf, Refused, StepFailed } from "./errors.ts";
import type { Operations, ReplyOf, Report, RequestOf } from "./messages.ts";
import { decodeJson, encodeJson } from "./objects/manifest.ts";
import { Store } from "./objects/store.ts";
import { OperatorRequests } from "./operations.ts";
import { fill } from "./restore/filler.ts";
import { Restorer } from "./restore/restorer.ts";
import { epochsOf, isUnchecked, locate } from "./tiering/plan.ts";
import { RemoteReader } from "./tiering/remote_reader.ts";
import { evict } from "./tiering/tiers.ts";
import type { Bucket, BucketHealth, TopicToRestore } from "./types.ts";
import { UndoTime } from "./undo_time.ts";
import { look } from "./upload/read_back.ts";
import { survey } from "./upload/survey.ts";
import { upload } from "./upload/uploader.ts";
import { Writer } from "./upload/writer.ts";

const MIB = 1024 * 1024;
const LIMITS = { packBytes: 16 * MIB, blockBytes: MIB, mergeCount: 32, deltasMax: 256, sweepMs: 600_000, sweptPacksMax: 30_000 };
/** The shortest time between two rounds that a node asks for. */
const HURRY_MS = 250;
/** How long an operator waits for a look at the bucket. */
const REFRESH_MS = 1_000;
const MESSAGE = { name: "PeerBucket", apiKey: 10_200, request: { url: string, name: string, json: bytes }, result: { json: bytes } };
const NO_REPORT = "The controller does not report on the bucket. Check that all nodes have the same --bucket, and that a majority runs";

const isOfOperator = (name: keyof Operations): boolean => name === "restoreTopic" || name === "confirm" || name === "takeOver";

export class NodeBucket implements Bucket, Context {
  readonly services: Services;
  readonly store: Store;
  readonly limits: BucketLimits;
  readonly undoTime: UndoTime;
  /** Execute the requests of other nodes. */
  readonly handlers: readonly AnyHandler[];
  readonly remoteLogs: RemoteReader;
  isClosed = false;
  retentionBeginsAt = -Infinity;
  readonly #send;
  readonly #writer: Writer;
  readonly #restorer: Restorer;
  readonly #operations: Operations;
  /** The operations with large buffers that are running. Only a former controller can have started a second one. */
  readonly #running = new Set<keyof Operations>();
  #watching: { cancel(): void } | null = null;
  /** The Raft term in which this node has last begun its work as the controller. */
  #term = -1;
  #report: Report = { isFenced: false, ageMs: null, problem: null, counts: null };
  /** Monotonic times: of the latest report, and up to which the copy is known to be complete. Both begin with the start. */
  #reportedAt: number;
  #completeAt: number | null = null;
  readonly #startedAt: number;
  #hurriedAt = -Infinity;

  constructor(services: Services, objects: ObjectStore, limits: Partial<BucketLimits>) {
    const packBytes = Math.min(LIMITS.packBytes, Math.floor(services.memory.budgetOf("bucket") / (PACKS_IN_MEMORY + 1)));
    this.services = services;
    this.store = new Store(services.io, objects, services.nodeId);
    const chunkSizes = { smallChunkBytes: Math.floor(packBytes / 16), tieredChunkBytes: Math.floor((limits.packBytes ?? packBytes) / 4) };
    this.limits = { ...LIMITS, packBytes, ...chunkSizes, cacheBytes: services.memory.budgetOf("history"), ...limits };
    this.undoTime = new UndoTime(services);
    this.remoteLogs = new RemoteReader(this);
    this.#startedAt = this.#reportedAt = services.io.clock.mono();
    this.#writer = new Writer(this, (report) => this.#publish(report));
    this.#restorer = new Restorer(this, this.#writer);
    const operator = new OperatorRequests(this, this.#writer, this.#restorer, () => this.health);
    this.#operations = {
      survey: (request) => survey(this, request),
      upload: (request) => this.#alone("upload", () => upload(this, request)),
      fill: (request) => this.#alone("fill", () => fill(this, request)),
      evict: (copies) => evict(this, copies),
      hurry: () => (void this.#writer.loop.wake(), Promise.resolve(null)),
      locate: (query) => Promise.resolve(locate(this.#catalog.copyOf(query), query)),
      epochs: (key) => {
        const copy = this.#catalog.copyOf(key);
        return Promise.resolve({ epochs: epochsOf(copy), endOffset: copy === undefined ? 0 : endOf(copy) });
      },
      damaged: ({ pack }) => (this.#writer.repair({ packs: [pack], hasManifests: false }), Promise.resolve(null)),
      look: ({ number }) => look(this, number),
      age: () => Promise.resolve(this.#completeAt === null ? null : services.io.clock.mono() - this.#completeAt),
      report: (report) => this.#receiveRemote(report),
      status: () => this.refresh().then(() => operator.status()),
      verify: () => Promise.resolve(operator.verify()),
      restoreTopic: (topic) => operator.restoreTopic(topic).then(() => null),
      confirm: ({ topic }) => operator.confirm(topic).then(() => null),
      takeOver: () => operator.takeOver().then(() => null),
    };
    const operation = nodeOperation(services, MESSAGE, async ({ url, name, json }) => {
      if (url !== this.store.url) {
        return refused("INVALID_CONFIG", `It has the bucket "${this.store.url}". Give all nodes the same --bucket`);
      }
      const row = await this.#execute(name as keyof Operations, decodeJson(json) as never);
      return row.ok ? done({ json: encodeJson(row.value) }) : row;
    });
    this.handlers = [operation.handler];
    this.#send = operation.at;
  }

  get stats(): Bucket["stats"] {
    return this.store.stats;
  }

  /** @throws {StepFailed} */
  get #catalog(): Catalog {
    const { catalog } = this.#writer;
    if (catalog === null) throw new StepFailed(this.#report.problem ?? "The controller has not read the bucket yet");
    return catalog;
  }

  get health(): BucketHealth {
    const { io, settings: { bucketLagMs: lagMs }, controller: { image } } = this.services;
    const { url } = this.store;
    const { isFenced, fenceReason, problem, readProblem = null, counts } = this.#report;
    const bucket = image.bucket?.url === url ? image.bucket : null;
    const state = stateOf(bucket, isFenced);
    const [now, writes] = [io.clock.mono(), state === "copying" || state === "fenced"];
    const isSilent = writes && now - this.#reportedAt > 2 * lagMs + STEP_MS;
    const silence = isController(this) ? "The bucket or a node responds slowly" : NO_REPORT;
    const unconfirmed = [...image.topics.values()].filter(({ restore }) => restore?.isUnconfirmed && !restore.source);
    return {
      url,
      state,
      ...state === "fenced" && fenceReason !== undefined && { fenceReason },
      ageMs: writes ? Math.ceil(now - (this.#completeAt ?? this.#startedAt)) : 0,
      lagMs,
      problem: problem ?? (isSilent ? silence : null),
      readProblem,
      unconfirmedTopicCount: unconfirmed.length,
      lackingTopicCount: 0,
      ...counts ?? { damagedObjectCount: 0, lostTopicCount: 0 },
    };
  }

  refresh(): Promise<void> {
    const { deadlines } = this.services.io;
    // The only failure is the deadline. The caller then gets the state after the latest round.
    return deadlines.guard(deadlines.in("bucket.refresh", REFRESH_MS), "the bucket", this.#writer.refresh()).catch((error) =>
      void problemOf(this.services.io, error)
    );
  }
  status(deadline: Deadline) {
    return this.#atController("status", null, deadline);
  }
  verify(deadline: Deadline) {
    return this.#atController("verify", null, deadline);
  }
  restoreTopic(topic: TopicToRestore, deadline: Deadline) {
    return this.#atController("restoreTopic", topic, deadline);
  }
  confirm(topic: string | null, deadline: Deadline) {
    return this.#atController("confirm", { topic }, deadline);
  }
  takeOver(deadline: Deadline) {
    return this.#atController("takeOver", null, deadline);
  }

  /** Gives an operator time to correct the settings of this start (decision 68). Meanwhile the controller warns of what will expire. */
  postponeRetention(ms: number): void {
    this.retentionBeginsAt = this.services.io.clock.mono() + ms;
  }

  /** See `checkAtStart`. */
  check(): Promise<void> {
    return checkAtStart(this);
  }

  /** Begins the background work, and resolves when the cluster is not being restored. @throws {BucketUnusable} */
  async start(): Promise<void> {
    const { controller } = this.services;
    const restored = Promise.withResolvers<void>();
    const wasRestoring = controller.image.bucket?.isRestoring === true;
    let isRestoring = wasRestoring;
    this.#watching = controller.onApplied((delta, { bucket }) => {
      if (isRestoring && !bucket?.isRestoring) [isRestoring, this.#term] = [false, -1];
      if (!isRestoring) restored.resolve();
      this.#follow(delta);
    });
    this.#follow(null);
    this.services.storage.onUploadNeeded(() => this.#hurry());
    if (!wasRestoring) return;
    log("info", "Restoring the cluster from the bucket. Clients can connect afterward", { url: this.store.url });
    this.#restorer.onFailure = restored.reject;
    await restored.promise;
    this.#reportedAt = this.#completeAt = this.services.io.clock.mono();
    const next = 'Retention and compaction wait until you have checked the topics, and run "barnabas bucket confirm"';
    log("info", "The cluster is restored", { topics: controller.image.topics.size, next });
  }

  /** Runs a round at once, if this node is the controller. Returns whether the bucket then has all changes from before the call. */
  async copyNow(deadline: Deadline): Promise<boolean> {
    const askedAt = this.services.io.clock.mono();
    await this.#writer.loop.wakeUntil(deadline);
    return this.#completeAt !== null && this.#completeAt >= askedAt;
  }

  /** Whether no other node can copy the latest changes. `stop` then needs this node to be the controller and the leader. */
  get copiesAtStop(): boolean {
    return isController(this) && this.services.controller.image.brokers.size === 1 && this.health.state === "copying";
  }

  /** The only broker of a cluster copies its latest changes first, until the deadline. */
  async stop(deadline: Deadline): Promise<void> {
    if (this.copiesAtStop && !await this.copyNow(deadline)) {
      const { ageMs, problem } = this.health;
      log("warn", "The bucket lacks the latest changes", { ageMs, problem });
    }
    this.close();
  }

  close(): void {
    this.isClosed = true;
    this.#watching?.cancel();
    this.#writer.loop.close();
    this.#restorer.loop.close();
    this.remoteLogs.close();
    this.store.close();
  }

  async call<Name extends keyof Operations>(
    node: NodeId,
    name: Name,
    request: RequestOf<Name>,
    budgetMs: number,
  ): Promise<Result<ReplyOf<Name>>> {
    const { io, nodeId } = this.services;
    if (node === nodeId) return await this.#execute(name, request);
    const message = { url: this.store.url, name, json: encodeJson(request) };
    const row = await this.#send(node, message, callUntil(io.deadlines.in(`bucket.${name}`, budgetMs)));
    if (row.ok) return done(decodeJson(row.value.json) as ReplyOf<Name>);
    // A node without a bucket does not know the request.
    const why = row.message.includes(`API key ${MESSAGE.apiKey}`) ? "it has no bucket. Give all nodes the same --bucket" : row.message;
    return refused(row.error, isOfOperator(name) && row.error !== "REQUEST_TIMED_OUT" ? why : `Node ${node}: ${why}`);
  }

  #atController<Name extends keyof Operations>(name: Name, request: RequestOf<Name>, deadline: Deadline): Promise<Result<ReplyOf<Name>>> {
    return atController(this, name, request, deadline.at - this.services.io.clock.mono());
  }

  /** Asks less often while the bucket has a problem. The next check of the disk repeats a lost request. */
  #hurry(): void {
    const now = this.services.io.clock.mono();
    if (now - this.#hurriedAt < (this.#report.problem === null ? HURRY_MS : STEP_MS / 4) || this.isClosed) return;
    this.#hurriedAt = now;
    void atController(this, "hurry", null, STEP_MS);
  }

  async #execute<Name extends keyof Operations>(name: Name, request: RequestOf<Name>): Promise<Result<ReplyOf<Name>>> {
    if (this.isClosed) return refused("BROKER_NOT_AVAILABLE", "The node is stopping");
    try {
      return done(await this.#operations[name](request as never) as ReplyOf<Name>);
    } catch (error) {
      return error instanceof Refused ? error.refusal : refused("REQUEST_TIMED_OUT", problemOf(this.services.io, error));
    }
  }

  async #alone<T>(name: keyof Operations, run: () => Promise<T>): Promise<T> {
    if (this.#running.has(name)) throw new StepFailed("An earlier request to the bucket is still running");
    this.#running.add(name);
    try {
      return await run();
    } finally {
      this.#running.delete(name);
    }
  }

  /** Wakes the background work that a change of the metadata concerns. */
  #follow(delta: MetadataDelta | null): void {
    if (!isController(this)) return;
    const { term } = this.services.controller.quorum();
    const isNew = term !== this.#term || delta === null || delta.configsChanged.some(({ type }) => type === "broker");
    this.#term = term;
    const { image } = this.services.controller;
    const isNewlyTiered = ({ topicId, tiers }: TopicImage) =>
      tiers !== undefined && this.#writer.catalog?.topics.get(topicId)?.metadata.isTiered !== true;
    const waitsForRound = ({ topicId, tiers }: TopicImage) => tiers?.keys().some((partition) => isUnchecked(image, { topicId, partition }));
    if (isNew || delta.topicsChanged.some((topic) => isNewlyTiered(topic) || waitsForRound(topic))) void this.#writer.loop.wake();
    const concernsRestore = isNew || delta.brokersChanged ||
      [...delta.topicsCreated, ...delta.topicsChanged].some(({ restore }) => restore);
    if (concernsRestore) void this.#restorer.loop.wake();
  }

  #publish(report: Report): void {
    const { nodeId, controller: { image } } = this.services;
    const { problem } = report;
    if (problem !== null && problem !== this.#report.problem) log("warn", "The bucket is not up to date", { problem });
    if (problem === null && this.#report.problem !== null) log("info", "The bucket is up to date again");
    this.#receive(report);
    // A node that misses a report gets the next one, and shows an older copy meanwhile.
    for (const node of image.nodes.keys()) if (node !== nodeId) void this.call(node, "report", this.#report, STEP_MS);
  }

  /** The age in a report lacks the time for which the report has travelled. The age in a reply counts from before the request. */
  async #receiveRemote(report: Report): Promise<null> {
    const { io, controller } = this.services;
    const mayAsk = report.ageMs !== null && versionLevel(controller.image) >= VERSION_LEVELS.lineage;
    this.#receive(mayAsk ? { ...report, ageMs: null } : report);
    if (!mayAsk) return null;
    const askedAt = io.clock.mono();
    const row = await atController(this, "age", null, STEP_MS);
    if (row.ok) this.#noteAge(askedAt, row.value);
    return null;
  }

  #receive(report: Report): void {
    this.#reportedAt = this.services.io.clock.mono();
    this.#noteAge(this.#reportedAt, report.ageMs);
    this.#report = { ...report, counts: report.counts ?? this.#report.counts };
  }

  #noteAge(at: number, ageMs: number | null): void {
    if (ageMs !== null) this.#completeAt = Math.max(this.#completeAt ?? -Infinity, at - ageMs);
  }
}

function stateOf(bucket: MetadataImage["bucket"], isFenced: boolean): BucketHealth["state"] {
  if (bucket?.isRestoring) return "restoring";
  if (bucket?.isReadOnly) return "read-only";
  return isFenced ? "fenced" : "copying";
}
