/** Lets the leader of a partition open and write the position of a share group at the group's coordinator. Also chooses where a group starts. */
import type { ShareGroupConfig } from "../../config/mod.ts";
import { bytes, int32, int64, kafkaError, nullable, string, type Uuid, uuid } from "../../protocol/mod.ts";
import type { SharePositionsReply } from "../../state/groups/mod.ts";
import { refused, type Result, type TopicImage } from "../../state/mod.ts";
import { encodeWindow, windowAt } from "../../state/share/mod.ts";
import {
  type AnyHandler,
  callUntil,
  EARLIEST,
  isUnexpected,
  LATEST,
  leaderOffsets,
  NODE_CALLER,
  type NodeOperation,
  nodeOperation,
  type Outcome,
  type Services,
  SUCCESS,
} from "../../broker/mod.ts";
import type { PartitionId } from "../types.ts";

/** Time limit for one request to the coordinator. */
const STORE_MS = 5_000;
/** Time limit for the offsets of a new position. */
const OFFSETS_MS = 2_000;

const position = { groupId: string, topicId: uuid, partition: int32, writer: uuid };
const OPEN = { name: "PeerOpenSharePosition", apiKey: 10_100, request: position, result: { window: bytes } };
const WRITE = {
  name: "PeerWriteSharePosition",
  apiKey: 10_101,
  request: { ...position, sequence: int64, window: nullable(bytes) },
  result: {},
};

export interface OpenPosition extends PartitionId {
  readonly groupId: string;
  /** A new random id for each attempt to open the position. */
  readonly writer: Uuid;
}

export class PositionStore {
  readonly #services: Services;
  readonly #configOf: (groupId: string) => ShareGroupConfig;
  /** The running initializations by topic and group. All partitions of a topic are opened at the same time, and share one. */
  readonly #initializing = new Map<string, Promise<Outcome>>();
  readonly #open;
  readonly #write;

  constructor(services: Services, configOf: (groupId: string) => ShareGroupConfig) {
    this.#services = services;
    this.#configOf = configOf;
    this.#open = nodeOperation(services, OPEN, async ({ groupId, ...position }, { deadline }) => {
      const exists = services.groups.shareProgress(groupId).progress?.windowOf(position.topicId, position.partition) != null;
      const created = exists ? SUCCESS : await this.initialize(groupId, position.topicId);
      if (created.error !== "NONE") return rowOf(created, { window: new Uint8Array() });
      const reply = await services.groups.changeSharePositions(groupId, { change: "open", ...position }, deadline);
      return rowOf(reply, { window: reply.window! });
    });
    this.#write = nodeOperation(services, WRITE, async ({ groupId, ...write }, { deadline }) => {
      return rowOf(await services.groups.changeSharePositions(groupId, { change: "write", ...write }, deadline), {});
    });
  }

  get handlers(): readonly AnyHandler[] {
    return [this.#open.handler, this.#write.handler];
  }

  /** Fences all earlier writers, and returns the stored window. */
  open(position: OpenPosition): Promise<Result<{ readonly window: Uint8Array }>> {
    return this.#atCoordinator(this.#open, position);
  }

  /** Fails with FENCED_STATE_EPOCH if the position must be opened again. After other errors, the write may be repeated. */
  write(position: OpenPosition, sequence: number, window: Uint8Array | null): Promise<Result<unknown>> {
    return this.#atCoordinator(this.#write, { ...position, sequence, window });
  }

  /** Creates the missing positions in a topic. This node must coordinate the group. */
  initialize(groupId: string, topicId: Uuid): Promise<Outcome> {
    const key = `${topicId}/${groupId}`;
    const running = this.#initializing.get(key) ?? this.#initialize(groupId, topicId).finally(() => this.#initializing.delete(key));
    this.#initializing.set(key, running);
    return running;
  }

  async #initialize(groupId: string, topicId: Uuid): Promise<Outcome> {
    const { groups, controller, io } = this.#services;
    const { error, progress } = groups.shareProgress(groupId);
    if (error !== "NONE") return { error, message: null };
    const topic = controller.image.topicById(topicId);
    if (topic === null) return { error: "UNKNOWN_TOPIC_ID", message: null };
    const missing = topic.partitions.map(({ partition }) => partition).filter((partition) =>
      progress?.windowOf(topicId, partition) == null
    );
    if (missing.length === 0) return SUCCESS;
    try {
      // The start offset is final, so it must follow a setting that was changed a moment ago through another node.
      await controller.catchUp(io.deadlines.in("share.settings", OFFSETS_MS));
    } catch (error) {
      if (isUnexpected(error)) throw error;
      return { error: "COORDINATOR_NOT_AVAILABLE", message: "The controller has not confirmed the settings of the group" };
    }
    const config = this.#configOf(groupId);
    const partitionCount = progress?.topics.find((known) => known.topicId === topicId)?.partitionCount ?? topic.partitions.length;
    // The group's position in its own dead-letter topic says which dead letters were sent back.
    const readsAll = (partition: number) =>
      config.start === "earliest" || partition >= partitionCount || topic.name === config.deadLetterTopic;
    const timestamp = typeof config.start === "number" ? Math.max(0, Math.floor(io.clock.wall() - config.start)) : LATEST;
    const found = await Promise.all([
      this.#offsets(topic, missing.filter(readsAll), EARLIEST, config),
      this.#offsets(topic, missing.filter((partition) => !readsAll(partition)), timestamp, config),
    ]);
    const positions = found.flat().map(([partition, offset]) => ({ topicId, partition, window: encodeWindow(windowAt(offset)) }));
    const change = { change: "initialize", topics: [{ topicId, partitionCount }], positions } as const;
    return await groups.changeSharePositions(groupId, change, io.deadlines.in("share.initialize", STORE_MS));
  }

  /** Returns pairs of a partition and the offset for `timestamp`, or its end if no record is that new. */
  async #offsets(topic: TopicImage, partitions: readonly number[], timestamp: number, { isCommittedOnly }: ShareGroupConfig) {
    const call = { caller: NODE_CALLER, deadline: this.#services.io.deadlines.in("share.offsets", OFFSETS_MS) };
    const names = partitions.map((partition) => ({ topic: topic.name, partition }));
    const offsetsAt = (timestamp: number) =>
      leaderOffsets(this.#services, names, timestamp, call, isCommittedOnly && timestamp !== EARLIEST);
    // The end comes first, so that a record which arrives between the two requests is not skipped.
    const ends = timestamp < 0 ? [] : await offsetsAt(LATEST);
    return (await offsetsAt(timestamp)).flatMap((row, at) => {
      const found = row.ok && row.value === -1 ? ends[at] : row;
      return found?.ok ? [[partitions[at]!, found.value] as const] : [];
    });
  }

  async #atCoordinator<Request extends OpenPosition, Reply>(
    operation: NodeOperation<Request, Reply>,
    request: Request,
  ): Promise<Result<Reply>> {
    const { groups, io } = this.#services;
    const deadline = io.deadlines.in("share.position", STORE_MS);
    const { error, nodeId } = await groups.locate(request.groupId, deadline);
    return nodeId === null ? refused(error, kafkaError(error).text) : await operation.at(nodeId, request, callUntil(deadline));
  }
}

const rowOf = <T>({ error, message }: SharePositionsReply, value: T): Result<T> =>
  error === "NONE" ? { ok: true, value } : refused(error, message ?? kafkaError(error).text);
