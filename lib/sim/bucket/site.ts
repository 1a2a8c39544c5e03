/** One cluster with its clients. Each site has a network of its own, so that sites share only the bucket. */
import type { Bucket } from "../../bucket/mod.ts";
import type { RunningNode } from "../../node/mod.ts";
import type { Partition } from "../../replication/mod.ts";
import { isTiered, type MetadataImage, type TopicImage } from "../../state/mod.ts";
import { networkOptionsOf } from "../broker/knobs.ts";
import { clientName, nodeName, PORT } from "../broker/names.ts";
import { Nodes } from "../broker/nodes.ts";
import { addressOf, isOfNetwork } from "../broker/run.ts";
import { ClusterChecks } from "../cluster/checks.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import { Machine } from "../machine.ts";
import { Network } from "../net/network.ts";
import { type DiskFault, type Fault, FORGETFUL_DISKS, isReplacement, type Plan, type ProcessFault, type WorkloadPlan } from "../plan.ts";
import type { WorkloadContext } from "../workloads/types.ts";
import type { World } from "../world.ts";
import { factsOf, factsOfTopic, keyOf } from "./content.ts";
import { Ledger, raise } from "./ledger.ts";

/** Interval at which the site notes the claims and log starts of its nodes. */
const SAMPLE_MS = 50;

export type Shared = Pick<WorkloadContext, "world" | "count" | "nextRecordId">;

/** Faults of the cluster suite that do not happen here. A drifting clock makes the age of the copy wrong. The other one concerns clients. */
const LEFT_OUT: ReadonlySet<Fault["kind"]> = new Set(["drift", "clientPause"]);
export const DISK_LOSSES = ["newDisk", "damage", ...FORGETFUL_DISKS] as const;
const NEED_OTHERS: ReadonlySet<Fault["kind"]> = new Set([...DISK_LOSSES, "wrongClock"]);

export const isForgetful = (fault: Fault): boolean => isReplacement(fault) && fault.kind !== "newDisk";

export function appliesTo(fault: Fault, nodes: number): boolean {
  if (LEFT_OUT.has(fault.kind)) return false;
  return nodes > 1 || "node" in fault && fault.node === 1 && !NEED_OTHERS.has(fault.kind);
}

const idsOf = (topics: readonly TopicImage[]) => new Set(topics.map(({ topicId }) => topicId));

export interface SiteOptions {
  /** The files with which the nodes start. */
  readonly disks?: readonly ReadonlyMap<string, Uint8Array>[];
}

export class Site {
  readonly plan: Plan;
  readonly nodes: Nodes;
  readonly ledger = new Ledger();
  readonly checks: ClusterChecks;
  /** The claim when the first fault began that may take records from the fragile topic. */
  claimAtLoss: number | null = null;
  /** The topics in the newest metadata, even while no node runs. */
  topics: readonly TopicImage[] = [];
  isRescued = false;
  /** The ids of the deleted topics that the rescue has brought back. The bucket lacks their records. */
  revived: ReadonlySet<string> = new Set();
  readonly #shared: Shared;
  readonly #world: World;
  readonly #network: Network;
  readonly #controllerClaims = new Map<RunningNode, number>();
  readonly #partitions = new Set<Partition>();
  #tieredKeys: ReadonlySet<string> = new Set();
  #clients: Machine[] = [];
  #clientCount = 0;
  #claim = 0;
  #metadataIndex = -1;
  /** Faults of an earlier round have no effect. */
  #round = 0;

  constructor(shared: Shared, plan: Plan, { disks = [] }: SiteOptions) {
    this.#shared = shared;
    this.plan = plan;
    const world = this.#world = shared.world;
    this.#network = new Network(world, networkOptionsOf(plan.knobs));
    this.checks = new ClusterChecks(world);
    this.nodes = new Nodes(world, this.#network, plan, { hasAdminApi: false, onStarted: (node) => this.#watch(node) });
    this.nodes.restoreDisks(disks);
    this.nodes.start();
    this.#sampleRegularly();
  }

  /** The latest time up to which a node has reported the bucket as complete. */
  get claim(): number {
    this.sample();
    return this.#claim;
  }
  /** The newest metadata of a running node. */
  get image(): MetadataImage {
    return this.nodes.running.map(({ controller }) => controller.image).reduce((a, b) => b.index > a.index ? b : a);
  }
  get buckets(): readonly Bucket[] {
    return this.nodes.running.map(({ bucket }) => bucket!);
  }

  /** Returns the id of a topic if all running nodes agree on it. */
  idOf(topic: string): string | undefined {
    const ids = new Set(this.nodes.running.map(({ controller }) => controller.image.topics.get(topic)?.topicId));
    return ids.size === 1 ? [...ids][0] : undefined;
  }

  highestStart(key: string): number {
    this.sample();
    return this.ledger.highestStarts.get(key) ?? 0;
  }

  /** Schedules faults, whose times count from now. */
  inject(faults: readonly Fault[]): void {
    const round = this.#round;
    const isOver = () => round !== this.#round;
    for (const fault of faults) this.#world.after(fault.at, `fault.${fault.kind}`, null, () => isOver() || this.#apply(fault, isOver));
  }

  heal(): void {
    this.#round++;
    this.#network.heal();
    this.nodes.heal();
  }

  stopClients(): void {
    for (const machine of this.#clients.splice(0)) machine.end("process");
  }

  /** Takes the power from all machines for ever. */
  destroy(): void {
    this.sample();
    this.#round++;
    this.stopClients();
    this.nodes.destroy();
  }

  /** @param known the topics in the metadata of the survivor. The rescue gives up later changes, such as the beginning of tiering. */
  rescue(survivor: number, known: readonly TopicImage[]): Promise<void> {
    this.sample();
    this.#round++;
    this.isRescued = true;
    this.revived = idsOf(known).difference(idsOf(this.topics));
    this.#noteTopics(known);
    this.#partitions.clear();
    this.ledger.highestLocalStarts.clear();
    for (const [key, start] of this.ledger.highestStarts) this.ledger.allowStart(key, start);
    return this.nodes.rescue(survivor);
  }

  contextFor(plan: WorkloadPlan): WorkloadContext {
    return {
      ...this.#shared,
      plan,
      machine: () => {
        const name = clientName(++this.#clientCount);
        this.#clients.push(new Machine(this.#world, name, new PageCacheDisk(this.#world, name), this.#network));
        return this.#clients.at(-1)!;
      },
      bootstrap: Array.from({ length: this.plan.nodes }, (_, at) => `${nodeName(at + 1)}:${PORT}`),
      http: (machine, request) => this.#network.http({ owner: machine.process!, host: machine.name }, addressOf(request), request),
      // The ledger replaces the history.
      record() {},
      onRunEnd() {},
      isDurable: () => true,
    };
  }

  #apply(fault: Fault, isOver: () => boolean): void {
    if (isOfNetwork(fault)) this.#network.apply(fault);
    else if (fault.kind === "damage") this.nodes.damage(fault);
    else if (isReplacement(fault)) {
      this.claimAtLoss ??= this.claim;
      this.nodes.replaceDisk(fault, [], isForgetful(fault) ? this.plan.horizonMs : Infinity);
    } else this.nodes.apply(fault as ProcessFault | DiskFault, isOver);
  }

  #watch(node: RunningNode): void {
    const note = (image: MetadataImage): void => {
      for (const partition of node.services.partitions.all()) this.#partitions.add(partition);
      if (image.index <= this.#metadataIndex) return;
      this.#metadataIndex = image.index;
      this.#noteTopics([...image.topics.values()]);
      // The bucket has a tiered topic as soon as its undo begins.
      const filling = this.topics.filter(({ restore, configs }) => restore?.source && configs.has("remote.storage.enable"));
      for (const [subject, value] of filling.flatMap(factsOfTopic)) this.ledger.allow(subject, value, this.#world.now);
      this.ledger.noteMetadata(factsOf(image), this.#world.now);
    };
    note(node.controller.image);
    node.controller.onApplied((_, image) => note(image));
  }

  #noteTopics(topics: readonly TopicImage[]): void {
    const { ledger } = this;
    this.topics = topics;
    const tiered = this.#tieredKeys = new Set<string>();
    for (const { topicId, tiers = [] } of topics) {
      for (const [partition, tier] of tiers) {
        raise(ledger.highestStarts, keyOf({ topicId, partition }), tier.startOffset);
        if (isTiered(tier)) tiered.add(keyOf({ topicId, partition }));
      }
    }
    for (const record of ledger.tiered) if (!tiered.has(record.place!.key)) ledger.tiered.delete(record);
  }

  #sampleRegularly(): void {
    this.#world.after(SAMPLE_MS, "site.sample", null, () => {
      this.sample();
      if (this.nodes.machines.length > 0) this.#sampleRegularly();
    });
  }

  /** Notes the claims and the log starts of the nodes. */
  sample(): void {
    for (const node of this.nodes.running) {
      for (const partition of node.services.partitions.all()) this.#partitions.add(partition);
      // Only the progress of a controller counts. Other nodes count from their start, or from the arrival of a report that may be late.
      const { state, ageMs } = node.bucket!.health;
      const [claim, before] = [this.#world.now - ageMs, this.#controllerClaims.get(node) ?? Infinity];
      const counts = state === "copying" && node.controller.quorum().leader === node.services.nodeId;
      this.#controllerClaims.set(node, counts ? claim : Infinity);
      if (counts && claim > before + 1) this.#claim = Math.max(this.#claim, claim);
    }
    // The partitions of processes that have ended still show their last state.
    for (const one of this.#partitions) {
      // The log of a restored topic skips the tiered records before it learns its start.
      if (one.settings.isFilling) continue;
      // A follower may copy the local start of its leader before it learns of the tiering. It sends earlier fetches to the leader.
      const isOutdated = !one.isLeader && one.uploadedEnd < 0 && this.#tieredKeys.has(keyOf(one));
      if (!isOutdated) raise(this.ledger.highestStarts, keyOf(one), one.logStartOffset);
      raise(this.ledger.highestLocalStarts, keyOf(one), one.localStartOffset);
    }
  }
}
