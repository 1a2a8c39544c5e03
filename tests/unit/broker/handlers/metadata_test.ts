import { describe, expect, test } from "bun:test";
import { metadata } from "../../../../lib/broker/handlers/metadata.ts";
import { errorCode, type MetadataRequest, ZERO_UUID } from "../../../../lib/protocol/mod.ts";
import { topic } from "../../controller/fixture.ts";
import { startBroker } from "./metadata_fixture.ts";

const versions = Array.from({ length: 14 }, (_, version) => version);

const request = (names: readonly string[] | null, change: Partial<MetadataRequest> = {}): MetadataRequest => ({
  topics: names?.map((name) => ({ name, topicId: ZERO_UUID })) ?? null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
  ...change,
});

describe("metadata", () => {
  test("returns the broker's address for the client's listener", async () => {
    const broker = await startBroker();
    for (const version of versions) {
      const { brokers } = await broker.ask(metadata, version, request(version === 0 ? [] : null), "OUTSIDE");
      expect(brokers).toMatchObject([{ nodeId: 1, host: "broker.test", port: 19092 }]);
    }
    const { controllerId, clusterId } = await broker.ask(metadata, 13, request(null));
    expect({ controllerId, clusterId }).toEqual({ controllerId: 1, clusterId: broker.controller.image.clusterId });
  });

  test("checks whether the client can reach the advertised address", async () => {
    const broker = await startBroker();
    await broker.ask(metadata, 13, request(null), "OUTSIDE");
    expect(broker.advertised).toEqual(["10.0.0.7 gets broker.test:19092 from OUTSIDE"]);
  });

  test("returns all topics for null, none for an empty list, but all in v0", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a"), topic("b", { partitions: 2 })], false, broker.soon());
    for (const version of versions) {
      const all = await broker.ask(metadata, version, request(version === 0 ? [] : null));
      expect(all.topics.map(({ name, partitions }) => [name, partitions.length])).toEqual([["a", 1], ["b", 2]]);
      if (version > 0) expect((await broker.ask(metadata, version, request([]))).topics).toEqual([]);
    }
  });

  test("accepts topic ids since v12, and refuses them before", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    const { topicId } = broker.controller.image.topics.get("a")!;
    const unknown = broker.controller.image.clusterId;
    const topics = [{ name: null, topicId }, { name: null, topicId: unknown }];
    for (const version of [12, 13]) {
      const reply = await broker.ask(metadata, version, request(null, { topics }));
      expect(reply.topics).toMatchObject([
        { errorCode: 0, name: "a", topicId },
        { errorCode: errorCode("UNKNOWN_TOPIC_ID"), name: null, topicId: unknown, partitions: [] },
      ]);
    }
    for (const version of [10, 11]) {
      const reply = await broker.ask(metadata, version, request(null, { topics: [{ name: "a", topicId }] }));
      expect(reply.topics).toMatchObject([{ errorCode: errorCode("INVALID_REQUEST"), name: "a" }]);
    }
  });

  test("refuses null names in v10 and v11, and returns empty names because responses cannot contain null", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    const topics = [{ name: null, topicId: ZERO_UUID }, { name: "a", topicId: ZERO_UUID }];
    for (const version of [10, 11]) {
      const reply = await broker.ask(metadata, version, request(null, { topics }));
      expect(reply.topics.map((row) => [row.name, row.errorCode])).toEqual([
        ["", errorCode("INVALID_REQUEST")],
        ["a", errorCode("INVALID_REQUEST")],
      ]);
    }
  });

  test("returns one error per missing topic", async () => {
    const broker = await startBroker();
    const { topics } = await broker.ask(metadata, 9, request(["missing", "a b", "missing", "__consumer_offsets"]));
    expect(topics.map((row) => [row.name, row.errorCode, row.isInternal])).toEqual([
      ["missing", errorCode("UNKNOWN_TOPIC_OR_PARTITION"), false],
      ["a b", errorCode("INVALID_TOPIC_EXCEPTION"), false],
      ["__consumer_offsets", errorCode("UNKNOWN_TOPIC_OR_PARTITION"), true],
    ]);
  });

  test("creates a topic once if several clients request it at the same time", async () => {
    const broker = await startBroker();
    const asked = Array.from({ length: 20 }, () => broker.ask(metadata, 9, request(["auto"], { allowAutoTopicCreation: true })));
    const replies = await Promise.all(asked);
    for (const { topics } of replies) {
      expect(topics).toMatchObject([{ errorCode: 0, name: "auto", partitions: [{ leaderId: 1, leaderEpoch: 0, isrNodes: [1] }] }]);
    }
    expect(broker.controller.image.topics.size).toBe(1);
  });

  test("creates no topic if the client, the broker or the name does not allow it", async () => {
    const broker = await startBroker();
    const allowed = { allowAutoTopicCreation: true };
    await broker.ask(metadata, 9, request(["a"]));
    await broker.ask(metadata, 9, request([".."], allowed));
    broker.settings["autoCreateTopicsEnable"] = false;
    await broker.ask(metadata, 9, request(["a", "__consumer_offsets"], allowed));
    expect(broker.controller.image.topics.size).toBe(0);
  });

  test("returns an error if the name collides with an existing topic", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a.b")], false, broker.soon());
    const { topics } = await broker.ask(metadata, 9, request(["a_b"], { allowAutoTopicCreation: true }));
    expect(topics[0]!.errorCode).toBe(errorCode("INVALID_TOPIC_EXCEPTION"));
  });

  test("returns authorized operations only on request", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    const asked = request(["a"], { includeClusterAuthorizedOperations: true, includeTopicAuthorizedOperations: true });
    const reply = await broker.ask(metadata, 8, asked);
    expect([reply.clusterAuthorizedOperations, reply.topics[0]!.topicAuthorizedOperations]).toEqual([8096, 3576]);
    const quiet = await broker.ask(metadata, 8, request(["a"]));
    expect([quiet.clusterAuthorizedOperations, quiet.topics[0]!.topicAuthorizedOperations]).toEqual([-2147483648, -2147483648]);
  });
});
