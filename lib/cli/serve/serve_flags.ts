/** The flags of `serve` and their settings. `lib/config` validates the values. */
import { brokerSettings, revealsSecret, type Setting, variableOf } from "../../config/mod.ts";
import type { BootTopic } from "../../node/mod.ts";
import type { Flags, FlagValues } from "../framework/declare.ts";
import { withoutUnit } from "../framework/values.ts";

export const SERVE_FLAGS = {
  "listen": {
    type: "list",
    value: "ADDRESS",
    help: "address for Kafka clients: host:port or NAME://host:port; port 0 chooses a free one; default 127.0.0.1:9092",
  },
  "advertise": {
    type: "list",
    value: "ADDRESS",
    help: "address that clients connect to, as NAME://host:port by listener name; required for wildcard listeners",
  },
  "advertise-host": { type: "string", value: "HOST", help: "host name that clients connect to, for all wildcard listeners" },
  "data": { type: "string", value: "DIRECTORY", help: "data directory; default ./data", completes: "directory" },
  "admin": { type: "string", value: "ADDRESS", help: 'address of the HTTP admin API, or "none"; default 127.0.0.1:9644' },
  "schema-registry": { type: "boolean", help: "serve a schema registry with Confluent's REST API" },
  "schema-registry-listen": { type: "string", value: "ADDRESS", help: "like --schema-registry, at this address; default 127.0.0.1:8081" },
  "node-id": { type: "string", value: "N", help: "id of this node; default 1, or the next free id with --join" },
  "voters": {
    type: "list",
    value: "ID@HOST:PORT",
    help: "the nodes that start a new cluster; the same list on each; default a single node",
  },
  "join": { type: "list", value: "HOST:PORT", help: "join the cluster of this node, at the address where it listens for other nodes" },
  "peer-listen": {
    type: "string",
    value: "HOST:PORT",
    help: "address for other nodes; lets nodes join a single node; default with --join: the port after --listen",
  },
  "peer-advertise": {
    type: "string",
    value: "HOST:PORT",
    help: "address at which other nodes reach this one, if it differs from --peer-listen",
  },
  "cluster-id": { type: "string", value: "ID", help: "cluster id of a new data directory; default random" },
  "bucket": { type: "string", value: "URL", help: "keep a copy of the whole cluster at s3://NAME/PREFIX or file:///DIRECTORY" },
  "restore": { type: "boolean", help: "restore a new cluster from --bucket, and fence the cluster that has written it" },
  "restore-copy": { type: "boolean", help: "like --restore, but never write to the bucket: for a drill or for staging" },
  "topic": { type: "list", value: "SPEC", help: "create this topic if it does not exist: NAME[:PARTITIONS[:SETTING=VALUE,…]]" },
  "config": {
    type: "string",
    value: "FILE",
    help: "properties file, such as Kafka's server.properties; environment and flags override it",
    completes: "file",
  },
  "set": { type: "list", value: "NAME=VALUE", help: "set any setting by its name", completes: "broker-setting" },
  "default": {
    type: "list",
    value: "NAME=VALUE",
    help: "default for images and packages; all other sources override it",
    completes: "broker-setting",
  },
  "secure": {
    type: "boolean",
    help: "require TLS and logins, and enforce ACLs; without --secrets, creates a CA and a first user beside the data directory",
  },
  "secrets": {
    type: "string",
    value: "DIRECTORY",
    help: 'like --secure, with the files of "barnabas secrets init"; required for a cluster',
    completes: "directory",
  },
  "insecure": { type: "boolean", help: "allow connections from other machines without authentication" },
  "faults": { type: "boolean", help: "let tests make Kafka requests fail, with /v1/faults of the HTTP API; never in production" },
  "log-level": { type: "choice", choices: ["debug", "info", "warn", "error"], help: "lowest level to log; default info" },
  "log-format": { type: "choice", choices: ["text", "json"], help: "format of log lines; default text on a terminal, otherwise json" },
  "check": { type: "boolean", help: "print the effective settings without starting the broker; exit code 78 if they are invalid" },
} as const satisfies Flags;

/** The `serve` flags that change broker settings. `config explain` accepts them too, to preview their effect. */
export const SETTING_FLAGS = Object.fromEntries(
  Object.entries(SERVE_FLAGS).filter(([name]) => !["topic", "secure", "insecure", "check"].includes(name)),
) as Omit<typeof SERVE_FLAGS, "topic" | "secure" | "insecure" | "check">;

export const FAULTS_NOTICE = "Faults for tests are on: every HTTP client can make Kafka requests fail, with /v1/faults";

const TOPIC_SHAPE = /^([^:]+)(?::(\d{1,10})?(?::(.+))?)?$/;

export interface SettingFlags {
  readonly configFile: string | null;
  /** Values of the flags, by setting name. */
  readonly settings: ReadonlyMap<string, string>;
  /** Default settings that the container image or package passes with --default. They have lower priority than any user setting. */
  readonly installation: ReadonlyMap<string, string>;
  /** Error messages for malformed flags. */
  readonly problems: readonly string[];
}

export interface ServeFlags extends SettingFlags {
  readonly secure: boolean;
  readonly insecure: boolean;
  readonly check: boolean;
  readonly topics: readonly BootTopic[];
}

export function serveFlags(given: FlagValues<typeof SERVE_FLAGS>): ServeFlags {
  const shared = settingFlags(given);
  const problems = [...shared.problems];
  const topics = given.topic.flatMap((spec) => {
    const topic = parseTopic(spec);
    if (typeof topic !== "string") return [topic];
    problems.push(`Invalid "--topic ${spec}": ${topic}`);
    return [];
  });
  return { ...shared, problems, topics, secure: given.secure, insecure: given.insecure, check: given.check };
}

export function settingFlags(given: FlagValues<typeof SETTING_FLAGS>): SettingFlags {
  const problems: string[] = [];
  const settings = assignments("set", given.set, problems);
  for (const { name, flag } of brokerSettings as readonly Setting[]) {
    const value = flag === undefined ? null : (given as Readonly<Record<string, string | boolean | readonly string[] | null>>)[flag];
    const text = typeof value === "object" ? value?.join(",") || null : value;
    if (text !== null && text !== undefined && text !== false) settings.set(name, String(text));
  }
  if (given["schema-registry-listen"] !== null) settings.set("schema.registry.enable", "true");
  return { configFile: given.config, settings, installation: assignments("default", given.default, problems), problems };
}

/** Parses the values of a NAME=VALUE flag. Adds a message to `problems` for each malformed one, and for each secret. */
export function assignments(flag: string, given: readonly string[], problems: string[]): Map<string, string> {
  const found = new Map<string, string>();
  for (const assignment of given) {
    const at = assignment.indexOf("=");
    const [name, value] = [assignment.slice(0, at), assignment.slice(at + 1)];
    if (at < 1) problems.push(`Invalid "--${flag} ${assignment}": write --${flag} NAME=VALUE`);
    else if (revealsSecret(name, value)) {
      const others = `--${flag} ${name}.file=PATH, the variable ${variableOf(name, "BARNABAS_")} or the properties file`;
      problems.push(`Cannot take "${name}" from a flag, because all users of this machine can read flags. Use ${others}`);
    } else found.set(name, withoutUnit(name, value));
  }
  return found;
}

/** Parses the value of --topic. Returns the topic, or an error message. */
function parseTopic(spec: string): BootTopic | string {
  const match = TOPIC_SHAPE.exec(spec);
  if (!match) return "write NAME[:PARTITIONS[:SETTING=VALUE,…]]";
  const configs = new Map<string, string>();
  let last = "";
  for (const part of match[3]?.split(",") ?? []) {
    const at = part.indexOf("=");
    // This part continues the previous value, as in cleanup.policy=compact,delete.
    if (at < 1 && last !== "") configs.set(last, `${configs.get(last)},${part}`);
    else if (at < 1) return `"${part}" is not SETTING=VALUE`;
    else configs.set(last = part.slice(0, at), part.slice(at + 1));
  }
  return {
    name: match[1]!,
    partitions: match[2] === undefined ? -1 : Number(match[2]),
    configs: new Map(Array.from(configs, ([name, value]) => [name, withoutUnit(name, value)])),
  };
}
