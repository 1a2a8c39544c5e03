/** Every setting of topics, groups and client metrics with valid values, invalid ones and those at the bounds. */
import { CreateTopics, DescribeConfigs, IncrementalAlterConfigs } from "../../../../lib/protocol/mod.ts";
import { clientMetricsSettings, groupSettings, type Setting, topicSettings } from "../../../../lib/config/mod.ts";
import type { Peer } from "../peer.ts";
import { made, newTopic } from "./topics.ts";

const WHOLE = [
  -131_073,
  -131_072,
  -3,
  -2,
  -1,
  0,
  1,
  2,
  3,
  4,
  9,
  10,
  11,
  17,
  18,
  22,
  23,
  99,
  100,
  4_000,
  4_001,
  4_999,
  5_000,
  15_000,
  15_001,
]
  .concat([44_999, 45_000, 60_000, 60_001, 1_048_575, 1_048_576, 3_600_000, 3_600_001, 2 ** 31 - 1, 2 ** 31]).map(String);
const NUMBERS = [...WHOLE, "9223372036854775807", "9223372036854775808", "-9223372036854775808", "-9223372036854775809"]
  .concat(["", " 5 ", "+5", "05", "-0", "5.0", "0.5", ".5", "5e-1", "1e3", "0x1", "1_000", "5L", "Infinity", "soon"]);
const BOOLEANS = ["true", "false", "TRUE", " False ", "1", "yes", ""];
const LISTS = ["", " ", "delete", "compact, delete", "delete,delete", "delete,", "DELETE", "*", "*,0:1", "0:1", "0:1, 1:1", "0:1:2", "0:a"]
  .concat(["none", "a,,b", "client_id=a", "client_id", "x=1", "client_id=a,client_source_port=1"]);
const TEXTS = ["producer", " producer ", "Producer", "zstd", "none", "", "CreateTime", "LogAppendTime", "createtime", "earliest", "LATEST"]
  .concat(["by_duration:PT1H", "by_duration:x", "read_committed", "READ_COMMITTED"]);

const valuesOf = ({ type }: Setting): readonly string[] =>
  type === "boolean" ? BOOLEANS : type === "list" ? LISTS : type === "string" ? TEXTS : NUMBERS;

/** Returns a topic name that contains the value. Characters that are not allowed in names are replaced by their code: `v_43_5` for `+5`. */
const topicNameFor = (value: string): string => `v${value.replace(/[^\w.-]/g, (character) => `_${character.charCodeAt(0)}_`)}`;

async function settingValues(peer: Peer): Promise<void> {
  for (const setting of (topicSettings as readonly Setting[]).filter(({ own }) => !own)) {
    // Version 4: the reply has error codes only. Later versions repeat the values as they were written.
    await peer.ask(setting.name, CreateTopics, 4, {
      topics: valuesOf(setting).map((value) => newTopic(topicNameFor(value), 1, [[setting.name, value]])),
      timeoutMs: 10_000,
      validateOnly: true,
    });
  }
  for (const [resourceType, settings] of [[32, groupSettings], [16, clientMetricsSettings]] as const) {
    for (const setting of (settings as readonly Setting[]).filter(({ own }) => !own)) {
      await peer.ask(setting.name, IncrementalAlterConfigs, 1, {
        resources: valuesOf(setting).map((value) => ({
          resourceType,
          resourceName: `value "${value}"`,
          configs: [{ name: setting.name, configOperation: 0, value }],
        })),
        validateOnly: true,
      });
    }
  }
  await made(peer, "setting-forms", 1, [
    ["cleanup.policy", " compact, delete"],
    // Without blanks: Kafka accepts "0:1, 1:1" and then fails to serve the topic.
    ["follower.replication.throttled.replicas", "0:1,1:1"],
    ["internal.segment.bytes", "1000"],
    ["min.cleanable.dirty.ratio", "1"],
    ["preallocate", " TRUE "],
    ["retention.bytes", "-7"],
    ["segment.index.bytes", "+52428800"],
    ["segment.jitter.ms", "009007199254740993"],
  ]);
  await peer.ask("topic with values in unusual forms", DescribeConfigs, 4, {
    resources: [{ resourceType: 2, resourceName: "setting-forms", configurationKeys: null }],
    includeSynonyms: true,
    includeDocumentation: false,
  });
}

export const scenarios = { settingValues };
