/** The responses of the HTTP API that the overview shows. */

export interface Cluster {
  readonly nodeId: number;
  readonly controllerId: number | null;
  readonly topicCount: number;
  readonly partitionCount: number;
  readonly brokers: readonly Broker[];
}

export interface Broker {
  readonly id: number;
  readonly fenced: boolean;
  readonly leaderCount: number;
  readonly inSyncCount: number;
  readonly replicaCount: number;
  readonly listeners: readonly { readonly host: string; readonly port: number }[];
}

export type SeriesName =
  | `${"bytes" | "records"}${"In" | "Out"}PerSecond`
  | `${"produce" | "fetch"}P${50 | 99}Ms`
  | "logBytes"
  | "freeBytes";

export type SeriesSet = Readonly<Record<SeriesName, readonly (number | null)[]>>;

export interface NodeHistory {
  readonly id: number;
  readonly version: string | null;
  readonly startedAtMs: number | null;
  readonly disk: { readonly totalBytes: number; readonly freeBytes: number; readonly logBytes: number } | null;
  readonly series: SeriesSet;
}

export interface History {
  readonly timesMs: readonly number[];
  readonly cluster: SeriesSet;
  readonly nodes: readonly NodeHistory[];
  readonly missingNodes: readonly number[];
}
