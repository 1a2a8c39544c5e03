/** Calls every public method with the values that JavaScript programs pass by mistake. */
import { expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import { Admin, Broker, Cluster, Consumer, Producer, useBroker } from "../../../mod.ts";

/** Valid arguments for each method. Null for a method that applications cannot call, or whose arguments another test covers. */
type Rows = Readonly<Record<string, readonly unknown[] | null>>;

const nothing = () => {};
const AT = { topic: "t", partition: 0 };
const OFFSETS = [{ ...AT, offset: 0, leaderEpoch: 0, metadata: "m" }];
const FIXTURE = { key: "k", value: "v", headers: { h: "v" }, partition: 0, timestamp: 1 };
const RECORD = { topic: "t", ...FIXTURE };
const ACL = { resourceType: "topic", resourceName: "t", principal: "User:a", operation: "read", host: "*" };
const RESOURCE = { type: "topic", name: "t" };
const DRY = { validateOnly: true };
const WAIT = { timeoutMs: 5_000 };

const BROKER: Rows = {
  clientCertificate: ["a"],
  createTopic: ["new", { partitions: 1, configs: { "cleanup.policy": "delete" } }],
  deleteTopic: ["new"],
  produce: ["t", [FIXTURE], WAIT],
  records: ["t", { partition: 0, from: 0, count: 0, decode: "text", ...WAIT }],
  lag: ["g"],
  on: ["topicCreated", nothing],
  events: ["topicCreated", 1],
  waitFor: [() => true, WAIT],
  close: [],
};

const CLUSTER: Rows = {
  node: [1],
  leader: ["t", 0, WAIT],
  coordinator: ["g", WAIT],
  controller: [WAIT],
  moveLeader: ["t", 0, { to: 1, ...WAIT }],
  moveCoordinator: ["g", { to: 1, ...WAIT }],
  // A single node has no other controller to wait for.
  moveController: [{ timeoutMs: 0 }],
  waitUntilHealthy: [WAIT],
  heal: [WAIT],
  ...BROKER,
};

const NODE: Rows = {
  pause: [],
  resume: [],
  isolate: [],
  reconnect: [],
  slowDisk: [0],
  fillDisk: [WAIT],
  healDisk: [WAIT],
  stop: [WAIT],
  restart: [WAIT],
  kill: [],
  start: [WAIT],
};

const PRODUCER: Rows = { send: [RECORD], sendAll: [[RECORD]], transaction: [nothing], flush: [], close: [], start: null };

const CONSUMER: Rows = {
  subscribe: [["t"]],
  assign: [[AT]],
  seek: [AT, { timestamp: 0 }],
  pause: [[AT]],
  resume: [[AT]],
  position: [AT],
  lag: [AT],
  poll: [0],
  commit: [OFFSETS],
  committed: [[AT]],
  offsetsForTransaction: [],
  close: [],
};

const ADMIN: Rows = {
  createTopics: [[{ name: "n", partitions: 1, replicationFactor: 1, configs: { "cleanup.policy": "delete" } }], DRY],
  deleteTopics: [["n"]],
  listTopics: [{ internal: true }],
  describeTopics: [["t"]],
  createPartitions: [{ t: 2 }, DRY],
  deleteRecords: [[{ ...AT, offset: 0 }]],
  listOffsets: [[{ ...AT, position: { timestamp: 0 } }]],
  describeConfigs: [[RESOURCE]],
  alterConfigs: [[{ resource: RESOURCE, changes: [{ name: "cleanup.policy", operation: "set", value: "delete" }] }], DRY],
  listGroups: [{ states: ["Empty"], types: ["classic"] }],
  describeGroups: [["g"]],
  deleteGroups: [["g"]],
  listGroupOffsets: ["g", [AT]],
  alterGroupOffsets: ["g", OFFSETS],
  deleteGroupOffsets: ["g", [AT]],
  removeGroupMembers: ["g", [{ memberId: "m" }]],
  describeCluster: [{ fenced: true }],
  electLeaders: [[AT], { isUnclean: false }],
  listShareGroupOffsets: ["s"],
  alterShareGroupOffsets: ["s", [{ ...AT, offset: 0 }]],
  deleteShareGroupOffsets: ["s", ["t"]],
  describeLogDirs: [],
  describeProducers: [[AT]],
  describeQuorum: [],
  changeVoter: [7, true],
  listTransactions: [{ states: ["Ongoing"], producerIds: [1], olderThanMs: 1 }],
  describeTransactions: [["x"]],
  fenceProducers: [["x"]],
  findHangingTransactions: [[AT], { olderThanMs: 1 }],
  abortTransaction: [{ ...AT, producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, startOffset: 0, lastTimestamp: 0 }],
  listUsers: [],
  setPassword: ["a", "secret"],
  deleteUsers: [["a"]],
  listAcls: [ACL],
  createAcls: [[ACL]],
  deleteAcls: [[ACL]],
  listQuotas: [],
  alterQuotas: [{ user: "a" }, { producer_byte_rate: 1_000 }],
  close: [],
};

const ALWAYS_WRONG = [NaN, Promise.resolve("a"), Symbol("a"), new ArrayBuffer(1), new DataView(new ArrayBuffer(1)), new Float32Array(1)];

/** Returns copies of `valid` in which one value, at any depth, has a wrong type. */
function mistakesIn(valid: unknown): readonly unknown[] {
  const wrong = [...ALWAYS_WRONG, new Date(NaN)];
  if (typeof valid === "string") return [...wrong, {}, [["a"]]];
  if (typeof valid === "number") return [...wrong, String(valid), true, [valid]];
  if (typeof valid !== "object") return [...wrong, "false", 1, null];
  if (Array.isArray(valid)) return [...wrong, 1, new Map(), Buffer.from("a"), valid[0], [undefined], [null], ...mistakesInItems(valid)];
  const inFields = Object.entries(valid!).flatMap(([name, value]) => mistakesIn(value).map((one) => ({ ...valid, [name]: one })));
  return [...wrong, true, null, [1], ...inFields];
}

const mistakesInItems = (valid: readonly unknown[]) => valid.flatMap((item, at) => mistakesIn(item).map((one) => valid.with(at, one)));

/** Returns the message of the error that refuses the arguments, or says what happened instead. */
async function refusalOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return "no error";
  } catch (error) {
    return (error as Error).message;
  }
}

const REFUSED =
  /^Cannot (call [\w.]+\(\)|use the options|start the \w+|(add|wait for) the fault|send a record( to "t")?): ("[^"]+"|the argument) (is|has) /;

async function expectChecks(call: (...all: never[]) => unknown, valid: readonly unknown[]): Promise<void> {
  const accepted = [];
  for (const all of mistakesInItems(valid)) {
    const refusal = await refusalOf(() => call(...all as never[]));
    if (!REFUSED.test(refusal) || refusal.includes("secret")) accepted.push({ all, refusal });
  }
  expect(accepted).toEqual([]);
}

/** Returns the names of the methods in a chain of prototypes. */
function methodsOf(prototype: object): readonly string[] {
  if (prototype === Object.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => typeof value === "function" && name !== "constructor").map(([name]) => name);
  return [...own, ...methodsOf(Object.getPrototypeOf(prototype))];
}

async function expectRows(target: object, rows: Rows): Promise<void> {
  expect(methodsOf(Object.getPrototypeOf(target)).toSorted()).toEqual(Object.keys(rows).sort());
  for (const [name, valid] of Object.entries(rows)) {
    if (valid === null) continue;
    const call = (...all: unknown[]) => (target as Record<string, (...all: unknown[]) => unknown>)[name]!(...all);
    await expectChecks(call, valid);
    expect(await refusalOf(() => call(...valid))).not.toMatch(REFUSED);
  }
}

const start = () => Broker.start({ storage: "memory", topics: ["t"] });

test("every method checks its arguments", async () => {
  await using broker = await start();
  const { bootstrapServers } = broker;
  await expectRows(await Producer.connect({ bootstrapServers }), PRODUCER);
  await expectRows(await Admin.connect({ bootstrapServers }), ADMIN);
  await expectRows(await Consumer.connect({ bootstrapServers, groupId: "other", autoCommitIntervalMs: null }), CONSUMER);
  await expectChecks((name, fits, options) => broker.waitFor(name, fits, options), ["topicCreated", nothing, WAIT]);
  const fault = { topic: "t", partition: 0, clientId: "nobody", delayMs: 1, count: 1 };
  await expectChecks(broker.faults.add(fault).wait, [{ count: 0, ...WAIT }]);
  await expectRows(broker.faults, { add: [fault], list: [], clear: [], close: null });
  await expectRows(broker, BROKER);
});

test("every method of a cluster and of its nodes checks its arguments", async () => {
  await expectChecks(Cluster.start, [{ nodes: 1, storage: "memory", admin: false, topics: [{ name: "t" }], settings: { a: "b" } }]);
  await using cluster = await Cluster.start({ nodes: 1, topics: ["t"] });
  await expectRows(cluster.node(1), NODE);
  await expectRows(cluster, CLUSTER);
});

test("useBroker() refuses a promise of options", async () => {
  const hooks: (() => Promise<void>)[] = [];
  useBroker((run) => hooks.push(run), nothing, Promise.resolve({ topics: ["t"] }) as never);
  await expect(hooks[0]!()).rejects.toThrow("the options must be an object");
});

test("a wrong argument aborts a transaction, even if its error is not awaited", async () => {
  await using broker = await start();
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "x" });
  const rows = { send: [RECORD], sendAll: [[RECORD]], commitOffsets: [{ groupId: "g", generation: 1 }, OFFSETS] };
  for (const [name, valid] of Object.entries(rows)) {
    await expectChecks((...all) => producer.transaction((open) => void Reflect.apply(open[name as "send"], open, all)), valid);
  }
  await expect(producer.transaction((open) => open.commitOffsets({ groupId: "g" }))).rejects.toThrow('"offsets" is missing');
});

test("connect() and start() check the type of every option", async () => {
  const ssl = { ca: [{ path: "a" }], keyPassword: "secret", serverName: "a", verify: "host" };
  const sasl = { mechanism: "plain", username: "a", password: "secret" };
  const options = {
    bootstrapServers: "localhost:1",
    clientId: "a",
    lingerMs: 1,
    idempotent: true,
    assignors: ["range"],
    onLost: nothing,
    sasl,
  };
  for (const { connect } of [Producer, Consumer, Admin]) await expectChecks(connect, [options]);
  await expectChecks((keyPassword, ciphers) => Admin.connect({ ...options, ssl: { ...ssl, keyPassword, ciphers } } as never), ["secret", [
    "a",
  ]]);
  const topics = [{ name: "t", partitions: 1 }];
  await expectChecks(Broker.start, [
    {
      storage: "memory",
      listen: "127.0.0.1:0",
      admin: "none",
      topics,
      settings: { a: "b" },
      tls: true,
      users: { a: "secret" },
      acls: [ACL],
    },
  ]);
});

test.each([
  [{ brokers: ["a:1"] }, '"brokers" is unknown: did you mean "bootstrapServers"?'],
  [{ "group.id": "g" }, 'did you mean "groupId"?'],
  [{ sessionTimeout: 1 }, 'did you mean "sessionTimeoutMs"?'],
  [{ lingreMs: 1 }, 'did you mean "lingerMs"?'],
  [{ "enable.idempotence": true }, 'did you mean "idempotent"?'],
  [{ fromBeginning: true }, 'write autoOffsetReset: "earliest"'],
  [{ "sasl.password": "secret" }, "write sasl: { mechanism, username, password }"],
  [{ ssl: { passphrase: "secret" } }, '"ssl.passphrase" is unknown: did you mean "keyPassword"?'],
  [{ bootstrapServers: "a:secret@host:1" }, "contains a login"],
  [{ sessionTimeoutMs: 2 ** 31 }, "at most 2147483647"],
  [{ lingerMs: 0.5 }, "expected an integer"],
  [{ groupId: Promise.resolve("g") }, 'Is an "await" missing?'],
])("connect() explains the mistake in %j", async (options, message) => {
  const refusal = await refusalOf(() => Consumer.connect({ bootstrapServers: "localhost:1", ...options } as never));
  expect(refusal).toContain(message);
  expect(refusal).not.toContain("secret");
});

test.each([
  [undefined, '"storage" is missing'],
  [{ storage: ":memory:" }, 'did you mean "memory"?'],
  [{ storage: "memory", port: 9092 }, "write listen:"],
  [{ storage: "memory", ssl: true }, 'did you mean "tls"?'],
  [{ storage: "memory", topics: [{ name: "t", numPartitions: 3 }] }, '"topics[0].numPartitions" is unknown: did you mean "partitions"?'],
])("Broker.start() explains the mistake in %j", async (options, message) => {
  await expect(Broker.start(options as never)).rejects.toMatchObject({
    name: "SettingsRefused",
    message: expect.stringContaining(message),
  });
});

test("broker.produce() and producer.send() refuse the same records", async () => {
  await using broker = await start();
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers });
  const wrong = [{ value: ["a", "b"] }, { key: 42, value: "v" }, {}, { messages: [] }, { value: "v", header: {} }, {
    value: "v",
    partition: 0.5,
  }];
  for (const record of wrong) {
    const { error, message } = await producer.send({ topic: "t", ...record } as never).catch((error) => error);
    expect(error).toBe("INVALID_RECORD");
    await expect(broker.produce("t", ["valid", record as never])).rejects.toMatchObject({ name: "RequestRefused", error, message });
  }
  expect(await broker.records("t")).toEqual([]);
});

test("sets, maps, bigints and values from another realm have their obvious meaning", async () => {
  const foreign = runInNewContext(`({ bytes: new Uint8Array([97]), headers: new Map([["h", "v"]]), date: new Date(0), pattern: /^t$/ })`);
  await using broker = await Broker.start({ storage: "memory", topics: new Set(["t"]), settings: { "num.partitions": 1 } } as never);
  const bootstrapServers = new Set([broker.bootstrapServers]) as never;
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "t", value: foreign.bytes, headers: foreign.headers });
  await broker.produce("t", [{ value: foreign.bytes, headers: foreign.headers }]);

  await using consumer = await Consumer.connect({ bootstrapServers, groupId: "g", autoOffsetReset: "earliest" });
  consumer.subscribe(foreign.pattern);
  const [first] = await consumer.poll(Infinity);
  await producer.send(first!);
  await consumer.seek(first!, 1n as never);
  expect(consumer.position(first!)).toBe(1);
  const expected = { value: "a", headers: { h: "v" } };
  expect(await broker.records("t", { from: foreign.date, timeoutMs: Infinity })).toMatchObject([expected, expected, expected]);

  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createPartitions(new Map([["t", 2]]) as never);
  expect((await admin.listTopics())[0]!.partitions).toHaveLength(2);
});

test("the broker awaits an async filter of events, and logs the failure of an async listener", async () => {
  await using broker = await start();
  broker.on("topicCreated", () => Promise.reject(new Error("of the listener")));
  const created = broker.waitFor("topicCreated", (({ topic }: { topic: string }) => Promise.resolve(topic === "b")) as never);
  await broker.createTopic("a");
  await broker.createTopic("b");
  expect((await created).topic).toBe("b");
});

test("methods fail at once after close()", async () => {
  const broker = await start();
  const { bootstrapServers } = broker;
  const targets = [
    [await Producer.connect({ bootstrapServers }), PRODUCER, ["transaction", "flush"]],
    [await Consumer.connect({ bootstrapServers, groupId: "g" }), CONSUMER, ["position", "lag"]],
    [await Admin.connect({ bootstrapServers }), ADMIN, []],
    [broker, BROKER, ["clientCertificate"]],
  ] as const;
  const unclear = [];
  for (const [target, rows, exempt] of targets) {
    await target.close();
    for (const [name, valid] of Object.entries(rows)) {
      if (valid === null || [...exempt, "close"].includes(name)) continue;
      // Some methods of `Admin` return an error for each item.
      const refusal = await refusalOf(async () => {
        const result = await Reflect.apply(target[name as "close"], target, valid);
        throw (result?.values?.().next().value ?? result)?.error ?? new Error("no error");
      });
      if (!refusal.includes("closed")) unclear.push({ name, refusal });
    }
  }
  expect(unclear).toEqual([]);
});
