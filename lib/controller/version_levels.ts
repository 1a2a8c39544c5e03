/**
 * Raises the version level of the cluster when all nodes support a higher one (decision 59). Nodes report their versions in the handshake,
 * so this writes nothing that older nodes would have to read. Any node may raise the level.
 */
import { type Deadline, type Io, stopIfBroken, type Timer } from "../io/mod.ts";
import type { PeerNetwork, Release } from "../peers/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import {
  done,
  levelOfPeerVersion,
  type MetadataImage,
  peerVersionOf,
  refused,
  type Result,
  VERSION_FEATURE,
  VERSION_LEVELS,
  versionLevel,
} from "../state/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import type { ControllerSettings } from "./settings.ts";

export interface NodeVersion {
  readonly id: NodeId;
  /** Version of the executable, or null if it is unknown. */
  readonly version: string | null;
  /** Highest version level that the node supports. Null if it is unreachable: it may return with any executable. */
  readonly levelMax: number | null;
  /** The node's `version.level.delay.ms`. */
  readonly levelDelayMs: number;
}

export interface VersionStatus {
  readonly level: number;
  /** Highest level that all nodes are known to support. */
  readonly possibleLevel: number;
  /** Time until the level rises by itself, or null if it does not. */
  readonly risesInMs: number | null;
  /** All nodes, ordered by id. */
  readonly nodes: readonly NodeVersion[];
}

export type LevelSettings = Pick<ControllerSettings, "release" | "levelMax" | "levelDelayMs">;

/** Asks the controller to raise the level. */
type Propose = (level: number, deadline: Deadline) => Promise<unknown>;

/** Timeout for raising the level, and the pause before the next attempt. */
const RAISE_MS = 10_000;
/** Longer delays are split, because timers have a maximum. */
const TIMER_MS_MAX = 86_400_000;

const log = logOf("controller");

/** Returns the versions that a node names in the handshake. @param image null while the node has not read its metadata. */
export function releaseOf({ release, levelMax, levelDelayMs }: LevelSettings, image: MetadataImage | null): Release {
  const level = image === null ? VERSION_LEVELS.first : versionLevel(image);
  return { release, levelDelayMs, minVersion: peerVersionOf(level), maxVersion: peerVersionOf(levelMax) };
}

export class VersionLevels {
  readonly #io: Io;
  readonly #settings: ControllerSettings;
  readonly #network: PeerNetwork | null;
  readonly #image: () => MetadataImage;
  readonly #propose: Propose;
  /** Identifies the processes of the other nodes. Null before the first check. */
  #processes: string | null = null;
  /** Time at which this node noticed the latest start of any node. The delay counts from there. */
  #changedAt = 0;
  #timer: Timer | null = null;
  #isClosed = false;

  /** @param network null for a single node. */
  constructor(
    io: Io,
    settings: ControllerSettings,
    network: PeerNetwork | null,
    image: () => MetadataImage,
    propose: Propose,
  ) {
    this.#io = io;
    this.#settings = settings;
    this.#network = network;
    this.#image = image;
    this.#propose = propose;
  }

  get levelMax(): number {
    return this.#settings.levelMax;
  }

  /** Returns the features of a new cluster: the highest level that its founders support. */
  ofNewCluster(): ReadonlyMap<string, number> {
    const levels = this.#others().flatMap(({ introduction }) => introduction === null ? [] : levelOfPeerVersion(introduction.maxVersion));
    return new Map([[VERSION_FEATURE, Math.min(this.levelMax, ...levels)]]);
  }

  status(): VersionStatus {
    const { nodeId, release, levelMax, levelDelayMs } = this.#settings;
    const others = this.#others().map(({ id, introduction }): NodeVersion => ({
      id,
      version: introduction?.release ?? null,
      levelMax: introduction !== null && this.#network!.isConnectedTo(id) ? levelOfPeerVersion(introduction.maxVersion) : null,
      levelDelayMs: introduction?.levelDelayMs ?? 0,
    }));
    const nodes = [{ id: nodeId, version: release, levelMax, levelDelayMs }, ...others].sort((a, b) => a.id - b.id);
    const level = versionLevel(this.#image());
    const possibleLevel = Math.max(level, Math.min(...nodes.map((node) => node.levelMax ?? level)));
    const delays = nodes.map((node) => node.levelDelayMs);
    const rises = possibleLevel > level && !delays.includes(-1);
    const risesInMs = rises ? Math.max(0, Math.ceil(this.#changedAt + Math.max(...delays) - this.#io.clock.mono())) : null;
    return { level, possibleLevel, risesInMs, nodes };
  }

  /** Raises the level at once, whatever the delay is. Refuses unless all nodes run and support the level. */
  async raise(level: number, isDryRun: boolean, deadline: Deadline): Promise<Result<null>> {
    const { level: current, nodes } = this.status();
    if (level < current) {
      return refused("INVALID_UPDATE_VERSION", `Cannot lower the version level from ${current} to ${level}: it only rises`);
    }
    if (level === current) return done(null);
    const obstacles = nodes.flatMap(({ id, levelMax }) => {
      if (levelMax === null) return `node ${id} is not reachable, so start it`;
      return levelMax < level ? `node ${id} supports only level ${levelMax}, so upgrade it` : [];
    });
    if (obstacles.length > 0) {
      return refused("INVALID_UPDATE_VERSION", `Cannot raise the version level to ${level}: ${obstacles.join("; ")}`);
    }
    if (isDryRun) return done(null);
    await this.#propose(level, deadline);
    log("info", "The version level of the cluster has risen. Nodes cannot go back to an executable without this level", {
      versionLevel: level,
    });
    return done(null);
  }

  /** Schedules the rise of the level. Call this after the start, and when a connection to another node was opened. */
  check(): void {
    if (this.#isClosed || versionLevel(this.#image()) >= this.levelMax) return;
    const processes = this.#others().map(({ introduction }) => introduction?.incarnationId).join();
    if (processes !== this.#processes) this.#changedAt = this.#io.clock.mono();
    this.#processes = processes;
    const { risesInMs } = this.status();
    if (risesInMs !== null) this.#after(Math.min(risesInMs, TIMER_MS_MAX), () => void this.#raiseIfDue());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #raiseIfDue(): Promise<void> {
    const { possibleLevel, risesInMs } = this.status();
    if (risesInMs !== 0) return this.check();
    try {
      await this.raise(possibleLevel, false, this.#io.deadlines.in("raise the version level", RAISE_MS));
    } catch (error) {
      stopIfBroken(this.#io, error);
      if (this.#isClosed) return;
      log("warn", "Cannot raise the version level of the cluster. Trying again soon", { cause: String(error) });
      this.#after(RAISE_MS, () => this.check());
    }
  }

  #after(ms: number, run: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#io.timers.after(ms, run);
  }

  #others() {
    const network = this.#network;
    return network?.others.map((id) => ({ id, introduction: network.context.identity.introductionOf(id) })) ?? [];
  }
}
