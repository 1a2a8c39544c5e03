/** Tests commands with a fake cluster: the requests that they send, their output and their exit codes. */
import { describe, expect, test } from "bun:test";
import { type AdminApi, KafkaError, type Outcome, type TopicView } from "../../../lib/client/mod.ts";
import { consumerOf, runWith } from "../../support/cli/fake.ts";

const view = (name: string, partitions = 1): TopicView => ({
  name,
  topicId: "an-id",
  isInternal: false,
  partitions: Array.from({ length: partitions }, (_, partition) => ({ partition, leader: 1, leaderEpoch: 0, replicas: [1, 2], isr: [1] })),
});
const ok = <T>(value: T): Outcome<T> => ({ ok: true, value });
const refused = (error: KafkaError["error"], message: string) => ({ ok: false, error: new KafkaError(error, message) } as const);
/** Returns offsets for logs that start at 10 and end at 20. */
const listOffsets = async (at: readonly { topic: string; partition: number; position: unknown }[]) =>
  at.map(({ topic, partition, position }) => ({
    topic,
    partition,
    ok: true as const,
    value: position === "earliest" ? 10 : position === "latest" ? 20 : 15,
  }));
const describeTopics = async (names: readonly string[]) =>
  new Map(
    names.map((name) => [name, name === "nope" ? refused("UNKNOWN_TOPIC_OR_PARTITION", 'There is no topic "nope"') : ok(view(name, 2))]),
  );

describe("barnabas topic", () => {
  test("list prints sorted names or JSON, and filters by pattern", async () => {
    const admin = { listTopics: async () => [view("b", 2), view("a"), view("c.d")] };
    expect(await runWith({ admin }, "topic", "list")).toEqual({
      out: "TOPIC  PARTITIONS  REPLICAS  LOCAL SIZE  TOTAL SIZE  TROUBLE\n" +
        "a               1         2           -           -  1 under-replicated\n" +
        "b               2         2           -           -  2 under-replicated\n" +
        "c.d             1         2           -           -  1 under-replicated\n",
      error: "",
      code: 0,
    });
    const { out } = await runWith({ admin }, "topic", "list", "c.*", "--json");
    expect(JSON.parse(out)).toEqual([
      {
        name: "c.d",
        topicId: "an-id",
        isInternal: false,
        partitions: 1,
        replicationFactor: 2,
        underReplicated: 1,
        offline: 0,
        sizeBytes: null,
        totalSizeBytes: null,
      },
    ]);
  });

  test("list prints a message if there are no topics", async () => {
    expect(await runWith({ admin: { listTopics: async () => [] } }, "topic", "list")).toEqual({
      out: "",
      error: "No topics found\n",
      code: 0,
    });
  });

  test("create reports the result for each topic, and exits with 1 if one failed", async () => {
    const asked: unknown[] = [];
    const createTopics = async (topics: readonly { name: string }[]) => {
      asked.push(...topics);
      return new Map(
        topics.map(({ name }) => [name, name === "a" ? ok(view(name, 3)) : refused("TOPIC_ALREADY_EXISTS", `"${name}" exists`)]),
      );
    };
    const ended = await runWith({ admin: { createTopics } }, "topic", "create", "a", "b", "-p", "3", "-c", "retention.ms=5", "-c", "x=");
    expect(asked[0]).toEqual({ name: "a", partitions: 3, configs: { "retention.ms": "5", "x": "" } });
    expect(ended).toEqual({
      out: "",
      error: 'Created topic "a" with 3 partitions\nError: "b" exists: choose another name, or add --if-not-exists\n',
      code: 1,
    });
    const json = await runWith({ admin: { createTopics } }, "topic", "create", "a", "b", "--json", "--if-not-exists");
    expect(JSON.parse(json.out)).toEqual([
      { topic: "a", ok: true, topicId: "an-id", partitions: 3 },
      { topic: "b", ok: true, existed: true },
    ]);
    expect(json.code).toBe(0);
  });

  test("delete asks for confirmation on a terminal, and deletes nothing without it", async () => {
    const asked: string[] = [];
    const admin = {
      describeTopics: async () => new Map(),
      listOffsets: async () => [],
      deleteTopics: async (names: readonly string[]) => {
        asked.push(...names);
        return new Map(names.map((name) => [name, ok(undefined)]));
      },
    };
    expect(await runWith({ admin }, "topic", "delete", "a")).toMatchObject({
      error:
        "Cluster fake-id at 127.0.0.1:9092: Delete 1 topic: a, with no records? There is no terminal to ask for confirmation: add --yes\nTry: barnabas topic delete --help\n",
      code: 64,
    });
    expect(await runWith({ admin, answer: "n" }, "topic", "delete", "a", "b")).toMatchObject({
      error: expect.stringContaining("Delete 2 topics: a, b, with no records? [y/N] "),
      code: 1,
    });
    expect(asked).toEqual([]);
    expect(await runWith({ admin, answer: "y" }, "topic", "delete", "a")).toMatchObject({ code: 0 });
    expect(await runWith({ admin }, "topic", "delete", "b", "--yes", "--quiet")).toEqual({ out: "", error: "", code: 0 });
    expect(asked).toEqual(["a", "b"]);
  });

  test("delete-records shows the number of records before it asks for confirmation", async () => {
    let before: unknown;
    const admin = {
      describeTopics,
      listOffsets,
      deleteRecords: async (at: readonly { topic: string; partition: number; offset: number }[]) => {
        before = at;
        return at.map(({ topic, partition, offset }) => ({ topic, partition, ok: true as const, value: offset }));
      },
    };
    const ended = await runWith({ admin, answer: "yes" }, "topic", "delete-records", "orders", "--before", "1h");
    expect(ended.error).toContain("Delete 10 records of 2 partitions: orders-0, orders-1? [y/N] ");
    expect(ended.error).toContain("Partition orders-1 begins at 15\n");
    expect(before).toEqual([{ topic: "orders", partition: 0, offset: 15 }, { topic: "orders", partition: 1, offset: 15 }]);
    expect(await runWith({ admin }, "topic", "delete-records", "orders:7", "--before", "5", "-y")).toMatchObject({
      error: 'Error: Topic "orders" has no partition 7: it has 0 to 1\n',
      code: 1,
    });
  });

  test("describe shows partitions and changed settings, also if another topic does not exist", async () => {
    const config = { isReadOnly: false, isSensitive: false, type: "long", documentation: null, synonyms: [] };
    const admin = {
      describeTopics,
      listOffsets,
      describeConfigs: async () => [
        ok([
          { name: "retention.ms", value: "5", source: "topic" as const, ...config },
          { name: "segment.bytes", value: "9", source: "default" as const, ...config },
          { name: "flush.ms", value: "9223372036854775807", source: "default" as const, ...config },
          // Brokers report this source also for a value that comes from log.roll.hours.
          { name: "segment.ms", value: "3600000", source: "default" as const, ...config },
        ]),
      ],
    };
    // Brokers that do not support DescribeTopicPartitions.
    const cluster = { versionOf: async () => null };
    const ended = await runWith({ admin, cluster }, "topic", "describe", "orders", "nope");
    expect(ended.out).toContain("Configured  retention.ms=5 segment.ms=3600000\n");
    expect(ended.out).toContain("        1       1      0  1,2       1           10   20       10\n");
    expect(ended.out).toContain("Not fully replicated:\n");
    expect(ended.out).toMatch(/^orders-1 +1 +1 +2 +-?$/m);
    expect(ended.error).toBe('Error: There is no topic "nope": "barnabas topic list" lists the existing ones\n');
    expect(ended.code).toBe(1);
    const json = JSON.parse((await runWith({ admin, cluster }, "topic", "describe", "orders", "nope", "--json")).out);
    expect(json[0].partitions[1]).toEqual({
      partition: 1,
      leader: 1,
      leaderEpoch: 0,
      replicas: [1, 2],
      isr: [1],
      start: 10,
      end: 20,
      localStart: null,
      sizeBytes: null,
      totalSizeBytes: null,
    });
    expect(json[1]).toEqual({ name: "nope", ok: false, error: "UNKNOWN_TOPIC_OR_PARTITION", message: 'There is no topic "nope"' });
  });

  test("offsets shows the offset of a position", async () => {
    const consumer = consumerOf({ topic: "orders", partition: 1 }, 10, 20);
    const { out } = await runWith(
      { admin: { describeTopics, listOffsets }, consumer },
      "topic",
      "offsets",
      "orders:1",
      "--at",
      "-3",
      "--json",
    );
    expect(JSON.parse(out)).toEqual([{ topic: "orders", partition: 1, start: 10, end: 20, at: 17 }]);
  });

  test("alter and add-partitions report missing flags", async () => {
    expect(await runWith({}, "topic", "alter", "a")).toMatchObject({ code: 64, error: expect.stringContaining("--set NAME=VALUE") });
    expect(await runWith({}, "topic", "add-partitions", "a")).toMatchObject({
      code: 64,
      error: expect.stringContaining('"--to" is missing'),
    });
  });
});

describe("barnabas group", () => {
  const listGroupOffsets = async () => [
    { topic: "orders", partition: 1, offset: 18 },
    { topic: "orders", partition: 0, offset: 12 },
  ];

  const describeGroups = async () =>
    new Map([["g", ok({ groupId: "g", state: "Empty", protocolType: "consumer", protocol: "", coordinator: 1, members: [] })]]);

  test("describe shows no total lag if the end of a partition is unknown", async () => {
    const group = { groupId: "g", state: "Empty", protocolType: "consumer", protocol: "", coordinator: 1, members: [] };
    const noLeader = refused("LEADER_NOT_AVAILABLE", "no leader");
    const admin: Partial<AdminApi> = {
      describeGroups: async () => new Map([["g", ok(group)]]),
      listGroupOffsets,
      listOffsets: async (rows) => rows.map((row) => ({ ...row, ...(row.partition === 0 ? noLeader : ok(18)) })),
    };
    expect(JSON.parse((await runWith({ admin }, "group", "describe", "g", "--json")).out)).toMatchObject([{ lag: null }]);
    expect((await runWith({ admin }, "group", "describe", "g")).out).toMatch(/^Lag +unknown/m);
  });

  test("describe shows lag, members, and partitions without committed offsets", async () => {
    const member = {
      memberId: "m-1",
      groupInstanceId: null,
      clientId: "app",
      clientHost: "/127.0.0.1",
      assignment: [{ topic: "orders", partition: 0 }, { topic: "other", partition: 0 }],
    };
    const group = { groupId: "g", state: "Stable", protocolType: "consumer", protocol: "range", coordinator: 1, members: [member] };
    const admin = { describeGroups: async () => new Map([["g", ok(group)]]), listGroupOffsets, listOffsets };
    const [json] = JSON.parse((await runWith({ admin }, "group", "describe", "g", "--json")).out);
    expect(json.lag).toBe(10);
    expect(json.offsets).toEqual([
      { topic: "orders", partition: 0, committed: 12, end: 20, lag: 8, memberId: "m-1" },
      { topic: "orders", partition: 1, committed: 18, end: 20, lag: 2, memberId: null },
      { topic: "other", partition: 0, committed: null, end: 20, lag: null, memberId: "m-1" },
    ]);
    const { out } = await runWith({ admin }, "group", "describe", "g");
    expect(out).toContain("orders          0         12   20    8  app@127.0.0.1\n");
    const withoutCommits = await runWith({ admin: { ...admin, listGroupOffsets: async () => [] } }, "group", "describe", "g");
    expect(withoutCommits.out).toContain("unknown: the group has committed no offset");
  });

  test("reset-offsets shows the plan, and applies it only with --execute", async () => {
    let moved: unknown = null;
    const admin = {
      describeGroups,
      listGroupOffsets,
      listOffsets,
      describeTopics,
      alterGroupOffsets: async (_: string, offsets: readonly { topic: string; partition: number; offset: number }[]) => {
        moved = offsets;
        return offsets.map(({ topic, partition }) => ({ topic, partition, ok: true as const, value: undefined }));
      },
    };
    const plan = await runWith({ admin }, "group", "reset-offsets", "g", "--all-topics", "--to", "earliest");
    expect(plan).toEqual({
      out: "TOPIC   PARTITION  CURRENT  NEW  CHANGE\n" +
        "orders          0       12   10      -2\n" +
        "orders          1       18   10      -8\n",
      error: "Nothing has changed yet. Add --execute to apply this plan\n",
      code: 0,
    });
    expect(moved).toBeNull();
    const done = await runWith(
      { admin },
      "group",
      "reset-offsets",
      "g",
      "--topic",
      "orders:1",
      "--shift",
      "7",
      "--execute",
      "-y",
      "--json",
    );
    expect(JSON.parse(done.out)).toEqual({
      groupId: "g",
      executed: true,
      offsets: [{ topic: "orders", partition: 1, current: 18, next: 20 }],
    });
    expect(moved).toEqual([{ topic: "orders", partition: 1, offset: 20 }]);
  });

  test("reset-offsets refuses to shift an offset that was never committed", async () => {
    const admin = { describeGroups, listGroupOffsets: async () => [], listOffsets, describeTopics };
    expect(await runWith({ admin }, "group", "reset-offsets", "g", "--topic", "orders:1", "--shift", "7", "--execute")).toMatchObject({
      code: 1,
      error: expect.stringContaining("Cannot shift partition orders-1: it has no committed offset"),
    });
  });

  test("reset-offsets reports the partitions that failed", async () => {
    const admin = {
      describeGroups,
      listGroupOffsets,
      listOffsets,
      alterGroupOffsets: async () =>
        [0, 1].map((partition) => ({
          topic: "orders",
          partition,
          ...refused("UNKNOWN_MEMBER_ID", "The group has no member with this id"),
        })),
    };
    const ended = await runWith({ admin }, "group", "reset-offsets", "g", "--all-topics", "--to", "5", "--execute");
    expect(ended).toMatchObject({ error: 'Error: Group "g" has members: stop them first\n', code: 1 });
    const { out } = await runWith({ admin }, "group", "reset-offsets", "g", "--all-topics", "--to", "5", "--execute", "--json");
    expect(JSON.parse(out).offsets[0]).toMatchObject({ error: "UNKNOWN_MEMBER_ID", message: 'Group "g" has members: stop them first' });
  });

  for (
    const args of [["--to", "earliest"], ["--all-topics"], ["--all-topics", "--topic", "a", "--to", "1"], [
      "--topic",
      "a",
      "--to",
      "1",
      "--shift",
      "1",
    ], [
      "--topic",
      "a",
      "--to",
      "1",
      "--execute",
      "--dry-run",
    ]]
  ) {
    test(`reset-offsets refuses ${args.join(" ")}`, async () => {
      expect(await runWith({}, "group", "reset-offsets", "g", ...args)).toMatchObject({ out: "", code: 64 });
    });
  }

  test("remove-member --all identifies static members by their instance id", async () => {
    let removed: unknown;
    const members = [
      { memberId: "m-1", groupInstanceId: null, clientId: "", clientHost: "", assignment: [] },
      { memberId: "m-2", groupInstanceId: "i-2", clientId: "", clientHost: "", assignment: [] },
    ];
    const admin = {
      describeGroups: async () =>
        new Map([["g", ok({ groupId: "g", state: "Stable", protocolType: "consumer", protocol: "", coordinator: 1, members })]]),
      removeGroupMembers: async (_: string, asked: readonly object[]) => {
        removed = asked;
        return asked.map(() => ok(undefined));
      },
    };
    expect(await runWith({ admin }, "group", "remove-member", "g", "--all", "--yes")).toMatchObject({ code: 0 });
    expect(removed).toEqual([{ memberId: "m-1" }, { groupInstanceId: "i-2" }]);
    expect(await runWith({ admin }, "group", "remove-member", "g", "--yes")).toMatchObject({ code: 64 });
  });
});

describe("barnabas config", () => {
  const entry = { isReadOnly: false, isSensitive: false, type: "long", documentation: null, synonyms: [] };
  const admin = {
    describeConfigs: async () => [
      ok([
        { name: "b", value: "1", source: "topic" as const, ...entry },
        { name: "a", value: "2", source: "default" as const, ...entry },
        { name: "c", value: null, source: "static-broker" as const, ...entry, isSensitive: true, isReadOnly: true },
      ]),
    ],
  };

  test("get shows changed settings, all settings, or the named ones", async () => {
    const names = async (...args: string[]) =>
      JSON.parse((await runWith({ admin }, "config", "get", "topic/t", "--json", ...args)).out).map(({ name }: { name: string }) => name);
    expect(await names()).toEqual(["b", "c"]);
    expect(await names("--all")).toEqual(["a", "b", "c"]);
    expect(await names("a")).toEqual(["a"]);
    expect((await runWith({ admin }, "config", "get", "topic/t")).out).toContain("c     (hidden)  static-broker  no\n");
    expect(await runWith({ admin }, "config", "get", "topic/t", "aa")).toMatchObject({
      error: 'Error: "topic/t" has no setting "aa": did you mean "a"?\n',
      code: 1,
    });
  });

  test("set and unset change one resource", async () => {
    const asked: unknown[] = [];
    const alterConfigs = async (changes: unknown, options: unknown) => {
      asked.push(changes, options);
      return [ok(undefined)];
    };
    await runWith({ admin: { alterConfigs } }, "config", "set", "broker", "a=1", "b=", "--validate-only");
    await runWith({ admin: { alterConfigs } }, "config", "unset", "group/x/y", "consumer.session.timeout.ms");
    expect(asked).toEqual([
      [{
        resource: { type: "broker" },
        changes: [{ name: "a", operation: "set", value: "1" }, { name: "b", operation: "set", value: "" }],
      }],
      { validateOnly: true },
      [{ resource: { type: "group", name: "x/y" }, changes: [{ name: "consumer.session.timeout.ms", operation: "delete" }] }],
      { validateOnly: false },
    ]);
  });

  for (const resource of ["topic", "topic/", "table/x", ""]) {
    test(`refuses the resource "${resource}"`, async () => {
      expect(await runWith({ admin }, "config", "get", resource)).toMatchObject({ code: 64 });
    });
  }
});

describe("barnabas health", () => {
  test("queries the HTTP API, and prints why a broker is not ready", async () => {
    const asked: string[] = [];
    const http = (status: number, text: string) => async (url: string) => {
      if (url.startsWith("https:")) throw new Error("this port does not use TLS");
      asked.push(url);
      return { status, text };
    };
    expect(await runWith({ http: http(200, '{"status":"ok"}') }, "health")).toEqual({ out: "ok\n", error: "", code: 0 });
    const reasons = JSON.stringify({ status: "unavailable", reasons: ["The disk is full", "Still starting"] });
    expect(await runWith({ http: http(503, reasons), env: { BARNABAS_ADMIN_LISTENER: "0.0.0.0:7" } }, "health")).toEqual({
      out: "",
      error: "Error: The disk is full\nError: Still starting\n",
      code: 1,
    });
    expect(await runWith({ http: http(404, "no") }, "health", "--url", "http://a:1/", "--json")).toMatchObject({ code: 1 });
    expect(asked).toEqual(["http://127.0.0.1:9644/readyz", "http://127.0.0.1:7/readyz", "http://a:1/readyz"]);
    expect(await runWith({}, "health")).toMatchObject({ error: expect.stringContaining("set the address of the admin listener"), code: 1 });
    const reset = () => Promise.reject(Object.assign(new Error("closed"), { code: "ECONNRESET" }));
    expect(await runWith({ http: reset }, "health")).toMatchObject({
      error: expect.stringContaining("If this is the Kafka port"),
      code: 1,
    });
    expect(await runWith({}, "health", "--url", "ftp://a:1")).toMatchObject({ code: 64 });
  });

  test("checks any cluster over the Kafka protocol, and lists partitions without a leader", async () => {
    const broken = { ...view("a"), partitions: [{ partition: 0, leader: -1, leaderEpoch: 0, replicas: [1], isr: [] }] };
    expect(await runWith({ admin: { listTopics: async () => [view("a")] } }, "health", "--bootstrap", "x:1")).toMatchObject({ code: 0 });
    expect(await runWith({ admin: { listTopics: async () => [broken] } }, "health", "--bootstrap", "x:1")).toMatchObject({
      error: "Error: 1 partition without a leader: a-0\n",
      code: 1,
    });
  });
});

describe("any command", () => {
  test("exits with 69 if no broker responds, and prints advice", async () => {
    const admin = { listTopics: () => Promise.reject(new KafkaError("NETWORK_EXCEPTION", "connection refused")) };
    expect(await runWith({ admin }, "topic", "list", "-b", "kafka.example:9092")).toMatchObject({
      error: expect.stringContaining('Cannot reach a broker at "kafka.example:9092": connection refused'),
      code: 69,
    });
  });

  test("exits with 70 and the error for a bug", async () => {
    const admin = { listTopics: () => Promise.reject(new TypeError("x is not a function")) };
    expect(await runWith({ admin }, "topic", "list")).toMatchObject({ error: expect.stringContaining("This is a bug"), code: 70 });
  });

  test("exits silently if the reader closes the pipe", async () => {
    expect(await runWith({ admin: { listTopics: async () => [view("a")] }, writesMax: 0 }, "topic", "list")).toEqual({
      out: "",
      error: "",
      code: 0,
    });
  });

  test("exits with 1 if writing the output fails", async () => {
    const full = { code: "ENOSPC", syscall: "write" };
    const admin = { listTopics: () => Promise.reject(Object.assign(new Error("ENOSPC: no space left on device, write"), full)) };
    expect(await runWith({ admin }, "topic", "list")).toMatchObject({
      error: "Error: Cannot write the output: ENOSPC: no space left on device, write\n",
      code: 1,
    });
  });

  test("escapes control characters from the cluster", async () => {
    const listGroups = async () => [{ groupId: "\x1b[2Jg\n", state: "Empty", type: "classic", protocolType: "" }];
    expect((await runWith({ admin: { listGroups } }, "group", "list")).out).toContain("\\x1b[2Jg\\x0a");
  });

  const help: readonly (readonly [args: string[], out: string])[] = [
    [["help", "topic", "create"], "Usage: barnabas topic create TOPIC… [FLAG …]"],
    [["topic", "create", "--help"], "Usage: barnabas topic create TOPIC… [FLAG …]"],
    [["topic", "--help"], "add-partitions  add partitions to a topic"],
    [["help", "consume"], "%t topic"],
    [["--version"], "barnabas "],
  ];
  for (const [args, out] of help) {
    test(`answers ${args.join(" ")}`, async () => {
      expect(await runWith({}, ...args)).toMatchObject({ out: expect.stringContaining(out), error: "", code: 0 });
    });
  }

  const refusals: readonly (readonly [args: string[], message: string])[] = [
    [["topik"], 'Unknown command "topik": did you mean "topic"?'],
    [["constructor"], 'Unknown command "constructor"'],
    [["topic", "lst"], 'Unknown command "topic lst": did you mean "list"?'],
    [["topic", "list", "--jason"], 'Unknown flag "--jason": did you mean "--json"?'],
    [["topic"], "Usage: barnabas topic COMMAND"],
    [["help", "topik"], 'Unknown command "topik"'],
    [["completion", "tcsh"], 'There is no script for "tcsh": there are bash, zsh, fish'],
  ];
  for (const [args, message] of refusals) {
    test(`refuses ${args.join(" ")}`, async () => {
      expect(await runWith({}, ...args)).toMatchObject({ out: "", error: expect.stringContaining(message), code: 64 });
    });
  }
});
