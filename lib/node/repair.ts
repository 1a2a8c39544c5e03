/**
 * Lets a node of a cluster start although its data directory is damaged or outdated. The node gives up what it cannot trust, and copies it
 * from the other nodes (decision 35).
 */
import { type NodeController, NotController, RemoteCommands } from "../controller/mod.ts";
import type { LocalDisk, PeerNetwork, RaftHistory } from "../peers/mod.ts";
import { DeadlineExceeded, EXIT_SOFTWARE, type Io, Overloaded } from "../io/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import { CorruptLog, CorruptRaft, DAMAGED_FOLDER, type DirectoryRepair, type NodeStorage, RETIRED } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { findFork, historyOf } from "./old_copies/fork.ts";
import { SetAsideKeeper } from "./old_copies/set_aside_keeper.ts";
import { removalOf } from "./roster.ts";
import { SettingsRefused } from "./start_attempt.ts";

/** Time for which a node with damaged files waits for the other nodes. After a power failure, they may start later than this node. */
const ASK_MS = 20_000;
const RETRY_MS = 200;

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

/** Files are damaged, and no controller has answered whether they may be set aside. A later start may succeed. */
export class RepairPostponed extends Error {
  override readonly name = "RepairPostponed";
}

/** Finds out from the other nodes whether this node's data directory has forgotten something that it had confirmed, or the others have. */
export class OutdatedCheck implements LocalDisk {
  readonly keeper: SetAsideKeeper;
  readonly #io: Io;
  readonly #storage: NodeStorage;
  readonly #controller: () => NodeController | null;
  readonly #onOutdated: (error: OutdatedDirectory) => void;
  #phase: "starting" | "outdated" | "running" | "reported" = "starting";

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
    if (this.#phase === "running") {
      log("error", "This node was started with an old copy of its data directory. Records that only this node had may be lost", { found });
      this.keeper.noticeOldCopy();
      this.#controller()?.resign(); // Below version level 6, the other node follows only a leader that has forgotten nothing.
    }
    this.#phase = "reported";
    return null;
  }
}

export interface RepairOptions {
  readonly directory: string;
  /** Opens the storage. @throws {CorruptLog} */
  readonly open: (repair: DirectoryRepair | null) => Promise<NodeStorage>;
  /** Creates connections to the other nodes that are not started yet. They call `removed` if the cluster has removed this node. */
  readonly network: (removed: () => void) => Promise<PeerNetwork>;
  readonly interrupted: AbortSignal | undefined;
}

/**
 * Opens the storage of a node of a cluster. If the WAL or Raft's files are damaged, and the other nodes have everything that they may have
 * contained, sets these files aside.
 * @param first the repair to begin with, if one is known to be needed.
 * @throws {CorruptLog} if that is not safe. @throws {RepairPostponed} @throws {SettingsRefused} if the node was removed.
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
      const answer = await askController(options);
      const refusal = `${error.damage}. Nothing was changed`;
      if (answer === null) throw new RepairPostponed(`${refusal}. ${NO_ANSWER}`, { cause: error });
      if (repair === "wal" && answer.onlyCopies !== null) {
        throw new CorruptLog(`${refusal}. No other node has all records of ${answer.onlyCopies}. ${ONLY_COPY_ADVICE}`, { cause: error });
      }
      const folder = `${options.directory}/${DAMAGED_FOLDER}`;
      log("warn", "Setting the damaged files aside. This node does not vote until it has caught up", { files: repair, folder });
    }
  }
}

/** Asks the controller of which partitions only this node has all records. Returns null if there is no answer. */
async function askController({ network: create, interrupted }: RepairOptions): Promise<{ readonly onlyCopies: string | null } | null> {
  let isRemoved = false;
  const network = await create(() => isRemoved = true);
  const { io } = network.context;
  const commands = new RemoteCommands(network);
  const deadline = io.deadlines.in("ask the controller", ASK_MS);
  network.connect();
  try {
    for (let attempt = 0; io.clock.mono() < deadline.at && interrupted?.aborted !== true; attempt++) {
      if (isRemoved) throw new SettingsRefused(`Cannot start: ${removalOf(network.nodeId)}`);
      const id = network.others[attempt % network.others.length]!;
      try {
        // Only a controller answers, so the other nodes are a majority and have all committed metadata.
        const { reply } = await commands.send(id, { kind: "findOnlyCopies", id: network.nodeId }, true, deadline);
        return { onlyCopies: reply };
      } catch (error) {
        if (!(error instanceof NotController || error instanceof Overloaded || error instanceof DeadlineExceeded)) throw error;
        await new Promise<void>((resolve) => io.timers.after(RETRY_MS / network.others.length, resolve));
      }
    }
    return null;
  } finally {
    network.close();
  }
}

const NO_ANSWER =
  "This node can recover from the other nodes, but a majority of the cluster did not answer. Start them, and then this node. " +
  "If they are damaged too, restore a backup";
const ONLY_COPY_ADVICE = "Delete these topics and start the node again, or start it with an empty data directory. Both lose these records";
