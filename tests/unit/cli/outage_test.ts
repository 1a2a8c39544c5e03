/** Tests what commands report about partitions whose leader is down. */
import { expect, test } from "bun:test";
import { type AdminApi, KafkaError } from "../../../lib/client/mod.ts";
import { failureOf } from "../../../lib/client/errors.ts";
import { runWith } from "../../support/cli/fake.ts";

const ok = <T>(value: T) => ({ ok: true as const, value });
const PARTITIONS = [0, 1, 2].map((partition) => ({ topic: "tea", partition }));
const TEA = {
  ...{ name: "tea", topicId: "id", isInternal: false },
  partitions: PARTITIONS.map(({ partition }) => ({ partition, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] })),
};
const GROUP = { groupId: "g", state: "Empty", protocolType: "consumer", protocol: "", coordinator: 1, members: [] };

/** Returns a result for each partition: success for partition 0, and an error for the others. */
const onlyFirst = <T>(value: T, error: (name: string) => KafkaError) => async () =>
  PARTITIONS.map((one) => ({
    ...one,
    ...(one.partition === 0 ? ok(value) : { ok: false as const, error: error(`tea-${one.partition}`) }),
  }));
const refused = () => new KafkaError("NETWORK_EXCEPTION", "Cannot connect to b:2");

const admin: Partial<AdminApi> = {
  describeTopics: async () => new Map([["tea", ok(TEA)]]),
  describeConfigs: async () => [],
  describeGroups: async () => new Map([["g", ok(GROUP)]]),
  listGroupOffsets: async () => PARTITIONS.map((one) => ({ ...one, offset: 0 })),
  listOffsets: onlyFirst(0, (name) => failureOf("LEADER_NOT_AVAILABLE", `find an offset of "${name}"`)),
  electLeaders: onlyFirst(undefined, (name) => failureOf("PREFERRED_LEADER_NOT_AVAILABLE", `elect a leader of "${name}"`)),
  findHangingTransactions: onlyFirst([], refused),
  describeProducers: onlyFirst([], refused),
};

test.each(["cluster elect-leaders", "transaction find-hanging tea", "transaction abort-hanging tea", "cluster producers tea"])(
  "%s prints the same error of several partitions once",
  async (line) => {
    const { error, code } = await runWith({ admin }, ...line.split(" "));
    expect(code).toBe(1);
    expect(error.match(/^Error.*/gm)).toEqual([expect.stringContaining("This affects 2 partitions: tea-1, tea-2")]);
  },
);

test("find-hanging does not report that nothing hangs in partitions that it could not check", async () => {
  const { error } = await runWith({ admin }, "transaction", "find-hanging", "tea");
  expect(error).toContain("No hanging transactions found in the 1 of 3 partitions that could be checked");
});

test.each(["topic describe tea", "topic offsets tea", "group describe g"])("%s says which offsets are missing, and why", async (line) => {
  const { error, code } = await runWith({ admin }, ...line.split(" "));
  expect(error).toMatch(/^Some offsets are missing\. .*\(LEADER_NOT_AVAILABLE\)\. This affects 2 partitions: tea-1, tea-2\n$/);
  expect(code).toBe(0);
  expect((await runWith({}, ...line.split(" "), "--help")).out).toMatch(/--timeout .*default 5s/);
});
