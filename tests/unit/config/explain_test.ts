import { describe, expect, test } from "bun:test";
import { brokerSettings, explainSettings, explainUnknown, loadSettings, topicSettings, unitOf } from "../../../lib/config/mod.ts";
import { explained } from "../../../lib/cli/config/explain.ts";
import { configurationPage } from "../../../scripts/configuration_page.ts";

const one = (name: string, texts: Parameters<typeof loadSettings>[0] = {}) => explainSettings(loadSettings(texts), name)[0]!;

describe("explainSettings()", () => {
  test("describes every setting of the broker and of topics", () => {
    expect(explainSettings(loadSettings({})).map(({ of, name }) => `${of} ${name}`)).toEqual([
      ...brokerSettings.map(({ name }) => `broker ${name}`),
      ...topicSettings.map(({ name }) => `topic ${name}`),
    ]);
    expect(explainSettings(loadSettings({}), "min.insync.replicas").map(({ of }) => of)).toEqual(["broker", "topic"]);
    expect(one("broker.id").name).toBe("node.id");
    expect(explainSettings(loadSettings({}), "nothing")).toEqual([]);
  });
  test("shows the effective value, its source and the overridden values", () => {
    const told = one("num.partitions", {
      properties: "num.partitions=3",
      env: { KAFKA_NUM_PARTITIONS: "4" },
      flags: new Map([["num.partitions", "5"]]),
    });
    expect(told).toMatchObject({
      value: "5",
      from: "the flags",
      overruled: [{ value: "4", where: "KAFKA_NUM_PARTITIONS" }, { value: "3", where: "line 1 of the properties file" }],
    });
    expect(one("num.partitions")).toMatchObject({ value: "1", from: "the default", overruled: [] });
  });
  test("converts units, and shows the broker's value for a topic setting", () => {
    const texts = { env: { KAFKA_LOG_RETENTION_HOURS: "2" } };
    expect(one("log.retention.ms", texts)).toMatchObject({ value: "7200000", from: "a related setting" });
    expect(one("retention.ms", texts)).toMatchObject({ value: "7200000", from: 'the broker\'s "log.retention.hours"' });
    expect(one("retention.ms")).toMatchObject({ value: "604800000", from: "the default", defaultInWords: "7 days" });
    expect(one("log.retention.hours", { flags: new Map([["log.retention.ms", "5"]]) }).related).toContain(
      '"log.retention.ms" overrides this setting, and is set',
    );
  });
  test("shows how to set it, and how Kafka differs", () => {
    expect(one("node.id").setBy).toEqual([
      "flag --node-id, or --set node.id=VALUE",
      "environment BARNABAS_NODE_ID or KAFKA_NODE_ID",
      "node.id in the properties file",
    ]);
    expect(one("max.connections").kafka).toContain("2147483647");
    expect(one("wal.file.bytes")).toMatchObject({ own: true, unit: "bytes", defaultInWords: "64 MiB" });
    expect(one("log.retention.ms").live).toBe(true);
  });
  test("returns a unit for every number whose name ends with one", () => {
    const named = [...brokerSettings, ...topicSettings].filter(({ name }) => /\b(?:ms|bytes|minutes|hours)(?:\.max)?$/.test(name));
    expect(named.filter((setting) => unitOf(setting) === null).map(({ name }) => name)).toEqual([]);
  });
});

describe("explainUnknown()", () => {
  test("distinguishes Kafka's settings from misspelled ones", () => {
    expect(explainUnknown("queued.max.requests")).toMatchObject({ isKafkas: true, text: expect.stringContaining("one event loop") });
    expect(explainUnknown("consumer.session.timeout.ms")).toMatchObject({
      isKafkas: true,
      text: expect.stringContaining("You can set it for a single group"),
    });
    expect(explainUnknown("streams.session.timeout.ms")).toMatchObject({
      isKafkas: true,
      text: expect.stringContaining("It has no effect in Barnabas: streams groups are not supported"),
    });
    expect(explainUnknown("log.retenton.ms")).toEqual({
      isKafkas: false,
      text: 'Unknown setting "log.retenton.ms": did you mean "log.retention.ms"?',
    });
  });
});

test("explained() formats one setting for the terminal", () => {
  expect(explained(one("log.retention.ms", { flags: new Map([["log.retention.ms", "-1"]]) })).split("\n")).toEqual([
    "log.retention.ms, a broker setting",
    "  Default of retention.ms",
    "",
    "  Type      long, milliseconds",
    "  Accepted  a whole number from -1 to 9223372036854775807",
    "  Default   604800000 (7 days)",
    "  Value     -1, from the flags",
    "  Set by    barnabas config set broker log.retention.ms=VALUE, on a running broker",
    "            flag --set log.retention.ms=VALUE",
    "            environment BARNABAS_LOG_RETENTION_MS or KAFKA_LOG_RETENTION_MS",
    "            log.retention.ms in the properties file",
    "  Changes   while the broker runs",
    '  Related   default of the topic setting "retention.ms": Age at which segments are deleted; -1 is never',
    '            "log.retention.minutes" applies if this setting has no value',
    '            "log.retention.hours" applies if this setting has no value',
    "  Kafka     has the same",
    "",
  ]);
});

test("docs/reference/configuration.md is up to date: generate it with `bun run scripts/configuration_page.ts`", async () => {
  expect(await Bun.file(new URL("../../../docs/reference/configuration.md", import.meta.url)).text()).toBe(configurationPage());
});
