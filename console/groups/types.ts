/** The responses of the HTTP API about groups. */
import type * as Responses from "../../lib/admin/v1/responses.ts";

export type GroupLag = Responses.GroupLagPage["groups"][number];

export type Member = Responses.GroupDetail["members"][number];

export type Offset = Responses.GroupOffsets["offsets"][number];

export type Trouble = NonNullable<Offset["trouble"]>;

export type LagPoint = Responses.GroupHistory["points"][number];

/** A group with its offsets and its history. */
export interface Group extends Responses.GroupDetail {
  readonly offsets: readonly Offset[];
  readonly points: readonly LagPoint[];
}
