/** The response of `GET /v1/balance`. */

export interface NodeLoad {
  readonly id: number;
  readonly address: string | null;
  readonly rack: string | null;
  readonly isBroker: boolean;
  readonly mayVote: boolean;
  readonly isVoter: boolean;
  readonly isFenced: boolean;
  readonly isLeaving: boolean;
  readonly replicaCount: number;
  readonly leaderCount: number;
  readonly logBytes: number | null;
  readonly freeBytes: number | null;
}

export interface PlannedMove {
  readonly topic: string;
  readonly partition: number;
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly bytes: number;
  readonly reason: "leaving" | "gone" | "racks" | "replicas" | "bytes" | "leaders";
}

export interface Balance {
  readonly nodeId: number;
  readonly controllerId: number | null;
  readonly nodes: readonly NodeLoad[];
  readonly runningCount: number;
  readonly planned: readonly PlannedMove[];
  readonly isComplete: boolean;
  readonly isOutage: boolean;
  readonly waitsFor: string | null;
  readonly obstacles: readonly { readonly node: number; readonly message: string }[];
  readonly pinned: readonly string[];
}
