/** Writes the changes of a consumer group to the log, and delays replies until those changes are durable. */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { AppendCallback, StepContext } from "../state.ts";
import type { GroupRecord, Reply, RequestId } from "../types.ts";
import { type Changes, inLoadOrder, tombstoneOf } from "./changes.ts";
import type { ConsumerGroup } from "./group.ts";

/** Writes all changes of the group, if there are any. */
export function save(context: StepContext, group: ConsumerGroup): void {
  const changes = group.changes.take();
  if (changes.length === 0) return;
  appendFor(context, group, group.records(changes), () => {
    for (const { kind, id } of changes) group.changes.add(kind, id);
  });
}

/** Deletes all dirty records from the log. If the append fails, they become dirty again. */
export function appendTombstones(context: StepContext, groupId: string, changes: Changes): void {
  const taken = changes.take();
  if (taken.length === 0) return;
  context.append(inLoadOrder(taken.map((change) => tombstoneOf(groupId, change))), (_later, error) => {
    if (error !== null) { for (const { kind, id } of taken) changes.add(kind, id); }
  });
}

/**
 * Appends records and remembers this append as the group's latest, so that `saveAndReply` can wait for it.
 * @param failed called if the append fails.
 */
export function appendFor(context: StepContext, group: ConsumerGroup, records: readonly GroupRecord[], failed: () => void): void {
  const callbacks: AppendCallback[] = [];
  const { lastAppends } = context.state;
  lastAppends.set(group, callbacks);
  context.append(records, (later, error) => {
    if (lastAppends.get(group) === callbacks) lastAppends.delete(group);
    if (error !== null) failed();
    for (const callback of callbacks) callback(later, error);
  });
}

/** Writes the group's changes, and sends `reply` once they and all earlier changes of the group are durable. */
export function saveAndReply<R extends Reply>(
  context: StepContext,
  group: ConsumerGroup,
  requestId: RequestId,
  reply: R,
  refused: (error: KafkaErrorName) => R,
): void {
  save(context, group);
  const callbacks = context.state.lastAppends.get(group);
  if (callbacks === undefined) context.reply(requestId, reply);
  else callbacks.push((later, error) => later.reply(requestId, error === null ? reply : refused(error)));
}
