/**
 * Chooses the numeric settings (knobs) of a run at random. Broker settings have their Kafka names. All others have a prefix:
 * - `storage.`, `log.`, `limits.`, `replication.`, `raft.`, `bucket.`: internal limits of the broker.
 * - `net.`, `disk.`: normal behavior of the simulated network and disk.
 * - `clients.`: clock errors of the clients, whether they connect through a load balancer, and whether ACLs apply.
 * - `nodes.`: which nodes start the cluster, and how the others join.
 * - `faults.`: timing of crashes.
 */
import { loadSettings, STANDARD_AUTHORIZER } from "../../config/mod.ts";
import type { NodeTuning } from "../../node/mod.ts";
import { BALANCER, isBalanced } from "../cluster/load_balancer.ts";
import type { NetworkOptions } from "../net/options.ts";
import type { Plan } from "../plan.ts";
import type { Draws } from "../random.ts";
import { ADMIN_PORT, LOGIN_PORT, nodeName, PEER_PORT, PORT, REGISTRY_PORT } from "./names.ts";

type Knobs = Plan["knobs"];

/** The knob that turns on the cluster secret, ACLs and a listener with logins, with the value 1. */
export const SECURED = "clients.secured";

/** The knob that turns on the schema registry, with the value 1. */
export const REGISTRY = "clients.registry";

/** The knob that puts each node into a rack of its own, with the value 1. */
export const RACKS = "clients.racks";

/** The knob for the number of nodes that start the cluster. Default: all. The others wait for their fault `join`. */
export const FOUNDERS = "nodes.founders";
/** The knob that makes nodes join without an id, with the value 1. Their ids then differ from their numbers. */
export const AUTOMATIC_IDS = "nodes.automaticIds";
/** The knob that gives the last node another address for other nodes at each start, with the value 1. */
export const LAST_NODE_MOVES = "nodes.lastMoves";
/** The knobs for the number of last nodes that have only one role. */
export const NON_VOTERS = "nodes.nonVoters";
export const CONTROLLERS_ONLY = "nodes.controllersOnly";

/** The knob that gives the nodes a bucket. Its value is an index of `BUCKET_MODES`. `salvage` is a restore that skips damage. */
export const BUCKET_MODE = "nodes.bucketMode";
export const BUCKET_MODES = ["copy", "restore", "restore-copy", "salvage"] as const;
export const BUCKET_URL = "s3://simulated/cluster";

const KIB = 1024;
const MIB = 1024 * KIB;

/** For each setting, a function that returns a random value. A run changes only some of the settings. */
const CHOICES: Readonly<Record<string, (draws: Draws) => number>> = {
  "wal.commit.bytes.max": (draws) => atLeastOne(draws.skewed(1, 64 * KIB)),
  "wal.large.commit.bytes": (draws) => atLeastOne(draws.skewed(1, 64 * KIB)),
  "wal.queue.bytes.max": (draws) => atLeastOne(draws.skewed(2 * KIB, MIB)),
  "wal.sync.stall.ms": (draws) => atLeastOne(draws.skewed(20, 400)),
  "wal.sync.exit.ms": (draws) => atLeastOne(draws.skewed(500, 10_000)),
  "log.index.interval.bytes": (draws) => draws.pick([0, 100, 1000, 16 * KIB]),
  "num.partitions": (draws) => 1 + draws.below(4),
  "offsets.topic.num.partitions": (draws) => 1 + draws.below(5),
  "queued.max.request.bytes": (draws) => atLeastOne(draws.skewed(KIB, 256 * KIB)),
  "connection.output.bytes.max": (draws) => atLeastOne(draws.skewed(KIB, 256 * KIB)),
  "connection.requests.max": (draws) => 1 + draws.below(5),
  "max.connections": (draws) => 40 + draws.below(60),
  "max.connection.creation.rate": (draws) => 3 + draws.below(50),
  "connections.max.idle.ms": (draws) => atLeastOne(draws.skewed(300, 30_000)),
  "request.timeout.ms": (draws) => atLeastOne(draws.skewed(500, 30_000)),
  "fetch.max.bytes": (draws) => atLeastOne(draws.skewed(KIB, 64 * KIB)),
  "max.incremental.fetch.session.cache.slots": (draws) => 1 + draws.below(4),
  "group.initial.rebalance.delay.ms": (draws) => atLeastOne(draws.skewed(1, 3_000)),
  "group.min.session.timeout.ms": (draws) => draws.below(6_000),
  "offsets.retention.check.interval.ms": (draws) => atLeastOne(draws.skewed(100, 10_000)),
  // Always higher than the number of producers in a run. Otherwise the broker would forget some of them and could not detect their
  // duplicates, which the run would report as bugs.
  "producers.per.partition.max": (draws) => 64 + draws.below(64),
  "log.retention.check.interval.ms": (draws) => atLeastOne(draws.skewed(100, 10_000)),
  "storage.walFileBytes": (draws) => atLeastOne(draws.skewed(8 * KIB, MIB)),
  "storage.walSparesMax": (draws) => draws.below(3),
  "storage.durableWriteBytesMax": (draws) => draws.pick([0, 100, KIB, 16 * KIB]),
  "storage.copyBytesMax": (draws) => draws.pick([0, 100, KIB]),
  "storage.tailBytesMax": (draws) => atLeastOne(draws.skewed(1, 64 * KIB)),
  "storage.tailHeldBytesMax": (draws) => atLeastOne(draws.skewed(1, 64 * KIB)),
  "storage.checkpointWalBytes": (draws) => atLeastOne(draws.skewed(KIB, 256 * KIB)),
  "storage.checkpointMs": (draws) => atLeastOne(draws.skewed(20, 10_000)),
  "storage.openFilesMax": (draws) => 2 + draws.below(20),
  "storage.indexCacheBytes": (draws) => draws.pick([0, 100, KIB, 64 * KIB]),
  "log.segmentBytes": (draws) => atLeastOne(draws.skewed(200, 32 * KIB)),
  "limits.headerMs": (draws) => atLeastOne(draws.skewed(500, 5_000)),
  "limits.drainMs": (draws) => atLeastOne(draws.skewed(500, 30_000)),
  "limits.unsentBytesTotal": (draws) => atLeastOne(draws.skewed(KIB, MIB)),
  "net.delayMsMax": (draws) => draws.skewed(0.1, 100),
  "net.jitter": (draws) => draws.skewed(0.1, 10),
  "net.lossShare": (draws) => draws.skewed(0.001, 0.1),
  "net.bytesPerMs": (draws) => draws.skewed(500, 100_000),
  "net.windowBytesMin": (draws) => atLeastOne(draws.skewed(64, 4 * KIB)),
  "net.windowBytesMax": (draws) => atLeastOne(draws.skewed(4 * KIB, MIB)),
  "net.shortWriteShare": (draws) => draws.float() ** 2,
  "net.cutShare": (draws) => draws.float() ** 2,
  "clients.clockRate": (draws) => draws.between(1, 1.3),
  "clients.clockOffMs": (draws) => atLeastOne(draws.skewed(1, 3_000_000)),
  "disk.syncMsUsual": (draws) => draws.skewed(0.05, 20),
  "disk.syncMsRare": (draws) => draws.skewed(20, 300),
};

/** Settings that all runs use. Few partitions and small files make the simulated broker start faster. */
export const ALWAYS: Knobs = {
  "offsets.topic.num.partitions": 2,
  "transaction.state.log.num.partitions": 2,
  "storage.walFileBytes": 256 * KIB,
  "log.min.free.bytes": 64 * KIB,
};

/** Share of runs in which client clocks run fast or slow. This varies whether a request times out first on the client or the broker. */
const CLOCK_CHANCE = 0.4;
/** Share of runs in which crashes wait for a critical moment, such as a disk write (`TargetedFaults`). */
const TARGETED_CHANCE = 0.7;

export function drawKnobs(draws: Draws): Knobs {
  const knobs: Record<string, number> = { ...ALWAYS };
  const share = draws.pick([0, 0.1, 0.3, 0.6]);
  for (const [name, draw] of Object.entries(CHOICES)) {
    const value = draw(draws);
    if (draws.chance(share)) knobs[name] = value;
  }
  const clockRate = draws.between(1, 1.3);
  if (draws.chance(CLOCK_CHANCE)) knobs["clients.clockRate"] ??= clockRate;
  if (draws.chance(TARGETED_CHANCE)) knobs["faults.aimed"] = draws.pick([0.5, 1]);
  return withConsistentValues(knobs);
}

/**
 * Number of connections that the clients may need at once.
 * The connection rate limit must admit them all within one idle timeout, or the first would time out before the last is accepted.
 */
const CONNECTIONS_WANTED = 30;

/** Corrects settings that depend on each other, so that the broker can start and all clients can connect. */
function withConsistentValues(knobs: Record<string, number>): Knobs {
  const exitMs = knobs["wal.sync.exit.ms"];
  if (exitMs !== undefined) knobs["wal.sync.stall.ms"] = Math.min(knobs["wal.sync.stall.ms"] ?? 1_000, exitMs);
  const perSecond = knobs["max.connection.creation.rate"];
  const idleMs = knobs["connections.max.idle.ms"];
  if (perSecond !== undefined && idleMs !== undefined) {
    knobs["max.connection.creation.rate"] = Math.max(perSecond, Math.ceil(CONNECTIONS_WANTED * 1_000 / idleMs));
  }
  const requestBytes = knobs["queued.max.request.bytes"];
  const tailBytes = knobs["storage.tailHeldBytesMax"];
  // The limit for committed records in network buffers is at most a sixth of the memory for requests, as with the default settings.
  if (requestBytes !== undefined && tailBytes !== undefined) {
    knobs["storage.tailHeldBytesMax"] = Math.min(tailBytes, Math.floor(requestBytes / 6));
  }
  const windowMax = knobs["net.windowBytesMax"];
  if (windowMax !== undefined) knobs["net.windowBytesMin"] = Math.min(knobs["net.windowBytesMin"] ?? 4 * KIB, windowMax);
  const syncRare = knobs["disk.syncMsRare"];
  if (syncRare !== undefined) knobs["disk.syncMsUsual"] = Math.min(knobs["disk.syncMsUsual"] ?? 0.2, syncRare);
  return knobs;
}

/**
 * Returns the settings of one broker, for `new NodeSettings()`.
 * @param id number of the broker, starting with 1.
 * @param nodes number of brokers in the cluster.
 * @param start number of earlier starts of this broker.
 * @throws {RangeError} if the settings are invalid.
 */
export function settingsOf(knobs: Knobs, id: number, nodes: number, hasAdminApi: boolean, start = 0): ReadonlyMap<string, string> {
  const flags = new Map([
    ["listeners", `PLAINTEXT://${nodeName(id)}:${PORT}`],
    ["admin.listener", hasAdminApi ? `${nodeName(id)}:${ADMIN_PORT}` : "none"],
    ["log.dirs", "data"],
    ["memory.soft.limit.bytes", "0"],
  ]);
  if (nodes > 1) addCluster(flags, knobs, id, nodes, start);
  if (isBalanced(knobs)) flags.set("advertised.listeners", `PLAINTEXT://${BALANCER}:${PORT}`).set("forwarding.listeners", "PLAINTEXT");
  if (knobs[RACKS] === 1) flags.set("broker.rack", `rack${id}`);
  if (knobs[REGISTRY] === 1) {
    flags.set("schema.registry.enable", "true").set("schema.registry.listener", `${nodeName(id)}:${REGISTRY_PORT}`);
  }
  if (knobs[SECURED] === 1) addSecurity(flags, id);
  const mode = BUCKET_MODES[knobs[BUCKET_MODE] ?? -1];
  if (mode !== undefined) flags.set("bucket.url", BUCKET_URL);
  if (mode !== undefined && mode !== "copy") flags.set(mode === "restore-copy" ? "bucket.restore.copy" : "bucket.restore", "true");
  if (mode === "salvage") flags.set("bucket.restore.skip.damaged", "true");
  for (const [name, value] of Object.entries(knobs)) if (groupOf(name) === null) flags.set(name, String(value));
  const { given, errors } = loadSettings({ flags });
  if (errors.length > 0) throw new RangeError(errors.join("; "));
  return given;
}

function addCluster(flags: Map<string, string>, knobs: Knobs, id: number, nodes: number, start: number): void {
  const founders = knobs[FOUNDERS] ?? nodes;
  const addresses = Array.from({ length: nodes }, (_, at) => `${nodeName(at + 1)}:${PEER_PORT}`);
  if (id <= founders || knobs[AUTOMATIC_IDS] !== 1) flags.set("node.id", String(id));
  if (id <= founders) {
    if (founders === 1) flags.set("peer.listener", addresses[0]!);
    else flags.set("controller.quorum.voters", addresses.slice(0, founders).map((address, at) => `${at + 1}@${address}`).join(","));
    return;
  }
  // Begins with the previous node, so that nodes which have joined accept further ones.
  flags.set("controller.quorum.bootstrap.servers", [...addresses.slice(0, id - 1).reverse(), ...addresses.slice(id)].join(","));
  if (id === nodes && knobs[LAST_NODE_MOVES] === 1) flags.set("peer.listener", `${nodeName(id)}:${PEER_PORT + 1_000 + start}`);
  if (id > nodes - (knobs[NON_VOTERS] ?? 0)) flags.set("process.roles", "broker");
  if (id > nodes - (knobs[CONTROLLERS_ONLY] ?? 0)) flags.set("process.roles", "controller");
}

/** The other listeners stay open to all workloads. */
function addSecurity(flags: Map<string, string>, id: number): void {
  flags.set("listeners", `${flags.get("listeners")},SASL_PLAINTEXT://${nodeName(id)}:${LOGIN_PORT}`)
    .set("forwarding.listeners", flags.has("forwarding.listeners") ? "PLAINTEXT,SASL_PLAINTEXT" : "SASL_PLAINTEXT")
    .set("authorizer.class.name", STANDARD_AUTHORIZER)
    .set("super.users", "User:ANONYMOUS")
    .set("cluster.secret", "the secret of the simulated cluster");
}

export function tuningOf(knobs: Knobs): NodeTuning {
  return {
    // The knob for the retention interval also decides when compactions start.
    storage: { compactionPause: null, ...group(knobs, "storage") },
    log: group(knobs, "log"),
    // Requests take no virtual time, so they cannot make a turn of the event loop too long.
    limits: { turnMsMax: Infinity, ...group(knobs, "limits") },
    replication: group(knobs, "replication"),
    raft: group(knobs, "raft"),
    bucket: group(knobs, "bucket"),
  };
}

export const networkOptionsOf = (knobs: Knobs): Partial<NetworkOptions> => group(knobs, "net");

export function diskOptionsOf(knobs: Knobs): { readonly syncMs: readonly [usual: number, rare: number] } {
  const { syncMsUsual = 0.2, syncMsRare = 8 } = group(knobs, "disk");
  return { syncMs: [Math.min(syncMsUsual, syncMsRare), syncMsRare] };
}

export const targetedShareOf = (knobs: Knobs): number => knobs["faults.aimed"] ?? 0;

/**
 * Returns the prefix of an internal setting (`log` for `log.segmentBytes`), or null for a broker setting such as
 * `log.retention.check.interval.ms`.
 */
function groupOf(name: string): string | null {
  return /^(storage|log|limits|replication|raft|bucket|net|disk|clients|nodes|faults)\.[a-zA-Z]+$/.exec(name)?.[1] ?? null;
}

function group(knobs: Knobs, wanted: string): Record<string, number> {
  const found: Record<string, number> = {};
  for (const [name, value] of Object.entries(knobs)) if (groupOf(name) === wanted) found[name.slice(wanted.length + 1)] = value;
  return found;
}

const atLeastOne = (value: number): number => Math.max(1, Math.floor(value));
