/**
 * Keeps this node and the cluster's list of nodes in step (decision 55): the connections and the file `nodes` follow the metadata, and the
 * node's own entry follows its settings. Also answers the nodes that want to join.
 */
import { type ClusterAddresses, formatAddress, isLoopback } from "../config/mod.ts";
import { type NodeController, NotController, randomUuid } from "../controller/mod.ts";
import { type Deadline, DeadlineExceeded, EXIT_DATA, type Io, Overloaded, sleep, type Timer } from "../io/mod.ts";
import {
  type ClusterList,
  type Introduction,
  isSameAddress,
  type JoinProblem,
  type JoinRequest,
  type JoinResponse,
  type ListedNode,
  NodeList,
  type PeerSecurity,
  requestJoin,
} from "../peers/mod.ts";
import { type NodeId, nodeId, type Uuid, ZERO_UUID } from "../protocol/mod.ts";
import { type MetadataImage, type NodeImage, type Result, versionLevel } from "../state/mod.ts";
import { writeNodeListFile } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { JOIN_MS, joinRequest, listIn } from "./join.ts";
import { SettingsRefused } from "./start_attempt.ts";

/** Time without a controller after which a starting node asks the addresses in its settings, and between two such rounds. */
const LOOKUP_MS = 3_000;
const STEP_MS = 10_000;
/** A node that has answered the controller within this time counts as running. */
const RUNNING_MS = 1_000;
/** Time for which a removed node keeps running, so that clients can learn of its removal from it. */
const EXIT_MS = 2_000;

const log = logOf("node");

/** What a node of a cluster knows about itself before it connects to the others. */
export interface NodeIdentity {
  readonly nodeId: NodeId;
  readonly founders: readonly NodeId[];
  readonly list: ClusterList | null;
  readonly cluster: ClusterAddresses;
}

export function nodeListOf({ nodeId: id, list, cluster }: NodeIdentity): NodeList {
  const configured = cluster.voters.map(({ id, host, port }) => ({ id: nodeId(id), address: { host, port } }));
  return new NodeList({ id, address: cluster.advertised }, configured, list);
}

/** Returns why a node that the cluster has removed cannot run, and what to do. */
export const removalOf = (id: number): string =>
  `node ${id} was removed from the cluster. Its data directory is no longer needed. ` +
  'To add this machine again, start it with an empty directory and "--join"';

export interface RosterOptions {
  readonly io: Io;
  readonly self: NodeIdentity;
  readonly directory: string;
  readonly directoryId: Uuid;
  readonly security: PeerSecurity;
  readonly clusterId: () => Uuid | null;
  /** Called if this node cannot be part of the cluster, before `started`. */
  readonly onRefused: (error: SettingsRefused) => void;
}

export class Roster {
  readonly nodes: NodeList;
  readonly #options: RosterOptions;
  #controller: NodeController | null = null;
  /** `catching up`: the metadata may be older than this node's entry. `registering`: the rest of the start. */
  #phase: "catching up" | "registering" | "running" | "closed" = "catching up";
  /** The nodes in the applied metadata. Null if they have changed since the last use. */
  #listed: readonly ListedNode[] | null = null;
  /** The nodes in the file, as JSON. */
  #stored: string;
  #storing: Promise<void> | null = null;
  #timer: Timer | null = null;
  #exit: Timer | null = null;
  #isRemoved = false;

  constructor(options: RosterOptions) {
    this.#options = options;
    this.nodes = nodeListOf(options.self);
    this.#stored = JSON.stringify(options.self.list?.nodes ?? null);
  }

  /** Whether this node may take part in the first election of a new cluster. False while it knows of a node with data. */
  get mayFound(): boolean {
    return this.nodes.announcement.originId === ZERO_UUID;
  }

  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  get hasController(): boolean {
    return this.nodes.list !== null && (this.#controller?.quorum().leader ?? null) !== null;
  }

  /** Call this before the controller starts. */
  follow(controller: NodeController): void {
    this.#controller = controller;
    controller.onApplied(({ brokersChanged }, image) => this.#applied(image, brokersChanged));
    this.#applied(controller.image, true);
    this.#lookUpLater();
  }

  /** Stores this node's entry. Call this when the metadata is usable. @throws {SettingsRefused} if its roles do not fit. */
  async register(deadline: Deadline): Promise<void> {
    this.#phase = "registering";
    this.#timer?.cancel();
    // A new node may have only a snapshot from before its join so far. Its entry is missing there, as if it had been removed.
    const controller = this.#controller!;
    if (controller.image.index < (this.nodes.list?.index ?? 0)) await controller.catchUp(deadline);
    const refusal = await this.#updateEntry(deadline);
    if (refusal !== null) throw new SettingsRefused(refusal);
  }

  started(): void {
    this.#phase = "running";
    this.#applied(this.#controller!.image, true);
  }

  /** Ends this process or its start, because the cluster has removed the node. */
  removed(): void {
    if (this.#phase === "running" && this.#exit === null) log("info", "This node was removed from the cluster, and stops in a moment");
    this.#isRemoved = true;
    this.#end(removalOf(this.#options.self.nodeId), 0, EXIT_MS);
  }

  /** Ends a first node that has lost its data and has started a new cluster. Clients of the old cluster would otherwise write to it. */
  claimedBy(other: Introduction): void {
    const { nodeId: id, founders } = this.#options.self;
    const { list } = this.nodes;
    if (list === null || [...founders, ...list.nodes.map((node) => node.id)].some((each) => each !== id)) return;
    const why = `this node is a cluster of its own, but a running cluster has node ${id} at this address. If this node has lost its ` +
      `data, start it with an empty directory and "--node-id ${id} --join ${formatAddress(other.host, other.port)}". ` +
      `Otherwise remove node ${id} from that cluster, or use another "--peer-listen"`;
    this.#end(why, EXIT_DATA, 0);
  }

  #end(why: string, exitCode: number, afterMs: number): void {
    const { io, onRefused } = this.#options;
    if (this.#phase === "running") this.#exit ??= io.timers.after(afterMs, () => io.fatal(exitCode, why));
    else if (this.#phase !== "closed") onRefused(new SettingsRefused(`Cannot start: ${why}`));
  }

  async close(): Promise<void> {
    this.#phase = "closed";
    this.#exit?.cancel();
    this.#timer?.cancel();
    await this.#storing;
  }

  #applied(image: MetadataImage, mayHaveChanged: boolean): void {
    if (mayHaveChanged) this.#listed = null;
    if (image.originId === ZERO_UUID || image.index < (this.nodes.list?.index ?? 0)) return;
    const isNew = this.#listed === null;
    this.#listed ??= Array.from(image.nodes.values(), listed).sort((a, b) => a.id - b.id);
    this.nodes.replace({ originId: image.originId, index: image.index, nodes: this.#listed });
    if (!isNew || this.#phase === "closed") return;
    if (this.#storing === null && JSON.stringify(this.#listed) !== this.#stored) this.#storing = this.#store();
    if (this.#phase !== "catching up" && !image.nodes.has(this.#options.self.nodeId)) this.removed();
  }

  /** Writes the file until it has the current list. After a failure, the next change of a node or a broker tries again. */
  async #store(): Promise<void> {
    const { io, directory } = this.#options;
    try {
      do {
        const list = this.nodes.list!;
        await writeNodeListFile(io, directory, list, io.deadlines.in("store the list of nodes", STEP_MS));
        this.#stored = JSON.stringify(list.nodes);
      } while (this.#phase !== "closed" && JSON.stringify(this.nodes.list!.nodes) !== this.#stored);
    } catch (error) {
      log("warn", "Cannot store the list of nodes. The next start uses an older one at first", { cause: String(error) });
    }
    this.#storing = null;
  }

  // ── this node's entry ───────────────────────────────────────────────────────────────────────────────────────────────

  get #entry(): NodeImage {
    const { self: { nodeId: id, cluster: { advertised: address, isBroker, mayVote } }, directoryId } = this.#options;
    return { id, address, isBroker, mayVote, directoryId, hasMoved: this.nodes.announcement.hasMoved };
  }

  /** Returns why the cluster refuses the entry, or null. */
  async #updateEntry(deadline: Deadline): Promise<string | null> {
    const controller = this.#controller!;
    const refusalIn = (row: Result<null>) => row.ok ? null : row.message;
    if (controller.image.originId === ZERO_UUID) {
      const refusal = refusalIn(
        await controller.createNodeList({ originId: randomUuid(this.#options.io), founders: this.#founders() }, deadline),
      );
      if (refusal !== null) return refusal;
    }
    const [known, entry] = [controller.image.nodes.get(this.#options.self.nodeId), this.#entry];
    if (known === undefined) return (this.removed(), null);
    const isCurrent = isSameAddress(known.address, entry.address) && known.directoryId === entry.directoryId &&
      known.isBroker === entry.isBroker && known.mayVote === entry.mayVote;
    return isCurrent ? null : refusalIn(await controller.updateNode(entry, deadline));
  }

  /** Returns the first entries of the list. The other founders correct theirs. */
  #founders(): readonly NodeImage[] {
    const own = this.#entry;
    const others = this.nodes.nodes.filter(({ id }) => id !== own.id);
    return [own, ...others.map((node) => ({ ...own, ...node, directoryId: ZERO_UUID }))];
  }

  // ── first contacts ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Asks the addresses in the settings for their lists, in case all nodes have moved since this one last ran. */
  #lookUpLater(): void {
    const { io, self, security, directoryId, clusterId, onRefused } = this.#options;
    this.#timer = io.timers.after(LOOKUP_MS, async () => {
      const { originId } = this.nodes.announcement;
      const request = {
        ...joinRequest(self.cluster, directoryId),
        nodeId: self.nodeId,
        clusterId: clusterId(),
        originId,
        isLookup: true,
        versionLevelMax: 0,
      };
      // The founders of a cluster without a list have all addresses.
      for (const contact of originId === ZERO_UUID && self.cluster.isFounder ? [] : self.cluster.contacts) {
        const response = await requestJoin(io, security, contact, request, io.deadlines.in("look up nodes", LOOKUP_MS));
        if (this.#phase !== "catching up") return;
        if (response.problem === null) {
          // Such a list adds nothing to the settings. It would keep an empty node from founding a cluster after the last disk is lost.
          const hasOnlyFounders = response.nodes.every(({ id, hasMoved }) => self.founders.includes(nodeId(id)) && !hasMoved);
          if (this.nodes.list === null && hasOnlyFounders) continue;
          this.nodes.replace(listIn(response));
          this.nodes.heard(nodeId(response.responderId), response);
        } else if (response.isFinal && !self.cluster.isFounder && !this.hasController) {
          return onRefused(
            new SettingsRefused(`Cannot join the cluster at "${formatAddress(contact.host, contact.port)}": ${response.problem}`),
          );
        }
      }
      this.#lookUpLater();
    });
  }

  /** Answers a node that has authenticated. @param remoteHost the host from which it has connected. */
  async answer(request: JoinRequest, remoteHost: string): Promise<JoinResponse | JoinProblem> {
    const { io, self } = this.#options;
    const controller = this.#controller;
    if (controller === null || this.nodes.list === null) return { problem: "it is starting", isFinal: false };
    if (!request.isLookup && request.nodeId === self.nodeId) {
      return { problem: `it is node ${self.nodeId} itself. Start this node with another id, or without one`, isFinal: true };
    }
    const problem = this.#problemWith(request, remoteHost, controller.image);
    if (problem !== null) return { problem, isFinal: true };
    let id = request.nodeId;
    if (!request.isLookup) {
      const { host, port, isBroker, mayVote, directoryId } = request;
      const node = { id: id < 0 ? null : nodeId(id), address: { host, port }, isBroker, mayVote, directoryId, hasMoved: true };
      if (controller.image.nodes.values().some((known) => known.directoryId === directoryId)) io.coveragePoint("join.repeated");
      try {
        const deadline = io.deadlines.in("add a node", JOIN_MS / 2);
        if (await this.#isTaken(id, deadline)) {
          return { problem: `node ${id} is running. Start this node with another id, or without one`, isFinal: true };
        }
        const row = await controller.joinNode(node, deadline);
        if (!row.ok) return { problem: row.message, isFinal: row.error === "INVALID_REGISTRATION" };
        id = row.value;
      } catch (error) {
        if (!(error instanceof NotController || error instanceof DeadlineExceeded || error instanceof Overloaded)) throw error;
        return { problem: `the cluster has no controller. A majority of its voters must run (${error.message})`, isFinal: false };
      }
    }
    const nodes = this.nodes.list.nodes.map(({ id, address, hasMoved }) => ({
      id,
      ...address,
      hasMoved: hasMoved === true,
      hasReported: hasMoved !== null,
    }));
    const cluster = { clusterId: this.#options.clusterId(), founders: self.founders, nodes };
    return { ...this.nodes.announcement, ...cluster, problem: null, isFinal: true, nodeId: id, responderId: self.nodeId };
  }

  /** Returns whether a node with this id runs. A new node with its id would replace it at its next restart, without its records. */
  async #isTaken(id: number, deadline: Deadline): Promise<boolean> {
    const hasAnswered = async (): Promise<boolean> => {
      const { leader, voters, observers } = await this.#controller!.leaderQuorum(deadline);
      const timeOf = (node: number | null) => [...voters, ...observers].find((one) => one.id === node)?.lastFetchMs ?? -1;
      return timeOf(id) !== -1 && timeOf(leader) - timeOf(id) < RUNNING_MS;
    };
    if (id < 0 || !await hasAnswered()) return false;
    // The answer may have come from the previous process of the same machine.
    await sleep(this.#options.io.timers, RUNNING_MS);
    return await hasAnswered();
  }

  #problemWith(
    { clusterId, originId, host, port, versionLevelMax, isLookup }: JoinRequest,
    remoteHost: string,
    image: MetadataImage,
  ): string | null {
    const own = this.#options.clusterId();
    const advice = isLookup
      ? "Start this node with an empty data directory, or correct the address"
      : 'Correct the address or "cluster.id"';
    if (clusterId !== null && own !== null && clusterId !== own) {
      return `it is cluster "${own}", and this node belongs to "${clusterId}". ${advice}`;
    }
    if (originId !== ZERO_UUID && originId !== this.nodes.announcement.originId) {
      return `it is another cluster with the same id as that of this node. ${advice}`;
    }
    if (isLookup) return null;
    if (versionLevelMax < versionLevel(image)) {
      return `it has version level ${versionLevel(image)}, and this node supports levels up to ${versionLevelMax}. Upgrade this node`;
    }
    if (isLoopback(remoteHost)) return null;
    const local = [{ host, port }, ...this.nodes.list!.nodes.map(({ address }) => address)].find((address) => isLoopback(address.host));
    if (local === undefined) return null;
    return `a node has the address "${formatAddress(local.host, local.port)}", which other machines cannot reach. ` +
      'Start that node with "--peer-advertise HOST:PORT"';
  }
}

const listed = ({ id, address, directoryId, hasMoved }: NodeImage): ListedNode => ({
  id,
  address,
  hasMoved: directoryId === ZERO_UUID ? null : hasMoved,
});
