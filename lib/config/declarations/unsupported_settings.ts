/**
 * Settings of Apache Kafka 4.4.0 that Barnabas does not support, with the reason. Most are ignored. If ignoring a value would be dangerous,
 * as with security settings, the broker refuses to start.
 */
import { ASSIGNED_AT_ONCE } from "./no_effect.ts";
import { isMisspelled } from "./names.ts";
import { isSecret } from "../security/secrets.ts";
import { withoutUrlSecrets } from "./setting.ts";

/** Function that returns the configured value of another setting. */
export type Given = (name: string) => string | undefined;

export type SettingSupport =
  /** The value matches what Barnabas does anyway. */
  | { readonly kind: "met" }
  /** The setting has no effect. */
  | { readonly kind: "ignored" }
  | { readonly kind: "refused"; readonly message: string };

export interface UnsupportedSetting {
  readonly names: RegExp;
  /** Heading under which the log lists this setting together with related ones. */
  readonly group: string;
  /** Why the setting is not supported, or which setting to use instead. */
  readonly why: string;
  /** Accepts, ignores or refuses the value. If absent, all values are ignored. */
  readonly judge?: (value: string, name: string, given: Given) => SettingSupport;
}

const met: SettingSupport = { kind: "met" };
const ignored: SettingSupport = { kind: "ignored" };
const refused = (name: string, value: string, why: string): SettingSupport => ({
  kind: "refused",
  message: `Cannot start with "${name}=${isSecret(name) ? "…" : withoutUrlSecrets(value)}": ${why}`,
});
const always = (): SettingSupport => met;
const off = (value: string): boolean => /^\s*(?:false)?\s*$/i.test(value);

/** Refuses any value except an empty one. */
const refusedWhenSet = (why: string) => (value: string, name: string): SettingSupport =>
  value.trim() === "" ? ignored : refused(name, value, why);

const POLICY =
  "Barnabas cannot load Java classes, so it would accept requests that this policy forbids. Remove the setting if that is acceptable";

const ZOOKEEPER = "the id or a replication factor suggests several brokers, and without ZooKeeper each would run alone. " +
  'For a cluster, set "controller.quorum.voters" on all brokers, such as 1@a:9093,2@b:9093,3@c:9093. For one broker, remove the setting';

/** Returns whether the broker seems to be one of several, and has no other way to find them. */
const needsZooKeeper = (given: Given): boolean =>
  !["controller.quorum.voters", "controller.quorum.bootstrap.servers", "peer.listener"].some(given) &&
  ["node.id", "default.replication.factor", "offsets.topic.replication.factor"].some((name) => Number(given(name)) > 1);

export const unsupportedSettings: readonly UnsupportedSetting[] = [
  // ── nodes ──
  {
    names: /^controller\.quorum\.auto\.join\.enable$/,
    group: "nodes",
    why: "the cluster chooses its voters among the controllers by itself",
    judge: (value) => off(value) ? ignored : met,
  },
  {
    names: /^early\.start\.listeners$/,
    group: "nodes",
    why: "nodes connect to each other at the addresses in controller.quorum.voters",
    judge: always,
  },
  {
    names: /^zookeeper\./,
    group: "nodes",
    why: "there is no ZooKeeper: brokers form a cluster only with controller.quorum.voters or --join",
    judge: (value, name, given) => name === "zookeeper.connect" && needsZooKeeper(given) ? refused(name, value, ZOOKEEPER) : ignored,
  },
  {
    names:
      /^(?:replica\.|num\.replica\.|replication\.quota\.|alter\.log\.dirs\.|leader\.imbalance\.|auto\.leader\.rebalance\.|controlled\.shutdown\.)/,
    group: "nodes",
    why: "replication adapts to the load, and preferred leaders always take over again",
  },
  {
    names:
      /^(?:controller\.(?!user|password|listener)|broker\.(?:heartbeat|session|id\.generation)\.|initial\.broker\.|reserved\.broker\.)/,
    group: "nodes",
    why: "the timeouts between nodes are fixed: a silent broker is fenced after one second",
  },

  // ── security ──
  {
    names: /^delegation\.token\./,
    group: "security",
    why: "Barnabas has no delegation tokens",
    judge: (value, name) =>
      name.endsWith(".key") && value.trim() !== ""
        ? refused(name, "…", "Barnabas has no delegation tokens. Remove the setting, and give each client a user or an OAUTHBEARER token")
        : ignored,
  },
  {
    // Variables of Bitnami's image.
    names: /^(?:client|broker|inter\.broker|controller)\.(?:user|password)s?$/,
    group: "security",
    why: 'users come from sasl.jaas.config or "barnabas user", and nodes authenticate with cluster.secret',
    judge: (_, name) =>
      refused(name, "…", 'declare users in "sasl.jaas.config" instead, and give the nodes of a cluster a "cluster.secret"'),
  },
  { names: /^sasl\.kerberos\./, group: "security", why: "Barnabas has no Kerberos" },
  {
    names: /^sasl\.oauthbearer\.allow\.unverified\./,
    group: "security",
    why: "the issuer and the audience of a token are always verified: set sasl.oauthbearer.expected.issuer and .audience",
    judge: (value) => off(value) ? met : ignored,
  },
  {
    names: /^sasl\.oauthbearer\.(?:jwks\.|scope\.claim\.)/,
    group: "security",
    why: "keys are requested at most once per second, and permissions come from ACLs, not from scopes",
  },
  {
    names: /^(?:sasl|security|password\.encoder)\b/,
    group: "security",
    why: "a node never logs in to another node as a client, and loads no Java classes",
  },
  {
    names: /^ssl\.(?:keystore|truststore|key)\.(?:filename|credentials)$/,
    group: "security",
    why: "use ssl.keystore.location, ssl.truststore.location and the settings for their passwords",
  },

  // ── storage ──
  {
    names: /^log\.flush\./,
    group: "durability",
    why: "every batch is synced before it is acknowledged",
    judge: always,
  },
  {
    names: /^remote\.|^rsm\.config\.|^rlmm\.config\./,
    group: "tiered storage",
    why: "tiered storage is built in, and is available whenever the cluster has a bucket (bucket.url)",
    judge(value, name, given) {
      if (name !== "remote.log.storage.system.enable" || off(value)) return ignored;
      return given("bucket.url")?.trim()
        ? met
        : refused(name, value, "tiered storage needs a bucket. Add --bucket URL, or remove the setting");
    },
  },
  {
    names: /^log\.cleaner\.enable$/,
    group: "compaction",
    why: "compaction is always available, and topics select it",
    judge: (value, name) =>
      off(value) && value.trim() !== ""
        ? refused(name, value, "compaction cannot be turned off: set log.cleanup.policy, or cleanup.policy of a topic, instead")
        : met,
  },
  {
    names: /^(?:metadata\.|internal\.metadata\.)/,
    group: "metadata log",
    why: "metadata is in the write-ahead log of the data directory, with everything else",
  },
  {
    names: /^(?:log\.dir\.failure\.timeout\.ms|cordoned\.log\.dirs)$/,
    group: "files",
    why: "there is one data directory",
  },
  {
    names: /^log\.message\.format\.version$|^inter\.broker\.protocol\.version$/,
    group: "versions",
    why: "only the current format is supported",
  },

  // ── threads and memory ──
  {
    names: /^queued\.max\.requests$|\.purgatory\./,
    group: "threads",
    why: "one event loop serves all clients; queued.max.request.bytes and connection.requests.max limit its work",
  },
  {
    names: /^socket\.(?:send|receive|listen|connection)\./,
    group: "sockets",
    why: "the operating system chooses the sizes of buffers and backlog",
  },
  { names: /^listener\.name\./, group: "listeners", why: "settings are the same for all listeners" },
  { names: /^client\.quota\./, group: "quotas", why: "Java classes cannot be loaded. Set quotas with barnabas quota" },
  {
    names: /^config\.providers/,
    group: "others",
    why: "the providers for files, directories and variables are always on, and only for startup settings",
    judge: always,
  },
  {
    names: /^(?:max\.request\.partition\.size\.limit|server\.max\.startup|unstable\.)/,
    group: "others",
    why: "Barnabas has no feature that this setting could change",
  },
  {
    names: /^(?:metrics\.|kafka\.metrics\.|telemetry\.|auto\.include\.jmx|client\.metrics)/,
    group: "metrics",
    why: "metrics are for Prometheus, at /metrics of the admin listener",
  },

  // ── features ──
  {
    names: /^(?:create\.topic|alter\.config)\.policy\.class\.name$/,
    group: "policies",
    why: "policies are Java classes, which Barnabas cannot load",
    judge: refusedWhenSet(POLICY),
  },
  {
    names: /^(?:transaction\.|transactional\.|add\.partitions\.to\.txn\.)/,
    group: "transactions",
    why: "the coordinator waits for events instead of polling, and always checks that a partition belongs to the transaction",
  },
  {
    names: /^producer\.id\.expiration\.check\.interval\.ms$/,
    group: "transactions",
    why: "the broker checks for idle producers every log.retention.check.interval.ms",
  },
  {
    names: /^(?:group\.coordinator|offsets\.(?:commit|load|topic\.compression))\./,
    group: "groups",
    why: "the coordinator has no threads of its own, and its records are written like all others",
  },
  { names: /^share\.(?:coordinator|fetch)\./, group: "groups", why: "the group coordinator also stores the state of share groups" },
  { names: /^group\.share\.m..\.assignment\./, group: "groups", why: ASSIGNED_AT_ONCE.noEffect },
  { names: /^group\.streams\./, group: "groups", why: "streams groups (KIP-1071) are not supported" },
  {
    names: /^(?:confluent\.|rest\.|schema\.registry\.)/,
    group: "other programs",
    why: "these settings are for other programs, not for Apache Kafka brokers",
  },
];

/** Returns the rule for a setting of Apache Kafka that Barnabas does not support; null for unknown names. */
export function unsupportedRule(name: string): UnsupportedSetting | null {
  // Many rules match a prefix that supported settings have too.
  if (isMisspelled(name)) return null;
  const ofListener = /^listener\.name\..+\.((?:ssl|sasl)\..+)$/.exec(name)?.[1];
  if (ofListener !== undefined && isMisspelled(ofListener)) return null;
  return unsupportedSettings.find((rule) => rule.names.test(name)) ?? null;
}
