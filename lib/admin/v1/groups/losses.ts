/** Describes the positions that a consumer group loses when its offsets are deleted or reset. */
import { type Call, NODE_CALLER, type PartitionName, type Services } from "../../../broker/mod.ts";
import type { QueueState } from "../../../queues/mod.ts";
import { counted, sumOf } from "../../../base/mod.ts";
import { committedOf, topicsText } from "../../../http/api/mod.ts";
import type { ResetStep } from "./reset.ts";

/** Returns null if the group has none of the offsets. Also counts offsets in topics that the caller may not describe. */
export async function lossOfOffsets(
  services: Services,
  groupId: string,
  isDeleted: (offset: PartitionName) => boolean,
  { caller, deadline }: Call,
): Promise<string | null> {
  const offsets = (await committedOf(services, groupId, { caller: NODE_CALLER, deadline })).filter(isDeleted);
  if (offsets.length === 0) return null;
  const topics = topicsText(services, caller, offsets.map(({ topic }) => topic));
  return `Group "${groupId}" loses its position in ${counted(offsets.length, "partition")} of ${topics}. ` +
    'Its consumers then start where "auto.offset.reset" says, and read records again or skip them.';
}

/** Returns null if the share group has no position. */
export function lossOfQueue(services: Services, { groupId, partitions }: QueueState, { caller }: Call): string | null {
  if (partitions.length === 0) return null;
  const topics = topicsText(services, caller, partitions.map(({ topic }) => topic));
  return `Queue "${groupId}" forgets which records of ${topics} are done, and which dead letters were sent back. ` +
    'Its workers then start where "share.auto.offset.reset" says, and repeat jobs or skip them.';
}

/** Returns null if the reset changes no offset that the group has committed. */
export function lossOfReset(services: Services, groupId: string, steps: readonly ResetStep[], { caller }: Call): string | null {
  const shifts = steps.flatMap(({ topic, before, after }) => before === null ? [] : [{ topic, by: after - Number(before) }])
    .filter(({ by }) => by !== 0);
  if (shifts.length === 0) return null;
  const skipped = sumOf(shifts, ({ by }) => Math.max(0, by));
  const repeated = sumOf(shifts, ({ by }) => Math.max(0, -by));
  const effects = [
    ...skipped > 0 ? [`skip ${counted(skipped, "record")} that they have not processed`] : [],
    ...repeated > 0 ? [`read ${counted(repeated, "record")} again`] : [],
  ];
  const topics = topicsText(services, caller, shifts.map(({ topic }) => topic));
  return `Group "${groupId}" loses its position in ${counted(shifts.length, "partition")} of ${topics}. ` +
    `Its consumers ${effects.join(", and ")}.`;
}
