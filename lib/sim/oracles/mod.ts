/**
 * Registry of the oracles, the functions that check a recorded history of client operations. They do not depend on the broker's code, so
 * the tests that start real broker processes can use them too.
 */
import type { History, Oracle } from "../history.ts";
import { accessDecisions } from "./access.ts";
import { pollOrder, readsOfDeleted } from "./consumers.ts";
import { committedOffsets, exclusiveOwners, generations, groupSkips, oneOwner } from "./groups.ts";
import { leaderLogs } from "./leader_log.ts";
import { logStarts } from "./log_start.ts";
import { denseOffsets, monotonicEnds, monotonicLogs, oneRecordPerOffset } from "./offsets.ts";
import { finishedJobs, lostJobs, twoLocks, wrongDeliveries } from "./queues.ts";
import { duplicates, inventedRecords, lostWrites, producerOrder, refusedWrites, singleInFlightOrder, unreadLogs } from "./records.ts";
import { requestOrder } from "./request_order.ts";
import { deletedSchemas, lostSchemas, registrySettings, schemaIds } from "./schemas.ts";
import { topicConfigs, topicLifecycle, topicLists } from "./topics.ts";
import { committedReads, hangingTransactions, tornTransactions, transactionOffsets } from "./transactions.ts";

export const ORACLES = {
  "lost-write": lostWrites,
  "unread-log": unreadLogs,
  "refused-write": refusedWrites,
  "duplicate": duplicates,
  "producer-order": producerOrder,
  "single-in-flight": singleInFlightOrder,
  "invented-record": inventedRecords,
  "inconsistent-offsets": oneRecordPerOffset,
  "dense-offsets": denseOffsets,
  "monotonic-log": monotonicLogs,
  "monotonic-end": monotonicEnds,
  "request-order": requestOrder,
  "poll-order": pollOrder,
  "read-of-deleted": readsOfDeleted,
  "log-start": logStarts,
  "leader-log": leaderLogs,
  "one-owner": oneOwner,
  "generations": generations,
  "exclusive-owner": exclusiveOwners,
  "committed-offsets": committedOffsets,
  "group-skip": groupSkips,
  "topic-lists": topicLists,
  "topic-lifecycle": topicLifecycle,
  "topic-configs": topicConfigs,
  "torn-transaction": tornTransactions,
  "committed-reads": committedReads,
  "transaction-offsets": transactionOffsets,
  "hanging-transaction": hangingTransactions,
  "access": accessDecisions,
  "schema-ids": schemaIds,
  "lost-schema": lostSchemas,
  "deleted-schema": deletedSchemas,
  "registry-settings": registrySettings,
  "lost-job": lostJobs,
  "finished-job": finishedJobs,
  "two-locks": twoLocks,
  "wrong-delivery": wrongDeliveries,
} as const satisfies Readonly<Record<string, Oracle>>;

export type OracleName = keyof typeof ORACLES;

/** Checks for workloads that write and read records, but neither delete nor compact their topics. */
export const RECORD_ORACLES: readonly OracleName[] = [
  "lost-write",
  "unread-log",
  "refused-write",
  "duplicate",
  "producer-order",
  "single-in-flight",
  "invented-record",
  "inconsistent-offsets",
  "dense-offsets",
  "monotonic-log",
  "monotonic-end",
  "log-start",
];

/** Returns the checks with these names. Each of their messages starts with the name of the check. */
export const namedOracles = (names: readonly OracleName[]): readonly Oracle[] =>
  names.map((name) => (history) => ORACLES[name](history).map((problem) => `${name}: ${problem}`));

/** Maximum number of problems that one check reports. One bug often causes hundreds of them. */
const PROBLEMS_MAX = 5;

/** Runs the checks on a history. @returns all problems, each with the name of its check in front. Empty if the history is valid. */
export function judge(history: History, oracles: Readonly<Record<string, Oracle>> = ORACLES): readonly string[] {
  return Object.entries(oracles).flatMap(([name, oracle]) =>
    oracle(history).slice(0, PROBLEMS_MAX).map((problem) => `${name}: ${problem}`)
  );
}
