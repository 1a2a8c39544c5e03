import { expect, test } from "bun:test";
import { sameVoters } from "../../../lib/controller/mod.ts";
import { NO_ANNOUNCEMENT } from "../../../lib/peers/node_list.ts";
import { commonVersion, type Introduction, problemBetween } from "../../../lib/peers/handshake.ts";
import { uuidOf } from "../../support/peers/cluster.ts";

const node = (id: number, minVersion: number, maxVersion: number, voters = [1, 2]): Introduction => ({
  ...NO_ANNOUNCEMENT,
  clusterId: null,
  roundTripMaxMs: 500,
  apis: [],
  nodeId: id,
  incarnationId: uuidOf(id),
  voters,
  minVersion,
  maxVersion,
});

const problemOf = (own: Introduction, other: Introduction, nodes = [1, 2]) => problemBetween(own, other, sameVoters([]), nodes);

test("problemBetween() rejects nodes without a common version, and names the older node", () => {
  const cause = "node 1 supports versions 0 to 1 of the protocol between nodes, and node 2 versions 2 to 3. Upgrade node 1";
  expect(problemOf(node(1, 0, 1), node(2, 2, 3))).toBe(cause);
  expect(problemOf(node(2, 2, 3), node(1, 0, 1))).toEndWith("Upgrade node 1");
});

test("commonVersion() returns the highest version of the older node", () => {
  expect(problemOf(node(1, 0, 2), node(2, 1, 3))).toBeNull();
  expect(commonVersion(node(1, 0, 2), node(2, 1, 3))).toBe(2);
});

test("problemBetween() rejects nodes with different lists of voters", () => {
  expect(problemOf(node(1, 0, 0, [1, 2, 3]), node(2, 0, 0, [3, 2, 1]))).toBeNull();
  expect(problemOf(node(1, 0, 0, [1, 2, 3]), node(2, 0, 0, [1, 2]))).toStartWith(
    "node 1 has the voters 1, 2, 3, and node 2 has 1, 2. Start all nodes with the same list",
  );
});

test("problemBetween() rejects a node that is not in the list of nodes, whether it is a voter or not", () => {
  expect(problemOf(node(1, 0, 0), node(99, 0, 0))).toBe("node 99 is not one of the nodes 1, 2. Correct its id");
  expect(problemOf(node(1, 0, 0), node(99, 0, 0), [1, 2, 99])).toBeNull();
  expect(problemOf(node(1, 0, 0), node(2, 0, 0), [1, 99])).toBe("node 2 is not one of the nodes 1, 99. Correct its id");
});
