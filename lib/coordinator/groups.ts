/** The group coordinator of a node. Each shard holds the groups of one `__consumer_offsets` partition. Source: KIP-62. */
import type { Controller } from "../controller/types.ts";
import { type Deadline, DeadlineExceeded, type Io, type Random } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import { type NodeId, nodeId, OFFSETS_TOPIC } from "../protocol/mod.ts";
import type { TransactionMarker } from "../protocol/records/mod.ts";
import type { Partitions } from "../replication/types.ts";
import { heartbeatRefused } from "../state/groups/mod.ts";
import type {
  Command,
  CommitReply,
  ConsumerGroupStateName,
  ConsumerHeartbeatReply,
  DeleteGroupsReply,
  DeleteOffsetsReply,
  DescribedConsumerGroup,
  DescribedGroup,
  DescribedShareGroup,
  EndTransactionReply,
  GroupAppend,
  GroupStateName,
  HeartbeatReply,
  JoinReply,
  LeaveReply,
  ListedGroup,
  PositionChange,
  SharePositionsReply,
  ShareProgress,
  SyncReply,
} from "../state/groups/mod.ts";
import type { MetadataDelta } from "../state/metadata/image.ts";
import { type Log, logOf } from "../telemetry/mod.ts";
import { fetchOffsets } from "./committed_offsets.ts";
import { type GroupHost, GroupShard } from "./group_shard.ts";
import { InternalTopic } from "./internal_topic.ts";
import { memberId } from "./member_id.ts";
import { UNKNOWN_OUTCOME } from "./pending_requests.ts";
import { offsetsTopic } from "./settings.ts";
import { OffsetExpiry } from "./offset_expiry.ts";
import { Shards } from "./shards.ts";
import { TopicDeletions } from "./topic_deletions.ts";
import { TopicsOfGroups } from "./topics.ts";
import type {
  Awaitable,
  CoordinatorSettings,
  FencedWriter,
  FetchedOffsets,
  GroupCoordinator,
  GroupStats,
  MaySee,
  RebalancedGroup,
} from "./types.ts";

const NO_BYTES = new Uint8Array(0);

export interface GroupCoordinatorOptions {
  readonly io: Io;
  readonly nodeId: NodeId;
  readonly controller: Controller;
  readonly partitions: Partitions;
  readonly settings: CoordinatorSettings;
  /** Writes log messages. Default: the application log. */
  readonly log?: Log;
}

export class Groups implements GroupCoordinator {
  readonly #io: Io;
  readonly #random: Random;
  readonly #controller: Controller;
  readonly #topic: InternalTopic;
  readonly #topics: TopicsOfGroups;
  readonly #deletions: TopicDeletions;
  readonly #expiry: OffsetExpiry;
  readonly #shards: Shards<Command, GroupAppend, GroupShard>;
  readonly #watching: { cancel(): void };
  #rebalancedListeners: ((group: RebalancedGroup) => void)[] = [];
  #onSharesFenced: (fenced: readonly FencedWriter[]) => void = () => {};
  #rebalances = 0;

  /** Starts to load the groups of all partitions that this node leads. */
  constructor(options: GroupCoordinatorOptions) {
    const { io, controller, partitions, settings, log = logOf("coordinator") } = options;
    this.#io = io;
    this.#random = io.random("member-id");
    this.#controller = controller;
    this.#topic = new InternalTopic(OFFSETS_TOPIC, controller, () => offsetsTopic(settings), log, "Consumer groups do not work");
    this.#topics = new TopicsOfGroups(controller);
    this.#deletions = new TopicDeletions(io, (groupId) => this.partitionFor(groupId));
    this.#watching = controller.onApplied((delta) => this.#applied(delta));
    this.#shards = new Shards({
      io,
      nodeId: options.nodeId,
      controller,
      partitions,
      topic: this.#topic,
      content: "groups",
      log,
      loadBufferBytes: settings.offsetsLoadBufferBytes,
      create: () => new GroupShard(settings, (group) => this.#rebalanced(group), (fenced) => this.#onSharesFenced(fenced)),
      // After loading, remove the committed offsets of deleted topics. Offsets are committed only for existing topics, so a topic that is
      // not in the metadata was deleted.
      opened: (host) => host.submit({ kind: "existingTopics", topics: controller.image.topics }),
    });
    // Like records, the offsets from an old bucket must not expire before an operator has confirmed the restore.
    const isUnconfirmed = () => [...controller.image.topics.values()].some(({ restore }) => restore?.isUnconfirmed);
    this.#expiry = new OffsetExpiry(io, () => settings.offsetsRetentionCheckIntervalMs, () => isUnconfirmed() ? [] : this.#shards.hosts);
  }

  async stop(deadline: Deadline): Promise<void> {
    this.#stopTimers();
    await this.#shards.stop(deadline);
  }

  close(): void {
    this.#stopTimers();
    this.#shards.close();
  }

  #stopTimers(): void {
    this.#watching.cancel();
    this.#expiry.stop();
  }

  partitionFor(groupId: string): number {
    return this.#topic.partitionFor(groupId);
  }

  ensureTopic(deadline: Deadline): Promise<KafkaErrorName> {
    return this.#topic.ensure(deadline);
  }

  async locate(groupId: string, deadline: Deadline): Promise<{ readonly error: KafkaErrorName; readonly nodeId: NodeId | null }> {
    const error = await this.#topic.ensure(deadline);
    const leader = this.#topic.image?.partitions[this.partitionFor(groupId)]?.leader ?? -1;
    if (error !== "NONE" || leader === -1) return { error: "COORDINATOR_NOT_AVAILABLE", nodeId: null };
    return { error: "NONE", nodeId: nodeId(leader) };
  }

  join(request: Parameters<GroupCoordinator["join"]>[0], deadline: Deadline, maySee?: MaySee): Awaitable<JoinReply> {
    const newMemberId = memberId(request.instanceId ?? request.clientId, this.#random);
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "join", requestId, newMemberId, clusterTopics: this.#topics.seenBy(maySee) }),
      (error): JoinReply => ({
        error,
        memberId: request.memberId,
        generation: -1,
        protocolType: null,
        protocolName: null,
        leader: "",
        skipAssignment: false,
        members: [],
      }),
      "REBALANCE_IN_PROGRESS",
      deadline,
    );
  }

  sync(request: Parameters<GroupCoordinator["sync"]>[0], deadline: Deadline): Awaitable<SyncReply> {
    const errorReply = (error: KafkaErrorName): SyncReply => ({ error, protocolType: null, protocolName: null, assignment: NO_BYTES });
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "sync", requestId, clusterTopics: this.#topics }),
      errorReply,
      "REBALANCE_IN_PROGRESS",
      deadline,
    );
  }

  heartbeat(request: Parameters<GroupCoordinator["heartbeat"]>[0], deadline: Deadline, maySee?: MaySee): Awaitable<HeartbeatReply> {
    // During loading, heartbeats succeed because sessions cannot expire yet.
    const errorReply = (error: KafkaErrorName): HeartbeatReply => ({ error: error === "COORDINATOR_LOAD_IN_PROGRESS" ? "NONE" : error });
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "heartbeat", requestId, clusterTopics: this.#topics.seenBy(maySee) }),
      errorReply,
      "COORDINATOR_NOT_AVAILABLE",
      deadline,
    );
  }

  leave(request: Parameters<GroupCoordinator["leave"]>[0], deadline: Deadline): Awaitable<LeaveReply> {
    const errorReply = (error: KafkaErrorName): LeaveReply => ({ error, members: [] });
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "leave", requestId }),
      errorReply,
      "COORDINATOR_NOT_AVAILABLE",
      deadline,
    );
  }

  consumerHeartbeat(
    request: Parameters<GroupCoordinator["consumerHeartbeat"]>[0],
    deadline: Deadline,
    maySee?: MaySee,
  ): Awaitable<ConsumerHeartbeatReply> {
    const created = request.memberId === ""
      ? { ...request, memberId: memberId(request.instanceId ?? request.clientId, this.#random) }
      : request;
    return this.#request(
      request.groupId,
      (requestId) => ({ ...created, kind: "consumerHeartbeat", requestId, clusterTopics: this.#topics.seenBy(maySee) }),
      heartbeatRefused,
      "COORDINATOR_NOT_AVAILABLE",
      deadline,
    );
  }

  shareHeartbeat(request: Parameters<GroupCoordinator["shareHeartbeat"]>[0], deadline: Deadline): Awaitable<ConsumerHeartbeatReply> {
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "shareHeartbeat", requestId, clusterTopics: this.#topics }),
      heartbeatRefused,
      "COORDINATOR_NOT_AVAILABLE",
      deadline,
    );
  }

  changeSharePositions(groupId: string, change: PositionChange, deadline: Deadline): Awaitable<SharePositionsReply> {
    const errorReply = (error: KafkaErrorName): SharePositionsReply => ({ error, message: null });
    return this.#request(
      groupId,
      (requestId) => ({ ...change, kind: "sharePositions", requestId, groupId }),
      errorReply,
      UNKNOWN_OUTCOME,
      deadline,
    );
  }

  commit(request: Parameters<GroupCoordinator["commit"]>[0], deadline: Deadline): Awaitable<CommitReply> {
    this.#deletions.flush(request.groupId, request.topics);
    const errorReply = (error: KafkaErrorName): CommitReply => ({ error, topics: [] });
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "commit", requestId }),
      errorReply,
      UNKNOWN_OUTCOME,
      deadline,
    );
  }

  async fetch(
    groupId: string,
    topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
    requireStable: boolean,
    deadline: Deadline,
  ): Promise<FetchedOffsets> {
    const host = this.#shards.host(groupId);
    if (typeof host === "string") return { error: host, topics: [] };
    if (requireStable) this.#deletions.flush(groupId, topics);
    if (requireStable && !await this.#isDrained(host, deadline)) return { error: "NOT_COORDINATOR", topics: [] };
    return fetchOffsets(host.shard.groups, this.#controller.image, groupId, topics, requireStable);
  }

  async endTransaction(partition: number, marker: TransactionMarker, deadline: Deadline): Promise<KafkaErrorName> {
    const host = this.#shards.at(partition);
    if (typeof host === "string") return host;
    const errorReply = (error: KafkaErrorName): EndTransactionReply => ({ error });
    const { error } = await host.request(
      (requestId) => ({ kind: "endTransaction", requestId, marker }),
      errorReply,
      UNKNOWN_OUTCOME,
      deadline,
    );
    return error;
  }

  async deleteGroups(groupIds: readonly string[], deadline: Deadline): Promise<DeleteGroupsReply> {
    const unique = [...new Set(groupIds)];
    const byShard = Map.groupBy(unique, (groupId) => this.partitionFor(groupId));
    const replies = await Promise.all([...byShard.values()].map((ids) => {
      const errorReply = (error: KafkaErrorName): DeleteGroupsReply => ids.map((groupId) => ({ groupId, error }));
      return this.#request(
        ids[0]!,
        (requestId) => ({ kind: "deleteGroups", requestId, groupIds: ids }),
        errorReply,
        UNKNOWN_OUTCOME,
        deadline,
      );
    }));
    const rows = new Map(replies.flat().map((row) => [row.groupId, row]));
    return unique.map((groupId) => rows.get(groupId) ?? { groupId, error: "UNKNOWN_SERVER_ERROR" });
  }

  deleteOffsets(request: Parameters<GroupCoordinator["deleteOffsets"]>[0], deadline: Deadline): Awaitable<DeleteOffsetsReply> {
    const errorReply = (error: KafkaErrorName): DeleteOffsetsReply => ({ error, topics: [] });
    return this.#request(
      request.groupId,
      (requestId) => ({ ...request, kind: "deleteOffsets", requestId }),
      errorReply,
      UNKNOWN_OUTCOME,
      deadline,
    );
  }

  list(): { readonly error: KafkaErrorName; readonly groups: readonly ListedGroup[] } {
    const shards = this.#shards.allLoaded();
    if (typeof shards === "string") return { error: shards, groups: [] };
    return { error: "NONE", groups: shards.flatMap((shard) => shard.groups.list()) };
  }

  listLoaded(): readonly ListedGroup[] {
    return this.#shards.hosts.flatMap(({ state, shard }) => state === "active" ? shard.groups.list() : []);
  }

  describe(groupId: string): { readonly error: KafkaErrorName; readonly group: DescribedGroup | null } {
    const host = this.#shards.host(groupId);
    if (typeof host === "string") return { error: host, group: null };
    return { error: "NONE", group: host.shard.groups.describe(groupId) };
  }

  describeConsumerGroup(groupId: string): { readonly error: KafkaErrorName; readonly group: DescribedConsumerGroup | null } {
    const host = this.#shards.host(groupId);
    if (typeof host === "string") return { error: host, group: null };
    return { error: "NONE", group: host.shard.groups.describeConsumerGroup(groupId) };
  }

  describeShareGroup(groupId: string): { readonly error: KafkaErrorName; readonly group: DescribedShareGroup | null } {
    const host = this.#shards.host(groupId);
    if (typeof host === "string") return { error: host, group: null };
    return { error: "NONE", group: host.shard.groups.describeShareGroup(groupId, this.#topics) };
  }

  shareProgress(groupId: string): { readonly error: KafkaErrorName; readonly progress: ShareProgress | null } {
    const host = this.#shards.host(groupId);
    if (typeof host === "string") return { error: host, progress: null };
    return { error: "NONE", progress: host.shard.groups.shareProgress(groupId) };
  }

  refuseFetch(groupId: string, memberId: string | null, memberEpoch: number): KafkaErrorName {
    const host = this.#shards.host(groupId);
    return typeof host === "string" ? host : host.shard.groups.refuseFetch(groupId, memberId, memberEpoch);
  }

  stats(): GroupStats {
    const { hosts } = this.#shards;
    const groups = new Map<GroupStateName | ConsumerGroupStateName, number>();
    for (const host of hosts) for (const { state } of host.shard.groups.list()) groups.set(state, (groups.get(state) ?? 0) + 1);
    return {
      loading: hosts.filter(({ state }) => state === "loading").length,
      active: hosts.filter(({ state }) => state === "active").length,
      loadFailures: this.#shards.loadFailures,
      groups,
      waiting: hosts.reduce((sum, host) => sum + host.waitingCount, 0),
      rebalances: this.#rebalances,
    };
  }

  onRebalanced(listener: (group: RebalancedGroup) => void): { cancel(): void } {
    this.#rebalancedListeners = [...this.#rebalancedListeners, listener];
    return { cancel: () => void (this.#rebalancedListeners = this.#rebalancedListeners.filter((other) => other !== listener)) };
  }

  onSharesFenced(listener: (fenced: readonly FencedWriter[]) => void): void {
    this.#onSharesFenced = listener;
  }

  #rebalanced(group: RebalancedGroup): void {
    this.#rebalances++;
    for (const listener of this.#rebalancedListeners) listener(group);
  }

  #request<Reply>(
    groupId: string,
    command: (requestId: number) => Command,
    errorReply: (error: KafkaErrorName) => Reply,
    timeoutError: KafkaErrorName,
    deadline: Deadline,
  ): Awaitable<Reply> {
    const host = this.#shards.host(groupId);
    return typeof host === "string" ? errorReply(host) : host.request(command, errorReply, timeoutError, deadline);
  }

  async #isDrained(host: GroupHost, deadline: Deadline): Promise<boolean> {
    try {
      await this.#io.deadlines.guard(deadline, OFFSETS_TOPIC, host.drained());
      return host.state === "active";
    } catch (error) {
      if (error instanceof DeadlineExceeded) return false;
      throw error;
    }
  }

  #applied(delta: MetadataDelta): void {
    this.#topics.applied(delta);
    if (delta.topicsDeleted.length > 0) this.#deletions.add(this.#shards.hosts, delta.topicsDeleted);
  }
}
