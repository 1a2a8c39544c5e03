import { expect, test } from "bun:test";
import { raftVoters } from "../../../../lib/broker/handlers/raft_voters.ts";
import { errorName } from "../../../../lib/protocol/mod.ts";
import { TestBroker } from "./broker_setup.ts";

const [add, remove] = raftVoters;

test.each([
  [{ clusterId: "other" }, "INCONSISTENT_CLUSTER_ID", "INCONSISTENT_CLUSTER_ID"],
  [{ voterId: -1 }, "INVALID_REQUEST", "INVALID_REQUEST"],
  [{ voterId: 1 }, "INVALID_REQUEST", "VOTER_NOT_FOUND"],
])("AddRaftVoter and RemoveRaftVoter refuse another cluster, no node and another directory: %j", async (fields, ofAdd, ofRemove) => {
  const request = { clusterId: null, voterId: 2, voterDirectoryId: "AAAAAAAAAAAAAAAAAAAABw", ...fields };
  const context = new TestBroker({ topics: [] }).context(0);
  const replies = [await add!.handle(request, context), await remove!.handle(request, context)];
  expect<string[]>(replies.map(({ errorCode }) => errorName(errorCode))).toEqual([ofAdd, ofRemove]);
});
