import { expect, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { defaultRaftSettings as settings, Raft } from "../../../lib/raft/mod.ts";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];

/** Returns whether node 1, which has one entry and has seen a longer log on node 2, supports node 3 at the given time. */
function supports(lastIndex: number, now: number): boolean {
  const entries = [{ index: 1, term: 1, kind: "noop" as const, data: new Uint8Array(0) }];
  const recovered = { hardState: { term: 1, votedFor: null, commit: 0 }, entries, snapshot: null };
  const raft = new Raft({ id: ONE, voters: [ONE, TWO, THREE], recovered, settings, random: () => 0.5 });
  const preVote = { kind: "preVote" as const, to: ONE, term: 2, lastTerm: 1 };
  raft.step({ kind: "message", message: { ...preVote, from: TWO, lastIndex: 2 }, now: 0 });
  const { send } = raft.step({ kind: "message", message: { ...preVote, from: THREE, lastIndex }, now });
  return send.some((message) => message.kind === "preVoteReply" && message.granted);
}

test("a restarted node supports only candidates with the longest log that it has seen, for one election timeout", () => {
  expect(supports(2, settings.voteRefusalMs)).toBe(true);
  expect(supports(1, settings.voteRefusalMs)).toBe(false);
  expect(supports(1, settings.electionMaxMs)).toBe(true);
});
