/**
 * The controller of one node: turns requests into Raft proposals, and applies committed entries to the metadata state. The state changes
 * only through committed entries.
 */
import type { Deadline } from "../io/deadline.ts";
import { Closed } from "../io/mod.ts";
import type { Io } from "../io/io.ts";
import type { NodeId, ProducerId, Uuid } from "../protocol/ids.ts";
import { type Entry, Raft, type SnapshotMeta } from "../raft/mod.ts";
import {
  type AccessRecord,
  type BucketCommand,
  decodeRecords,
  decodeSnapshot,
  deltaBetween,
  encodeRecords,
  encodeSnapshot,
  type MetadataCommand,
  type MetadataDelta,
  type MetadataImage,
  MetadataMachine,
  type MetadataReplies,
  MetadataState,
  type NodeImage,
  type NodeListToCreate,
  type NodeToJoin,
  type PartitionImage,
  type PartitionToElect,
  stateChecksum,
  stateHash,
  type TopicImage,
  topicToDelete,
  VERSION_LEVELS,
  versionLevel,
} from "../state/mod.ts";
import type { RaftStore } from "../storage/types.ts";
import { logOf } from "../telemetry/mod.ts";
import { CommandRouter } from "./commands/command_router.ts";
import { NotController } from "./errors.ts";
import { quorumStatus } from "./quorum/quorum_status.ts";
import { VoterChanges } from "./quorum/voter_changes.ts";
import { LeaderTasks } from "./brokers/leader_tasks.ts";
import type { AskLogEnds } from "./brokers/log_elections.ts";
import { electPreferredLeaders } from "./brokers/planned_elections.ts";
import { MetadataReads } from "./commands/metadata_reads.ts";
import { type Peers, RaftDriver, type RaftHost } from "./quorum/raft_driver.ts";
import { firstIdAt, ProducerIds } from "./commands/producer_ids.ts";
import { Proposals } from "./commands/proposals.ts";
import { Propagation } from "./commands/propagation.ts";
import { ReadLease } from "./brokers/read_lease.ts";
import type { Executed, RemoteCommands } from "./commands/remote_commands.ts";
import type { MeasuredRoundTrips } from "../peers/mod.ts";
import type { ControllerSettings } from "./settings.ts";
import { StartPhases } from "./quorum/start_phases.ts";
import { handleDifference, StateCheck } from "./quorum/state_check.ts";
import type {
  BrokerInstance,
  BrokerRegistration,
  ConfigChange,
  Controller,
  ControllerStats,
  Election,
  InSyncChange,
  NewPartitions,
  NewTopic,
  PartitionKey,
  QuorumStatus,
  Reassignment,
  Result,
} from "./types.ts";
import { VersionLevels } from "./version_levels.ts";
import { randomUuid } from "./uuid.ts";

const log = logOf("controller");

type Applied = (delta: MetadataDelta, image: MetadataImage) => void;

export class NodeController implements Controller, RaftHost {
  readonly #io: Io;
  readonly #settings: ControllerSettings;
  readonly #driver: RaftDriver;
  readonly #proposals: Proposals;
  readonly #propagation: Propagation;
  readonly #voterChanges: VoterChanges;
  readonly #commands: CommandRouter;
  /** Null if this node is the only voter. */
  readonly #remote: RemoteCommands | null;
  readonly #leaderTasks: LeaderTasks;
  /** Null if this node does not listen for other nodes. */
  readonly #stateCheck: StateCheck | null;
  readonly #producerIds: ProducerIds;
  readonly #reads: MetadataReads;
  readonly readLease: ReadLease;
  readonly versions: VersionLevels;
  /** Tracks the controller's startup. Null except during startup. */
  #start: StartPhases | null = null;
  #isStarted = false;
  #state: MetadataState;
  #listeners: Applied[] = [];
  /** Raft term of the last applied entry. */
  #appliedTerm = 0;
  #failure: Error | null = null;
  #closed = false;
  #mayLead = true;
  /** Called when the Raft leader has changed, and when this node stops. */
  onLeaderChanged: () => void = () => {};
  /** Set by a node of a cluster. A single node always leads its partitions. */
  askLogEnds: AskLogEnds = () => Promise.resolve([]);
  /** Monotonic time in milliseconds since which this node has had no known Raft leader. Null while a leader is known. */
  #leaderlessSince: number | null = null;

  /**
   * Use `openController` instead, which creates the controller and waits until the metadata is usable.
   * @throws {UnreadableMetadata} if a newer version of the broker wrote the stored state.
   */
  constructor(io: Io, settings: ControllerSettings, store: RaftStore, peers: Peers | null, remote: RemoteCommands | null) {
    this.#io = io;
    this.#settings = settings;
    const { snapshot } = store.recovered;
    this.#state = snapshot === null ? new MetadataState() : decodeSnapshot(snapshot.data, snapshot.meta.index);
    this.#appliedTerm = snapshot?.meta.term ?? 0;
    const election = io.random("election");
    const raft = new Raft({
      id: settings.nodeId,
      voters: settings.voters,
      ...settings.mayFound && { mayFound: settings.mayFound },
      recovered: store.recovered,
      settings: settings.raft,
      learnerId: 1 + Math.floor(io.random("learner").float() * 2 ** 52),
      random: () => election.float(),
      firstCommand: (index, term) => {
        if (peers === null || versionLevel(this.#state) < VERSION_LEVELS.faultModel) return null;
        const start = { index, term, id: Math.floor(io.random("term").float() * 2 ** 52), wallMs: Math.floor(io.clock.wall()) };
        return encodeRecords([{ type: "termBegun", start }]);
      },
    });
    this.#driver = new RaftDriver(io, settings.driver, raft, store, peers, this);
    this.readLease = new ReadLease(io, raft, settings);
    this.#proposals = new Proposals(
      io,
      new MetadataMachine(settings.rules, () => raft.voters),
      () => this.#driver,
      (index, deadline) => this.#propagation.applied(index, deadline),
    );
    this.#propagation = new Propagation(io, raft, (id) => this.#state.brokers.get(id)?.fenced === false);
    this.#voterChanges = new VoterChanges({ io, settings, driver: this.#driver, proposals: this.#proposals, peers });
    this.#commands = new CommandRouter({
      io,
      raft,
      proposals: { propose: (command, deadline, isDryRun) => this.#propose(command, deadline, isDryRun) },
      remote,
      appliedIndex: () => this.#state.index,
    });
    this.#reads = new MetadataReads(io, raft, settings.roundTrips, (deadline) => this.catchUp(deadline));
    this.#remote = remote;
    const raise = (level: number, deadline: Deadline) => this.#commands.run({ kind: "raiseVersionLevel", level }, deadline);
    this.versions = new VersionLevels(io, settings, remote?.network ?? null, () => this.#state, raise);
    remote?.serve({
      execute: (command, isDryRun, deadline) => this.#execute(command, isDryRun, deadline),
      quorum: () => this.quorum(),
      onConnected: () => this.#connected(),
    });
    this.#leaderTasks = new LeaderTasks({
      io,
      settings,
      raft,
      image: () => this.#state,
      proposals: this.#proposals,
      electPreferred: (partitions, deadline) => this.electLeaders(partitions, false, deadline),
      askLogEnds: (...question) => this.askLogEnds(...question),
      peers,
      isStepping: () => this.#driver.stepping,
    });
    peers?.onPeerDown((node) => {
      this.#driver.submit({ kind: "peerDown", node, hasEnded: peers.hasEnded(node), now: io.clock.mono() });
      this.#leaderTasks.check();
    });
    this.#stateCheck = peers === null ? null : this.#newStateCheck(store);
    const reserve = (): Promise<ProducerId> =>
      this.#commands.run(
        { kind: "reserveProducerIds", count: settings.producerIdBlock, notBelow: firstIdAt(io.clock.wall()) },
        io.deadlines.in("reserve producer ids", settings.driver.persistMs),
      );
    this.#producerIds = new ProducerIds(reserve, settings.producerIdBlock);
  }

  #newStateCheck(store: RaftStore): StateCheck {
    const { raft } = this.#driver;
    return new StateCheck({
      io: this.#io,
      id: raft.id,
      checksum: () => stateChecksum(this.#state),
      votersAt: (index) => raft.snapshotMeta(index)!.voters,
      request: () => raft.role === "leader" && raft.voters.length > 1 && this.#inBackground({ kind: "checkState" }),
      isStarted: () => this.#isStarted,
      report: (index, checksum) => this.#inBackground({ kind: "reportState", id: raft.id, index, checksum }),
      differs: (node) => void handleDifference(this.#io, store, this.#state, raft.id, node),
    });
  }

  /** Starts Raft and waits until the metadata is usable. @throws {Closed} after `close`. */
  async start(): Promise<void> {
    const { startMs, clusterId } = this.#settings;
    const created = { kind: "createCluster" as const, clusterId: clusterId ?? randomUuid(this.#io) };
    this.#driver.start();
    this.#followNodes();
    const start = this.#start = new StartPhases({
      io: this.#io,
      raft: this.#driver.raft,
      image: () => this.#state,
      appliedTerm: () => this.#appliedTerm,
      createCluster: (deadline) => this.#proposals.propose({ ...created, features: this.versions.ofNewCluster() }, deadline),
      startMs,
    });
    if (this.#failure !== null) start.fail(this.#failure);
    else if (this.#closed) start.fail(new Closed("the metadata"));
    else start.advance();
    await start.finished();
    this.#start = null;
    this.#isStarted = true;
    this.versions.check();
  }

  get isStarting(): boolean {
    return this.#start !== null;
  }
  get isClosed(): boolean {
    return this.#closed;
  }
  /** The Raft core, read-only, for checks in tests and the simulator. */
  get core(): Raft {
    return this.#driver.raft;
  }
  get roundTrips(): MeasuredRoundTrips {
    return this.#settings.roundTrips;
  }
  get image(): MetadataImage {
    return this.#state;
  }
  /** A hash of the metadata. Nodes with equal metadata have equal hashes. */
  get stateHash(): string {
    return stateHash(this.#state);
  }

  current(deadline: Deadline): Promise<boolean> {
    return this.#reads.current(deadline);
  }
  async catchUp(deadline: Deadline): Promise<void> {
    // This command changes nothing, but confirms this node's metadata: the leader checks that it still leads, and the command resolves when
    // this node has applied the leader's state.
    await this.#commands.run({ kind: "createTopics", topics: [] }, deadline, true);
  }
  get stats(): ControllerStats {
    return { reads: this.#reads.total, readsUnderLease: this.#reads.underLease, stepSeconds: this.#driver.stepSeconds.counts() };
  }

  onApplied(listener: Applied): { cancel(): void } {
    this.#listeners = [...this.#listeners, listener];
    return { cancel: () => void (this.#listeners = this.#listeners.filter((other) => other !== listener)) };
  }

  get leaderlessMs(): number {
    return this.#leaderlessSince === null ? 0 : this.#io.clock.mono() - this.#leaderlessSince;
  }

  quorum(): QuorumStatus {
    return quorumStatus(this.#driver, this.#io);
  }

  async leaderQuorum(deadline: Deadline): Promise<QuorumStatus> {
    const own = this.quorum();
    if (this.#remote === null || own.leader === null || own.leader === this.#settings.nodeId) return own;
    return await this.#remote.quorumOf(own.leader, deadline);
  }

  async createTopics(topics: readonly NewTopic[], validateOnly: boolean, deadline: Deadline): Promise<readonly Result<TopicImage>[]> {
    const withIds = topics.map((topic) => ({ ...topic, topicId: topic.topicId ?? randomUuid(this.#io) }));
    return await this.#commands.run({ kind: "createTopics", topics: withIds }, deadline, validateOnly);
  }
  async deleteTopics(
    topics: readonly ({ readonly name: string } | { readonly topicId: Uuid })[],
    deadline: Deadline,
  ): Promise<readonly Result<TopicImage>[]> {
    // A retry takes a missing topic for one that its first attempt has deleted. So the command names only topics that exist now.
    if (!await this.current(deadline)) await this.catchUp(deadline);
    const found = topics.map((key) => topicToDelete(this.#state, key));
    const known = topics.flatMap((key, at) => {
      const topic = found[at]!;
      if (!topic.ok) return [];
      return ["name" in key ? { ...key, knownId: topic.value.topicId } : key];
    });
    const rows = (await this.#commands.run({ kind: "deleteTopics", topics: known }, deadline)).values();
    return found.map((topic) => topic.ok ? rows.next().value! : topic);
  }
  async createPartitions(
    requests: readonly NewPartitions[],
    validateOnly: boolean,
    deadline: Deadline,
  ): Promise<readonly Result<TopicImage>[]> {
    return await this.#commands.run({ kind: "createPartitions", requests }, deadline, validateOnly);
  }
  async changeConfigs(changes: readonly ConfigChange[], validateOnly: boolean, deadline: Deadline): Promise<readonly Result<null>[]> {
    return await this.#commands.run({ kind: "changeConfigs", changes }, deadline, validateOnly);
  }
  async changeAccess(changes: readonly AccessRecord[], deadline: Deadline): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "changeAccess", changes }, deadline))[0];
  }
  async createNodeList(list: NodeListToCreate, deadline: Deadline): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "createNodeList", list }, deadline))[0];
  }
  async joinNode(node: NodeToJoin, deadline: Deadline): Promise<Result<NodeId>> {
    return (await this.#commands.run({ kind: "joinNode", node }, deadline))[0];
  }
  async updateNode(node: NodeImage, deadline: Deadline): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "updateNode", node }, deadline))[0];
  }
  async removeNode(id: NodeId, deadline: Deadline, onlyIfLeaving = false): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "removeNode", id, onlyIfLeaving }, deadline))[0];
  }
  async registerBroker(broker: BrokerRegistration, deadline: Deadline, onCommitted?: (brokerEpoch: number) => void): Promise<number> {
    return await this.#commands.run({ kind: "registerBroker", broker }, deadline, false, true, onCommitted);
  }
  async fenceBrokers(brokers: readonly BrokerInstance[], deadline: Deadline, untilVisible = true): Promise<void> {
    await this.#commands.run({ kind: "fenceBrokers", brokers }, deadline, false, untilVisible);
  }
  async unfenceBroker(broker: BrokerInstance, deadline: Deadline): Promise<void> {
    await this.#commands.run({ kind: "unfenceBroker", broker }, deadline, false, false);
  }
  async handOverPartitions(broker: BrokerInstance, deadline: Deadline): Promise<void> {
    await this.#commands.run({ kind: "handOverPartitions", broker }, deadline, false, false);
  }
  async changeInSync(changes: readonly InSyncChange[], deadline: Deadline): Promise<readonly Result<PartitionImage>[]> {
    return await this.#commands.run({ kind: "changeInSync", leader: this.#settings.nodeId, changes }, deadline);
  }
  async electLeaders(partitions: readonly PartitionKey[] | null, isUnclean: boolean, deadline: Deadline): Promise<readonly Election[]> {
    if (isUnclean || this.#remote === null) return await this.#commands.run({ kind: "electLeaders", partitions, isUnclean }, deadline);
    const options = { commands: this.#commands, requests: this.#remote.elections, image: () => this.#state };
    return await electPreferredLeaders(options, partitions, deadline);
  }
  compareLogs(partitions: readonly PartitionKey[] | null, deadline: Deadline): Promise<readonly PartitionToElect[]> {
    return this.#leaderTasks.logElections.compare(partitions, true, deadline);
  }
  async reassignPartitions(reassignments: readonly Reassignment[], deadline: Deadline): Promise<readonly Result<PartitionImage>[]> {
    return await this.#commands.run({ kind: "reassignPartitions", reassignments }, deadline);
  }
  async changeVoter(id: NodeId, isVoter: boolean, deadline: Deadline): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "changeVoter", id, isVoter }, deadline))[0];
  }
  async setLeaving(ids: readonly NodeId[], isLeaving: boolean, deadline: Deadline): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "setLeaving", ids, isLeaving }, deadline))[0];
  }
  async pinTopic(topic: string, isPinned: boolean, deadline: Deadline): Promise<Result<null>> {
    return (await this.#commands.run({ kind: "pinTopic", topic, isPinned }, deadline))[0];
  }
  async changeBucket(command: BucketCommand, deadline: Deadline): Promise<void> {
    await this.#commands.run(command, deadline);
  }
  async setFeature(feature: string, level: number, deadline: Deadline): Promise<void> {
    await this.#commands.run({ kind: "setFeature", feature, level }, deadline);
  }
  async setOldCopyWitnesses(ids: readonly NodeId[], isAdded: boolean, deadline: Deadline): Promise<void> {
    await this.#commands.run({ kind: "setOldCopyWitnesses", ids, isAdded }, deadline);
  }
  async nextProducerId(deadline: Deadline): Promise<ProducerId> {
    return await this.#io.deadlines.guard(deadline, "producer ids", this.#producerIds.next());
  }

  /** Lets another node become the Raft leader, for example because this node stops. */
  resign(): void {
    this.#driver.submit({ kind: "resign", now: this.#io.clock.mono() });
  }

  /** Sets whether this node may be the Raft leader. While it may not, it resigns, also after an election that it wins later. */
  setMayLead(mayLead: boolean): void {
    this.#mayLead = mayLead;
    if (!mayLead) this.resign();
  }

  /** Stops the controller after the disk write in progress. Pending proposals fail with an unknown outcome. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.onLeaderChanged();
    this.#start?.fail(new Closed("the metadata"));
    this.#leaderTasks.close();
    this.versions.close();
    this.#stateCheck?.close();
    this.#commands.close();
    await this.#driver.close();
    this.#proposals.follow(new NotController(null, true));
    this.#voterChanges.stepped();
    this.#listeners = [];
    this.#changed();
  }

  // ── called by the Raft driver ───────────────────────────────────────────────────────────────────────────────────────────

  apply(entries: readonly Entry[]): void {
    const termBefore = this.#appliedTerm;
    for (const entry of entries) {
      if (entry.kind === "command") {
        for (const record of this.#proposals.recordsOf(entry) ?? decodeRecords(entry.data)) {
          this.#state.replay(record);
          this.#stateCheck?.replayed(record, entry.index);
        }
      }
      this.#state.index = entry.index;
      this.#notify(this.#state.takeDelta());
      this.#appliedTerm = entry.term;
      this.#proposals.applied(entry.index);
    }
    if (this.#appliedTerm !== termBefore) this.#leaderTasks.check(); // A new leader has a lease from now on.
    this.#changed();
  }

  install(meta: SnapshotMeta, data: Uint8Array): void {
    const before = this.#state;
    this.#state = decodeSnapshot(data, meta.index);
    this.#appliedTerm = meta.term;
    this.#notify(deltaBetween(before, this.#state));
    this.#changed();
  }

  roleChanged(): void {
    const raft = this.#driver.raft;
    this.#leaderlessSince = raft.leader === null ? this.#leaderlessSince ?? this.#io.clock.mono() : null;
    if (raft.role === "leader") this.#proposals.lead(this.#state, raft.unapplied());
    else if (this.#proposals.leading) this.#proposals.follow(new NotController(raft.leader, true));
    if (raft.role === "leader" && !this.#mayLead) this.resign();
    this.#leaderTasks.check();
    this.onLeaderChanged();
    this.#changed();
  }

  stepped(): void {
    this.#propagation.check();
    this.readLease.check();
    this.#voterChanges.stepped();
  }

  takeSnapshot(): Uint8Array {
    return encodeSnapshot(this.#state);
  }

  failed(error: Error): void {
    this.#failure = error;
    this.#proposals.follow(error);
    this.#voterChanges.stepped();
    this.#start?.fail(error);
    this.#commands.close();
  }

  /** Makes Raft send its log to all nodes in the metadata. Without a list, these are the founders. */
  #followNodes(): void {
    if (this.#state.nodes.size > 0) this.#driver.setNodes([...this.#state.nodes.keys()].sort((a, b) => a - b));
  }

  #notify(delta: MetadataDelta): void {
    if (delta.brokersChanged) this.#followNodes();
    for (const listener of this.#listeners) listener(delta, this.#state);
    this.#leaderTasks.applied(delta);
  }

  /** Requests a comparison of the metadata of all nodes. The leader also does this by itself, some time after each change. */
  async checkState(deadline: Deadline): Promise<void> {
    await this.#commands.run({ kind: "checkState" }, deadline);
  }

  /** Executes a command without waiting for its result. */
  #inBackground(command: Extract<MetadataCommand, { readonly kind: "checkState" | "reportState" }>): void {
    const deadline = this.#io.deadlines.in("compare metadata", this.#settings.driver.persistMs);
    this.#commands.run(command, deadline).catch((error: unknown) => {
      if (!this.#closed) {
        log("info", "Cannot compare the metadata of the nodes. The next change starts another comparison", { cause: String(error) });
      }
    });
  }

  #connected(): void {
    this.#commands.changed();
    if (this.#isStarted) this.versions.check();
  }

  /** Notifies the startup sequence and pending commands that the metadata, the Raft leader or a connection has changed. */
  #changed(): void {
    this.#start?.advance();
    this.#commands.changed();
  }

  /** Executes a command on the leader. An unclean election needs the ends of the logs, and a change of the voters needs a Raft entry of its own kind. */
  #propose<Kind extends MetadataCommand["kind"]>(
    command: Extract<MetadataCommand, { readonly kind: Kind }>,
    deadline: Deadline,
    isDryRun = false,
  ): Promise<MetadataReplies[Kind]> {
    const any: MetadataCommand = command;
    if (any.kind === "electLeaders" && any.isUnclean) {
      return this.compareLogs(any.partitions, deadline)
        .then((partitions) => this.#proposals.propose<Kind>({ ...command, partitions }, deadline, isDryRun));
    }
    if (any.kind !== "changeVoter" || isDryRun) return this.#proposals.propose<Kind>(command, deadline, isDryRun);
    return this.#voterChanges.request(any, deadline) as Promise<MetadataReplies[Kind]>;
  }

  /** Executes a command that another node has sent to this one. */
  async #execute(command: MetadataCommand, isDryRun: boolean, deadline: Deadline): Promise<Executed<MetadataCommand["kind"]>> {
    try {
      const reply = await this.#propose(command, deadline, isDryRun);
      return { reply, index: this.#state.index };
    } catch (error) {
      throw this.#failure === null ? error : new NotController(null, true); // This node has stopped working, so another one will lead.
    }
  }
}
