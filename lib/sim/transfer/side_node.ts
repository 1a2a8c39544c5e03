/** A single node beside the simulated cluster. Unlike the cluster, it can return to an old copy of its disk without noticing. */
import { settingsOf, tuningOf } from "../broker/knobs.ts";
import { PORT } from "../broker/names.ts";
import { SupervisedNode } from "../broker/supervised_node.ts";
import type { PageCacheDisk } from "../disk/disk.ts";
import type { Knobs } from "../workloads/knobs.ts";
import type { WorkloadContext } from "../workloads/types.ts";

/** Returns settings under which segments are soon compacted or deleted. Only the source keeps old records by default. */
export const cleanupKnobs = (workload: Knobs, isSource: boolean): Knobs => ({
  "log.segmentBytes": workload["segmentBytes"]!,
  "log.retention.check.interval.ms": workload["cleanupMs"]!,
  "log.cleaner.min.cleanable.ratio": 0.01,
  ...isSource && { "log.retention.ms": -1, "log.cleaner.delete.retention.ms": workload["tombstoneMs"]! },
});

export class SideNode {
  readonly address: string;
  readonly #node: SupervisedNode;
  readonly #disk: PageCacheDisk;
  #oldFiles: ReadonlyMap<string, Uint8Array> | null = null;

  constructor(context: WorkloadContext, isSource: boolean) {
    const machine = context.machine("side");
    const knobs = {
      ...cleanupKnobs(context.plan.knobs, isSource),
      "offsets.topic.num.partitions": 1,
      "transaction.state.log.num.partitions": 1,
    };
    this.address = `${machine.name}:${PORT}`;
    const settings = new Map(settingsOf(knobs, 1, 1, false)).set("listeners", `PLAINTEXT://${this.address}`);
    this.#disk = machine.disk as PageCacheDisk;
    this.#node = new SupervisedNode(context.world, machine, () => settings, () => tuningOf(knobs), () => {});
    this.#node.start();
  }

  crash(kind: "kill" | "powerLoss", forMs: number): void {
    this.#node.apply({ kind, at: 0, node: 1, forMs });
  }

  /** Copies the disk if there is no copy. Otherwise restarts the node with the copy, and returns true. */
  saveOrRewind(forMs: number): boolean {
    if (!this.#node.isServing) return false;
    const files = this.#oldFiles;
    this.#oldFiles = files === null ? this.#disk.copyFiles() : null;
    if (files === null) return false;
    this.crash("powerLoss", forMs);
    this.#disk.restoreFiles(files);
    return true;
  }

  remove(): void {
    this.#node.membership = "removed";
    this.crash("kill", 0);
  }
}
