/**
 * Stores the positions of share groups for the leaders of the partitions, and changes them for administrators. A leader opens a position
 * before it delivers records. That, a reset and a deletion all fence the previous writer.
 */
import { ZERO_UUID } from "../../../protocol/mod.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import type { StepContext } from "../state.ts";
import { ShareGroup } from "./group.ts";
import { appendShare, shareGroupOf, type ShareRefusal, withoutTopics, withTopics } from "./lifecycle.ts";
import type { ShareGroupRecord, SharePositionsCommand, SharePositionsReply, StoredPosition } from "./types.ts";

const FENCED: ShareRefusal = { error: "FENCED_STATE_EPOCH", message: "The position was reset or deleted, or another leader has opened it" };

export function changePositions(context: StepContext, command: SharePositionsCommand): void {
  const { requestId, change } = command;
  const group = shareGroupOf(context, command.groupId, change === "initialize" || change === "reset");
  if (!(group instanceof ShareGroup)) return context.reply(requestId, change === "write" ? FENCED : group);
  const records = recordsOf(group, command);
  if (!Array.isArray(records)) return context.reply(requestId, records);
  const opened = change === "open" ? { window: group.position(command.topicId, command.partition)!.window } : {};
  appendShare(context, group, records, (later, error) => {
    later.reply(requestId, { error: error ?? "NONE", message: null, ...opened } satisfies SharePositionsReply);
  });
}

function recordsOf(group: ShareGroup, command: SharePositionsCommand): ShareGroupRecord[] | ShareRefusal {
  const { groupId } = group;
  const record = (
    { topicId, partition }: { readonly topicId: Uuid; readonly partition: number },
    value: StoredPosition,
  ): ShareGroupRecord => (
    { kind: "sharePosition", groupId, topicId, partition, value }
  );
  if ((command.change === "reset" || command.change === "delete") && group.state !== "Empty") {
    return { error: "NON_EMPTY_GROUP", message: `Group ${groupId} has members: stop them first` };
  }
  switch (command.change) {
    case "initialize":
    case "reset": {
      const changed = command.positions.filter(({ topicId, partition }) =>
        command.change === "reset" || group.position(topicId, partition) === null
      );
      return [
        ...withTopics(group, command.topics),
        ...changed.map((one) => ({
          ...record(one, { writer: ZERO_UUID, sequence: 0, window: one.window }),
          fences: group.position(one.topicId, one.partition)?.writer,
        })),
      ];
    }
    case "delete": {
      const deleted = new Set(command.topicIds);
      return withoutTopics(group, (topicId) => deleted.has(topicId));
    }
    case "open": {
      const position = group.position(command.topicId, command.partition);
      return position === null ? FENCED : [record(command, { writer: command.writer, sequence: 0, window: position.window })];
    }
    case "write": {
      const { writer, sequence, window } = command;
      const position = group.position(command.topicId, command.partition);
      // A lower sequence belongs to a write that its sender has given up and repeated.
      if (position?.writer !== writer || position.sequence >= sequence) return FENCED;
      return window === null ? [] : [record(command, { writer, sequence, window })];
    }
  }
}
