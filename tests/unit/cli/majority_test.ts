/** Tests the messages of commands in a cluster that has lost its majority. */
import { expect, test } from "bun:test";
import { type AdminApi, KafkaError } from "../../../lib/client/mod.ts";
import { runWith } from "../../support/cli/fake.ts";

const MAJORITY = "a majority of the nodes must run";
const refused = () => Promise.reject(new KafkaError("NETWORK_EXCEPTION", "Cannot connect to b:2"));
const adminWith = (leaderId: number): Partial<AdminApi> => ({
  describeQuorum: async () => ({ leaderId, leaderEpoch: 1, highWatermark: 1, voters: [], observers: [] }),
  describeCluster: async () => ({ clusterId: "c", controller: 1, nodes: [{ id: 1, host: "a", port: 1, rack: null, isFenced: false }] }),
  listTopics: async () => [],
  listGroups: refused,
  listTransactions: refused,
  describeTopics: refused,
  electLeaders: async () => [{ topic: "t", partition: 0, ok: false, error: new KafkaError("REQUEST_TIMED_OUT", "No answer") }],
});

for (const line of ["health", "group list", "transaction list", "consume t", "cluster elect-leaders"]) {
  test(`${line} fails, and says once that a majority must run`, async () => {
    const { code, error } = await runWith({ admin: adminWith(-1) }, ...line.split(" "), "-b", "a:1");
    expect(code).toBe(1);
    expect(error.split(MAJORITY)).toHaveLength(2);
    expect(error).not.toContain("Cannot reach a broker");
  });
}

test("cluster brokers shows no state and no controller without a majority", async () => {
  const { out, error } = await runWith({ admin: adminWith(-1) }, "cluster", "brokers");
  expect(out).toMatch(/ unknown +no /);
  expect(error).toContain(MAJORITY);
});

test("a command names only the unreachable broker if the cluster has a controller", async () => {
  expect(await runWith({ admin: adminWith(1) }, "group", "list")).toEqual({ out: "", error: "Error: Cannot connect to b:2\n", code: 1 });
});
