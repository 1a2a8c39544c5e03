/** Offsets that a producer commits in a transaction, and the group that they belong to. */
import { expect, test } from "bun:test";
import type { CommitReply, DeleteGroupsReply, EndTransactionReply } from "../../../../lib/state/groups/mod.ts";
import { ConsumerGroups, topicId } from "./consumer/consumer_groups.ts";

const producer = { producerId: 1, producerEpoch: 0 };

function commitInTransaction(groups: ConsumerGroups, id = topicId("t")): string {
  const partitions = [{ partition: 0, offset: 5, leaderEpoch: -1, metadata: null }];
  return groups.request<CommitReply>({
    kind: "commit",
    groupId: "g",
    memberId: "",
    instanceId: null,
    generation: -1,
    producer,
    knowsEpochErrors: true,
    retentionMs: -1,
    topics: [{ topic: "t", topicId: id, partitions }],
  }).error;
}

function endTransaction(groups: ConsumerGroups): string {
  const marker = { ...producer, isCommit: true, coordinatorEpoch: 0, isNewEpoch: false };
  return groups.request<EndTransactionReply>({ kind: "endTransaction", marker }).error;
}

test("a group exists as soon as a transaction commits its first offset", () => {
  const groups = new ConsumerGroups();
  expect(commitInTransaction(groups)).toBe("NONE");
  expect(groups.machine.list()).toMatchObject([{ groupId: "g", type: "classic", state: "Empty" }]);
  expect(groups.machine.committed("g", "t", 0)).toBeNull();
  endTransaction(groups);
  expect(groups.machine.committed("g", "t", 0)).toMatchObject({ offset: 5 });
});

test("a group that is deleted during its first transaction does not return with the end of the transaction", () => {
  const groups = new ConsumerGroups();
  commitInTransaction(groups);
  expect(groups.request<DeleteGroupsReply>({ kind: "deleteGroups", groupIds: ["g"] })).toEqual([{ groupId: "g", error: "NONE" }]);
  expect(endTransaction(groups)).toBe("NONE");
  expect([groups.machine.list(), groups.machine.committed("g", "t", 0)]).toEqual([[], null]);
});

test("the removal of obsolete offsets keeps a transaction's offset for a new topic with the same name", () => {
  const groups = new ConsumerGroups();
  // The log has refused the tombstone for the offset of the earlier topic.
  commitInTransaction(groups, topicId("earlier"));
  endTransaction(groups);
  commitInTransaction(groups);
  const { append } = groups.machine.step({ kind: "existingTopics", topics: new Map([["t", { topicId: topicId("t") }]]) }, groups.now);
  if (append !== null) groups.machine.appended(append.token, null, groups.now);
  endTransaction(groups);
  expect(groups.machine.committed("g", "t", 0)).toMatchObject({ offset: 5, topicId: topicId("t") });
});
