/** Admin requests for features that a plain installation does not use: ACLs, quotas, reassignments, transactions, streams groups and others. */
import {
  AddRaftVoter,
  AlterClientQuotas,
  AlterPartitionReassignments,
  AlterReplicaLogDirs,
  AlterUserScramCredentials,
  ConsumerGroupDescribe,
  CreateAcls,
  CreateDelegationToken,
  DeleteAcls,
  DeleteShareGroupOffsets,
  DescribeAcls,
  DescribeClientQuotas,
  DescribeDelegationToken,
  DescribeLogDirs,
  DescribeShareGroupOffsets,
  DescribeTransactions,
  DescribeUserScramCredentials,
  ElectLeaders,
  ExpireDelegationToken,
  FindCoordinator,
  ListPartitionReassignments,
  ListTransactions,
  RemoveRaftVoter,
  RenewDelegationToken,
  ShareGroupDescribe,
  StreamsGroupDescribe,
  UnregisterBroker,
  UpdateFeatures,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { type Peer, type Reply, until } from "../peer.ts";
import { made } from "./topics.ts";

const TIMEOUT_MS = 10_000;

async function acls(peer: Peer): Promise<void> {
  const any = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null, hostFilter: null };
  const filter = { ...any, operation: 1, permissionType: 1 };
  const acl = { resourceType: 2, resourceName: "orders", resourcePatternType: 3, principal: "User:a", host: "*" };
  const allowRead = { ...acl, operation: 3, permissionType: 3 };
  await peer.every("all", DescribeAcls, (v) => v === 1 ? { ...filter, patternTypeFilter: 3 } : filter);
  await peer.every("invalid operation", DescribeAcls, () => ({ ...filter, patternTypeFilter: 3, operation: 99 }));
  await peer.every("two", CreateAcls, () => ({ creations: [allowRead, { ...allowRead, resourceName: "clicks" }] }));
  await peer.every("none", CreateAcls, () => ({ creations: [] }));
  await peer.every("invalid resource type", CreateAcls, () => ({ creations: [{ ...allowRead, resourceType: 99 }] }));
  await peer.every("two", DeleteAcls, () => ({ filters: [{ ...filter, patternTypeFilter: 3 }, { ...filter, patternTypeFilter: 3 }] }));
  await peer.every("none", DeleteAcls, () => ({ filters: [] }));
}

async function delegationTokens(peer: Peer): Promise<void> {
  const hmac = new Uint8Array([1, 2, 3]);
  const owner = { principalType: "User", principalName: "a" };
  const renewers = [owner];
  await peer.every(
    "one",
    CreateDelegationToken,
    () => ({ renewers, maxLifetimeMs: -1, ownerPrincipalType: null, ownerPrincipalName: null }),
  );
  await peer.every("unknown", RenewDelegationToken, () => ({ hmac, renewPeriodMs: 1000 }));
  await peer.every("unknown", ExpireDelegationToken, () => ({ hmac, expiryTimePeriodMs: 1000 }));
  await peer.every("all", DescribeDelegationToken, () => ({ owners: null }));
  await peer.every("none", DescribeDelegationToken, () => ({ owners: [] }));
  await peer.every("of one owner", DescribeDelegationToken, () => ({ owners: [owner] }));
}

async function replicas(peer: Peer): Promise<void> {
  await made(peer, "unused-replicas", 2);
  const name = "unused-replicas";
  const elect = (what: string, topicPartitions: unknown, electionType = 0) =>
    peer.every(what, ElectLeaders, () => ({ electionType, topicPartitions, timeoutMs: TIMEOUT_MS }));
  await elect("not needed", [{ topic: name, partitions: [0, 1] }]);
  await elect("not needed, unclean", [{ topic: name, partitions: [0] }], 1);
  await elect("unknown", [{ topic: name, partitions: [9] }, { topic: "unused-missing", partitions: [0] }]);
  await elect("none", []);
  await elect("all", null);
  await peer.every("invalid type", ElectLeaders, () => ({ electionType: 7, topicPartitions: [], timeoutMs: TIMEOUT_MS }), { from: 1 });

  const list = (what: string, topics: unknown) => peer.every(what, ListPartitionReassignments, () => ({ timeoutMs: TIMEOUT_MS, topics }));
  await list("all", null);
  await list("none", []);
  await list("one", [{ name, partitionIndexes: [0] }]);
  await list("unknown", [{ name: "unused-missing", partitionIndexes: [0] }, { name, partitionIndexes: [9] }]);

  const alter = (what: string, topic: string, partitionIndex: number, target: readonly number[] | null) =>
    peer.every(what, AlterPartitionReassignments, () => ({
      timeoutMs: TIMEOUT_MS,
      allowReplicationFactorChange: true,
      topics: [{ name: topic, partitions: [{ partitionIndex, replicas: target }] }],
    }));
  await alter("to where it is", name, 0, [1]);
  await alter("cancel", name, 0, null);
  await alter("to no broker", name, 0, []);
  await alter("to an unknown broker", name, 0, [7]);
  await alter("to two brokers", name, 0, [1, 7]);
  await alter("to a broker twice", name, 0, [1, 1]);
  await alter("to a negative broker", name, 0, [-1]);
  await alter("unknown partition", name, 9, [1]);
  await alter("unknown topic", "unused-missing", 0, [1]);
  await alter("cancel for an unknown topic", "unused-missing", 0, null);
  await peer.every("nothing", AlterPartitionReassignments, () => ({ timeoutMs: TIMEOUT_MS, topics: [] }));

  const found = await peer.ask("where it is", DescribeLogDirs, 4, { topics: [{ topic: name, partitions: [0] }] });
  const path = String(found?.results[0].logDir);
  const move = (what: string, to: string, topic: string, partition: number) =>
    peer.every(what, AlterReplicaLogDirs, () => ({ dirs: [{ path: to, topics: [{ name: topic, partitions: [partition] }] }] }));
  await move("to where it is", path, name, 0);
  await move("to an unknown directory", "/nowhere", name, 0);
  await move("to a relative directory", "nowhere", name, 0);
  await move("unknown partition", path, name, 9);
  await move("unknown topic", path, "unused-missing", 0);
  await move("unknown topic to an unknown directory", "/nowhere", "unused-missing", 0);
  await peer.every("nothing", AlterReplicaLogDirs, () => ({ dirs: [] }));
}

async function quotas(peer: Peer): Promise<void> {
  const describe = (what: string, components: unknown, strict = false) =>
    peer.every(what, DescribeClientQuotas, () => ({ components, strict }));
  await describe("all", []);
  await describe("default users", [{ entityType: "user", matchType: 1, match: null }], true);
  await describe("one client id", [{ entityType: "client-id", matchType: 0, match: "me" }]);
  await describe("any address", [{ entityType: "ip", matchType: 2, match: null }]);
  await describe("unknown entity type", [{ entityType: "planet", matchType: 2, match: null }]);
  await describe("empty entity type", [{ entityType: "", matchType: 2, match: null }]);
  await describe("invalid match type", [{ entityType: "user", matchType: 9, match: null }]);
  await describe("exact match without a name", [{ entityType: "user", matchType: 0, match: null }]);
  await describe("default match with a name", [{ entityType: "user", matchType: 1, match: "me" }]);
  await describe("the same type twice", [{ entityType: "user", matchType: 2, match: null }, {
    entityType: "user",
    matchType: 2,
    match: null,
  }]);
  await describe("addresses with users", [{ entityType: "ip", matchType: 2, match: null }, {
    entityType: "user",
    matchType: 2,
    match: null,
  }]);

  const alter = (what: string, entity: unknown, ops: unknown, validateOnly = false) =>
    peer.every(what, AlterClientQuotas, () => ({ entries: [{ entity, ops }], validateOnly }));
  const me = [{ entityType: "user", entityName: "me" }];
  await alter("remove what is not set", me, [{ key: "producer_byte_rate", value: 0, remove: true }]);
  await alter("no change", me, []);
  await alter("unknown key", me, [{ key: "tea", value: 1, remove: false }]);
  await alter("remove an unknown key", me, [{ key: "tea", value: 0, remove: true }]);
  await alter("unknown entity type", [{ entityType: "planet", entityName: "earth" }], [{
    key: "producer_byte_rate",
    value: 1,
    remove: false,
  }]);
  await alter("no entity", [], [{ key: "producer_byte_rate", value: 1, remove: false }]);
  await alter("empty name", [{ entityType: "user", entityName: "" }], [{ key: "producer_byte_rate", value: 0, remove: true }]);
  await alter("negative value", me, [{ key: "producer_byte_rate", value: -1, remove: false }]);
  await alter("set one, validate only", me, [{ key: "producer_byte_rate", value: 1000, remove: false }], true);
  await alter("set one", me, [{ key: "producer_byte_rate", value: 1000, remove: false }]);
  await alter("fraction", me, [{ key: "producer_byte_rate", value: 1.5, remove: false }]);
  await peer.every("nothing", AlterClientQuotas, () => ({ entries: [], validateOnly: false }));
}

async function scramUsers(peer: Peer): Promise<void> {
  const describe = (what: string, users: unknown) => peer.every(what, DescribeUserScramCredentials, () => ({ users }));
  await describe("all", null);
  await describe("none", []);
  await describe("unknown", [{ name: "nobody" }]);
  await describe("twice", [{ name: "nobody" }, { name: "nobody" }]);
  await describe("empty name", [{ name: "" }]);
  const alter = (what: string, deletions: unknown, upsertions: unknown) =>
    peer.every(what, AlterUserScramCredentials, () => ({ deletions, upsertions }));
  const upsertion = { name: "me", mechanism: 1, iterations: 4096, salt: new Uint8Array(8), saltedPassword: new Uint8Array(32) };
  await alter("delete an unknown user", [{ name: "nobody", mechanism: 1 }], []);
  await alter("delete an empty name", [{ name: "", mechanism: 1 }], []);
  await alter("delete for an unknown mechanism", [{ name: "nobody", mechanism: 9 }], []);
  await alter("too few iterations", [], [{ ...upsertion, iterations: 1 }]);
  await alter("unknown mechanism", [], [{ ...upsertion, mechanism: 9 }]);
  await alter("delete and set one", [{ name: "me", mechanism: 1 }], [upsertion]);
  await alter("set one", [], [upsertion]);
  await alter("nothing", [], []);
}

async function cluster(peer: Peer): Promise<void> {
  const update = (what: string, featureUpdates: unknown, validateOnly = false) =>
    peer.every(what, UpdateFeatures, () => ({ timeoutMs: TIMEOUT_MS, featureUpdates, validateOnly }));
  const row = { maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 };
  await update("unknown feature", [{ ...row, feature: "tea" }]);
  await update("unknown feature, level 0", [{ ...row, feature: "tea", maxVersionLevel: 0, upgradeType: 2, allowDowngrade: true }]);
  await update("level too high", [{ ...row, feature: "group.version", maxVersionLevel: 99 }]);
  await update("nothing", []);
  await update("twice", [{ ...row, feature: "tea" }, { ...row, feature: "tea" }]);
  await peer.every("unknown broker", UnregisterBroker, () => ({ brokerId: 77 }));
  await peer.every("negative broker", UnregisterBroker, () => ({ brokerId: -1 }));
  const voter = { clusterId: null, timeoutMs: 1000, voterId: 7, voterDirectoryId: ZERO_UUID };
  await peer.every(
    "one",
    AddRaftVoter,
    () => ({ ...voter, listeners: [{ name: "CONTROLLER", host: "127.0.0.1", port: 1 }], ackWhenCommitted: true }),
  );
  await peer.every("of another cluster", AddRaftVoter, () => ({ ...voter, clusterId: "x", listeners: [] }));
  await peer.every("unknown", RemoveRaftVoter, () => voter);
  await peer.every("of another cluster", RemoveRaftVoter, () => ({ ...voter, clusterId: "x" }));
}

async function transactions(peer: Peer): Promise<void> {
  await until(peer.bootstrap, "its transaction coordinator answers", async (other) => {
    await other.ask("", FindCoordinator, 4, { keyType: 1, coordinatorKeys: ["a"] }); // Creates Kafka's __transaction_state.
    const found: Reply = await other.ask("", DescribeTransactions, 0, { transactionalIds: ["a"] });
    return ![14, 15, 16].includes(found?.transactionStates[0].errorCode);
  });
  await peer.every("unknown", DescribeTransactions, () => ({ transactionalIds: ["a", "b"] }));
  await peer.every("empty id", DescribeTransactions, () => ({ transactionalIds: [""] }));
  await peer.every("none", DescribeTransactions, () => ({ transactionalIds: [] }));
  const all = { stateFilters: [], producerIdFilters: [], durationFilter: -1, transactionalIdPattern: null };
  await peer.every("all", ListTransactions, () => all);
  await peer.every("by state", ListTransactions, () => ({ ...all, stateFilters: ["Ongoing", "ongoing", "Tea"] }));
  await peer.every("by producer", ListTransactions, () => ({ ...all, producerIdFilters: [999_999] }));
  await peer.every("by duration", ListTransactions, () => ({ ...all, durationFilter: 1_000_000_000 }), { from: 1 });
  await peer.every("by pattern", ListTransactions, () => ({ ...all, transactionalIdPattern: "a.*" }), { from: 2 });
  await peer.every("by an invalid pattern", ListTransactions, () => ({ ...all, transactionalIdPattern: "(" }), { from: 2 });
}

async function newGroups(peer: Peer): Promise<void> {
  const name = "unused-groups";
  await made(peer, name);
  for (const api of [ConsumerGroupDescribe, ShareGroupDescribe, StreamsGroupDescribe]) {
    await peer.every("unknown", api, () => ({ groupIds: ["nobody"], includeAuthorizedOperations: true }));
    await peer.every("empty id", api, () => ({ groupIds: [""], includeAuthorizedOperations: false }));
    await peer.every("none", api, () => ({ groupIds: [], includeAuthorizedOperations: false }));
  }
  const topics = [{ topicName: name, partitions: [0] }];
  await until(peer.bootstrap, "its share coordinator answers", async (other) => {
    const found: Reply = await other.ask("", DescribeShareGroupOffsets, 0, { groups: [{ groupId: "nobody", topics }] });
    return found?.groups[0].errorCode === 0;
  });
  await peer.every("one topic", DescribeShareGroupOffsets, () => ({ groups: [{ groupId: "nobody", topics }] }));
  await peer.every("all topics", DescribeShareGroupOffsets, () => ({ groups: [{ groupId: "nobody", topics: null }] }));
  await peer.every("none", DescribeShareGroupOffsets, () => ({ groups: [] }));
  await peer.every("unknown", DeleteShareGroupOffsets, () => ({ groupId: "nobody", topics: [{ topicName: name }] }));
}

/** Compares the texts of errors too: tools print them. */
const withTexts = (run: (peer: Peer) => Promise<void>) => async (peer: Peer) => {
  peer.keepsErrorTexts = true;
  await run(peer);
};

export const scenarios = {
  "access control lists": withTexts(acls),
  "delegation tokens": withTexts(delegationTokens),
  "elections, reassignments and data directories": withTexts(replicas),
  "quotas": withTexts(quotas),
  "SCRAM users": withTexts(scramUsers),
  "features, brokers and voters": withTexts(cluster),
  "transactions": withTexts(transactions),
  "groups of the newer protocols": withTexts(newGroups),
};
