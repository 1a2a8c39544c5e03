/** Explains what a starting node of a cluster is waiting for, in the log and for the diagnosis. */
import { type NodeController, type RaftPeers, untilRegistered } from "../controller/mod.ts";
import type { Timer } from "../io/mod.ts";
import type { PeerContext } from "../peers/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import { logOf } from "../telemetry/mod.ts";

/** Time that a starting node waits for the rest of the cluster before it logs the missing nodes. */
const WAITING_MS = 3_000;
/** Interval between two log lines about missing nodes. */
const REPEAT_MS = 300_000;

const RESTORE_ADVICE = ". The bucket may lack the latest changes, so it is not restored while a node has data. To restore it anyway, " +
  'stop all nodes, move their data directories aside, and start them with "--restore"';

const log = logOf("controller");

export class StartWait {
  readonly #context: PeerContext;
  readonly #raft: RaftPeers;
  readonly #controller: () => NodeController | null;
  readonly #hasBucket: boolean;
  /** Number of brokers for which `forBrokers` waits, or 0. */
  #brokersNeeded = 0;
  #timer: Timer | null = null;

  /** Begins the wait for the metadata. @param controller returns null until the controller is created. */
  constructor(raft: RaftPeers, controller: () => NodeController | null, hasBucket: boolean) {
    this.#hasBucket = hasBucket;
    this.#context = raft.network.context;
    this.#raft = raft;
    this.#controller = controller;
    this.#context.log.isStarting = true;
    this.#reportAfter(WAITING_MS);
    // The empty nodes may start after the first report. Report them soon, not only after `REPEAT_MS`.
    raft.onPreVoteReply = () => {
      if (this.#emptyNodesThatBlock().length === 0) return;
      raft.onPreVoteReply = () => {};
      this.#reportAfter(WAITING_MS);
    };
  }

  /** Stops the periodic warnings. Call this once the metadata is usable, or when the start has failed. */
  end(): void {
    this.#raft.onPreVoteReply = () => {};
    this.#context.log.isStarting = false;
    this.#timer?.cancel();
  }

  /** Waits without a time limit until `count` brokers have registered, and logs the missing ones meanwhile. */
  async forBrokers(count: number): Promise<void> {
    this.#brokersNeeded = count;
    this.#reportAfter(WAITING_MS);
    await untilRegistered(this.#controller()!, count);
    this.#brokersNeeded = 0;
    this.#timer?.cancel();
  }

  /** Returns what the start is waiting for, with the problems of the connections to other nodes. */
  explain(): string {
    return [this.#reason(), ...this.#problems()].join("; ");
  }

  #reportAfter(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#context.io.timers.after(ms, () => {
      log("warn", this.#reason(), { missing: this.#problems() });
      this.#reportAfter(REPEAT_MS);
    });
  }

  #problems(): readonly string[] {
    return [...this.#raft.problems(), this.#context.roundTrips.problem].filter((problem) => problem !== null);
  }

  #reason(): string {
    const controller = this.#controller();
    const count = this.#raft.voters.length;
    if (this.#brokersNeeded > 0) {
      const { nodes, brokers } = controller!.image;
      const expected = nodes.size === 0 ? this.#raft.voters : [...nodes.values()].filter(({ isBroker }) => isBroker).map(({ id }) => id);
      const missing = expected.filter((id) => !brokers.has(id)).join(", ") || "brokers that have not joined yet";
      return `Waiting for brokers: the topics to create at startup need ${this.#brokersNeeded} brokers (missing: ${missing})`;
    }
    if (!this.#context.log.isStarting && controller?.core.status.leader !== null) return "This node is registering with the cluster";
    const isVoter = this.#raft.voters.includes(this.#raft.network.nodeId);
    if (isVoter && controller?.core.status.isLearner !== false && this.#raft.problems().length > 0) {
      return `Waiting for other nodes: all ${count} nodes must run when a cluster starts for the first time, or when a node has lost its data`;
    }
    const empty = this.#emptyNodesThatBlock().join(", ");
    if (empty !== "") {
      return `Waiting for nodes with data: nodes that started with an empty or outdated data directory (${empty}) cannot vote. ` +
        `Start a majority of the ${count} nodes with their own data directory. If it is lost, see "barnabas cluster rescue --help"` +
        (this.#hasBucket ? RESTORE_ADVICE : "");
    }
    return this.#raft.hasMajority()
      ? "The nodes are electing a leader"
      : `Waiting for other nodes: a majority of the ${count} nodes must run`;
  }

  /** Returns the nodes that started without data and cannot vote yet, if the others are too few to elect a leader (`raft/founding.ts`). */
  #emptyNodesThatBlock(): readonly NodeId[] {
    const status = this.#controller()?.core.status;
    if (status === undefined || status.leader !== null) return [];
    const raft = this.#raft;
    const copying = raft.nodesWithLog("copying");
    if (status.lastIndex === 0 && copying.length + raft.nodesWithLog("voting").length === 0) return []; // The cluster may be new.
    const own = status.lastIndex === 0 || status.isLearner ? raft.voters.filter((id) => id === raft.network.nodeId) : [];
    const empty = [...raft.nodesWithLog("empty"), ...copying, ...own].sort((a, b) => a - b);
    return 2 * (empty.length + raft.problems().length) < this.#raft.voters.length ? [] : empty;
  }
}
