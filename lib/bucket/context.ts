/** What all parts of the bucket on one node share. */
import type { Services } from "../broker/mod.ts";
import { type NodeId, nodeId } from "../protocol/mod.ts";
import { refused, type Result } from "../state/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { StepFailed } from "./errors.ts";
import type { Operations, ReplyOf, RequestOf } from "./messages.ts";
import type { Store } from "./objects/store.ts";
import type { UndoTime } from "./undo_time.ts";

export const log = logOf("bucket");

/** Number of packs that a node uploads or downloads at the same time. */
export const PACKS_IN_MEMORY = 3;

/** Internal sizes that are not settings. */
export interface BucketLimits {
  /** Size at which a pack is full. */
  readonly packBytes: number;
  readonly smallChunkBytes: number;
  /** Takes the place of `smallChunkBytes` in tiered topics. */
  readonly tieredChunkBytes: number;
  readonly mergeCount: number;
  /** Size of the parts in which readers download a chunk. */
  readonly blockBytes: number;
  /** Memory for these parts and their indexes. */
  readonly cacheBytes: number;
  /** Number of manifests between two snapshots. */
  readonly deltasMax: number;
  /** Longest time between two listings of a small bucket. Only they show that it was emptied. */
  readonly sweepMs: number;
  /** Number of packs that a sweep lists after one round. It continues after the next. */
  readonly sweptPacksMax: number;
}

export interface Context {
  readonly services: Services;
  readonly store: Store;
  readonly limits: BucketLimits;
  readonly undoTime: UndoTime;
  readonly isClosed: boolean;
  /** Monotonic time before which no records expire in the tiered partitions that this node leads. */
  readonly retentionBeginsAt: number;
  /** Executes an operation on a node, which may be this one. */
  call<Name extends keyof Operations>(node: NodeId, name: Name, request: RequestOf<Name>, budgetMs: number): Promise<Result<ReplyOf<Name>>>;
}

/** Executes an operation on the controller. */
export function atController<Name extends keyof Operations>(
  context: Context,
  name: Name,
  request: RequestOf<Name>,
  budgetMs: number,
): Promise<Result<ReplyOf<Name>>> {
  const { leader } = context.services.controller.quorum();
  if (leader !== null) return context.call(leader, name, request, budgetMs);
  return Promise.resolve(refused("NOT_CONTROLLER", "The cluster has no controller: check that a majority of the nodes runs"));
}

/** Time for a change of the metadata, or for a request to another node that does not use the bucket. */
export const STEP_MS = 10_000;
/** Time that the requests to the bucket which have begun may take after the budget of an operation. */
export const FINISH_MS = 300_000;

export const isController = ({ services, isClosed }: Context): boolean =>
  !isClosed && services.controller.quorum().leader === services.nodeId;

export const undoMs = ({ undoTime }: Context): number => undoTime.ms;

/** Returns the brokers that may lead partitions. */
export const activeBrokers = ({ services }: Context): readonly NodeId[] =>
  [...services.controller.image.brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => nodeId(id));

/** @throws {StepFailed} */
export function valueOf<T>(row: Result<T>): T {
  if (!row.ok) throw new StepFailed(row.message);
  return row.value;
}
