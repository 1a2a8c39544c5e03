/** Keeps the records that this node has set aside in step with the metadata, and tells the cluster of an old copy (decision 95). */
import type { NodeController } from "../../controller/mod.ts";
import { type Io, stopIfBroken } from "../../io/mod.ts";
import { type NodeId, nodeId } from "../../protocol/mod.ts";
import { VERSION_LEVELS, versionLevel } from "../../state/mod.ts";
import type { NodeStorage } from "../../storage/mod.ts";
import { logOf } from "../../telemetry/mod.ts";

const REPORT_MS = 30_000;

export class SetAsideKeeper {
  readonly #io: Io;
  readonly #setAside: NodeStorage["setAside"];
  readonly #nodeId: NodeId;
  readonly #storage: NodeStorage;
  #controller: NodeController | null = null;
  #isReporting = false;

  constructor(io: Io, storage: NodeStorage) {
    this.#io = io;
    this.#setAside = storage.setAside;
    this.#storage = storage;
    this.#nodeId = nodeId(storage.identity.nodeId);
  }

  /** Call this when the metadata is usable, and before the partitions are opened. */
  follow(controller: NodeController): void {
    this.#controller = controller;
    controller.onApplied(({ topicsDeleted }) => this.#applied(topicsDeleted.length > 0));
    this.#applied(true);
  }

  /** Call this when the cluster has continued with an old copy of this node's data directory. */
  noticeOldCopy(): void {
    this.#setAside.setSuspicion(true).catch(this.#failed("Cannot store that this node is an old copy"));
    this.#report();
  }

  #applied(mayHaveDeletions: boolean): void {
    const { oldCopyWitnesses, deletedTopics, index } = this.#controller!.image;
    this.#storage.metadataApplied(index);
    this.#setAside.setSuspectedByCluster(oldCopyWitnesses.size > 0);
    if (mayHaveDeletions) {
      this.#setAside.delete(({ topicId }) => deletedTopics.has(topicId))
        .catch(this.#failed("Cannot delete the set-aside records of a deleted topic. The next start tries again"));
    }
    this.#report();
  }

  /** Moves the suspicion of this node to the metadata. */
  #report(): void {
    const controller = this.#controller;
    if (controller === null || this.#isReporting || !this.#setAside.hasSuspicion) return;
    if (versionLevel(controller.image) < VERSION_LEVELS.faultModel) return;
    this.#isReporting = true;
    controller.setOldCopyWitnesses([this.#nodeId], true, this.#io.deadlines.in("report an old copy", REPORT_MS))
      .then(() => this.#setAside.setSuspicion(false))
      .catch(this.#failed("Cannot store an old copy in the metadata. The next change of the metadata tries again"))
      .then(() => this.#isReporting = false);
  }

  #failed(event: string): (error: unknown) => void {
    return (error) => {
      stopIfBroken(this.#io, error);
      if (this.#controller?.isClosed !== true) logOf("node")("warn", event, { cause: String(error) });
    };
  }
}
