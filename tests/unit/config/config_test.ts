import { INT64_MIN } from "../../../lib/protocol/mod.ts";
import { INT64_MAX } from "../../../lib/protocol/mod.ts";
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  brokerSettings,
  checkConfig,
  checkGroupConfigs,
  describeConfigs,
  formatValue,
  NodeSettings,
  parseValue,
  resolveTopicConfig,
  type Setting,
  topicSettings,
  unsupportedRule,
  unsupportedSettings,
} from "../../../lib/config/mod.ts";

const none: ReadonlyMap<string, string> = new Map();
const all: readonly Setting[] = [...topicSettings, ...brokerSettings];

describe("declared settings", () => {
  for (const setting of all) {
    test(`"${setting.name}" has documentation and a valid default`, () => {
      expect(setting.doc.length).toBeGreaterThan(10);
      expect(parseValue(setting, formatValue(setting.default))).toEqual({ ok: true, value: setting.default });
    });
  }
  test('a topic setting that deletes "even by default" has a broker setting, and is not hidden from the comparison of defaults', () => {
    const inherited: readonly Setting[] = topicSettings.filter(({ deletes }) => deletes === "even by default");
    expect(inherited.filter(({ synonyms, hidden }) => synonyms === undefined || hidden)).toEqual([]);
  });
  test("have Apache Kafka's names, defaults, types and synonyms", () => {
    const file = join(import.meta.dir, "../../support/golden/config/kafka-4.4.0-topic-configs.tsv");
    const golden = readFileSync(file, "utf8").trimEnd().split("\n").slice(1).map((line) => line.split("\t"));
    const ours = describeConfigs("topic", none, new NodeSettings());
    expect(ours.map((row) => [row.name, row.value, row.type.toUpperCase()])).toEqual(golden.map((row) => row.slice(0, 3)));
    const own = (brokerSettings as readonly Setting[]).filter(({ own }) => own).map(({ name }) => name);
    for (const [name, , , synonyms] of golden) {
      const declared: readonly string[] = (topicSettings as readonly Setting[]).find((s) =>
        s.name === name
      )!.synonyms?.map((s) => s.name).filter((synonym) => !own.includes(synonym)) ?? [];
      expect(synonyms!.split(",")).toEqual(declared.length > 0 ? declared as string[] : expect.anything());
    }
  });
});

describe("broker settings beside those of Apache Kafka 4.4.0", () => {
  const file = join(import.meta.dir, "../../support/golden/config/kafka-4.4.0-broker-configs.tsv");
  const golden = readFileSync(file, "utf8").trimEnd().split("\n").slice(1).map((line) => line.split("\t") as [string, string, string]);
  const kafka = new Map(golden.map(([name, value, type]) => [name, { value, type }]));
  /** Kafka's authorizer reads these settings itself, so DescribeConfigs does not list them. */
  const OF_AUTHORIZER = new Set(["super.users", "allow.everyone.if.no.acl.found"]);
  /** Kafka accepts these only as dynamic settings, and does not list them until they are set. */
  const ONLY_DYNAMIC = /^((leader|follower)\.replication\.throttled\.rate|replica\.alter\.log\.dirs\.io\.max\.bytes\.per\.second)$/;

  for (const setting of brokerSettings as readonly Setting[]) {
    test(`"${setting.name}" exists in Kafka or is marked as own, and a different default is documented`, () => {
      const theirs = kafka.get(setting.name);
      expect(theirs === undefined && !OF_AUTHORIZER.has(setting.name) && !ONLY_DYNAMIC.test(setting.name)).toBe(setting.own === true);
      if (theirs === undefined || setting.kafka !== undefined) return;
      expect(setting.nullIfUnset ? "" : formatValue(setting.default)).toBe(theirs.value);
    });
  }
  test("every broker setting of Kafka is supported, an alias, or listed as unsupported", () => {
    const aliases = new Set((brokerSettings as readonly Setting[]).flatMap((setting) => setting.aliases ?? []));
    const ours = new Set<string>(brokerSettings.map((setting) => setting.name));
    expect(golden.length).toBeGreaterThan(300);
    expect(golden.filter(([name]) => !ours.has(name) && !aliases.has(name) && unsupportedRule(name) === null)).toEqual([]);
  });
  test("no supported setting is listed as unsupported", () => {
    // Checks only rules for a single name. A pattern may match supported settings, because these have precedence.
    const exact = unsupportedSettings.filter((rule) =>
      (brokerSettings as readonly Setting[]).some(({ name }) => rule.names.source === `^${name.replaceAll(".", "\\.")}$`)
    );
    expect(exact).toEqual([]);
  });
});

describe("parseValue()", () => {
  const setting = (name: string) => all.find((s) => s.name === name)!;
  const table: [string, string, unknown][] = [
    ["retention.ms", "-1", -1],
    ["retention.ms", "9223372036854775807", INT64_MAX],
    ["retention.ms", "-2", null],
    ["retention.ms", "soon", null],
    ["retention.ms", "", null],
    ["retention.ms", "1e3", null],
    ["cleanup.policy", "compact, delete", ["compact", "delete"]],
    ["cleanup.policy", "shred", null],
    ["auto.create.topics.enable", "false", false],
    ["auto.create.topics.enable", "FALSE!", null],
    ["auto.create.topics.enable", "True", true],
    ["cleanup.policy", "delete,", null],
    ["cleanup.policy", "", []],
    ["retention.ms", "9223372036854775808", null],
    ["retention.ms", "+5", 5],
    ["flush.messages", "1", 1],
    ["flush.messages", "0", null],
    ["min.cleanable.dirty.ratio", "0.25", 0.25],
    ["min.cleanable.dirty.ratio", "1.5", null],
    ["num.partitions", "2147483648", null],
    ["num.partitions", "9223372036854775808", null],
    ["retention.bytes", "-9223372036854775808", INT64_MIN],
    ["retention.bytes", "-9223372036854775809", null],
    ["min.cleanable.dirty.ratio", "0x1", null],
    ["min.cleanable.dirty.ratio", "5e-1", 0.5],
    ["compression.gzip.level", "0", null],
    ["compression.gzip.level", "+9", 9],
    ["follower.replication.throttled.replicas", "0:1, 1:1", ["0:1", "1:1"]],
    ["follower.replication.throttled.replicas", "*,0:1", null],
    ["segment.index.bytes", "52428800", 52_428_800],
    ["remote.storage.enable", "false", false],
    ["remote.storage.enable", "true", true],
  ];
  for (const [name, given, value] of table) {
    test(`of ${name} ${value === null ? "refuses" : "takes"} "${given}"`, () => {
      const parsed = parseValue(setting(name), given);
      if (value === null) {
        expect(parsed).toMatchObject({ ok: false });
        expect((parsed as { message: string }).message).toContain(`"${name}"`);
      } else expect(parsed).toEqual({ ok: true, value: value as number });
    });
  }
});

describe("checkConfig()", () => {
  test("checks each item of match on its own, so that a long list cannot take exponential time", () => {
    expect(checkConfig("client-metrics", "match", "client_id=a.*,client_source_port=1")).toBeNull();
    expect(checkConfig("client-metrics", "match", "client_id=a,x=1")).toContain("Invalid value");
    expect(checkConfig("client-metrics", "match", `${"client_id=a,".repeat(1_000)}x\ny`)).toContain("Invalid value");
  });
  test.each(["://", "1"])("refuses a long value of %p in linear time", (part) => {
    expect(checkConfig("topic", "min.cleanable.dirty.ratio", `${part.repeat(500_000)}x`)).toContain("Invalid value");
  });
  test("suggests the closest name for an unknown setting", () => {
    expect(checkConfig("topic", "retention.mss", "1")).toBe(`Unknown topic setting "retention.mss": did you mean "retention.ms"?`);
    expect(checkConfig("topic", "a.b.c", "1")).toBe(`Unknown topic setting "a.b.c"`);
  });
  test("accepts changes of live broker settings, and explains how to change the others", () => {
    expect(checkConfig("broker", "log.retention.ms", "1000")).toBeNull();
    expect(checkConfig("broker", "node.id", "7")).toContain("restart");
  });
});

describe("resolveTopicConfig()", () => {
  test("prefers the topic's value, then the broker's, then the default", () => {
    const settings = new NodeSettings(new Map([["log.retention.ms", "5000"]]));
    expect(resolveTopicConfig(none, settings.values).log.retentionMs).toBe(5000);
    expect(resolveTopicConfig(new Map([["retention.ms", "7"]]), settings.values).log.retentionMs).toBe(7);
    expect(resolveTopicConfig(none, new NodeSettings().values).log.retentionMs).toBe(604_800_000);
    settings.override(none, new Map([["log.retention.ms", "6000"]]));
    expect(resolveTopicConfig(none, settings.values).log.retentionMs).toBe(6000);
  });
  test("uses hours and minutes if no smaller unit is set", () => {
    const retention = (...given: [string, string][]) => new NodeSettings(new Map(given)).values.logRetentionMs;
    expect(retention(["log.retention.hours", "2"])).toBe(7_200_000);
    expect(retention(["log.retention.hours", "2"], ["log.retention.minutes", "3"])).toBe(180_000);
    expect(retention(["log.retention.hours", "2"], ["log.retention.ms", "4"])).toBe(4);
    expect(retention(["log.retention.hours", "-1"])).toBe(-1);
  });
});

describe("checkGroupConfigs()", () => {
  const { values } = new NodeSettings(
    new Map([
      ["group.consumer.min.session.timeout.ms", "6000"],
      ["group.consumer.session.timeout.ms", "10000"],
      ["group.consumer.max.session.timeout.ms", "20000"],
    ]),
  );
  const cases: readonly (readonly [overrides: Readonly<Record<string, string>>, message: string | null])[] = [
    [{ "consumer.session.timeout.ms": "5999" }, "from 6000 to 20000 (group.consumer.min.session.timeout.ms"],
    [{ "consumer.session.timeout.ms": "20001" }, "from 6000 to 20000"],
    [{ "consumer.heartbeat.interval.ms": "4000" }, "from 5000 to 15000"],
    [{ "consumer.assignment.interval.ms": "15001" }, "from 0 to 15000"],
    [{ "consumer.heartbeat.interval.ms": "12000" }, '"consumer.session.timeout.ms" (10000) must be above'],
    [{ "consumer.heartbeat.interval.ms": "12000", "consumer.session.timeout.ms": "20000" }, null],
    [{ "consumer.assignment.interval.ms": "0" }, null],
  ];
  for (const [overrides, message] of cases) {
    test(`${message === null ? "accepts" : "refuses"} ${JSON.stringify(overrides)}`, () => {
      const problem = checkGroupConfigs(values, new Map(Object.entries(overrides)));
      if (message === null) expect(problem).toBeNull();
      else expect(problem).toContain(message);
    });
  }
});
