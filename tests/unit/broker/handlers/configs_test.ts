import { describe, expect, test } from "bun:test";
import type { RequestContext } from "../../../../lib/broker/handler.ts";
import { alterConfigs } from "../../../../lib/broker/handlers/alter_configs.ts";
import { createTopics } from "../../../../lib/broker/handlers/create_topics.ts";
import { describeConfigs } from "../../../../lib/broker/handlers/describe_configs.ts";
import { incrementalAlterConfigs } from "../../../../lib/broker/handlers/incremental_alter_configs.ts";
import { listConfigResources } from "../../../../lib/broker/handlers/list_config_resources.ts";
import { NodeSettings } from "../../../../lib/config/mod.ts";
import { type DescribeConfigsResponse, errorCode } from "../../../../lib/protocol/mod.ts";
import { topic } from "../../controller/fixture.ts";
import { type HandlerFixture, startBroker } from "./metadata_fixture.ts";

const TOPIC = 2;
const BROKER = 4;
const CLIENT_METRICS = 16;
const GROUP = 32;
const INVALID_REQUEST = errorCode("INVALID_REQUEST");
const INVALID_CONFIG = errorCode("INVALID_CONFIG");

const create = (name: string, change: object = {}) => ({
  name,
  numPartitions: -1,
  replicationFactor: -1,
  assignments: [],
  configs: [],
  ...change,
});
const set = (name: string, value: string | null, configOperation = 0) => ({ name, value, configOperation });
const alter = (broker: HandlerFixture, resourceType: number, resourceName: string, configs: readonly object[], validateOnly = false) =>
  broker.ask(incrementalAlterConfigs, 1, { resources: [{ resourceType, resourceName, configs }], validateOnly });
const show = async (
  broker: HandlerFixture,
  resourceType: number,
  resourceName: string,
  keys: readonly string[] | null = null,
  version = 4,
) => {
  const resources = [{ resourceType, resourceName, configurationKeys: keys }];
  return (await broker.ask(describeConfigs, version, { resources, includeSynonyms: true, includeDocumentation: true })).results[0]!;
};

describe("createTopics", () => {
  test("creates topics in every version, and returns partition counts and configs since v5 and the id since v7", async () => {
    for (const version of [2, 3, 4, 5, 6, 7]) {
      const broker = await startBroker();
      const topics = [create("a", { numPartitions: 3, configs: [{ name: "retention.ms", value: "5" }] }), create("b")];
      const reply = await broker.ask(createTopics, version, { topics, timeoutMs: 1_000 });
      expect(reply.topics.map((row) => [row.name, row.errorCode])).toEqual([["a", 0], ["b", 0]]);
      const a = reply.topics[0]!;
      const known = broker.controller.image.topics.get("a")!;
      expect(known.partitions).toHaveLength(3);
      if (version >= 7) expect(a.topicId).toBe(known.topicId);
      if (version >= 5) {
        expect([a.numPartitions, a.replicationFactor]).toEqual([3, 1]);
        expect(a.configs!.find((row) => row.name === "retention.ms")).toMatchObject({ value: "5", configSource: 1 });
        expect(a.configs!.find((row) => row.name === "cleanup.policy")).toMatchObject({ value: "delete", configSource: 5 });
      }
    }
  });

  test("returns an error for each invalid topic and creates the others", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("there")], false, broker.soon());
    const topics = [
      create("there"),
      create("a b"),
      create("x.y"),
      create("x_y"),
      create("none", { numPartitions: 0 }),
      create("zero", { replicationFactor: 0 }),
      create("three", { replicationFactor: 3 }),
      create("hole", { assignments: [{ partitionIndex: 1, brokerIds: [1] }] }),
      create("alien", { assignments: [{ partitionIndex: 0, brokerIds: [9] }] }),
      create("both", { numPartitions: 1, assignments: [{ partitionIndex: 0, brokerIds: [1] }] }),
      create("wrong", { configs: [{ name: "retention.ms", value: "soon" }] }),
      create("unknown", { configs: [{ name: "retention.mss", value: "1" }] }),
      create("null", { configs: [{ name: "retention.ms", value: null }] }),
      create("placed", { assignments: [{ partitionIndex: 0, brokerIds: [1] }, { partitionIndex: 1, brokerIds: [1] }] }),
      create("twice"),
      create("twice"),
    ];
    const reply = await broker.ask(createTopics, 7, { topics, timeoutMs: 1_000 });
    expect(Object.fromEntries(reply.topics.map((row) => [row.name, row.errorCode]))).toEqual({
      "there": errorCode("TOPIC_ALREADY_EXISTS"),
      "a b": errorCode("INVALID_TOPIC_EXCEPTION"),
      "x.y": 0,
      "x_y": errorCode("INVALID_TOPIC_EXCEPTION"),
      "none": errorCode("INVALID_PARTITIONS"),
      "zero": errorCode("INVALID_REPLICATION_FACTOR"),
      "three": errorCode("INVALID_REPLICATION_FACTOR"),
      "hole": errorCode("INVALID_REPLICA_ASSIGNMENT"),
      "alien": errorCode("INVALID_REPLICA_ASSIGNMENT"),
      "both": INVALID_REQUEST,
      "wrong": INVALID_CONFIG,
      "unknown": INVALID_CONFIG,
      "null": INVALID_CONFIG,
      "placed": 0,
      "twice": INVALID_REQUEST,
    });
    expect(reply.topics).toHaveLength(15);
    expect(reply.topics.find((row) => row.name === "unknown")!.errorMessage).toContain('"retention.mss"');
    expect([...broker.controller.image.topics.keys()]).toEqual(["there", "x.y", "placed"]);
  });

  test("with validateOnly returns the same response but creates nothing", async () => {
    const broker = await startBroker();
    const reply = await broker.ask(createTopics, 7, { topics: [create("a")], timeoutMs: 1_000, validateOnly: true });
    expect(reply.topics).toMatchObject([{ name: "a", errorCode: 0, numPartitions: 1, replicationFactor: 1 }]);
    expect(broker.controller.image.topics.size).toBe(0);
  });
});

describe("settings without effect", () => {
  const create1 = async (broker: HandlerFixture, configs: readonly { readonly name: string; readonly value: string }[]) =>
    (await broker.ask(createTopics, 7, { topics: [create("a", { configs })], timeoutMs: 1_000 })).topics[0]!;
  const entries = (configs: Readonly<Record<string, string>>) => Object.entries(configs).map(([name, value]) => ({ name, value }));

  test("do not stop Kafka Streams 1.1 to 2.2 from creating a repartition topic", async () => {
    const broker = await startBroker();
    const configs = {
      "cleanup.policy": "delete",
      "segment.bytes": "52428800",
      "segment.index.bytes": "52428800",
      "segment.ms": "600000",
      "retention.ms": "9223372036854775807",
    };
    expect((await create1(broker, entries(configs))).errorCode).toBe(0);
    const { configs: [row] } = await show(broker, TOPIC, "a", ["segment.index.bytes"]);
    expect(row).toMatchObject({ value: "52428800", configSource: 1, documentation: expect.stringContaining("No effect in Barnabas") });
  });

  test("are stored and shown when MirrorMaker 2 copies all settings of a topic", async () => {
    const source = await startBroker();
    const changed = {
      "cleanup.policy": "compact",
      "compression.zstd.level": "19",
      "flush.ms": "1000",
      "local.retention.ms": "5",
      "preallocate": "true",
      "remote.log.copy.disable": "true",
      "segment.jitter.ms": "1000",
      "unclean.leader.election.enable": "true",
    };
    expect((await create1(source, entries(changed))).errorCode).toBe(0);
    const copied = (await show(source, TOPIC, "a")).configs.map(({ name, value }) => ({ name, value: value! }));
    const target = await startBroker();
    expect((await create1(target, copied)).errorCode).toBe(0);
    expect((await show(target, TOPIC, "a")).configs.map(({ name, value }) => ({ name, value }))).toEqual(copied);
    expect(copied).toEqual(expect.arrayContaining(entries(changed)));
  });

  test("refuse remote.storage.enable=true, as Apache Kafka without remote storage does", async () => {
    const broker = await startBroker();
    const { errorCode: code, errorMessage } = await create1(broker, [{ name: "remote.storage.enable", value: "true" }]);
    expect(code).toBe(INVALID_CONFIG);
    expect(errorMessage).toContain("the cluster has no bucket");
  });
});

describe("incrementalAlterConfigs", () => {
  test("sets, deletes, appends and subtracts values", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    const configs = () => Object.fromEntries(broker.controller.image.topics.get("a")!.configs);
    await alter(broker, TOPIC, "a", [set("retention.ms", "7"), set("cleanup.policy", "compact", 2)]);
    expect(configs()).toEqual({ "retention.ms": "7", "cleanup.policy": "delete,compact" });
    await alter(broker, TOPIC, "a", [set("retention.ms", null, 1), set("cleanup.policy", "delete", 3)]);
    expect(configs()).toEqual({ "cleanup.policy": "compact" });
  });

  test("changes nothing of a resource if one of its changes is invalid", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    const codes = async (resourceType: number, name: string, configs: readonly object[]) =>
      (await alter(broker, resourceType, name, configs)).responses[0]!.errorCode;
    expect(await codes(TOPIC, "a", [set("retention.ms", "7"), set("segment.ms", "never")])).toBe(INVALID_CONFIG);
    expect(await codes(TOPIC, "a", [set("retention.mss", "7")])).toBe(INVALID_CONFIG);
    expect(await codes(TOPIC, "a", [set("retention.ms", "7", 2)])).toBe(INVALID_CONFIG);
    expect(await codes(TOPIC, "a", [set("retention.ms", null)])).toBe(INVALID_REQUEST);
    expect(await codes(TOPIC, "a", [set("retention.ms", "7", 9)])).toBe(INVALID_REQUEST);
    expect(await codes(TOPIC, "a", [set("retention.ms", "7"), set("retention.ms", "8")])).toBe(INVALID_REQUEST);
    expect(await codes(TOPIC, "b", [set("retention.ms", "7")])).toBe(errorCode("UNKNOWN_TOPIC_OR_PARTITION"));
    expect(await codes(BROKER, "2", [set("log.retention.ms", "7")])).toBe(INVALID_REQUEST);
    expect(await codes(BROKER, "1", [set("listeners", "PLAINTEXT://:1")])).toBe(INVALID_REQUEST);
    expect(await codes(BROKER, "1", [set("log.retention.ms", "soon")])).toBe(INVALID_REQUEST);
    expect(await codes(8, "1", [set("root", "DEBUG")])).toBe(INVALID_REQUEST);
    expect(broker.controller.image.topics.get("a")!.configs.size).toBe(0);
  });

  test("refuses both rows of a repeated resource, and changes the others", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a"), topic("b")], false, broker.soon());
    const row = (resourceName: string, value: string) => ({ resourceType: TOPIC, resourceName, configs: [set("retention.ms", value)] });
    const asked = { resources: [row("a", "1"), row("b", "2"), row("a", "3")], validateOnly: false };
    for (const version of [0, 1]) {
      const { responses } = await broker.ask(incrementalAlterConfigs, version, asked);
      expect(responses.map((each) => each.errorCode)).toEqual([INVALID_REQUEST, 0, INVALID_REQUEST]);
    }
    expect([...broker.controller.image.topics.values()].map(({ configs }) => configs.get("retention.ms"))).toEqual([undefined, "2"]);
  });

  test("changes dynamic configs of one broker and of all brokers", async () => {
    const broker = await startBroker();
    await alter(broker, BROKER, "", [set("num.partitions", "4"), set("log.retention.ms", "8")]);
    await alter(broker, BROKER, "1", [set("num.partitions", "5")]);
    expect(broker.nodeSettings.values.numPartitions).toBe(5);
    await broker.ask(createTopics, 7, { topics: [create("a")], timeoutMs: 1_000 });
    expect(broker.controller.image.topics.get("a")!.partitions).toHaveLength(5);
    const all = await show(broker, BROKER, "");
    expect(all.configs.map(({ name, value, configSource }) => [name, value, configSource])).toEqual([
      ["num.partitions", "4", 3],
      ["min.insync.replicas", "1", 3],
      ["log.retention.ms", "8", 3],
    ]);
    const own = await show(broker, BROKER, "1", ["num.partitions"]);
    expect(own.configs[0]).toMatchObject({ value: "5", configSource: 2, readOnly: false });
    expect(own.configs[0]!.synonyms.map(({ value, source }) => [value, source])).toEqual([["5", 2], ["4", 3], ["1", 5]]);
  });
});

describe("alterConfigs", () => {
  test("replaces all configs in every version, but not with validateOnly", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    for (const version of [0, 1, 2]) {
      await alter(broker, TOPIC, "a", [set("retention.ms", "7"), set("segment.ms", "7")]);
      const resources = [{ resourceType: TOPIC, resourceName: "a", configs: [{ name: "segment.ms", value: "8" }] }];
      await broker.ask(alterConfigs, version, { resources, validateOnly: true });
      expect(broker.controller.image.topics.get("a")!.configs.size).toBe(2);
      const reply = await broker.ask(alterConfigs, version, { resources, validateOnly: false });
      expect(reply.responses).toMatchObject([{ errorCode: 0, resourceName: "a" }]);
      expect([...broker.controller.image.topics.get("a")!.configs]).toEqual([["segment.ms", "8"]]);
    }
  });
});

describe("describeConfigs", () => {
  test("returns value, source, synonyms, type and documentation, depending on the version", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a", { configs: [{ name: "retention.ms", value: "7" }] })], false, broker.soon());
    for (const version of [1, 2, 3, 4]) {
      const { errorCode: code, configs: [row, ...rest] } = await show(broker, TOPIC, "a", ["retention.ms"], version);
      expect([code, rest]).toEqual([0, []]);
      expect(row).toMatchObject({ name: "retention.ms", value: "7", configSource: 1, readOnly: false, isSensitive: false });
      expect(row!.synonyms.map(({ name, value, source }) => [name, value, source])).toEqual([
        ["retention.ms", "7", 1],
        ["log.retention.ms", "604800000", 5],
      ]);
      if (version >= 3) expect(row).toMatchObject({ configType: 5, documentation: expect.stringContaining("-1 is never") });
    }
    const resources = [{ resourceType: TOPIC, resourceName: "a", configurationKeys: null }];
    const { results: [quiet] } = await broker.ask(describeConfigs, 4, { resources });
    expect(quiet!.configs.length).toBeGreaterThan(25);
    expect((await show(broker, TOPIC, "a", [])).configs).toHaveLength(quiet!.configs.length);
    expect(quiet!.configs.every((row) => row.synonyms.length === 0 && row.documentation === null)).toBe(true);
  });

  test("returns settings with several units or names like Apache Kafka", async () => {
    const broker = await startBroker({}, new NodeSettings(new Map([["log.retention.hours", "1"], ["node.id", "1"]])));
    const topics = [create("plain"), create("own", { configs: [{ name: "retention.ms", value: "5" }] })];
    const created = await broker.ask(createTopics, 7, { topics, timeoutMs: 1_000 });
    expect(created.topics[0]!.configs!.find(({ name }) => name === "retention.ms")).toMatchObject({ value: "3600000", configSource: 5 });
    const shown = async (type: number, resource: string, name: string) => {
      const { value, configSource, synonyms } = (await show(broker, type, resource, [name])).configs[0]!;
      return [value, configSource, ...synonyms!.map((one) => `${one.name}=${one.value} ${one.source}`)];
    };
    for (
      const name of [
        "log.retention.ms",
        "log.retention.minutes",
        "log.roll.ms",
        "log.roll.jitter.ms",
        "log.flush.interval.ms",
        "broker.rack",
      ]
    ) {
      expect(await shown(BROKER, "1", name), name).toEqual([null, 5]);
    }
    const hours = ["log.retention.hours=1 4", "log.retention.hours=168 5"];
    expect(await shown(BROKER, "1", "log.retention.hours")).toEqual(["1", 4, ...hours]);
    expect(await shown(BROKER, "1", "broker.id")).toEqual(["1", 4, "broker.id=1 4", "broker.id=1 5"]);
    expect(await shown(BROKER, "1", "log.dir")).toEqual(["./data", 5, "log.dir=./data 5"]);
    expect(await shown(TOPIC, "plain", "retention.ms")).toEqual(["3600000", 5]);
    // Kafka lacks the last synonym.
    expect(await shown(TOPIC, "own", "retention.ms")).toEqual(["5", 1, "retention.ms=5 1", "log.retention.ms=3600000 4"]);

    await alter(broker, BROKER, "", [set("log.retention.ms", "9")]);
    expect(await shown(BROKER, "1", "log.retention.ms")).toEqual(["9", 3, "log.retention.ms=9 3", ...hours]);
    expect(await shown(TOPIC, "plain", "retention.ms")).toEqual(["9", 3, "log.retention.ms=9 3", ...hours]);
    expect(await shown(TOPIC, "own", "retention.ms")).toEqual(["5", 1, "retention.ms=5 1", "log.retention.ms=9 3", ...hours]);
  });

  test("returns errors for unknown resources and types", async () => {
    const broker = await startBroker();
    const code = async (resourceType: number, name: string) => (await show(broker, resourceType, name)).errorCode;
    expect(await code(TOPIC, "missing")).toBe(errorCode("UNKNOWN_TOPIC_OR_PARTITION"));
    expect(await code(TOPIC, "a b")).toBe(errorCode("INVALID_TOPIC_EXCEPTION"));
    expect(await code(BROKER, "7")).toBe(INVALID_REQUEST);
    expect(await code(8, "1")).toBe(INVALID_REQUEST);
    expect(await code(GROUP, "")).toBe(INVALID_REQUEST);
    expect(await code(CLIENT_METRICS, "")).toBe(INVALID_REQUEST);
  });
});

describe("configs of groups and client metrics subscriptions", () => {
  test("are described like Kafka's, with defaults and synonyms", async () => {
    const broker = await startBroker();
    const group = await show(broker, GROUP, "g", ["consumer.session.timeout.ms", "streams.assignor.name"]);
    expect(group).toMatchObject({
      errorCode: 0,
      errorMessage: "",
      configs: [
        {
          name: "consumer.session.timeout.ms",
          value: "45000",
          configSource: 5,
          configType: 3,
          synonyms: [{ name: "group.consumer.session.timeout.ms", value: "45000", source: 5 }],
          documentation: expect.not.stringContaining("No effect"),
        },
        {
          name: "streams.assignor.name",
          value: "sticky",
          configSource: 5,
          configType: 2,
          documentation: expect.stringContaining("No effect in Barnabas: streams groups"),
        },
      ],
    });
    expect((await show(broker, GROUP, "g")).configs).toHaveLength(25);
    const metrics = await show(broker, CLIENT_METRICS, "m");
    expect(metrics.configs.map(({ name, value, synonyms }) => [name, value, synonyms])).toEqual([
      ["interval.ms", "300000", []],
      ["match", "", []],
      ["metrics", "", []],
    ]);
  });

  test("are stored and shown", async () => {
    const broker = await startBroker();
    const [refused] = (await alter(broker, GROUP, "g", [set("consumer.session.timeout.ms", "5")])).responses;
    expect(refused).toMatchObject({ errorCode: INVALID_CONFIG, errorMessage: expect.stringContaining("from 45000 to 60000") });
    const [unknown] = (await alter(broker, GROUP, "g", [set("session.timeout.ms", "50000")])).responses;
    expect(unknown).toMatchObject({ errorCode: INVALID_CONFIG, errorMessage: expect.stringContaining('"session.timeout.ms"') });
    const [metrics] = (await alter(broker, CLIENT_METRICS, "m", [set("no.such.setting", "1")])).responses;
    expect(metrics!.errorCode).toBe(INVALID_REQUEST);
    const [taken] = (await alter(broker, GROUP, "g", [set("consumer.session.timeout.ms", "50000")])).responses;
    expect(taken!.errorCode).toBe(0);
    const { configs: [row] } = await show(broker, GROUP, "g", ["consumer.session.timeout.ms"]);
    expect(row).toMatchObject({ configSource: 8, synonyms: [{ source: 8 }, { source: 5 }] });
    expect((await broker.ask(listConfigResources, 1, { resourceTypes: [GROUP] })).configResources).toEqual([
      { resourceName: "g", resourceType: GROUP },
    ]);
  });
});

describe("listConfigResources", () => {
  test("lists topics and brokers, but only client metrics subscriptions in v0", async () => {
    const broker = await startBroker();
    await broker.controller.createTopics([topic("a")], false, broker.soon());
    expect((await broker.ask(listConfigResources, 0, {})).configResources).toEqual([]);
    const all = await broker.ask(listConfigResources, 1, { resourceTypes: [] });
    expect(all.configResources).toEqual([{ resourceName: "a", resourceType: 2 }, { resourceName: "1", resourceType: 4 }]);
    expect((await broker.ask(listConfigResources, 1, { resourceTypes: [BROKER] })).configResources).toHaveLength(1);
    expect((await broker.ask(listConfigResources, 1, { resourceTypes: [8] })).errorCode).toBe(errorCode("UNSUPPORTED_VERSION"));
  });
});

test("describeConfigs lets other work run while it describes hundreds of resources, and keeps their order", async () => {
  const broker = await startBroker();
  const names = Array.from({ length: 600 }, (_, at) => `group-${at}`);
  const resources = names.map((resourceName) => ({ resourceType: GROUP, resourceName, configurationKeys: null }));
  let hasOtherWorkRun = false;
  broker.io.timers.soon(() => hasOtherWorkRun = true);
  const { results } = await broker.ask(describeConfigs, 4, { resources, includeSynonyms: false, includeDocumentation: false });
  expect(hasOtherWorkRun).toBe(true);
  expect(results.map(({ resourceName }) => resourceName)).toEqual(names);
});

test("describeConfigs stops at the deadline", async () => {
  const io = { clock: { mono: () => 1 }, timers: { soon: queueMicrotask } };
  const context = { services: { io, controller: { current: async () => true } }, deadline: { op: "test", at: 0 } };
  const resources = new Array(1_000).fill({ resourceType: TOPIC, resourceName: "", configurationKeys: null });
  const request = { resources, includeSynonyms: false, includeDocumentation: false };
  const response = await describeConfigs.handle(request, context as unknown as RequestContext);
  expect((response as DescribeConfigsResponse).results.at(-1)!.errorCode).toBe(errorCode("REQUEST_TIMED_OUT"));
});

test("describeConfigs describes all topics of a large cluster in one request, as kafka-topics.sh and MirrorMaker need", async () => {
  const broker = await startBroker();
  const names = Array.from({ length: 16_000 }, (_, at) => `topic-${at}`);
  for (const part of [names.slice(0, 10_000), names.slice(10_000)]) {
    await broker.controller.createTopics(part.map((name) => topic(name)), false, broker.soon());
  }
  const resources = names.map((resourceName) => ({ resourceType: TOPIC, resourceName, configurationKeys: null }));
  const { results } = await broker.ask(describeConfigs, 4, { resources, includeSynonyms: false, includeDocumentation: false });
  expect(results.filter(({ errorCode }) => errorCode === 0).length).toBe(names.length);
});
