import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { nodeId, type Uuid, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import {
  decodeRecords,
  decodeSnapshot,
  encodeRecords,
  encodeSnapshot,
  featureLevel,
  type MetadataCommand,
  MetadataMachine,
  type MetadataRules,
  MetadataState,
  stateChecksum,
  stateHash,
  type TopicToCreate,
  UnreadableMetadata,
} from "../../../../lib/state/mod.ts";

const rules: MetadataRules = {
  defaultPartitions: 2,
  defaultReplicationFactor: 1,
  internalReplicationFactor: () => 3,
  minInSync: () => 1,
  partitionsPerTopicMax: 50,
  partitionsPerClusterMax: 200,
  checkConfig: (_, key) => key.startsWith("x.") ? `Unknown setting "${key}"` : null,
  checkConfigs: () => null,
  listDefault: (_, key) => key.startsWith("list.") ? "a" : null,
};
const machine = new MetadataMachine(rules);

const id = (at: number): Uuid => uuidFromBytes(Uint8Array.from({ length: 16 }, (_, byte) => (at >> (8 * (byte % 4))) & 0xff ^ byte));
const topic = (name: string, at: number, change: Partial<TopicToCreate> = {}): TopicToCreate => ({
  name,
  topicId: id(at),
  partitions: -1,
  replicationFactor: -1,
  assignments: [],
  configs: [],
  ...change,
});

/** Decides a command, encodes and decodes its records, and replays them. */
function run<Kind extends MetadataCommand["kind"]>(state: MetadataState, command: Extract<MetadataCommand, { readonly kind: Kind }>) {
  const { records, reply } = machine.decide<Kind>(state, command);
  for (const record of decodeRecords(encodeRecords(records))) machine.replay(state, record);
  return { records, reply };
}

function withBrokers(count: number, racks = 1): MetadataState {
  const state = new MetadataState();
  for (let at = 1; at <= count; at++) {
    run(state, { kind: "registerBroker", broker: { id: nodeId(at), rack: `r${at % racks}`, endpoints: [] } });
  }
  return state;
}

describe("createTopics", () => {
  test("spreads leaders and followers evenly and each partition over racks", () => {
    const state = withBrokers(6, 3);
    run(state, { kind: "createTopics", topics: [topic("a", 1, { partitions: 30, replicationFactor: 3 })] });
    const { partitions } = state.topics.get("a")!;
    const share = (ids: readonly number[]) => [1, 2, 3, 4, 5, 6].map((broker) => ids.filter((each) => each === broker).length);
    expect(share(partitions.map(({ leader }) => leader))).toEqual([5, 5, 5, 5, 5, 5]);
    expect(Math.max(...share(partitions.flatMap(({ replicas }) => replicas)))).toBeLessThanOrEqual(17);
    expect(partitions.every(({ replicas }) => new Set(replicas).size === 3)).toBe(true);
    const pairs = new Set(partitions.map(({ replicas }) => replicas.slice(0, 2).join(" ")));
    expect(pairs.size).toBeGreaterThan(6);
  });

  test("gives internal topics a replica on each broker, up to the replication factor, also on those that register later", () => {
    const state = withBrokers(2);
    const offsets = topic("__consumer_offsets", 1, { partitions: 1, replicationFactor: 3 });
    expect(run(state, { kind: "createTopics", topics: [offsets] }).reply).toMatchObject([{ ok: true }]);
    const replicas = () => state.topics.get(offsets.name)!.partitions[0]!.replicas.toSorted();
    expect(replicas()).toEqual([nodeId(1), nodeId(2)]);
    for (const id of [3, 4]) run(state, { kind: "registerBroker", broker: { id: nodeId(id), rack: null, endpoints: [] } });
    expect(replicas()).toEqual([nodeId(1), nodeId(2), nodeId(3)]);
  });

  test("enforces the partition limits of topics, requests and the cluster", () => {
    const state = withBrokers(1);
    const code = (topics: readonly TopicToCreate[]) =>
      run(state, { kind: "createTopics", topics }).reply.map((row) => row.ok ? "ok" : row.error);
    expect(code([topic("a", 1, { partitions: 51 })])).toEqual(["INVALID_PARTITIONS"]);
    expect(code([1, 2, 3, 4, 5].map((at) => topic(`b${at}`, at, { partitions: 50 })))).toEqual([
      "ok",
      "ok",
      "ok",
      "ok",
      "POLICY_VIOLATION",
    ]);
    expect(state.partitionCount).toBe(200);
    const wide = new MetadataMachine({ ...rules, partitionsPerTopicMax: 20_000, partitionsPerClusterMax: 100_000 });
    const rows = wide.decide<"createTopics">(state, { kind: "createTopics", topics: [topic("c", 9, { partitions: 10_001 })] }).reply;
    expect(rows.map((row) => row.ok ? "ok" : row.error)).toEqual(["POLICY_VIOLATION"]);
  });

  test("accepts the same topic names as Kafka", () => {
    const state = withBrokers(1);
    const names: readonly (readonly [string, string])[] = [
      ["a", "ok"],
      ["A-z_0.9", "ok"],
      ["x".repeat(249), "ok"],
      ["x".repeat(250), "INVALID_TOPIC_EXCEPTION"],
      ["", "INVALID_TOPIC_EXCEPTION"],
      [".", "INVALID_TOPIC_EXCEPTION"],
      ["..", "INVALID_TOPIC_EXCEPTION"],
      ["a/b", "INVALID_TOPIC_EXCEPTION"],
      ["a\u0000b", "INVALID_TOPIC_EXCEPTION"],
      ["a\nb", "INVALID_TOPIC_EXCEPTION"],
      ["a\n", "INVALID_TOPIC_EXCEPTION"],
      ["ä", "INVALID_TOPIC_EXCEPTION"],
      ["A-z.0.9", "INVALID_TOPIC_EXCEPTION"],
      ["__cluster_metadata", "INVALID_REQUEST"],
    ];
    const { reply } = run(state, { kind: "createTopics", topics: names.map(([name], at) => topic(name, at)) });
    expect(names.map(([name], at) => [name, reply[at]!.ok ? "ok" : (reply[at] as { readonly error: string }).error])).toEqual(
      names.map(([name, expected]) => [name, expected]),
    );
  });

  test("marks topics that brokers create as internal", () => {
    const state = withBrokers(1);
    run(state, { kind: "createTopics", topics: [topic("__consumer_offsets", 1), topic("__mine", 2)] });
    expect([...state.topics.values()].map(({ internal }) => internal)).toEqual([true, false]);
  });
});

describe("metadata state", () => {
  test("allows the name of a deleted topic for a new topic with another id", () => {
    const state = withBrokers(1);
    run(state, { kind: "createTopics", topics: [topic("a.b", 1)] });
    run(state, { kind: "deleteTopics", topics: [{ topicId: id(1) }] });
    run(state, { kind: "createTopics", topics: [topic("a_b", 2)] });
    expect(state.topicById(id(1))).toBeNull();
    expect(state.topicById(id(2))?.name).toBe("a_b");
  });

  test("remembers the last 10,000 deleted topics, also in a snapshot", () => {
    const state = withBrokers(1);
    for (let at = 0; at <= 10_000; at++) state.replay({ type: "topicDeleted", topicId: id(at) });
    const { deletedTopics } = decodeSnapshot(encodeSnapshot(state), 1);
    expect([deletedTopics.size, deletedTopics.has(id(0)), deletedTopics.has(id(1)), deletedTopics.has(id(10_000))])
      .toEqual([10_000, false, true, true]);
  });

  test("has settings for at most 100,000 groups, so that its snapshot stays readable", () => {
    const state = new MetadataState();
    const change = (name: string, value: string | null) => ({
      type: "group" as const,
      name,
      operations: [{ name: "key", operation: value === null ? "delete" as const : "set" as const, value }],
      replaceAll: false,
    });
    const results = (...changes: ReturnType<typeof change>[]) =>
      run(state, { kind: "changeConfigs", changes }).reply.map((row) => row.ok || row.error);
    run(state, { kind: "changeConfigs", changes: Array.from({ length: 99_999 }, (_, at) => change(`g${at}`, "1")) });
    expect(results(change("a", "1"), change("b", "1"), change("g0", "2"))).toEqual([true, "POLICY_VIOLATION", true]);
    expect(results(change("b", null), change("a", null))).toEqual([true, true]);
    expect(results(change("b", "1"))).toEqual([true]);
  });

  test("never repeats a broker epoch or a block of producer ids", () => {
    const state = withBrokers(1);
    const epochs = [1, 2].map(() => run(state, { kind: "registerBroker", broker: { id: nodeId(1), rack: null, endpoints: [] } }).reply);
    const blocks = [1, 2].map(() => run(state, { kind: "reserveProducerIds", count: 1_000 }).reply);
    expect([epochs, blocks.map(Number)]).toEqual([[2, 3], [0, 1_000]]);
  });

  test("keeps the first cluster id", () => {
    const state = new MetadataState();
    const create = (at: number) => run(state, { kind: "createCluster", clusterId: id(at), features: new Map([["metadata.version", 1]]) });
    create(1);
    expect([create(2).records, state.clusterId, state.features.get("metadata.version")]).toEqual([[], id(1), 1]);
  });

  test("keeps a feature switched off, also after a snapshot", () => {
    const state = new MetadataState();
    expect(featureLevel(state, "group.version")).toBe(1);
    run(state, { kind: "setFeature", feature: "group.version", level: 0 });
    expect(featureLevel(state, "group.version")).toBe(0);
    expect(featureLevel(decodeSnapshot(encodeSnapshot(state), 5), "group.version")).toBe(0);
  });

  test("has the same hash after a snapshot, and does not change with its clone", () => {
    const name = fc.constantFrom("a", "b", "c.d", "c_d", "e");
    const config = fc.record({
      name: fc.constantFrom("retention.ms", "list.of", "x.unknown"),
      operation: fc.constantFrom("set" as const, "delete" as const, "append" as const, "subtract" as const),
      value: fc.constantFrom("1", "2", "a,b"),
    });
    const command: fc.Arbitrary<MetadataCommand> = fc.oneof(
      fc.tuple(name, fc.nat(10_000), fc.integer({ min: -1, max: 5 })).map(([each, at, partitions]) => ({
        kind: "createTopics" as const,
        topics: [topic(each, at, { partitions })],
      })),
      name.map((each) => ({ kind: "deleteTopics" as const, topics: [{ name: each }] })),
      fc.tuple(name, fc.nat(8)).map(([each, totalCount]) => ({
        kind: "createPartitions" as const,
        requests: [{ topic: each, totalCount, assignments: null }],
      })),
      fc.tuple(
        fc.constantFrom("topic" as const, "broker" as const, "group" as const),
        name,
        fc.array(config, { maxLength: 3 }),
        fc.boolean(),
      )
        .map(([type, each, operations, replaceAll]) => ({
          kind: "changeConfigs" as const,
          changes: [{ type, name: type === "broker" ? "1" : each, operations, replaceAll }],
        })),
      fc.constant({ kind: "reserveProducerIds" as const, count: 7 }),
      fc.nat(3).map((level) => ({ kind: "setFeature" as const, feature: "f", level })),
    );
    fc.assert(
      fc.property(fc.array(command, { maxLength: 30 }), (commands) => {
        const state = withBrokers(2);
        for (const each of commands) run(state, each);
        const again = decodeSnapshot(encodeSnapshot(state), 5);
        expect(stateChecksum(again)).toBe(stateChecksum(state));
        expect(stateHash(again)).toBe(stateHash(state));
        expect([again.index, again.partitionCount]).toEqual([5, state.partitionCount]);
        const clone = state.clone();
        const hash = stateHash(state);
        run(clone, { kind: "registerBroker", broker: { id: nodeId(9), rack: null, endpoints: [] } });
        expect([stateHash(state), stateHash(clone) === hash]).toEqual([hash, false]);
      }),
      { numRuns: 200 },
    );
  });
});

describe("decodeRecords()", () => {
  const records = machine.decide<"reserveProducerIds">(new MetadataState(), { kind: "reserveProducerIds", count: 5 }).records;

  test("rejects unknown required records with a clear error, and skips unknown optional ones", () => {
    const bytes = encodeRecords(records);
    // The bytes are: count (1 record), type int16, version int16, required.
    const changed = (at: number, value: number) => {
      const copy = bytes.slice();
      copy[at] = value;
      return copy;
    };
    expect(() => decodeRecords(changed(2, 99))).toThrow("record type 99 version 0 is unknown");
    expect(() => decodeRecords(changed(4, 3))).toThrow("version 3");
    // A negative version is damage, not a newer format.
    expect(() => decodeRecords(changed(3, 0xff))).toThrow("has version -256, it is damaged");
    const optional = changed(2, 99);
    optional[5] = 0;
    expect(decodeRecords(optional)).toEqual([]);
  });

  test("rejects truncated entries", () => {
    const bytes = encodeRecords(records);
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeRecords(bytes.subarray(0, length))).toThrow(UnreadableMetadata);
    }
  });
});

describe("the size of a Raft entry", () => {
  /** Default of `messageBytesMax`. A larger entry never reaches the followers. */
  const MESSAGE_BYTES_MAX = 128 << 20;
  const long = "v".repeat(32_000);
  const names = Array.from({ length: 4500 }, (_, at) => `n${at}`);
  const refusal = { error: "POLICY_VIOLATION", message: expect.stringContaining("use several requests") };

  test("is limited if a small request appends to many long lists", () => {
    const state = new MetadataState();
    for (const name of names) state.replay({ type: "configsChanged", resource: "client-metrics", name, changes: [["list.a", long]] });
    const operations = [{ name: "list.a", operation: "append", value: "b" }] as const;
    const changes = names.map((name) => ({ type: "client-metrics", name, replaceAll: false, operations } as const));
    const { records, reply } = machine.decide<"changeConfigs">(state, { kind: "changeConfigs", changes });
    expect(encodeRecords(records).length).toBeLessThan(MESSAGE_BYTES_MAX);
    expect(reply.filter(({ ok }) => ok)).toHaveLength(records.length);
    expect([reply[0], reply.at(-1)]).toMatchObject([{ ok: true }, refusal]);
  });

  test("is limited if a request creates many topics with long settings", () => {
    const wide = new MetadataMachine({ ...rules, partitionsPerClusterMax: 100_000 });
    const topics = names.map((name, at) => topic(name, at + 1, { configs: [{ name: "list.a", value: long }] }));
    const { records, reply } = wide.decide<"createTopics">(withBrokers(1), { kind: "createTopics", topics });
    expect(encodeRecords(records).length).toBeLessThan(MESSAGE_BYTES_MAX);
    expect([reply[0], reply.at(-1)]).toMatchObject([{ ok: true }, refusal]);
  });
});

describe("the total size of the settings", () => {
  const long = "v".repeat(32_000);
  const refusal = { error: "POLICY_VIOLATION", message: expect.stringContaining("delete or shorten other settings") };
  const set = (type: "topic" | "group", name: string, value: string | null) =>
    ({ type, name, replaceAll: false, operations: [{ name: "a", operation: value === null ? "delete" : "set", value }] }) as const;
  const change = (state: MetadataState, ...changes: ReturnType<typeof set>[]) => run(state, { kind: "changeConfigs", changes }).reply;
  const withSetting = (name: string, at: number) => topic(name, at, { configs: [{ name: "a", value: long }] });

  /** Returns a state with a topic and `count` groups, each with one long setting. 8,386 groups leave no room for another one. */
  function withGroups(count: number): MetadataState {
    const state = withBrokers(1);
    run(state, { kind: "createTopics", topics: [withSetting("t", 1)] });
    for (let at = 0; at < count; at++) state.replay({ type: "configsChanged", resource: "group", name: `g${at}`, changes: [["a", long]] });
    return state;
  }

  test("is limited across requests and within one request", () => {
    const state = withGroups(8_385);
    expect(change(state, set("group", "x", long), set("group", "y", long))).toMatchObject([{ ok: true }, refusal]);
    expect(change(state.clone(), set("group", "y", long))).toMatchObject([refusal]);
    expect(run(state, { kind: "createTopics", topics: [withSetting("u", 2)] }).reply).toMatchObject([refusal]);
    run(state, { kind: "deleteTopics", topics: [{ name: "t" }] });
    expect(run(state, { kind: "createTopics", topics: [withSetting("u", 2)] }).reply).toMatchObject([{ ok: true }]);
    expect(change(state, set("topic", "u", null), set("group", "y", long))).toMatchObject([{ ok: true }, { ok: true }]);
  });

  test("may be above the limit, and then allows internal topics and all changes that add nothing", () => {
    const state = withGroups(9_000);
    const changes = [set("group", "g0", null), set("group", "g1", "short"), set("topic", "t", long.toUpperCase()), set("group", "x", "1")];
    expect(change(state, ...changes)).toMatchObject([{ ok: true }, { ok: true }, { ok: true }, refusal]);
    const topics = [topic("plain", 2), withSetting("__consumer_offsets", 3)];
    expect(run(state, { kind: "createTopics", topics }).reply).toMatchObject([{ ok: true }, { ok: true }]);
  });

  test("is the same after a snapshot", () => {
    const state = withGroups(3);
    change(state, set("group", "g0", null), set("group", "g1", "ä"), set("topic", "t", "b"));
    expect([state.configBytes, decodeSnapshot(encodeSnapshot(state), 0).configBytes]).toEqual([32_011, 32_011]);
  });
});
