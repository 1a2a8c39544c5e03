/** The responses of the HTTP API about groups. */

export interface GroupLag {
  readonly groupId: string;
  readonly state: string;
  readonly type: "classic" | "consumer";
  readonly memberCount: number;
  readonly topics: readonly string[];
  readonly lag: number | null;
  readonly lagMs: number | null;
}

export interface Member {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null;
}

export interface Offset {
  readonly topic: string;
  readonly partition: number;
  readonly committedOffset: number | string;
  readonly committedAtMs: number;
  readonly startOffset: number | null;
  readonly lastStableOffset: number | null;
  readonly endOffset: number | null;
  readonly lag: number | null;
  readonly lagMs: number | null;
}

export interface LagPoint {
  readonly atMs: number;
  readonly stepMs: number;
  readonly lag: number | null;
  readonly lagMs: number | null;
  readonly producedPerSecond: number | null;
  readonly consumedPerSecond: number | null;
}

/** A group with its offsets and its history. */
export interface Group {
  readonly groupId: string;
  readonly state: string;
  readonly coordinator: number;
  readonly protocol: string;
  readonly members: readonly Member[];
  readonly offsets: readonly Offset[];
  readonly points: readonly LagPoint[];
}
