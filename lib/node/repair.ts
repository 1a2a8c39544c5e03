/**
 * Lets a node of a cluster start although its data directory is damaged or outdated. The node gives up what it cannot trust, and copies it
 * from the other nodes (decision 35).
 */
import { type NodeController, NotController, RemoteCommands } from "../controller/mod.ts";
import type { LocalDisk, PeerNetwork, RaftHistory } from "../peers/mod.ts";
import { DeadlineExceeded, EXIT_SOFTWARE, type Io, Overloaded, sleep } from "../io/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import { type MetadataImage, type PartitionImage, VERSION_LEVELS, versionLevel } from "../state/mod.ts";
import { CorruptLog, CorruptRaft, DAMAGED_FOLDER, type DirectoryRepair, type NodeStorage, RETIRED } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { findFork, historyOf } from "./old_copies/fork.ts";
import { SetAsideKeeper } from "./old_copies/set_aside_keeper.ts";
import { removalOf } from "./roster.ts";
import { SettingsRefused, type StartAttempt } from "./start_attempt.ts";

/** Time limit for the answer of one node. */
const ASK_MS = 5_000;
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1_000;
/** Time until the first log line about the missing nodes, and between later ones. */
const FIRST_REPORT_MS = 3_000;
const REPORT_MS = 300_000;

const log = logOf("node");

/** The first step of a start: a repair, or the return to the Raft index of a fork. */
export type Remedy = { readonly repair?: DirectoryRepair; readonly forkIndex?: number };

/** Ends a start, because the data directory does not fit the cluster. The next attempt must begin with the remedy. */
export class OutdatedDirectory extends Error {
  override readonly name = "OutdatedDirectory";
  constructor(message: string, readonly remedy: Remedy) {
    super(message);
  }
}

/** Finds out from the other nodes whether this node's data directory has forgotten something that it had confirmed, or the others have. */
export class OutdatedCheck implements LocalDisk {
  readonly keeper: SetAsideKeeper;
  readonly #io: Io;
  readonly #storage: NodeStorage;
  readonly #controller: () => NodeController | null;
  readonly #onOutdated: (error: OutdatedDirectory) => void;
  #phase: "starting" | "outdated" | "running" | "reported" = "starting";
  /** Whether each replica of this node leads after a crash only if its log is as good as that of another eligible one. */
  #areLogsCompared = false;

  /** @param onOutdated called at most once, and only before `started`. It must end the start. */
  constructor(io: Io, storage: NodeStorage, controller: () => NodeController | null, onOutdated: (error: OutdatedDirectory) => void) {
    this.#io = io;
    this.#storage = storage;
    this.#controller = controller;
    this.#onOutdated = onOutdated;
    this.keeper = new SetAsideKeeper(io, storage);
  }

  get directoryId(): LocalDisk["directoryId"] {
    return this.#storage.identity.directoryId;
  }
  get recoveredSequence(): number {
    return this.#storage.recoveredSequence;
  }
  get isStarting(): boolean {
    return this.#phase === "starting";
  }
  get witness(): LocalDisk["witness"] {
    return this.#storage.witness;
  }

  sequence(): number | null {
    return this.#controller()?.core.isLearner !== false || this.#phase === "outdated" ? null : this.#storage.walSequence;
  }

  /** Call this before the broker registers. */
  registering(image: MetadataImage): void {
    const { nodeId } = this.#storage.identity;
    const isOnlyCopy = ({ isr, elr }: PartitionImage) => isr.length + elr.length === 1 && (isr[0] ?? elr[0]) === nodeId;
    this.#areLogsCompared = versionLevel(image) >= VERSION_LEVELS.faultModel &&
      !image.topics.values().some(({ partitions }) => partitions.some(isOnlyCopy));
  }

  /** Call this when the start is complete. The node has then caught up with a majority that did not know better. */
  started(): void {
    this.#phase = "running";
  }

  history(): RaftHistory | null {
    const controller = this.#controller();
    if (controller === null) return null;
    const { image, core } = controller;
    const isInstallingSnapshot = image.index < core.status.applied;
    return isInstallingSnapshot ? historyOf(image, [], image.index) : historyOf(image, core.unapplied(), core.commit);
  }

  compare(node: number, other: RaftHistory): string | null {
    const own = this.history();
    const fork = own && findFork(own, other);
    if (fork === null) return null;
    const { nodeId } = this.#storage.identity;
    const [behind, ahead] = fork.isAbandoned ? [nodeId, node] : [node, nodeId];
    const found = `node ${ahead} has continued without the metadata that node ${behind} has from entry ${fork.index} on`;
    if (!fork.isAbandoned || this.#phase === "outdated") return found;
    if (this.#phase === "starting") {
      this.#phase = "outdated";
      this.#onOutdated(new OutdatedDirectory(found, { forkIndex: fork.index }));
    } else this.#io.fatal(EXIT_SOFTWARE, `Cannot continue: ${found}. Start the node again. It then sets its later records aside`);
    return found;
  }

  check(node: NodeId, reportedSequence: number): string | null {
    const problem = "the data directory of this node is outdated";
    const missingCommits = reportedSequence - this.recoveredSequence;
    if (this.#phase === "outdated") return problem;
    if (missingCommits <= 0) return null;
    const found = reportedSequence === RETIRED
      ? `node ${node} knows that the cluster has continued without this directory`
      : `it lacks the last ${missingCommits} commits of the write-ahead log that this node had reported to node ${node}`;
    if (this.#phase === "starting") {
      this.#phase = "outdated";
      log("warn", "The data directory is an old copy. This node does not vote or lead until it has caught up", { found });
      this.#onOutdated(new OutdatedDirectory(found, { repair: "outdated" }));
      return problem;
    }
    if (reportedSequence === RETIRED) {
      this.#io.fatal(EXIT_SOFTWARE, `Cannot continue: ${found}. Start the node again. It then copies the data of the others`);
      return problem;
    }
    // Raft confirms nothing in the last frame, and an election has compared each log with an intact one (decision 91).
    const isHarmless = missingCommits === 1 && this.#areLogsCompared;
    if (this.#phase === "running" && !isHarmless) {
      log("error", "This node was started with an old copy of its data directory. Records that only this node had may be lost", { found });
      this.keeper.noticeOldCopy();
      this.#controller()?.resign(); // Below version level 6, the other node follows only a leader that has forgotten nothing.
    }
    if (!isHarmless) this.#phase = "reported";
    return null;
  }
}

export interface RepairOptions {
  readonly directory: string;
  /** Opens the storage. @throws {CorruptLog} */
  readonly open: (repair: DirectoryRepair | null) => Promise<NodeStorage>;
  /** Creates connections to the other nodes that are not started yet. They call `removed` if the cluster has removed this node. */
  readonly network: (removed: () => void) => Promise<PeerNetwork>;
  readonly attempt: StartAttempt;
  /** Called with the reason for which the start waits, and with null when it continues. */
  readonly onProblem: (problem: string | null) => void;
}

/**
 * Opens the storage of a node of a cluster. If the WAL or Raft's files are damaged, waits until the other nodes have a controller. Then keeps
 * what is intact, and sets these files aside.
 * @param first the repair to begin with, if one is known to be needed.
 * @throws {CorruptLog} if the repair does not help. @throws {SettingsRefused} if the node was removed.
 */
export async function openOrRepair(options: RepairOptions, first: DirectoryRepair | null): Promise<NodeStorage> {
  const tried = new Set<DirectoryRepair>();
  for (let repair = first;;) {
    try {
      return await options.open(repair);
    } catch (error) {
      if (!(error instanceof CorruptLog)) throw error;
      repair = error instanceof CorruptRaft ? "raft" : "wal";
      if (tried.has(repair)) throw error;
      tried.add(repair);
      log("warn", "Files are damaged. Asking the other nodes whether this node can recover from them", { cause: error.damage });
      await untilController(options, repair);
      const folder = `${options.directory}/${DAMAGED_FOLDER}`;
      log("warn", "Setting the damaged files aside. This node does not vote until it has caught up", { files: repair, folder });
    }
  }
}

/** Waits until a controller answers. The other nodes are then a majority, and have all committed metadata. Has no time limit. */
async function untilController({ network: create, attempt, onProblem }: RepairOptions, repair: DirectoryRepair): Promise<void> {
  const network = await create(() => attempt.interrupt(new SettingsRefused(`Cannot start: ${removalOf(network.nodeId)}`)));
  const { io } = network.context;
  const commands = new RemoteCommands(network);
  const isController = (id: NodeId) =>
    commands.send(id, { kind: "fenceBrokers", brokers: [] }, true, io.deadlines.in("ask the controller", ASK_MS)).then(
      () => true,
      (error) => {
        if (error instanceof NotController || error instanceof Overloaded || error instanceof DeadlineExceeded) return false;
        throw error;
      },
    );
  const problem = `Waiting for other nodes: ${repair === "wal" ? "the write-ahead log" : 'the folder "raft"'} of this node is damaged. ` +
    `It repairs itself when a majority of the cluster runs without it. Start nodes ${network.others.join(", ")}. ` +
    "If they are damaged too, restore a backup";
  onProblem(problem);
  network.connect();
  try {
    for (let round = 0, reportAt = io.clock.mono() + FIRST_REPORT_MS;; round++) {
      for (const id of network.others) if (await attempt.unlessInterrupted(isController(id))) return;
      if (io.clock.mono() >= reportAt) {
        log("warn", problem);
        reportAt = io.clock.mono() + REPORT_MS;
      }
      const waitMs = Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** round);
      await attempt.unlessInterrupted(sleep(io.timers, waitMs));
    }
  } finally {
    network.close();
    onProblem(null);
    attempt.renewDeadline();
  }
}
