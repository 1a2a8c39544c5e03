/** The parts that ShareFetch and ShareAcknowledge have in common: their checks, their acknowledgements and their leader hints. */
import type { Acknowledgement } from "../../state/share/mod.ts";
import {
  currentLeader,
  denial,
  leaderEndpoints,
  type LeaderHint,
  type Outcome,
  type RequestContext,
  topicDenial,
  whole,
} from "../../broker/mod.ts";
import type { QueueContext } from "../services.ts";
import { ACKNOWLEDGE_TYPES, partitionIdKey, type ShareAcknowledgeRequest, type Uuid } from "../../protocol/mod.ts";
import type { Acknowledge, PartitionId } from "../types.ts";

type Request = ShareAcknowledgeRequest;
type Batches = Request["topics"][number]["partitions"][number]["acknowledgementBatches"];

/** As in Kafka. The id is stored with each lock. */
export const MEMBER_ID_CHARS_MAX = 36;
const NO_HINT: LeaderHint = { leaderId: 0, leaderEpoch: 0 };

/** The handlers check the topics, because a session has more of them than a request. */
export const onShareGroup = <R extends Request, Response>() =>
  whole<R, Response>(({ groupId }, context) => groupId === null ? null : denial(context, "read", "group", groupId));

export const invalid = (message: string): Outcome => ({ error: "INVALID_REQUEST", message });

/** Returns why the whole request must be refused, or null. */
export function refusalOf({ groupId, memberId }: Request, { services }: QueueContext): Outcome | null {
  if (!groupId) return invalid("The group id is empty");
  if (!memberId || memberId.length > MEMBER_ID_CHARS_MAX) return invalid(`The member id must have 1 to ${MEMBER_ID_CHARS_MAX} characters`);
  return services.shares.refusal();
}

/** Returns a function that checks the permission to read a topic. It asks only once for each topic. */
export function readDenials(context: RequestContext): (topicId: Uuid) => Outcome | null {
  const known = new Map<Uuid, Outcome | null>();
  return (topicId) => {
    if (!context.services.authorizer.isOn) return null;
    if (!known.has(topicId)) {
      const error = topicDenial(context, "read", "", topicId);
      known.set(topicId, error && { error, message: null });
    }
    return known.get(topicId)!;
  };
}

/** Applies the acknowledgements of a request, and resolves when they are durable. Returns the outcome for each partition that has some. */
export async function acknowledgeAll(request: Request, context: QueueContext): Promise<readonly (PartitionId & Outcome)[]> {
  const denied = readDenials(context);
  const rows = new Map<string, PartitionId & { batches: Batches }>();
  for (const { topicId, partitions } of request.topics) {
    for (const { partitionIndex: partition, acknowledgementBatches: batches } of partitions) {
      if (batches.length === 0) continue;
      const key = partitionIdKey({ topicId, partition });
      // A partition that occurs twice is refused, because its empty list is.
      rows.set(key, { topicId, partition, batches: rows.has(key) ? [] : batches });
    }
  }
  const refused: (PartitionId & Outcome)[] = [];
  const valid: Acknowledge[] = [];
  for (const { batches, ...id } of rows.values()) {
    const acknowledgements = denied(id.topicId) ?? acknowledgementsOf(batches, request.isRenewAck);
    if (Array.isArray(acknowledgements)) valid.push({ ...id, memberId: request.memberId!, acknowledgements });
    else refused.push({ ...id, ...acknowledgements });
  }
  const group = { groupId: request.groupId!, forwards: context.connection.onlyBroker !== null };
  const outcomes = await context.services.shares.acknowledge(group, valid, context.deadline);
  return [...refused, ...valid.map(({ topicId, partition }, at) => ({ topicId, partition, ...outcomes[at]! }))];
}

function acknowledgementsOf(batches: Batches, mayRenew: boolean): Acknowledgement[] | Outcome {
  if (batches.length === 0) return invalid("The request has acknowledgements for this partition in two places");
  const runs: Acknowledgement[] = [];
  for (const { firstOffset, lastOffset, acknowledgeTypes: codes } of batches) {
    if (firstOffset > lastOffset || firstOffset <= (runs.at(-1)?.last ?? -1)) {
      return invalid("The offsets must ascend, and must not overlap");
    }
    if (codes.length !== 1 && codes.length !== lastOffset - firstOffset + 1) {
      return invalid("A range needs one type, or one for each offset");
    }
    for (const [at, code] of codes.entries()) {
      const type = ACKNOWLEDGE_TYPES[code];
      if (type === undefined) return invalid(`The acknowledge type ${code} is unknown`);
      if (type === "renew" && !mayRenew) return invalid("A request that renews locks must have version 2, and set isRenewAck");
      const previous = runs.at(-1);
      const first = previous?.type === type && previous.last === firstOffset + at - 1 ? runs.pop()!.first : firstOffset + at;
      runs.push({ first, last: codes.length === 1 ? lastOffset : firstOffset + at, type });
    }
  }
  return runs;
}

/** Groups the rows of a response by topic, and names the leader of each partition that has moved (KIP-951). */
export function byTopic<Row extends PartitionId, Fields>(
  rows: Iterable<Row>,
  hasMoved: (row: Row) => boolean,
  fieldsOf: (row: Row) => Fields,
  { services, connection }: RequestContext,
) {
  const leaders = new Set<number>();
  const responses = Array.from(Map.groupBy(rows, ({ topicId }) => topicId), ([topicId, own]) => ({
    topicId,
    partitions: own.map((row) => {
      const hint = hasMoved(row) ? currentLeader(services, { topicId }, row.partition, connection) : NO_HINT;
      if (hint !== NO_HINT) leaders.add(hint.leaderId);
      return { partitionIndex: row.partition, currentLeader: hint, ...fieldsOf(row) };
    }),
  }));
  return { responses, nodeEndpoints: leaders.size === 0 ? [] : leaderEndpoints(services, leaders, connection) };
}
