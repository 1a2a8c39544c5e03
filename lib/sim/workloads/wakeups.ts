/**
 * Checks that delayed requests complete as soon as they can, long before their timeout:
 * - Fetch, when the next record arrives.
 * - Produce, when the disk sync ends.
 * - JoinGroup, when the last member joins.
 *
 * Runs after all faults have ended. During faults, client retries would hide a late response.
 */
import {
  DescribeGroups,
  Fetch,
  FindCoordinator,
  type Infer,
  JoinGroup,
  LeaveGroup,
  ListOffsets,
  Produce,
  SyncGroup,
} from "../../protocol/mod.ts";
import type { Client } from "./client.ts";
import { knob } from "./knobs.ts";
import { FETCH_BY_NAME_MAX, fetchRequest, PRODUCE_BY_NAME_MAX, produceOutcome, produceRequest, recordReads } from "./plain_requests.ts";
import { valueOf } from "./values.ts";
import { WireConnection } from "./wire.ts";

/** Timeout of the Fetch, Produce and JoinGroup requests under test. */
const REQUEST_TIMEOUT_MS = 70_000;
/**
 * Maximum time for the broker to answer a waiting request after the awaited event, for example a Fetch after a record arrives. The value is
 * far below the request timeout, but allows for slow disks and networks.
 */
const RESPONSE_MS_MAX = 20_000;
const CONNECT_TIMEOUT_MS = 10_000;
/**
 * Delay between sending a Fetch or SyncGroup request and causing the event that it waits for. Gives the request time to reach the broker.
 */
const UNTIL_WAITING_MS = 1_500;
const LATEST = -1;
const JOIN_VERSION = 3;
const SYNC_VERSION = 3;
const PROTOCOL = "range";
const MEMBERS = 3;
/** The shortest session timeout that brokers accept. */
const SESSION_MS = 6_000;
const POLL_MS = 2_000;
/**
 * Maximum number of attempts per check. If all fail, for example because the broker closes idle connections early, the check is skipped.
 */
const ATTEMPTS_MAX = 5;
/** Delay between opening connections, to stay below the broker's connection rate limit. */
const BETWEEN_CONNECTIONS_MS = 400;

/** Checks that the broker answers delayed requests promptly. @param group prefix for group ids. No other client may use it. */
export async function checkWakeups(client: Client, topic: string, group: string): Promise<void> {
  const partitions = knob(client.context, "partitions");
  await tryRepeatedly(client, (connect) => checkFetch(client, connect, topic, client.draws.below(partitions)));
  // Each attempt uses its own group, because members of earlier attempts may still exist.
  await tryRepeatedly(client, (connect, at) => checkMembers(client, connect, `${group}${at}`));
  await tryRepeatedly(client, (connect, at) => checkSessionTimeout(client, connect, `${group}-silent${at}`));
}

async function tryRepeatedly(client: Client, attempt: (connect: Connect, at: number) => Promise<boolean>): Promise<void> {
  for (let at = 1; at <= ATTEMPTS_MAX; at++) if (await withConnections(client, (connect) => attempt(connect, at))) return;
  client.context.world.coveragePoint("sim.pipeline.never_answered");
}

type Connect = () => Promise<WireConnection | null>;

/**
 * Runs `use` and returns its result. Afterwards, closes all connections that `use` opened. If the result is false, also pauses briefly as a
 * backoff before the caller retries.
 */
async function withConnections(client: Client, use: (connect: Connect) => Promise<boolean>): Promise<boolean> {
  const [host, port] = client.context.bootstrap[0]!.split(":");
  const opened: WireConnection[] = [];
  const done = await use(async () => {
    const name = `${client.name}-${opened.length}`;
    const connection = await WireConnection.open(client, { host: host!, port: Number(port) }, name, CONNECT_TIMEOUT_MS);
    if (connection !== null) opened.push(connection);
    return connection;
  });
  for (const connection of opened) connection.close();
  if (!done) await client.sleep(500);
  return done;
}

/** Waits for a response. Reports a violation if it takes too long. */
async function expectSoon<T>(client: Client, what: string, answer: Promise<T>): Promise<T> {
  let isLate = true;
  client.io.timers.after(RESPONSE_MS_MAX, () => {
    if (isLate) client.world.fail(`lost wakeup: ${what} was not answered within ${RESPONSE_MS_MAX} ms, although all faults were healed`);
  });
  const results = await answer;
  isLate = false;
  return results;
}

/**
 * Checks that a fetch that waits for new records is answered as soon as one is written. Returns false if a request failed, so that the
 * check was not possible.
 */
async function checkFetch(client: Client, connect: Connect, topic: string, partition: number): Promise<boolean> {
  const waiting = await connect();
  if (waiting === null) return false;
  const latest = { name: topic, partitions: [{ partitionIndex: partition, timestamp: LATEST }] };
  const end = (await expectSoon(client, "ListOffsets", waiting.call(ListOffsets, 1, { replicaId: -1, topics: [latest] })))?.topics[0]
    ?.partitions[0];
  if (end?.errorCode !== 0) return false;
  const invokedAt = client.world.now;
  const request = fetchRequest(topic, partition, end.offset, { maxWaitMs: REQUEST_TIMEOUT_MS, minBytes: 1, bytesMax: 100_000 });
  const fetched = waiting.call(Fetch, FETCH_BY_NAME_MAX, request);
  await client.sleep(UNTIL_WAITING_MS);
  const producing = await connect();
  if (producing === null) return false;
  const produced = Array.from({ length: 1 + client.draws.below(6) }, (_, at) => produce(client, producing, topic, partition, at));
  if (await expectSoon(client, "a produce", allOrNone(produced)) === null) return false;
  const row = (await expectSoon(client, "a fetch after a new record", fetched))?.responses[0]?.partitions[0];
  if (row?.errorCode !== 0 || row.records === null) return false;
  return recordReads(client, { topic, partition, offset: end.offset, isKept: true }, row.records, invokedAt) !== null;
}

/** Produces one record. @returns its offset, or null if it was not acknowledged. */
async function produce(client: Client, connection: WireConnection, topic: string, partition: number, at: number): Promise<number | null> {
  const recordId = client.context.nextRecordId();
  const event = { kind: "produced", topic, partition, recordId, idempotent: false } as const;
  const complete = client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown", offset: -1 }));
  const request = produceRequest(client, topic, partition, valueOf(recordId, 20), at % 2 === 0 ? -1 : 1, REQUEST_TIMEOUT_MS);
  const reply = await connection.call(Produce, PRODUCE_BY_NAME_MAX, request);
  const [outcome, offset] = reply === null ? ["unknown" as const, -1] : produceOutcome(reply);
  complete((invocation) => ({ ...invocation, ...event, outcome, offset }));
  return outcome === "ok" ? offset : null;
}

interface Member {
  readonly connection: WireConnection;
  readonly memberId: string;
  readonly joined: Infer<typeof JoinGroup.response>;
}

/**
 * Checks that rebalances complete promptly while a group grows. JoinGroup must be answered as soon as the last member has joined, and
 * SyncGroup as soon as the group leader has sent the assignments.
 */
async function checkMembers(client: Client, connect: Connect, groupId: string): Promise<boolean> {
  let members: readonly Member[] = [];
  while (members.length < MEMBERS) {
    // The new member joins first. The others join while it is waiting.
    const joins: Promise<Member | null>[] = [];
    const memberIds = ["", ...members.map(({ memberId }) => memberId)];
    for (const memberId of memberIds) {
      const connection = await connect();
      if (connection === null || !await hasCoordinator(client, connection, groupId)) return false;
      joins.push(join(connection, groupId, memberId, { together: memberIds.length, after: members[0]?.joined.generationId ?? 0 }));
      await client.sleep(BETWEEN_CONNECTIONS_MS);
    }
    const joined = await expectSoon(client, "a JoinGroup", allOrNone(joins));
    if (joined === null) return false;
    members = joined;
    if (!await syncMembers(client, connect, groupId, members)) return false;
  }
  for (const { connection, memberId } of members) await connection.call(LeaveGroup, 2, { groupId, memberId });
  return true;
}

/** Checks that a member that sends no heartbeats is removed when its session expires, even if nothing else triggers a rebalance. */
async function checkSessionTimeout(client: Client, connect: Connect, groupId: string): Promise<boolean> {
  const connection = await connect();
  if (connection === null || !await hasCoordinator(client, connection, groupId)) return false;
  const member = await expectSoon(client, "a JoinGroup", join(connection, groupId, "", { together: 1, after: 0 }, SESSION_MS));
  if (member === null || !await syncMembers(client, connect, groupId, [member])) return false;
  await expectSoon(client, "the end of a session", waitUntilEmpty(client, connect, groupId));
  return true;
}

async function waitUntilEmpty(client: Client, connect: Connect, groupId: string): Promise<void> {
  for (;;) {
    await client.sleep(POLL_MS);
    const connection = await connect();
    const group = (await connection?.call(DescribeGroups, 4, { groups: [groupId] }))?.groups[0];
    connection?.close();
    if (group?.errorCode === 0 && (group.groupState === "Empty" || group.groupState === "Dead")) return;
  }
}

async function hasCoordinator(client: Client, connection: WireConnection, groupId: string): Promise<boolean> {
  return (await expectSoon(client, "FindCoordinator", connection.call(FindCoordinator, 2, { key: groupId, keyType: 0 })))?.errorCode === 0;
}

/**
 * Sends a JoinGroup request and waits for the response. Returns null if the request fails or the response does not match `expected`.
 * @param expected `together` is the expected number of members. `after` is a generation that the new generation must exceed.
 */
async function join(
  connection: WireConnection,
  groupId: string,
  memberId: string,
  expected: { readonly together: number; readonly after: number },
  sessionTimeoutMs = REQUEST_TIMEOUT_MS,
): Promise<Member | null> {
  const joined = await connection.call(JoinGroup, JOIN_VERSION, {
    ...{ groupId, sessionTimeoutMs, rebalanceTimeoutMs: REQUEST_TIMEOUT_MS, memberId, protocolType: "consumer" },
    protocols: [{ name: PROTOCOL, metadata: new Uint8Array(0) }],
  });
  if (joined?.errorCode !== 0 || joined.generationId <= expected.after) return null;
  const isIncomplete = joined.leader === joined.memberId && joined.members.length !== expected.together;
  return !isIncomplete ? { connection, memberId: joined.memberId, joined } : null;
}

/** Sends SyncGroup for all members. The group leader comes last, because the others must wait for its assignments. */
async function syncMembers(client: Client, connect: Connect, groupId: string, members: readonly Member[]): Promise<boolean> {
  const sync = async ({ connection, memberId, joined: { generationId } }: Member, assignments: Assignments) =>
    (await connection.call(SyncGroup, SYNC_VERSION, { groupId, generationId, memberId, assignments }))?.errorCode === 0 ? memberId : null;
  const leader = members.find(({ memberId, joined }) => joined.leader === memberId);
  if (leader === undefined) return false;
  const others = members.filter((member) => member !== leader).map((member) => sync(member, []));
  await client.sleep(UNTIL_WAITING_MS);
  const connection = await connect();
  if (connection === null) return false;
  const assignments = members.map(({ memberId }) => ({ memberId, assignment: new Uint8Array(0) }));
  const synced = allOrNone([sync({ ...leader, connection }, assignments), ...others]);
  return await expectSoon(client, "a SyncGroup", synced) !== null;
}

/** Waits for all promises and returns their results. Returns null as soon as any result is null, without waiting for the rest. */
function allOrNone<T>(answers: readonly Promise<T | null>[]): Promise<readonly T[] | null> {
  return new Promise((resolve) => {
    const results: T[] = [];
    for (const answer of answers) {
      void answer.then((one) => {
        if (one === null) resolve(null);
        else if (results.push(one) === answers.length) resolve(results);
      });
    }
  });
}

type Assignments = { readonly memberId: string; readonly assignment: Uint8Array }[];
