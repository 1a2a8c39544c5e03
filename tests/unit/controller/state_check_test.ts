import { expect, test } from "bun:test";
import { StateCheck } from "../../../lib/controller/quorum/state_check.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";

type Report = readonly [node: number, index: number, checksum: number];

/** Replays a check at entry 5 and reports of three nodes. Returns the nodes that differ. */
function compare(...reports: readonly Report[]): readonly number[] {
  return replay(true, reports);
}

function replay(
  isStarted: boolean,
  reports: readonly Report[],
  { own = 1, voters = [1, 2, 3], sent = [] as number[] } = {},
): readonly number[] {
  const different: number[] = [];
  const check = new StateCheck({
    io: createMemoryIo({ onFatal: () => {} }),
    isStarted: () => isStarted,
    checksum: () => 1,
    id: nodeId(own),
    votersAt: () => voters.map(nodeId),
    request: () => {},
    report: (_, checksum) => void sent.push(checksum),
    differs: (node) => void different.push(node),
  });
  check.replayed({ type: "stateCheckRequested" }, 5);
  for (const [id, index, checksum] of reports) check.replayed({ type: "stateReported", id: nodeId(id), index, checksum }, 9);
  check.close();
  return different;
}

test("StateCheck names a node that differs from the majority once, whatever the order of the reports", () => {
  expect(compare([1, 5, 1], [2, 5, 1], [3, 5, 1])).toEqual([]);
  expect(compare([1, 5, 1], [2, 5, 2], [3, 5, 1])).toEqual([2]);
  expect(compare([2, 5, 2], [1, 5, 1], [3, 5, 1], [3, 5, 1])).toEqual([2]);
  expect(compare([3, 5, 1], [1, 5, 1], [2, 5, 2])).toEqual([2]);
});

test("StateCheck ignores reports of earlier checks, and names no node without a majority", () => {
  expect(compare([1, 5, 1], [2, 4, 2], [3, 5, 1])).toEqual([]);
  expect(compare([1, 5, 1], [2, 5, 2])).toEqual([]);
  expect(compare([1, 5, 1], [2, 5, 2], [3, 5, 3])).toEqual([]);
});

test("StateCheck ignores checks that are replayed during the start, because they may concern an earlier disk of this node", () => {
  expect(replay(false, [[1, 5, 1], [2, 5, 2], [3, 5, 1]])).toEqual([]);
});

test("StateCheck never lets observers outvote the voters, or a single voter decide", () => {
  expect(replay(true, [[4, 5, 2], [5, 5, 2], [6, 5, 2], [1, 5, 1]])).toEqual([]);
  expect(replay(true, [[4, 5, 2], [5, 5, 2], [6, 5, 2], [1, 5, 1], [2, 5, 1]])).toEqual([4, 5, 6]);
  expect(replay(true, [[1, 5, 1], [2, 5, 2]], { voters: [1] })).toEqual([]);
});

test("StateCheck on an observer reports its checksum only if the majority of the voters has another one", () => {
  const sentAfter = (...reports: readonly Report[]): number[] => {
    const sent: number[] = [];
    replay(true, reports, { own: 4, sent });
    return sent;
  };
  expect(sentAfter([1, 5, 1], [2, 5, 1], [3, 5, 2])).toEqual([]);
  expect(sentAfter([1, 5, 2])).toEqual([]);
  expect(sentAfter([1, 5, 2], [2, 5, 2], [3, 5, 2])).toEqual([1]);
});
