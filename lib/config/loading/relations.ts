/** Checks combinations of settings. Each value is already valid by itself. */
import type { Int64 } from "../../protocol/mod.ts";
import { groupDefaultProblems } from "../groups/group_limits.ts";
import { adminProtocolOf, formatAddress, httpListenersOf, isWildcard, parseAddress, parseListeners } from "../addresses/listeners.ts";
import { withoutUrlSecrets } from "../declarations/setting.ts";
import { tieringDefaultProblems } from "../topics/tiering.ts";
import { type ClusterAddresses, parseCluster } from "../addresses/voters.ts";
import type { BrokerSettings } from "../node_settings.ts";

/** Returns all reasons why a broker cannot start with these settings. */
export function settingProblems(settings: BrokerSettings): readonly string[] {
  const problems: string[] = [];
  const planned = parseListeners(settings);
  if (!planned.ok) problems.push(...planned.problems);
  problems.push(...httpProblems(settings), ...originProblems(settings), ...faultProblems(settings), ...bucketProblems(settings));
  const cluster = parseCluster(settings);
  if (!cluster.ok && !problems.includes(cluster.message)) problems.push(cluster.message);
  if (cluster.ok && cluster.value !== null) problems.push(...peerProblems(settings, cluster.value));
  if (settings.logDirs === "") problems.push(`Invalid value "" for "log.dirs": accepted is the path of a directory`);
  if (settings.logDirs.includes(",")) {
    problems.push(
      `Cannot use "log.dirs=${settings.logDirs}": Barnabas stores all data in one directory. To use several disks, combine them with RAID or LVM`,
    );
  }
  const ordered = (low: [string, Int64], high: [string, Int64]) => {
    if (low[1] > high[1]) problems.push(`Cannot use "${low[0]}=${low[1]}": it is above "${high[0]}=${high[1]}"`);
  };
  ordered(["group.min.session.timeout.ms", settings.groupMinSessionTimeoutMs], [
    "group.max.session.timeout.ms",
    settings.groupMaxSessionTimeoutMs,
  ]);
  problems.push(...groupDefaultProblems(settings), ...tieringDefaultProblems(settings));
  ordered(["wal.sync.stall.ms", settings.walSyncStallMs], ["wal.sync.exit.ms", settings.walSyncExitMs]);
  return problems;
}

/** Returns whether listeners on these two hosts need different ports. */
const hostsOverlap = (a: string, b: string): boolean => a === b || covers(a, b) || covers(b, a);
/** Returns whether a listener on `host` also listens on `other`. The IPv4 wildcard covers no IPv6 address. */
const covers = (host: string, other: string): boolean => isWildcard(host) && (host.includes(":") || !other.includes(":"));

/** Returns an error for each client or admin listener that uses the port reserved for traffic between nodes. */
function peerProblems(
  settings: BrokerSettings,
  { listen: { host, port }, isBroker }: ClusterAddresses,
): readonly string[] {
  return [...isBroker ? settings.listeners : [], ...httpListenersOf(settings).values()].flatMap((text) => {
    const parsed = parseAddress(text);
    if (!parsed.ok || parsed.value.port !== port || !hostsOverlap(parsed.value.host, host)) return [];
    return [
      `Cannot listen for other nodes at "${
        formatAddress(host, port)
      }": "${text}" has this port, too. In "controller.quorum.voters" (--voters) or "peer.listener" (--peer-listen), use a port that neither clients nor the HTTP admin API use, for example 9093`,
    ];
  });
}

function bucketProblems(
  { bucketUrl, bucketRestore, bucketRestoreCopy, bucketEncryption, bucketKmsKeyId }: BrokerSettings,
): readonly string[] {
  return [
    bucketUrl === "" && (bucketRestore || bucketRestoreCopy) && "Cannot restore without a bucket: add --bucket URL",
    bucketUrl === "" && bucketEncryption !== "default" && 'Cannot use "bucket.encryption" without a bucket: add --bucket URL',
    bucketRestore && bucketRestoreCopy &&
    "Cannot use both --restore and --restore-copy: the first takes the bucket over, and the second never writes to it. Choose one",
    bucketKmsKeyId !== "" && bucketEncryption !== "aws:kms" && 'Cannot use "bucket.kms.key.id" without "bucket.encryption=aws:kms"',
  ].filter((problem) => problem !== false);
}

/** Keeps faults for tests away from production. */
function faultProblems(settings: BrokerSettings): readonly string[] {
  if (!settings.adminFaultsEnable) return [];
  const planned = parseListeners(settings);
  const protocols = [adminProtocolOf(settings), ...planned.ok ? planned.value.map(({ securityProtocol }) => securityProtocol) : []];
  const conflicts: readonly (readonly [boolean, string])[] = [
    [settings.secretsDir !== "", "--secure or --secrets"],
    [protocols.some((protocol) => protocol !== "PLAINTEXT"), "TLS or logins"],
    [settings.authorizerClassName !== "", "ACLs"],
    [settings.clusterSecret !== "", '"cluster.secret"'],
    [settings.adminListener === "none", "--admin none"],
    [settings.adminReadOnly, '"admin.read.only"'],
  ];
  const conflict = conflicts.find(([applies]) => applies);
  return conflict === undefined ? [] : [faultsRefusal(conflict[1])];
}

export const faultsRefusal = (conflict: string): string =>
  `Cannot use --faults ("admin.faults.enable") with ${conflict}: it is only for tests, and lets every HTTP client break requests. Remove one of them`;

function originProblems({ adminOrigins }: BrokerSettings): readonly string[] {
  return adminOrigins.filter((origin) => !/^https?:\/\/[^/?#@*]+\/?$/.test(origin) || !URL.canParse(origin))
    .map((origin) =>
      `Invalid value "${
        withoutUrlSecrets(origin)
      }" for "admin.origins": accepted is http://HOST or https://HOST, with an optional port and no path`
    );
}

function httpProblems(settings: BrokerSettings): readonly string[] {
  return [...httpListenersOf(settings)].flatMap(([name, text]) => {
    const isAdmin = name === "admin.listener";
    const parsed = parseAddress(text);
    if (!parsed.ok || text.includes("://")) {
      return [`Invalid value "${text}" for "${name}": accepted is host:port, with IPv6 in brackets${isAdmin ? ", or none" : ""}`];
    }
    const { host, port } = parsed.value;
    const isSame = (text: string) => {
      const other = parseAddress(text);
      return other.ok && port !== 0 && other.value.port === port && hostsOverlap(other.value.host, host);
    };
    const user = settings.listeners.some(isSame) ? "a Kafka listener" : !isAdmin && isSame(settings.adminListener) ? "the admin API" : null;
    return user === null ? [] : [`Cannot use "${name}=${formatAddress(host, port)}": ${user} has this address`];
  });
}

/** Returns warnings about an even number of nodes, and about replication settings that a single broker cannot satisfy. */
export function settingWarnings(settings: BrokerSettings): readonly string[] {
  const nodes = settings.controllerQuorumVoters.length;
  if (nodes > 2 && settings.offsetsTopicReplicationFactor === 1) {
    return [
      '"offsets.topic.replication.factor" is 1: consumer groups stop when a node fails. Remove the setting: the default for this cluster is 3',
    ];
  }
  if (nodes === 2) return ["A cluster of 2 nodes stops when one of them fails, because both are needed for a majority: use 3 nodes"];
  if (nodes > 1) {
    return nodes % 2 === 1 ? [] : [`A cluster of ${nodes} nodes survives no more failures than one of ${nodes - 1}: use an odd number`];
  }
  const cluster = parseCluster(settings);
  if (!cluster.ok || cluster.value !== null) return []; // The cluster may have more brokers.
  const warnings: string[] = [];
  const one = (name: string, value: number, what: string) => {
    if (value > 1) warnings.push(`"${name}" is ${value} and there is one node: ${what}`);
  };
  one("default.replication.factor", settings.defaultReplicationFactor, "new topics must ask for one replica. Set it to 1");
  const noEffect = "it has no effect, because each partition has only one replica";
  one("offsets.topic.replication.factor", settings.offsetsTopicReplicationFactor, noEffect);
  one("transaction.state.log.replication.factor", settings.transactionStateLogReplicationFactor, noEffect);
  one("min.insync.replicas", settings.minInsyncReplicas ?? 1, noEffect);
  return warnings;
}
