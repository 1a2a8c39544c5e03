/** The pure part of the diagnosis: which facts lead to which findings. */
import { expect, test } from "bun:test";
import { addressReport, type Probe, type ProbedAddress, probeOf } from "../../../lib/diagnosis/doctor/addresses.ts";
import { type BucketFacts, bucketNotes } from "../../../lib/bucket/findings.ts";
import { FEATURE_RULES } from "../../../lib/node/features.ts";
import type { QueueFacts } from "../../../lib/queues/findings.ts";
import { type Answered, type BrokerFacts, type ClusterFacts, type MetadataFacts, RESTORING } from "../../../lib/diagnosis/facts/facts.ts";
import { FINDING_IDS } from "../../../lib/diagnosis/findings/finding.ts";
import { findingsOf as findingsWith } from "../../../lib/diagnosis/findings/rules.ts";
import { groupFindings } from "../../../lib/diagnosis/findings/groups.ts";
import { TROUBLES } from "../../../lib/diagnosis/lag/trouble.ts";
import { settingFacts } from "../../../lib/diagnosis/facts/setting_facts.ts";
import type { Unready } from "../../../lib/broker/mod.ts";
import { COMMANDS } from "../../../lib/cli/commands.ts";
import { parseCommand } from "../../../lib/cli/framework/parse.ts";
import { isGroup } from "../../../lib/cli/framework/declare.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";

const GIB = 2 ** 30;
const NONE = { count: 0, examples: [], electable: [], nodes: [] };
const METADATA: MetadataFacts = {
  ...{
    index: 10,
    clusterId: "c",
    voters: [1, 2, 3],
    fenced: [],
    internalTopics: [{ name: "__consumer_offsets", replicaCount: 3, otherBrokers: [4, 5] }],
  },
  ...{ leaderless: NONE, lost: NONE, underMinInSync: NONE, underReplicated: NONE },
  ...{ singleReplica: { ...NONE, replicasWanted: 3 }, oldThrottles: NONE, unprotectedTopics: [] },
};
type Facts = BrokerFacts & { readonly queues: QueueFacts };
const HEALTHY: Facts = {
  unready: [],
  recentElections: 0,
  snapshotFailure: null,
  allowsFaults: false,
  bucket: null,
  queues: { unusableDeadLetterTopics: NONE, failingDeadLetters: NONE, fullPartitions: NONE },
  disk: { totalBytes: 100 * GIB, usableBytes: 50 * GIB },
  logBytes: GIB,
  recentCommitMs: 5,
  offlineReplicas: NONE,
  lostRecords: NONE,
  unrepairedRecords: NONE,
  unloadableGroups: NONE,
  unloadableTransactions: NONE,
  transactions: { idle: [], knownProducers: [], long: NONE },
  listeners: [],
  certificates: [],
  hasServedRecords: false,
  metadata: METADATA,
};

const findingsOf = (facts: ClusterFacts) => findingsWith(facts, FEATURE_RULES);

type Node = ClusterFacts["nodes"][number];

function node(id: number, broker: Partial<Facts> | null = {}, more: Partial<Answered["facts"]> = {}): Answered {
  const facts = { wallMs: 0, unreachable: [], waitsFor: null, broker: broker === null ? null : { ...HEALTHY, ...broker }, ...more };
  return { kind: "answered", id, clockAheadMs: { min: 0, max: 0 }, facts };
}
const silent = (id: number): Node => ({ kind: "silent", id, cause: "no program listens there" });
const cluster = (...nodes: Node[]): ClusterFacts => ({ nodeId: 1, nodes });
/** Returns three nodes, of which the second has the given facts. */
const second = (broker: Partial<Facts>) => cluster(node(1), node(2, broker), node(3));
const unready = (code: Unready["code"]) => ({ unready: [{ code, message: "The node has a reason" }] });
const newer = (metadata: Partial<MetadataFacts>) => ({ metadata: { ...METADATA, index: 11, ...metadata } });
const cutFrom = (other: number) => ({ unreachable: [{ node: other, cause: "no response" }] });
const ahead = (id: number, min: number, max: number): Node => ({ ...node(id), clockAheadMs: { min, max } });
const disk = (totalGib: number, usableGib: number) => ({ disk: { totalBytes: totalGib * GIB, usableBytes: usableGib * GIB } });
const MANY = { count: 5000, examples: ["a:0", "a:1"], electable: ["a:1"], nodes: [3] };
const DAMAGED = { count: 1, examples: [{ partition: "a:0", cause: "wrong checksum" }] };
const IDLE = { transactions: { ...HEALTHY.transactions, idle: [{ partition: "a:0", producerId: 7 }] } };
const knows = (knownProducers: number[] | null) => ({ transactions: { ...HEALTHY.transactions, knownProducers } });
const long = (id: string) => ({ transactions: { ...HEALTHY.transactions, long: { count: 1, examples: [id] } } });
const certificate = (days: number, refusal: string | null = null) => ({
  certificates: [{ listener: "SSL", expiresAtMs: days * 86_400_000, refusal }],
});

const QUEUE = { count: 1, examples: [{ groupId: "a b", cause: "a:0" }] };
const queues = (more: Partial<QueueFacts>) => ({
  queues: { unusableDeadLetterTopics: NONE, failingDeadLetters: NONE, fullPartitions: NONE, ...more },
});

const BUCKET: BucketFacts = {
  ...{ url: "s3://a/b", state: "copying", ageMs: 0, lagMs: 60_000, problem: null, isController: false },
  ...{ damagedObjectCount: 0, unconfirmedTopicCount: 0, lostTopicCount: 0, lackingTopicCount: 0 },
};
/** Returns a cluster with these facts about the bucket. Node 1 is the controller. */
const buckets = (...all: (Partial<BucketFacts> | null)[]) =>
  cluster(...all.map((more, at) => node(at + 1, { bucket: more && { ...BUCKET, isController: at === 0, ...more } })));

/** Each finding is written as its severity, its id and its nodes. */
const CASES: readonly (readonly [string, ClusterFacts, readonly string[]])[] = [
  ["a healthy node", cluster(node(1)), []],
  ["a healthy cluster", second({}), []],
  ["a missing dead-letter topic", second(queues({ unusableDeadLetterTopics: QUEUE })), ["warning dead-letters-blocked 2"]],
  ["a dead letter that is too large", second(queues({ failingDeadLetters: QUEUE })), ["warning dead-letters-blocked 2"]],
  ["a full queue", second(queues({ fullPartitions: QUEUE })), ["warning queue-full 2"]],
  ["a copy that is a little late", buckets({ ageMs: 125_000 }), []],
  ["an old copy", buckets({ ageMs: 140_000 }, {}, {}), ["warning bucket-behind "]],
  ["a node that has missed the news about the copy", buckets({}, { ageMs: 900_000 }, {}), []],
  ["an old copy without a controller", buckets({ isController: false }, { ageMs: 900_000 }, {}), ["warning bucket-behind "]],
  ["a fenced cluster", buckets({ state: "fenced", ageMs: 900_000 }), ["error bucket-fenced "]],
  ["a read-only copy", buckets({ state: "read-only", ageMs: 900_000 }, null, null), []],
  ["nodes with another bucket or none", buckets({}, { url: "s3://a/c" }, null), ["warning bucket-differs 2", "warning bucket-differs 3"]],
  ["nodes without a bucket", buckets(null, null, null), []],
  ["objects that cannot be read back", buckets({ readProblem: "Node 2 does not find it" }), ["warning bucket-unreadable "]],
  ["damaged objects", buckets({ damagedObjectCount: 2 }), ["warning bucket-damaged "]],
  ["objects without a manifest", buckets({ strayObjectCount: 2 }), ["warning bucket-unknown-objects "]],
  ["missing records of a tiered topic", buckets({ lostTopicCount: 1, lackingTopicCount: 1 }), ["error tiered-records-missing "]],
  ["lost and restored topics", buckets({ lostTopicCount: 1, unconfirmedTopicCount: 1 }), [
    "warning bucket-records-lost ",
    "warning restore-unconfirmed ",
  ]],
  ["a certificate with a month left", second(certificate(30)), []],
  ["a certificate with a week left", second(certificate(7)), ["warning certificate-expires 2"]],
  [
    "a node with a shorter retention",
    cluster(...["-1", "-1", "5"].map((ms, at) => node(at + 1, { cleanupDefaults: { "retention.ms": ms } }))),
    ["warning retention-differs 3"],
  ],
  ["a node with --faults", second({ allowsFaults: true }), ["warning faults-enabled 2"]],
  ["topics with one replica", second(newer({ singleReplica: { count: 70, examples: ["a", "-b"], replicasWanted: 3 } })), [
    "warning topics-single-replica ",
  ]],
  ["an old throttle", second(newer({ oldThrottles: { count: 1, examples: [{ resource: "broker/1", settings: ["a"] }] } })), [
    "warning throttles-left ",
  ]],
  ["a topic without its protection", second(newer({ unprotectedTopics: ["_schemas"] })), ["warning protection-off "]],
  ["an expired certificate", second(certificate(-1)), ["error certificate-expires 2"]],
  ["refused TLS files", second(certificate(30, "Cannot use it")), ["warning certificate-refused 2"]],
  ["one node down", cluster(node(1), node(2, {}, cutFrom(3)), silent(3)), ["warning node-unreachable 3"]],
  ["two nodes down", cluster(node(1, { ...unready("no_metadata_leader"), ...newer({ underReplicated: MANY }) }), silent(2), silent(3)), [
    "error no-majority 2,3",
  ]],
  ["a rescued node", cluster(node(1, newer({ voters: [1] })), silent(2), silent(3)), [
    "warning node-unreachable 2",
    "warning node-unreachable 3",
  ]],
  ["a majority without a leader", second(unready("no_metadata_leader")), ["error no-controller 2"]],
  ["a node that cannot read its own state", cluster(node(1), node(2), node(3, null, { waitsFor: null, failure: "EIO" })), [
    "warning check-failed 3",
  ]],
  ["facts that a rule cannot read", second({ certificates: undefined as never }), ["warning check-failed 1"]],
  ["a broken link", cluster(node(1), node(2, {}, cutFrom(3)), node(3, {}, cutFrom(2))), ["warning nodes-disconnected 2,3"]],
  [
    "a leader that loses large packets",
    cluster(node(1, newer({ underMinInSync: MANY }), { withoutLargePackets: [2, 3] }), node(2), node(3)),
    [
      "error partitions-under-min-isr 1",
      "warning large-packets-lost 1",
    ],
  ],
  [
    "a follower that gets no large packets",
    cluster(node(1, {}, { withoutLargePackets: [3] }), node(2, {}, { withoutLargePackets: [3] }), node(3)),
    [
      "warning large-packets-lost 3",
    ],
  ],
  ["a link that is broken in one direction", cluster(node(1), node(2), node(3, {}, cutFrom(2))), ["warning nodes-disconnected 3,2"]],
  ["a single node that starts", cluster(node(1, null, { waitsFor: "it is recovering its data" })), ["error node-starting 1"]],
  ["one of three that starts", cluster(node(1), node(2), node(3, null, { waitsFor: "a leader" })), ["warning node-starting 3"]],
  ["a node that stops", second({ ...unready("draining"), ...newer({ fenced: [2] }) }), ["warning node-stopping 2"]],
  ["another version", cluster(node(1), node(2), { kind: "other version", id: 3, version: "9.0.0" }), ["warning versions-differ 3"]],
  ["a failed disk", second(unready("storage_failed")), ["error disk-failed 2"]],
  ["a stalled disk", second({ ...unready("storage_stalled"), recentCommitMs: 900 }), ["error disk-stalled 2"]],
  ["a full disk", second({ ...unready("storage_full"), ...disk(100, 0) }), ["error disk-full 2"]],
  ["a nearly full disk", second(disk(100, 9)), ["warning disk-nearly-full 2"]],
  ["a large disk that other programs have filled", second(disk(1000, 100)), []],
  ["a large disk that partitions have filled", second({ ...disk(1000, 100), logBytes: 800 * GIB }), ["warning disk-nearly-full 2"]],
  ["a small disk", second(disk(2, 1)), []],
  ["a slow disk", second({ recentCommitMs: 400 }), ["warning disk-slow 2"]],
  ["a failed snapshot", second({ snapshotFailure: "EIO" }), ["warning snapshot-failed 2"]],
  ["the elections of a rolling restart", second({ recentElections: 3 }), []],
  ["more elections", second({ recentElections: 4 }), ["warning repeated-elections "]],
  ["a node that refuses clients", second(unready("refusing_clients")), ["warning node-refuses-clients 2"]],
  ["a node without a read lease", second(unready("no_read_lease")), ["error node-without-lease 2"]],
  ["a node that cannot forward", second(unready("cannot_forward")), ["warning node-refuses-clients 2"]],
  ["a node that does not know that it is fenced", second(newer({ fenced: [3] })), ["warning node-fenced 3"]],
  ["outdated metadata", second(newer({ index: 9, fenced: [3], leaderless: MANY })), []],
  ["a clock that is ahead", cluster(node(1), node(2), ahead(3, 5000, 5010)), ["warning clocks-differ 3"]],
  ["a wrong clock on the collecting node", cluster(node(1), ahead(2, 5000, 5010), ahead(3, 5000, 5010)), ["warning clocks-differ 1"]],
  ["a slow answer", cluster(node(1), node(2), ahead(3, 1000, 9000)), []],
  ["an offline replica", cluster(node(1, { offlineReplicas: DAMAGED })), ["error replicas-offline 1"]],
  ["records without an intact copy", second({ lostRecords: DAMAGED }), ["error records-damaged 2"]],
  ["records that wait for their repair", second({ unrepairedRecords: DAMAGED }), ["warning records-damaged 2"]],
  ["logs that the metadata lacks", second({ unknownLogs: { count: 1, examples: ["topics/a/0"] } }), ["warning unknown-logs 2"]],
  ["records that were set aside", second({ setAside: DAMAGED }), ["error records-set-aside 2"]],
  ["an old copy that was noticed too late", second({ oldCopyWitnesses: [3] }), ["error old-copy-used 3"]],
  ["lost partitions", second(newer({ lost: MANY })), ["error partitions-lost 3"]],
  ["leaderless partitions", second(newer({ leaderless: MANY })), ["error partitions-leaderless 3"]],
  ["replicas that are not in sync", second(newer({ underReplicated: MANY, underMinInSync: MANY })), [
    "error partitions-under-min-isr 3",
    "warning partitions-under-replicated 3",
  ]],
  ["an internal topic with one replica", second(newer({ internalTopics: [{ name: "__t", replicaCount: 1, otherBrokers: [2, 3] }] })), [
    "warning internal-topic-replicas 2,3",
  ]],
  ["the same on a single node", cluster(node(1, newer({ internalTopics: [{ name: "__t", replicaCount: 1, otherBrokers: [] }] }))), []],
  ["damaged groups", second({ unloadableGroups: DAMAGED }), ["error groups-not-loaded 2"]],
  ["damaged transactions", second({ unloadableTransactions: DAMAGED }), ["error transactions-not-loaded 2"]],
  ["a transaction that no coordinator knows", second(IDLE), ["error transactions-hanging "]],
  ["a transaction that another node coordinates", cluster(node(1, knows([7])), node(2, IDLE), node(3)), []],
  ["a transaction whose coordinator may be loading", cluster(node(1, knows(null)), node(2, IDLE), node(3)), []],
  ["a transaction whose coordinator may be silent", cluster(node(1), node(2, IDLE), silent(3)), ["warning node-unreachable 3"]],
  ["a long transaction", second(long("billing-1")), ["warning transactions-long "]],
];

test.each(CASES)("findingsOf() judges %s", (_, facts, expected) => {
  expect(findingsOf(facts).map(({ severity, id, nodes }) => `${severity} ${id} ${nodes}`)).toEqual([...expected]);
});

test("findingsOf() counts partitions, and names only a few", () => {
  const [finding] = findingsOf(second(newer({ leaderless: MANY })));
  expect(finding!.problem).toBe("There is no leader for 5000 partitions (a:0, a:1 and 4998 more)");
});

test("findingsOf() names the age of an old copy and its cause, and bucketNotes() a cluster that is not copied", () => {
  const [finding] = findingsOf(buckets({ ageMs: 600_000, problem: "The store refuses the key" }));
  expect(finding!.problem).toBe("The copy in s3://a/b is 10 minutes old. The store refuses the key");
  const metadata = { bucketUrl: BUCKET.url };
  expect(bucketNotes([{ id: 1, bucket: null, metadata }])).toEqual([expect.stringContaining("No node has --bucket")]);
  const notesOf = (state: BucketFacts["state"]) => bucketNotes([{ id: 1, bucket: { ...BUCKET, state }, metadata }]);
  expect([notesOf("copying"), notesOf("read-only")]).toEqual([[], [expect.stringContaining("--restore-copy")]]);
});

test("findingsOf() suggests no rescue while the cluster is being restored", () => {
  const fixesFor = (waitsFor: string) => JSON.stringify(findingsOf(cluster(...[1, 2, 3].map((id) => node(id, null, { waitsFor })))));
  expect(fixesFor("a leader")).toContain("cluster rescue");
  expect(fixesFor(RESTORING)).not.toContain("cluster rescue");
});

test("findingsOf() does not advise writing back the records of an internal topic", () => {
  const fixesFor = (partition: string) =>
    JSON.stringify(findingsOf(second({ setAside: { count: 1, examples: [{ partition, cause: "" }] } })));
  expect(fixesFor("a:0")).toContain("set-aside export a");
  expect(fixesFor("__consumer_offsets:0")).not.toContain("set-aside export");
});

test("findingsOf() keeps ids with special characters out of commands", () => {
  const commandFor = (id: string) => findingsOf(second(long(id)))[0]!.fixes.at(-1)!.command;
  expect(["billing-1", "a; rm x", "--yes"].map(commandFor)).toEqual(
    ["billing-1", "ID", "ID"].map((id) => `barnabas transaction abort ${id}`),
  );
});

const PROBES: Readonly<Record<string, Probe>> = {
  "+": { outcome: "ok", detail: "works" },
  "-": { outcome: "unreachable", detail: "does not answer" },
  "x": { outcome: "misdirected", detail: "leads to node 9" },
};
const probes = (text: string): readonly Probe[] => [...text].map((sign) => PROBES[sign]!);

/** Returns one listener of several nodes. @param fromNode one sign of `PROBES` for each node. */
const listener = (name: string, fromNode: string, more: Partial<ProbedAddress> = {}): readonly ProbedAddress[] =>
  probes(fromNode).map((probe, at) => ({
    ...{ node: at + 1, clusterId: "c", name, address: `${name}-${at + 1}:9092`, isForwarding: false, mayBePublished: false },
    ...{ hasServedRecords: false, fromNode: probe, ...more },
  }));
const COMPOSE = [...listener("IN", "+++"), ...listener("OUT", "+x-", { mayBePublished: true })];

const ADDRESS_CASES: readonly (readonly [string, readonly ProbedAddress[], string | null, readonly string[], number])[] = [
  ["working addresses", listener("A", "+++"), "+++", [], 0],
  [
    "one address for all nodes",
    listener("A", "+xx", { address: "localhost:9092", mayBePublished: true }),
    null,
    ["address-shared 1,2,3"],
    0,
  ],
  ["a load balancer", listener("A", "+++", { address: "lb:9092", isForwarding: true }), "+++", [], 0],
  [
    "a load balancer that is down",
    listener("A", "---", { address: "lb:9092", isForwarding: true }),
    "---",
    ["address-unreachable 1,2,3"],
    0,
  ],
  ["a misspelled host", listener("A", "+-+"), "+-+", ["address-unreachable 2"], 0],
  ["swapped addresses", listener("A", "+xx"), null, ["address-misdirected 2", "address-misdirected 3"], 0],
  ["containers, from their host", COMPOSE, "---+++", [], 0],
  ["containers, from inside", COMPOSE, "++++x-", [], 2],
  ["containers, over HTTP", COMPOSE, null, [], 2],
  ["containers with an unpublished port", COMPOSE, "---++-", ["address-unreachable 3"], 0],
  [
    "a container whose port is published under another number",
    listener("A", "+", { mayBePublished: true }),
    "-",
    ["address-unreachable 1"],
    0,
  ],
  ["a firewall before one node", listener("A", "+++"), "+-+", ["address-unreachable 2"], 0],
  ["a user who reaches only the HTTP API", listener("A", "+++"), "---", [], 3],
  ["a public address that works only for clients", listener("A", "-", { hasServedRecords: true }), null, [], 1],
];

test.each(ADDRESS_CASES)("addressReport() judges %s", (_, addresses, fromUser, expected, noteCount) => {
  const { findings, notes } = addressReport(1, addresses, fromUser === null ? null : probes(fromUser));
  expect([findings.map(({ id, nodes }) => `${id} ${nodes}`), notes.length]).toEqual([[...expected], noteCount]);
});

test("probeOf() accepts another node of the cluster only for a forwarding listener", () => {
  const outcome = (isForwarding: boolean, clusterId: string, nodeId: number) =>
    probeOf(listener("A", "+", { isForwarding })[0]!, { ok: true, clusterId, nodeId }).outcome;
  expect([outcome(false, "c", 1), outcome(false, "c", 2), outcome(false, "d", 1)]).toEqual(["ok", "misdirected", "misdirected"]);
  expect([outcome(true, "c", 2), outcome(true, "d", 1)]).toEqual(["ok", "misdirected"]);
});

test("every kind of finding has a case here, and suggests only valid command lines", async () => {
  const findings = [
    ...CASES.flatMap(([, facts]) => findingsOf(facts)),
    ...ADDRESS_CASES.flatMap(([, addresses]) => addressReport(1, addresses, null).findings),
    ...groupFindings(new Map(TROUBLES.map((kind) => [`a ${kind}`, { kind, topic: "tea", partition: 0, offset: 7 }]))),
  ];
  // Only the command line reports that there is no answer.
  expect(new Set(["no-answer", ...findings.map(({ id }) => id)])).toEqual(new Set(FINDING_IDS));
  for (const line of findings.flatMap(({ fixes }) => fixes.map(({ command }) => command ?? ""))) {
    const [program, first, ...rest] = line.replace(" FLAGS", "").split(" ");
    if (program !== "barnabas") continue;
    const called = await COMMANDS[first!]!.load();
    const command = isGroup(called) ? called.commands.find(({ name }) => name === rest[0])! : called;
    expect(() => parseCommand(command, isGroup(called) ? rest.slice(1) : rest, {}), line).not.toThrow();
  }
});

/** Returns the facts of a cluster with one topic, whose broker 1 has a throttled rate. */
function factsOfTopic(brokerCount: number, partitions: readonly object[], followers = "") {
  const configs = new Map([["follower.replication.throttled.replicas", followers]]);
  const topic = { name: "a", internal: false, configs, partitions: partitions.map((fields, partition) => ({ partition, ...fields })) };
  return settingFacts({
    brokers: new Map(Array.from({ length: brokerCount }, (_, at) => [at + 1, {}])),
    leaving: new Set(),
    topics: new Map([["a", topic]]),
    configs: (_type: string, id: string) => new Map(id === "1" ? [["leader.replication.throttled.rate", "1"]] : []),
  } as unknown as MetadataImage);
}

test("settingFacts() counts a throttle as old unless it lists a replica that a running move adds", () => {
  const old = (followers: string) =>
    factsOfTopic(3, [{ replicas: [1, 2], adding: [2] }], followers).oldThrottles.examples.map(({ resource }) => resource);
  expect(["0:2", "*", "0:3", ""].map(old)).toEqual([[], [], ["broker/1", "topic/a"], ["broker/1"]]);
});

test("settingFacts() wants as many replicas as the brokers allow, and never fewer than a partition has", () => {
  const single = { replicas: [1] };
  expect(factsOfTopic(1, [single]).singleReplica.count).toBe(0);
  expect(factsOfTopic(3, [{ replicas: [1, 2], adding: [2] }]).singleReplica.count).toBe(0);
  expect(factsOfTopic(2, [single]).singleReplica).toEqual({ count: 1, examples: ["a"], replicasWanted: 2 });
  expect(factsOfTopic(5, [single]).singleReplica.replicasWanted).toBe(3);
  expect(factsOfTopic(5, [single, { replicas: [1, 2, 3, 4] }]).singleReplica.replicasWanted).toBe(4);
});
