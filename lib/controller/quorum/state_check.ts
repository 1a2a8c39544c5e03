/**
 * Detects nodes whose metadata has diverged. After changes, the leader commits a check request to the Raft log. Each node computes a
 * checksum of its state at that entry, and each voter commits its checksum to the log. All nodes thus see the same checksums, and agree on
 * which node differs from the majority of the voters. An observer commits its checksum only if it differs, because all nodes apply each report.
 */
import { EXIT_SOFTWARE, type Io, type Timer } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { decodeRecords, encodeSnapshot, type MetadataRecord, type MetadataState } from "../../state/mod.ts";
import type { RaftStore } from "../../storage/types.ts";
import { logOf } from "../../telemetry/mod.ts";

export interface StateCheckOptions {
  readonly io: Io;
  /**
   * Returns true once this node has finished starting. During startup, the node ignores checksum requests, because it is replaying old ones
   * from the Raft log.
   */
  readonly isStarted: () => boolean;
  readonly checksum: () => number;
  readonly id: NodeId;
  /** Returns the voters at an applied entry. */
  readonly votersAt: (index: number) => readonly NodeId[];
  /** Commits a request to check the state, if this node is the Raft leader. */
  readonly request: () => void;
  readonly report: (index: number, checksum: number) => void;
  /** Called if the checksum of `node` differs from that of the majority. All nodes detect the difference at the same Raft index. */
  readonly differs: (node: NodeId) => void;
}

/** Delay after a metadata change before the nodes compare their checksums. One comparison covers all changes made during the delay. */
const CHECK_AFTER_MS = 10_000;
const SAVE_MS = 5_000;

const log = logOf("controller");

export class StateCheck {
  readonly #options: StateCheckOptions;
  #timer: Timer | null = null;
  /** Raft index of the latest checksum request. 0 if there was none since this node finished starting. */
  #index = 0;
  /** The voters at that index. */
  #voters: readonly NodeId[] = [];
  /** This node's checksum at that index. Null once it is reported. */
  #unreported: number | null = null;
  readonly #reports = new Map<NodeId, number>();
  readonly #different = new Set<NodeId>();

  constructor(options: StateCheckOptions) {
    this.#options = options;
  }

  /**
   * Handles an applied metadata record:
   * - A checksum request makes this node compute its checksum.
   * - A checksum report is compared with the reports of the other nodes.
   * - Any other record changes the metadata, so it schedules a new checksum request.
   * @param index Raft index of the record's entry.
   */
  replayed(record: MetadataRecord, index: number): void {
    if (record.type === "stateCheckRequested") this.#begin(index);
    else if (record.type === "stateReported") this.#reported(record.id, record.index, record.checksum);
    else this.#timer ??= this.#options.io.timers.after(CHECK_AFTER_MS, () => this.#due());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #due(): void {
    this.#timer = null;
    this.#options.request();
  }

  #begin(index: number): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#reports.clear();
    this.#different.clear();
    this.#index = this.#options.isStarted() ? index : 0;
    if (this.#index === 0) return;
    this.#voters = this.#options.votersAt(index);
    this.#unreported = this.#options.checksum();
    if (this.#voters.includes(this.#options.id)) this.#report();
  }

  #report(): void {
    if (this.#unreported !== null) this.#options.report(this.#index, this.#unreported);
    this.#unreported = null;
  }

  #reported(node: NodeId, index: number, checksum: number): void {
    if (index !== this.#index) return;
    this.#reports.set(node, checksum);
    const votes = this.#voters.flatMap((id) => this.#reports.get(id) ?? []);
    // A single voter is no authority: it may be the node that differs.
    const needed = Math.max(2, Math.floor(this.#voters.length / 2) + 1);
    const majority = votes.find((one) => votes.filter((other) => other === one).length >= needed);
    if (majority === undefined) return;
    if (this.#unreported !== majority) this.#report();
    for (const [id, one] of this.#reports) {
      if (one === majority || this.#different.has(id)) continue;
      this.#different.add(id);
      this.#options.differs(id);
    }
  }
}

/**
 * Handles metadata that differs between nodes: all nodes write their state to a file, and the node that differs from the majority stops.
 * @param different node whose state differs from that of the majority.
 */
export async function handleDifference(io: Io, store: RaftStore, state: MetadataState, own: NodeId, different: NodeId): Promise<void> {
  const name = `metadata-at-${state.index}.txt`;
  // One line for each topic, so that the files of two nodes can be compared.
  const text = decodeRecords(encodeSnapshot(state)).map((record) => `${toJson(record)}\n`).join("");
  let file = "no file";
  try {
    file = await store.saveReport?.(name, text, io.deadlines.in("save metadata", SAVE_MS)) ?? file;
  } catch (error) {
    log("warn", "Cannot save the metadata for a comparison", { file: name, cause: String(error) });
  }
  const where = `Each node has written its metadata to the file "${name}" in its data directory: please report this bug with these files`;
  if (different !== own) return log("error", `The metadata of node ${different} differs from that of the other nodes. ${where}`, { file });
  io.fatal(
    EXIT_SOFTWARE,
    `Cannot continue: the metadata of this node differs from that of the other nodes. ${where}. ` +
      "Keep the data directory, and start this node with an empty one: it then copies everything from the others",
  );
}

const toJson = (value: unknown): string => JSON.stringify(value, (_, each: unknown) => each instanceof Map ? [...each] : each);
