/**
 * A node in simulations of the cluster metadata. It runs the controller of a broker, which creates and deletes topics, registers brokers
 * and allocates producer ids.
 */
import { NodeController, type Peers } from "../../controller/mod.ts";
import { RoundTrips } from "../../peers/mod.ts";
import { EXIT_SOFTWARE, type Io } from "../../io/mod.ts";
import { type NodeId, nodeId } from "../../protocol/mod.ts";
import type { Entry, Raft, SnapshotMeta } from "../../raft/mod.ts";
import { type MetadataRules, snapshotHash, VERSION_LEVEL_MAX } from "../../state/mod.ts";
import { openStorage, type RaftStore, type StorageSettings } from "../../storage/mod.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import { formatRecordId } from "../disk/types.ts";
import { Machine } from "../machine.ts";
import { ModelDisk } from "../raft/disk.ts";
import type { ClusterContext, Member, ProposalOutcome, StateMachineFactory } from "../raft/member.ts";
import { AcknowledgedMetadata } from "./acknowledged_metadata.ts";
import type { EndKind } from "../world.ts";

/** Startup timeout of a node. Longer than any run, so that a node that hangs during startup stays stuck and fails the run. */
const START_MS = 1_000_000;
/** Time limit for one change of the metadata. */
const PROPOSE_MS = 3_000;

/** Number of Raft entries between two comparisons of the nodes' state hashes. Hashing the state after every entry would be too slow. */
const HASHED_EVERY = 16;

const RULES: MetadataRules = {
  defaultPartitions: 1,
  defaultReplicationFactor: 1,
  internalReplicationFactor: () => 3,
  minInSync: () => 1,
  partitionsPerTopicMax: 1_000,
  partitionsPerClusterMax: 1_000_000,
  checkConfig: () => null,
  checkConfigs: () => null,
  listDefault: () => null,
};

/** Storage settings with small WAL files and frequent checkpoints, so that a short run rolls over and checkpoints many times. */
const STORAGE: Partial<StorageSettings> = {
  walFileBytes: 64 * 1024,
  checkpointWalBytes: 16 * 1024,
  checkpointMs: 700,
  retentionCheckMs: 0,
  minFreeBytes: 1,
};

export const METADATA: StateMachineFactory = (world) => {
  const acknowledged = new AcknowledgedMetadata(world);
  return {
    member: (id, context) => new MetadataMember(id, context, acknowledged),
    // Equal states are encoded as equal bytes, so the hash of a snapshot represents its state.
    stateOf: ({ index }, data) => ({ index, state: snapshotHash(data) }),
  };
};

class MetadataMember implements Member {
  readonly id: NodeId;
  readonly machine: Machine;
  readonly disk: ModelDisk | null;
  readonly #context: ClusterContext;
  readonly #acknowledged: AcknowledgedMetadata;
  readonly #files: PageCacheDisk | null;
  /** Whether this node was a Raft learner when its process last ended. Used only for nodes with real storage. */
  #wasLearner = true;
  #controller: NodeController | null = null;
  /** Hash of the snapshot that this node loaded at its last start. Null if there was none. */
  #startedFrom: string | null = null;
  #pending = new Set<(outcome: ProposalOutcome) => void>();
  /** Names of the topics that this node has created and not deleted. */
  #topics: string[] = [];

  constructor(id: NodeId, context: ClusterContext, acknowledged: AcknowledgedMetadata) {
    const { world, knobs, oracles, network } = context;
    this.id = id;
    this.#context = context;
    this.#acknowledged = acknowledged;
    const isReal = knobs.world.realStore === 1;
    this.disk = isReal ? null : new ModelDisk(world, id, oracles, knobs.world);
    this.#files = isReal ? new PageCacheDisk(world, `node${id}`, { syncMs: [knobs.world.writeMs / 4, knobs.world.writeMs * 4] }) : null;
    this.machine = new Machine(world, `node${id}`, this.disk ?? this.#files!, network.net);
    network.addNode(id, this.machine, () => oracles.checkCore(this));
  }

  get clock(): { mono(): number } {
    return this.machine.clock;
  }
  get core(): Raft | null {
    return this.machine.process === null ? null : this.#controller?.core ?? null;
  }
  get isLearner(): boolean {
    if (this.disk !== null) return this.disk.isLearner;
    if (this.core !== null) this.#wasLearner = this.core.status.isLearner || this.core.commit === 0;
    return this.#wasLearner;
  }
  get applied(): number {
    return this.#controller?.image.index ?? 0;
  }
  get state(): string {
    return this.#controller?.stateHash ?? "";
  }

  start(): void {
    const io = this.machine.start();
    const owner = this.machine.process!;
    this.#controller = null;
    // Other nodes may send messages before the storage is open. These are lost.
    const peers = this.#context.network.attach(this.id, io, (message) => this.#context.oracles.checkMessage(this, message));
    const opened = this.disk !== null ? Promise.resolve(this.disk.open(owner, this.machine.clock)) : this.#openFiles(io);
    opened.then((store) => owner.alive ? this.#host(io, store, peers) : undefined).catch((error: unknown) => {
      if (owner.alive) this.#exit(io, error);
    });
  }

  async #openFiles(io: Io): Promise<RaftStore> {
    return (await openStorage(io, { ...STORAGE, nodeId: this.id }, "data")).raft;
  }

  async #host(io: Io, store: RaftStore, peers: Peers): Promise<void> {
    const { knobs, voters } = this.#context;
    if (this.disk !== null) this.#context.oracles.checkRecovered(this.disk);
    const settings = {
      nodeId: this.id,
      voters,
      quorum: { size: "auto", replaceAfterMs: 300_000 },
      clusterId: null,
      rules: RULES,
      raft: knobs.raft,
      driver: knobs.driver,
      release: "",
      levelMax: VERSION_LEVEL_MAX,
      levelDelayMs: 0,
      producerIdBlock: 10,
      startMs: START_MS,
      roundTrips: new RoundTrips(),
      toleratedPauseMs: () => 0,
      sessionMs: 1_000,
      preferredLeaderDelayMs: 1_000,
    };
    // Producer ids also rise with the wall clock, which would hide every mistake in their reservation.
    const clock = { mono: () => io.clock.mono(), wall: () => 0 };
    const controller = this.#controller = new ObservedController({ ...io, clock }, settings, store, peers, null, this, this.#context);
    this.#checkRecovered(controller, store);
    controller.onApplied((_, { index }) => {
      if (index % HASHED_EVERY === 0) this.#context.oracles.checkState(this.id, index, controller.stateHash);
    });
    await controller.start();
  }

  /**
   * Checks that the snapshot and metadata loaded at startup match those of the other nodes.
   * Skips the slow metadata check if the previous startup loaded the same snapshot.
   */
  #checkRecovered(controller: NodeController, { recovered: { snapshot } }: RaftStore): void {
    const { oracles } = this.#context;
    const hash = snapshot === null ? null : snapshotHash(snapshot.data);
    if (hash === null || hash !== this.#startedFrom) oracles.checkState(this.id, controller.image.index, controller.stateHash);
    if (hash !== null) oracles.checkState(this.id, snapshot!.meta.index, hash);
    this.#startedFrom = hash;
  }

  /** Ends the process after a failed start. Reports a violation if the reason is not a disk error. */
  #exit(io: Io, error: unknown): void {
    this.failed(error);
    io.fatal(EXIT_SOFTWARE, error instanceof Error ? error.message : String(error));
  }

  failed(error: unknown): void {
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
    const name = cause instanceof Error ? cause.name : "";
    const isOfDisk = name === "IoFailed" || name === "DeadlineExceeded" || name === "StorageFailed";
    if (!isOfDisk) this.#context.world.fail(`Node ${this.id} gave up: ${error instanceof Error ? error.stack : String(error)}`);
  }

  end(kind: EndKind): void {
    this.#wasLearner = this.isLearner;
    this.machine.end(kind);
    this.#controller = null;
    const pending = this.#pending;
    this.#pending = new Set();
    for (const onOutcome of pending) onOutcome("unknown");
  }

  propose(id: number, onOutcome: (outcome: ProposalOutcome) => void): void {
    const owner = this.machine.process!;
    this.#pending.add(onOutcome);
    const tell = (outcome: ProposalOutcome): void => {
      if (owner.alive && this.#pending.delete(onOutcome)) onOutcome(outcome);
    };
    this.#change(id).then(() => tell("committed"), () => tell("unknown"));
  }

  /** Makes a random change of the metadata. Resolves when the change is acknowledged. */
  async #change(id: number): Promise<void> {
    const controller = this.#controller!;
    const deadline = { op: "propose", at: this.machine.clock.mono() + PROPOSE_MS };
    const known = this.#topics;
    const roll = id % 8;
    if (roll === 7 || [...controller.image.brokers.values()].every(({ fenced }) => fenced)) {
      const broker = nodeId(1 + id % 3);
      this.#acknowledged.registered(broker, await controller.registerBroker({ id: broker, rack: null, endpoints: [] }, deadline));
    } else if (roll >= 4 && roll <= 5 && known.length > 0) {
      const name = known.splice(id % known.length, 1)[0]!;
      this.#acknowledged.deleting(name);
      const [row] = await controller.deleteTopics([{ name }], deadline);
      if (row?.ok !== true) return this.#context.world.fail(`Node ${this.id} refuses to delete topic "${name}": ${row?.message}`);
      this.#acknowledged.deleted(name);
      if (controller.image.topics.has(name)) {
        this.#context.world.fail(`Node ${this.id} acknowledged the deletion of "${name}", but still has the topic`);
      }
    } else if (roll === 6) {
      this.#acknowledged.producerId(await controller.nextProducerId(deadline));
    } else {
      const name = `t${id}`;
      const recordId = formatRecordId(id);
      const partitions = 1 + id % 3;
      const topic = { name, partitions, replicationFactor: 1, assignments: [], configs: [{ name: "mark", value: recordId }] };
      const [row] = await controller.createTopics([topic], false, deadline);
      // All brokers may have been fenced since the check above.
      if (row?.ok === false && row.error === "INVALID_REPLICATION_FACTOR") return;
      if (row?.ok !== true) return this.#context.world.fail(`Node ${this.id} refuses topic "${name}": ${row?.message}`);
      this.#checkAcknowledged(controller, name, recordId);
      this.#acknowledged.created({ name, partitions, recordId });
      known.push(name);
    }
  }

  #checkAcknowledged(controller: NodeController, name: string, recordId: string): void {
    const { world, oracles } = this.#context;
    if (!controller.image.topics.has(name)) {
      world.fail(`Node ${this.id} acknowledged the creation of "${name}", but does not have the topic`);
    }
    if (this.#files !== null) oracles.checkDurable(recordId);
  }

  checkFinalState(): void {
    this.#acknowledged.check(this.id, this.#controller!.image);
  }

  isDurable(recordId: string): boolean {
    return this.#files === null || this.#files.isDurable(recordId);
  }
}

/** The real controller, with additional checks after each step. */
class ObservedController extends NodeController {
  readonly #member: MetadataMember;
  readonly #context: ClusterContext;

  constructor(
    ...[io, settings, store, peers, remote, member, context]: [
      ...ConstructorParameters<typeof NodeController>,
      MetadataMember,
      ClusterContext,
    ]
  ) {
    super(io, settings, store, peers, remote);
    this.#member = member;
    this.#context = context;
  }

  override apply(entries: readonly Entry[]): void {
    const { oracles } = this.#context;
    let after = this.image.index;
    for (const entry of entries) {
      oracles.checkApplied(this.#member, entry, after);
      after = entry.index;
    }
    super.apply(entries);
  }

  override install(meta: SnapshotMeta, data: Uint8Array): void {
    if (meta.index <= this.image.index) {
      this.#context.world.fail(`Node ${this.#member.id} installs snapshot ${meta.index} over entry ${this.image.index}`);
    }
    super.install(meta, data);
  }

  override roleChanged(): void {
    super.roleChanged();
    if (this.#member.core !== null) this.#context.oracles.checkRole(this.#member);
  }

  override failed(error: Error): void {
    super.failed(error);
    this.#member.failed(error);
  }
}
