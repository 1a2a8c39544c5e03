import { expect, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { defaultRaftSettings, type Message, Raft } from "../../../lib/raft/mod.ts";

const [leader, own, candidate] = [nodeId(1), nodeId(2), nodeId(3)];

/** Returns a follower that heard from its leader at 1000 ms, and then learnt about term 2 from a late reply to an old vote request. */
function follower(): Raft {
  const raft = new Raft({
    id: own,
    voters: [leader, own, candidate],
    recovered: { hardState: null, entries: [], snapshot: null },
    settings: defaultRaftSettings,
    random: () => 0.5,
  });
  raft.step({ kind: "tick", now: 0 });
  const append = { kind: "append", prevIndex: 0, prevTerm: 0, entries: [], commit: 0, sentAt: 1_000 } as const;
  raft.step({ kind: "message", message: { ...append, from: leader, to: own, term: 1 }, now: 1_000 });
  raft.step({ kind: "message", message: { kind: "preVoteReply", from: candidate, to: own, term: 2, granted: false }, now: 1_010 });
  return raft;
}

const vote: Message = { kind: "vote", from: candidate, to: own, term: 2, lastIndex: 0, lastTerm: 0 };

test("Raft does not vote while a leader may hold a lease, even if it already knows the new term", () => {
  const raft = follower();
  expect(raft.term).toBe(2);
  const early = raft.step({ kind: "message", message: vote, now: 1_000 + defaultRaftSettings.leaseMs });
  expect([...early.send, ...early.sendOncePersisted]).toEqual([]);
  const later = raft.step({ kind: "message", message: vote, now: 1_000 + defaultRaftSettings.voteRefusalMs });
  expect(later.sendOncePersisted).toEqual([{ kind: "voteReply", from: own, to: candidate, term: 2, granted: true }]);
});

test("a restarted leader does not mistake a send time of its earlier process for a recent reply", () => {
  // The clock of the earlier process was an hour ahead. The follower reads its heartbeat when it already knows term 2.
  const heartbeat = { kind: "append", prevIndex: 0, prevTerm: 0, entries: [], commit: 0, sentAt: 3_600_000 } as const;
  const rejection = follower().step({ kind: "message", message: { ...heartbeat, from: leader, to: own, term: 1 }, now: 1_020 });

  const restarted = new Raft({
    id: leader,
    voters: [leader, own, candidate],
    recovered: { hardState: { term: 1, votedFor: leader, commit: 0 }, entries: [], snapshot: null },
    settings: defaultRaftSettings,
    random: () => 0.5,
  });
  const now = 2_000;
  for (const at of [0, now]) restarted.step({ kind: "tick", now: at });
  for (const kind of ["preVoteReply", "voteReply"] as const) {
    restarted.step({ kind: "message", message: { kind, from: candidate, to: leader, term: 2, granted: true }, now });
  }
  expect(rejection.sendOncePersisted).toMatchObject([{ kind: "appendReply", term: 2 }]);
  restarted.step({ kind: "message", message: rejection.sendOncePersisted[0]!, now });
  expect(restarted.role).toBe("leader");
  restarted.step({ kind: "tick", now: now + defaultRaftSettings.electionMinMs });
  expect(restarted.role).toBe("follower");
});

test("a leader that resigns before any follower has replied hands over to a node that has voted for it", () => {
  const raft = new Raft({
    id: own,
    voters: [leader, own, candidate],
    recovered: { hardState: { term: 1, votedFor: leader, commit: 0 }, entries: [], snapshot: null },
    settings: defaultRaftSettings,
    random: () => 0.5,
  });
  const now = 2_000;
  for (const at of [0, now]) raft.step({ kind: "tick", now: at });
  for (const kind of ["preVoteReply", "voteReply"] as const) {
    raft.step({ kind: "message", message: { kind, from: candidate, to: own, term: 2, granted: true }, now });
  }
  expect(raft.step({ kind: "resign", now }).send).toEqual([{ kind: "timeoutNow", from: own, to: candidate, term: 2 }]);
});
