/** Commits that overlap with a rebalance or with each other. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Assignment } from "../../../../lib/client/consumer/assignment.ts";
import { CommitScheduler } from "../../../../lib/client/consumer/group/commit_scheduler.ts";
import type { GroupMember } from "../../../../lib/client/consumer/group/group_member.ts";
import { OffsetCommits } from "../../../../lib/client/consumer/group/offset_commits.ts";
import { consumerSettings } from "../../../../lib/client/consumer/settings.ts";
import { clientSettings } from "../../../../lib/client/options.ts";
import { errorCode, type KafkaErrorName, type OffsetCommitRequest } from "../../../../lib/protocol/mod.ts";
import { useSteadyClock } from "../../../support/steady_clock.ts";
import { io, soon } from "../../../support/client/setup.ts";
import { FakeCluster } from "./fake_cluster.ts";

// A stall of the machine must not end a poll, a retry or a deadline of the test.
let clock: Disposable;
beforeAll(() => void (clock = useSteadyClock()));
afterAll(() => clock[Symbol.dispose]());

const T0 = { topic: "t", partition: 0 };

function setup(onReply: (commit: number) => KafkaErrorName) {
  const cluster = new FakeCluster(1);
  let commits = 0;
  cluster.on["OffsetCommit"] = () => ({
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, errorCode: errorCode(onReply(commits++)) }] }],
  });
  const options = { bootstrapServers: "fake:1", groupId: "g" };
  const settings = consumerSettings(options, clientSettings(options));
  const assignment = new Assignment({ settings, commitBefore: () => Promise.resolve() });
  assignment.add([T0]);
  const group = { generation: 1 };
  const member = {
    get committer() {
      return { memberId: "m", generation: group.generation, groupInstanceId: null };
    },
    onCommitError: () => null,
  } as unknown as GroupMember;
  const scheduler = new CommitScheduler({
    ...{ io, settings, commits: new OffsetCommits(cluster, "g") },
    assignment: () => assignment,
    member: () => member,
  });
  const sent = () =>
    cluster.requestsOf<OffsetCommitRequest>("OffsetCommit").map(({ draft }) => [
      draft.generationIdOrMemberEpoch,
      draft.topics[0]!.partitions[0]!.committedOffset,
    ]);
  return { scheduler, assignment, group, sent };
}

test("a commit is retried in the next generation if the partition is still assigned", async () => {
  const { scheduler, assignment, group, sent } = setup((commit) => {
    group.generation = 2;
    return commit === 0 ? "NOT_COORDINATOR" : "NONE";
  });
  await scheduler.commit([{ ...T0, offset: 5 }], soon());
  expect(sent()).toEqual([[1, 5], [2, 5]]);
  expect(assignment.get(T0)!.committedOffset).toBe(5);
});

test("a commit is not retried if the partition was revoked meanwhile, even if it is assigned again", async () => {
  for (const comesBack of [false, true]) {
    const { scheduler, assignment, group, sent } = setup(() => {
      group.generation = 2;
      assignment.remove([T0]);
      if (comesBack) assignment.add([T0]);
      return "NOT_COORDINATOR";
    });
    await expect(scheduler.commit([{ ...T0, offset: 5 }], soon())).rejects.toMatchObject({ error: "REBALANCE_IN_PROGRESS" });
    expect(sent()).toEqual([[1, 5]]);
  }
});

test("automatic commits do not retry a deleted topic, explicit commits do", async () => {
  const { scheduler, assignment, sent } = setup((commit) => commit < 3 ? "UNKNOWN_TOPIC_OR_PARTITION" : "NONE");
  assignment.get(T0)!.moveTo(5, -1);
  await scheduler.commitBeforeRevoke(assignment.partitions.values());
  expect(sent()).toEqual([[1, 5]]);
  await scheduler.commit([{ ...T0, offset: 6 }], soon());
  expect(sent()).toEqual([[1, 5], [1, 6], [1, 6], [1, 6]]);
});

test("a retried commit does not overwrite a later one", async () => {
  const { scheduler, sent } = setup((commit) => commit === 0 ? "COORDINATOR_LOAD_IN_PROGRESS" : "NONE");
  await Promise.all([scheduler.commit([{ ...T0, offset: 5 }], soon()), scheduler.commit([{ ...T0, offset: 7 }], soon())]);
  expect(sent()).toEqual([[1, 5], [1, 5], [1, 7]]);
});

test("a commit that waits for an earlier one is not sent if the partition was revoked meanwhile", async () => {
  for (const comesBack of [false, true]) {
    const { scheduler, assignment, group, sent } = setup((commit) => {
      if (commit > 0) return "NONE";
      group.generation = 2;
      assignment.remove([T0]);
      if (comesBack) assignment.add([T0]);
      return "NONE";
    });
    const commits = await Promise.allSettled([5, 7].map((offset) => scheduler.commit([{ ...T0, offset }], soon())));
    expect(sent()).toEqual([[1, 5]]);
    expect(commits[1]).toMatchObject({ reason: { error: "REBALANCE_IN_PROGRESS" } });
  }
});

test("a member that was removed from its group does not commit the partitions that it has lost", async () => {
  const { scheduler, assignment, group, sent } = setup(() => "NONE");
  assignment.get(T0)!.moveTo(5, -1);
  group.generation = -1;
  await scheduler.commitBeforeRevoke(assignment.partitions.values());
  expect(sent()).toEqual([]);
  await expect(scheduler.commitAll(soon())).rejects.toMatchObject({ error: "UNKNOWN_MEMBER_ID", retriable: false });
});
