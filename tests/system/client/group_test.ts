/**
 * Several consumers of one group against an embedded broker: they join, leave, stop reading and lose their connections. No record may stay
 * unread.
 */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Assignor, ConsumerApi, ConsumerOptions } from "../../../lib/client/types.ts";
import { Broker } from "../../../mod.ts";
import {
  append,
  clusterOf,
  consumer,
  disconnectableIo,
  pollUntil,
  readTogether,
  RebalanceLog,
  textOf,
  valuesOf,
} from "../../support/client/consumer_setup.ts";

const QUICK = {
  "group.min.session.timeout.ms": "50",
  "group.consumer.min.session.timeout.ms": "50",
  "group.consumer.min.heartbeat.interval.ms": "50",
  "group.consumer.heartbeat.interval.ms": "50",
  "group.consumer.assignment.interval.ms": "0",
};
/** With the consumer protocol, the broker sets the session timeout. */
const SHORT_SESSIONS = { "group.consumer.session.timeout.ms": "700" };
const PROTOCOLS = ["classic", "consumer"] as const;
const NAMES: readonly Assignor[] = ["range", "roundrobin", "sticky", "cooperative-sticky"];
const CONSUMER_PROTOCOL = ["the consumer protocol", { groupProtocol: "consumer" }] as const;
const EVERY_KIND: readonly (readonly [string, Partial<ConsumerOptions>])[] = [
  ...NAMES.map((name) => [name, { assignors: [name] }] as const),
  CONSUMER_PROTOCOL,
];
const count = (consumers: readonly ConsumerApi[]) => consumers.map(({ assignment }) => assignment.length);
const coversAll = (consumers: readonly ConsumerApi[], partitions: number) =>
  new Set(consumers.flatMap(({ assignment }) => assignment.map(({ topic, partition }) => `${topic}-${partition}`))).size === partitions &&
  count(consumers).reduce((sum, n) => sum + n, 0) === partitions;

const brokerWith = (partitions: number, topics: readonly string[] = ["t"], settings: Readonly<Record<string, string>> = {}) =>
  Broker.start({ storage: "memory", topics: topics.map((name) => ({ name, partitions })), settings: { ...QUICK, ...settings } });
const member = (broker: Broker, log: RebalanceLog, options: Partial<ConsumerOptions> = {}, on = disconnectableIo().io) =>
  consumer(broker, { groupId: "g", sessionTimeoutMs: 5_000, ...log.callbacks, ...options }, on);

for (const [name, kind] of EVERY_KIND) {
  describe(`a group with ${name}`, () => {
    test("shares its partitions, rebalances when a member joins, and continues when one leaves", async () => {
      await using broker = await brokerWith(6);
      await using cluster = clusterOf(broker);
      const logs = [new RebalanceLog(), new RebalanceLog(), new RebalanceLog()];
      const [a, b, c] = logs.map((log) => member(broker, log, kind)) as [ConsumerApi, ConsumerApi, ConsumerApi];
      const seen = new Map<string, number>();
      const collect = (records: readonly { value: Uint8Array | null }[]) => {
        for (const { value } of records) seen.set(textOf(value)!, (seen.get(textOf(value)!) ?? 0) + 1);
      };
      let sent = 0;
      const produce = async () => {
        for (let partition = 0; partition < 6; partition++) await append(cluster, "t", partition, [`${sent++}`]);
      };
      a.subscribe(["t"]);
      await produce();
      await readTogether([a], () => a.assignment.length === 6 && seen.size === sent, collect);
      b.subscribe(["t"]);
      c.subscribe(["t"]);
      await readTogether([a, b, c], () => coversAll([a, b, c], 6) && count([a, b, c]).every((n) => n === 2), collect);
      await produce();
      await readTogether([a, b, c], () => seen.size === sent, collect);
      await a.poll(0);
      await a.close();
      await readTogether([b, c], () => coversAll([b, c], 6) && count([b, c]).every((n) => n === 3), collect);
      await produce();
      await readTogether([b, c], () => seen.size === sent, collect);
      // Processed records were committed before their partitions moved, so no record is read twice.
      expect([...seen.values()].every((times) => times === 1)).toBe(true);
      for (const [i, consumer] of [b, c].entries()) {
        await consumer.close();
        expect(logs[i + 1]!.owned.size).toBe(0);
      }
    });
  });
}

for (const [name, kind] of EVERY_KIND.filter(([name]) => !["roundrobin", "sticky"].includes(name))) {
  describe(`a group with ${name}`, () => {
    test("takes over the partitions of a disconnected member, whose onLost callback runs", async () => {
      await using broker = await brokerWith(4, ["t"], SHORT_SESSIONS);
      await using cluster = clusterOf(broker);
      const logs = [new RebalanceLog(), new RebalanceLog()];
      const network = disconnectableIo();
      const options = { ...kind, retryBackoffMaxMs: 50 };
      await using a = member(broker, logs[0]!, { ...options, sessionTimeoutMs: 700 }, network.io);
      await using b = member(broker, logs[1]!, options);
      a.subscribe(["t"]);
      b.subscribe(["t"]);
      await readTogether([a, b], () => coversAll([a, b], 4) && count([a, b]).every((n) => n === 2));
      network.disconnect();
      await readTogether([a, b], () => b.assignment.length === 4);
      network.reconnect();
      await readTogether([a, b], () => coversAll([a, b], 4) && count([a, b]).every((n) => n === 2));
      expect(logs[0]!.events.filter((event) => event.startsWith("lost"))).not.toEqual([]);
      for (let partition = 0; partition < 4; partition++) await append(cluster, "t", partition, [`${partition}`]);
      const seen: (string | null)[] = [];
      await readTogether([a, b], () => seen.length === 4, (records) => seen.push(...valuesOf(records)));
      expect(seen.toSorted()).toEqual(["0", "1", "2", "3"]);
    }, 30_000);
  });
}

describe("cooperative-sticky", () => {
  test("revokes only partitions that move, and reads the others meanwhile", async () => {
    await using broker = await brokerWith(6);
    const logs = [new RebalanceLog(), new RebalanceLog()];
    const options = { assignors: ["cooperative-sticky"] as const };
    await using a = member(broker, logs[0]!, options);
    await using b = member(broker, logs[1]!, options);
    a.subscribe(["t"]);
    await readTogether([a], () => a.assignment.length === 6);
    b.subscribe(["t"]);
    await readTogether([a, b], () => coversAll([a, b], 6) && count([a, b]).every((n) => n === 3));
    expect(logs[0]!.events.filter((event) => event.startsWith("revoked")).map((event) => event.split(" ").length - 1)).toEqual([3]);
    expect(logs[1]!.events.filter((event) => event.startsWith("revoked"))).toEqual([]);
  });

  test("revokes the partitions of an unsubscribed topic and keeps the others", async () => {
    await using broker = await brokerWith(2, ["t", "u"]);
    const log = new RebalanceLog();
    await using a = member(broker, log, { assignors: ["cooperative-sticky"] });
    a.subscribe(["t", "u"]);
    await readTogether([a], () => a.assignment.length === 4);
    a.subscribe(["t"]);
    await readTogether([a], () => log.events.length >= 3);
    expect(a.assignment.map(({ topic }) => topic)).toEqual(["t", "t"]);
    expect(log.events.slice(0, 2)).toEqual(["assigned t-0 t-1 u-0 u-1", "revoked u-0 u-1"]);
  });
});

describe("static members", () => {
  test("get their old partitions back without a rebalance, and a duplicate instance id fences the older member", async () => {
    await using broker = await brokerWith(4);
    const logs = [new RebalanceLog(), new RebalanceLog()];
    const options = (groupInstanceId: string) => ({ assignors: ["range"] as const, groupInstanceId });
    const a = member(broker, logs[0]!, options("one"));
    await using b = member(broker, logs[1]!, options("two"));
    a.subscribe(["t"]);
    b.subscribe(["t"]);
    await readTogether([a, b], () => coversAll([a, b], 4) && count([a, b]).every((n) => n === 2));
    const before = a.assignment;
    const events = logs[1]!.events.length;
    await a.close();
    await using again = member(broker, new RebalanceLog(), options("one"));
    again.subscribe(["t"]);
    await readTogether([again, b], () => again.assignment.length === 2);
    expect(again.assignment).toEqual(before);
    expect(logs[1]!.events.length).toBe(events);
    await using duplicate = member(broker, new RebalanceLog(), options("one"));
    duplicate.subscribe(["t"]);
    const [outcome] = await Promise.allSettled([
      pollUntil(again, () => false),
      pollUntil(duplicate, () => duplicate.assignment.length === 2),
    ]);
    expect(outcome).toMatchObject({ status: "rejected", reason: { error: "FENCED_INSTANCE_ID" } });
  });
});

describe("topics", () => {
  test.each(PROTOCOLS)(
    "that are created, get partitions or begin to match a pattern are read automatically (%s)",
    async (groupProtocol) => {
      await using broker = await brokerWith(1, ["orders-a"]);
      await using cluster = clusterOf(broker);
      const logs = [new RebalanceLog(), new RebalanceLog()];
      await using pattern = member(broker, logs[0]!, { groupProtocol, groupId: "p", metadataMaxAgeMs: 50 });
      await using named = member(broker, logs[1]!, { groupProtocol, groupId: "n", metadataMaxAgeMs: 50, retryBackoffMaxMs: 50 });
      pattern.subscribe(/^orders-/g);
      named.subscribe(["orders-a", "orders-b"]);
      await readTogether([pattern, named], () => pattern.assignment.length === 1 && named.assignment.length === 1);
      await broker.createTopic("orders-b", { partitions: 2 });
      await broker.createTopic("other");
      await readTogether([pattern, named], () => pattern.assignment.length === 3 && named.assignment.length === 3);
      await append(cluster, "orders-b", 1, ["new"]);
      expect(valuesOf(await pollUntil(pattern, ({ length }) => length === 1))).toEqual(["new"]);
      expect(valuesOf(await pollUntil(named, ({ length }) => length === 1))).toEqual(["new"]);
      await broker.deleteTopic("orders-a");
      await readTogether([pattern], () => pattern.assignment.length === 2);
    },
    30_000,
  );
});

describe("an application that stops reading", () => {
  test.each(PROTOCOLS)(
    "loses its partitions to other members, gets an onLost callback at the next read, and can rejoin (%s)",
    async (groupProtocol) => {
      await using broker = await brokerWith(2);
      const logs = [new RebalanceLog(), new RebalanceLog()];
      await using a = member(broker, logs[0]!, { groupProtocol, maxPollIntervalMs: 500 });
      await using b = member(broker, logs[1]!, { groupProtocol });
      a.subscribe(["t"]);
      b.subscribe(["t"]);
      await readTogether([a, b], () => coversAll([a, b], 2) && count([a, b]).every((n) => n === 1));
      await readTogether([b], () => b.assignment.length === 2);
      expect(a.assignment.length).toBe(1);
      await readTogether([a, b], () => coversAll([a, b], 2) && count([a, b]).every((n) => n === 1));
      expect(logs[0]!.events.filter((event) => event.startsWith("lost"))).not.toEqual([]);
    },
    30_000,
  );

  test.each(PROTOCOLS)("cannot commit lost partitions (%s)", async (groupProtocol) => {
    await using broker = await brokerWith(1);
    await using cluster = clusterOf(broker);
    await append(cluster, "t", 0, ["a"]);
    await using a = member(broker, new RebalanceLog(), { groupProtocol, maxPollIntervalMs: 150, autoCommitIntervalMs: null });
    await using b = member(broker, new RebalanceLog(), { groupProtocol, maxPollIntervalMs: 10_000, autoCommitIntervalMs: null });
    a.subscribe(["t"]);
    await pollUntil(a, ({ length }) => length === 1);
    b.subscribe(["t"]);
    await readTogether([b], () => b.assignment.length === 1);
    await expect(a.commit()).rejects.toMatchObject({ name: "KafkaError", retriable: false });
    expect(await b.committed([{ topic: "t", partition: 0 }])).toEqual([null]);
  }, 30_000);
});

describe("callbacks", () => {
  test.each(PROTOCOLS)("can commit partitions that are being revoked, and seek in assigned ones (%s)", async (groupProtocol) => {
    await using broker = await brokerWith(1);
    await using cluster = clusterOf(broker);
    await append(cluster, "t", 0, ["a", "b", "c"]);
    const first: ConsumerApi = consumer(broker, {
      ...{ groupId: "g", groupProtocol, autoCommitIntervalMs: null },
      onRevoked: () => first.commit(),
    });
    first.subscribe(["t"]);
    await pollUntil(first, ({ length }) => length === 3);
    await first.close();
    await using second: ConsumerApi = consumer(broker, {
      ...{ groupId: "g", groupProtocol },
      onAssigned: async ([partition]) => {
        expect(await second.committed([partition!])).toMatchObject([{ offset: 3 }]);
        await second.seek(partition!, 1);
      },
    });
    second.subscribe(["t"]);
    expect(valuesOf(await pollUntil(second, ({ length }) => length === 2))).toEqual(["b", "c"]);
  });

  test.each(PROTOCOLS)("that throw make the read throw, and the consumer continues (%s)", async (groupProtocol) => {
    await using broker = await brokerWith(1);
    await using cluster = clusterOf(broker);
    await append(cluster, "t", 0, ["a"]);
    await using reader = consumer(broker, {
      ...{ groupId: "g", groupProtocol },
      onAssigned: () => {
        throw new Error("rejected by the test");
      },
    });
    reader.subscribe(["t"]);
    await expect(pollUntil(reader, () => false)).rejects.toThrow("rejected by the test");
    expect(valuesOf(await pollUntil(reader, ({ length }) => length === 1))).toEqual(["a"]);
  });
});

test.each(PROTOCOLS)("a group continues after its broker restarts (%s)", async (groupProtocol) => {
  const folder = mkdtempSync(join(tmpdir(), "barnabas-consumer-"));
  try {
    let broker = await Broker.start({ storage: folder, topics: [{ name: "t", partitions: 2 }] });
    const listen = broker.bootstrapServers;
    const logs = [new RebalanceLog(), new RebalanceLog()];
    await using a = member(broker, logs[0]!, { groupProtocol, sessionTimeoutMs: 6_000 });
    await using b = member(broker, logs[1]!, { groupProtocol, sessionTimeoutMs: 6_000 });
    a.subscribe(["t"]);
    b.subscribe(["t"]);
    const seen: (string | null)[] = [];
    const collect = (records: Parameters<typeof valuesOf>[0]) => seen.push(...valuesOf(records));
    await readTogether([a, b], () => coversAll([a, b], 2) && count([a, b]).every((n) => n === 1), collect);
    for (const round of [0, 1]) {
      await using cluster = clusterOf(broker);
      for (const partition of [0, 1]) await append(cluster, "t", partition, [`${round}${partition}`]);
      await readTogether([a, b], () => seen.length >= 2 * (round + 1), collect);
      await broker.close();
      broker = await Broker.start({ storage: folder, listen });
    }
    await using cluster = clusterOf(broker);
    for (const partition of [0, 1]) await append(cluster, "t", partition, [`2${partition}`]);
    await readTogether([a, b], () => new Set(seen).size === 6, collect);
    await Promise.all([a.close(), b.close()]);
    await broker.close();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}, 30_000);

test("random joins, departures and disconnects: every record is read, and no partition has two owners", async () => {
  await using broker = await brokerWith(5, ["t"], SHORT_SESSIONS);
  await using cluster = clusterOf(broker);
  const seen = new Set<string>();
  const closingDisconnected: Promise<void>[] = [];
  let sent = 0;
  for (const [name, kind, seed] of EVERY_KIND.map(([name, kind], i) => [name, kind, 7 * (i + 1)] as const)) {
    let state = seed;
    const random = (below: number) => (state = (state * 48_271) % 0x7fffffff) % below;
    const members: { log: RebalanceLog; network: ReturnType<typeof disconnectableIo>; consumer: ConsumerApi }[] = [];
    const collect = (records: readonly { value: Uint8Array | null }[]) => {
      for (const { value } of records) seen.add(textOf(value)!);
    };
    for (let step = 0; step < 6; step++) {
      const action = members.length < 2 ? 0 : random(3);
      if (action === 0 && members.length < 5) {
        const [log, network] = [new RebalanceLog(), disconnectableIo()];
        const options = { ...kind, groupId: `${name}-${seed}`, sessionTimeoutMs: 500, closeTimeoutMs: 500 };
        const consumer = member(broker, log, options, network.io);
        consumer.subscribe(["t"]);
        members.push({ log, network, consumer });
      } else {
        const [removed] = members.splice(random(members.length), 1);
        if (action === 1) {
          removed!.network.disconnect();
          closingDisconnected.push(removed!.consumer.close());
        } else await removed!.consumer.close();
      }
      for (let partition = 0; partition < 5; partition++) await append(cluster, "t", partition, [`${sent++}`]);
      await readTogether(members.map(({ consumer }) => consumer), () => seen.size === sent, collect);
    }
    await readTogether(members.map(({ consumer }) => consumer), () => coversAll(members.map(({ consumer }) => consumer), 5), collect);
    expect(members.flatMap(({ log }) => [...log.owned]).toSorted()).toEqual([0, 1, 2, 3, 4].map((n) => `t-${n}`));
    for (const { consumer } of members) await consumer.close();
  }
  await Promise.all(closingDisconnected);
}, 60_000);

test.each(PROTOCOLS)(
  "a topic that is deleted and created again is read from its first record, with all its new partitions (%s)",
  async (groupProtocol) => {
    await using broker = await brokerWith(1);
    await using reader = member(broker, new RebalanceLog(), { groupProtocol });
    reader.subscribe(["t"]);
    await broker.produce("t", ["old 1", "old 2"]);
    await readTogether([reader], () => reader.position({ topic: "t", partition: 0 }) === 2, () => {});
    await broker.deleteTopic("t");
    await broker.createTopic("t", { partitions: 2 });
    const values = ["a", "b", "c", "d"];
    await broker.produce("t", values.map((value, i) => ({ value, partition: i % 2 })));
    const seen: string[] = [];
    await readTogether([reader], () => seen.length >= values.length, (records) => seen.push(...records.map(({ value }) => textOf(value)!)));
    expect(seen.sort()).toEqual(values);
  },
);
