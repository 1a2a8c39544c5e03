/** The units in which the console shows and accepts settings. */
import { expect, test } from "bun:test";
import { describeRetention, describeSetting, parseSetting } from "../../../console/settings/units.ts";

test.each([
  ["retention.ms", "604800000", "7 d"],
  ["retention.ms", "-1", "No limit"],
  ["retention.ms", "0", null],
  ["retention.ms", "9007199254740993", null],
  ["flush.ms", "9223372036854775807", "No limit"],
  ["max.message.bytes", "1048588", "1 MiB 12 B"],
  ["compression.gzip.level", "-1", null],
  ["min.insync.replicas", "2", null],
])("describeSetting() shows %s=%s as %s", (name, value, expected) => expect(describeSetting(name, value)).toBe(expected));

test.each([
  ["retention.ms", " 30 d ", "2592000000"],
  ["retention.ms", "9007199254740993ms", "9007199254740993"],
  ["retention.ms", "1 GiB", "1 GiB"],
  ["retention.bytes", "2gib", "2147483648"],
  ["retention.bytes", "-1", "-1"],
  ["cleanup.policy", "7d", "7d"],
])("parseSetting() reads %s=%s as %s", (name, text, expected) => expect(parseSetting(name, text)).toBe(expected));

test.each([
  ["delete", "604800000", "1073741824", "7 d or 1 GiB per partition"],
  ["delete", "-1", "-1", "No limit"],
  ["compact", "604800000", "-1", "Compacted"],
  ["compact,delete", "0", "-1", "Compacted, 0 ms"],
])("describeRetention() describes %s with %s ms and %s bytes", (policy, ms, bytes, text) => {
  const settings: Record<string, string> = { "cleanup.policy": policy, "retention.ms": ms, "retention.bytes": bytes };
  expect(describeRetention((name) => settings[name]!)).toBe(text);
});
