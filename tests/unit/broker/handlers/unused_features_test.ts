/**
 * Requests for features that this broker does not have. The differential in tests/compat compares the replies with Apache Kafka's; these tests
 * need no Kafka, and check that a write without an effect is refused.
 */
import { expect, test } from "bun:test";
import type { AnyHandler } from "../../../../lib/broker/handler.ts";
import { acls } from "../../../../lib/broker/handlers/acls.ts";
import { alterReplicaLogDirs } from "../../../../lib/broker/handlers/alter_replica_log_dirs.ts";
import { delegationTokens } from "../../../../lib/broker/handlers/delegation_tokens.ts";
import { streamsGroupDescribe } from "../../../../lib/broker/handlers/streams_group_describe.ts";
import { offsetCommit } from "../../../../lib/broker/handlers/offset_commit.ts";
import { updateFeatures } from "../../../../lib/broker/handlers/update_features.ts";
import { errorName } from "../../../../lib/protocol/mod.ts";
import { topicImage } from "../../replication/metadata.ts";
import { partitionState } from "../../../support/replication/partition_setup.ts";
import { TestBroker } from "./broker_setup.ts";
import { GroupClient } from "./groups_setup.ts";

const ORDERS = topicImage("orders", 1, 2);
const AWAY = topicImage("away", 2, 1, { partitions: [partitionState({ leader: 2, replicas: [], isr: [] })] });

function named(handlers: readonly AnyHandler[], api: string): AnyHandler {
  return handlers.find((handler) => handler.api.name === api)!;
}

/** All errors in the reply to `request`, in order, `NONE` included. */
async function errors(handler: AnyHandler, request: object): Promise<string[]> {
  const setup = new TestBroker({ topics: [ORDERS], elsewhere: [AWAY] });
  return errorsIn(await handler.handle(request, setup.context(handler.api.maxVersion)));
}

function errorsIn(reply: unknown): string[] {
  if (typeof reply !== "object" || reply === null) return [];
  return Object.entries(reply).flatMap(([name, value]) => name === "errorCode" ? [errorName(value as number)] : errorsIn(value));
}

test("ACL requests get SECURITY_DISABLED, one error for each row", async () => {
  expect(await errors(named(acls, "DescribeAcls"), {})).toEqual(["SECURITY_DISABLED"]);
  expect(await errors(named(acls, "CreateAcls"), { creations: [{}, {}] })).toEqual(["SECURITY_DISABLED", "SECURITY_DISABLED"]);
  expect(await errors(named(acls, "DeleteAcls"), { filters: [{}] })).toEqual(["SECURITY_DISABLED"]);
});

test("delegation tokens need an authenticated connection", async () => {
  for (const handler of delegationTokens) expect(await errors(handler, {})).toEqual(["DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"]);
});

test("AlterReplicaLogDirs accepts only the data directory, and only for partitions of this broker", async () => {
  const to = (path: string, name: string, partition: number) => ({ path, topics: [{ name, partitions: [partition] }] });
  const dirs = [to("/data", "orders", 0), to("/elsewhere", "orders", 0), to("/data", "orders", 9), to("/data", "away", 0)];
  const found = await errors(alterReplicaLogDirs, { dirs });
  expect(found).toEqual(["NONE", "LOG_DIR_NOT_FOUND", "UNKNOWN_TOPIC_OR_PARTITION", "REPLICA_NOT_AVAILABLE"]);
});

test("UpdateFeatures refuses unknown features and levels, and a lower level without permission", async () => {
  const change = (feature: string, maxVersionLevel: number, upgradeType = 1) => ({ feature, maxVersionLevel, upgradeType });
  const update = (...featureUpdates: object[]) => errors(updateFeatures, { featureUpdates, validateOnly: true });
  expect(await update(change("streams.version", 1))).toEqual(["INVALID_UPDATE_VERSION"]);
  expect(await update(change("transaction.version", 3))).toEqual(["INVALID_UPDATE_VERSION"]);
  expect(await update(change("transaction.version", 1))).toEqual(["INVALID_UPDATE_VERSION"]);
  expect(await update(change("transaction.version", 1, 2), change("transaction.version", 2))).toEqual(["NONE"]);
  expect(await update({ ...change("transaction.version", 1), allowDowngrade: true })).toEqual(["NONE"]);
});

test("a classic group is no group of the unsupported protocols, and the message says so", async () => {
  const client = new GroupClient();
  const partitions = [{ partitionIndex: 0, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: "" }];
  const commit = { groupId: "classic", generationIdOrMemberEpoch: -1, memberId: "", topics: [{ name: "orders", partitions }] };
  await client.ask(offsetCommit, 8, commit);
  const request = { groupIds: ["classic", "missing"], includeAuthorizedOperations: true };
  const { groups } = await client.ask(streamsGroupDescribe, 1, request);
  expect(errorsIn(groups)).toEqual(["GROUP_ID_NOT_FOUND", "GROUP_ID_NOT_FOUND"]);
  expect(groups.map(({ errorMessage }) => errorMessage)).toEqual([
    "Group classic is not a streams group.",
    "Group missing not found.",
  ]);
});
