/** Valid and invalid histories for the oracles of share groups. */
import type { Acknowledged, Delivered, FinalRead, HistoryEvent, Produced } from "../../../lib/sim/history.ts";

const job = { client: "c1", invokedAt: -1, completedAt: -1, topic: "t", partition: 0, offset: 0 };
const got: Delivered = { ...job, kind: "delivered", member: "a", recordId: "r", dueAt: 0 };
const otherGot: Delivered = { ...got, member: "b" };
const accepted: Acknowledged = { ...job, kind: "acknowledged", member: "a", type: "accept", backoffMs: 0, outcome: "ok" };
const released: Acknowledged = { ...accepted, type: "release" };
const dead: HistoryEvent = { ...job, kind: "deadLetter", recordId: "r" };
const keyed: Produced = { ...job, kind: "produced", recordId: "r", outcome: "ok", idempotent: true, key: "k" };
const reset: HistoryEvent = { ...job, kind: "positionsReset", outcome: "ok" };
const log: FinalRead = { kind: "finalRead", topic: "t", partition: 0, reader: "first", logStart: 0, end: 1, records: [[0, "r"]] };
const end: readonly HistoryEvent[] = [log, { ...job, kind: "queueDrained" }];

export const queueCases = (history: (...events: HistoryEvent[]) => readonly HistoryEvent[]) => ({
  "lost-job": {
    valid: {
      "an acceptance without an answer": history(got, { ...accepted, outcome: "unknown" }, ...end),
      "a dead letter": history(dead, ...end),
      "a record that a later one has replaced": history(keyed, { ...keyed, recordId: "s", offset: 1 }, ...end),
    },
    invalid: {
      "a skipped record": history(...end),
      "a skipped record in a topic with retention": history(
        { ...job, kind: "changed", change: "createTopic", detail: "retention.ms=1000", outcome: "ok" },
        ...end,
      ),
      "a skipped record that is the last of its key": history(keyed, ...end),
      "a rejection without a dead letter": history(got, { ...accepted, type: "reject" }, ...end),
      "a reset without an effect": history(got, accepted, reset, ...end),
    },
  },
  "finished-job": {
    valid: {
      "a delivery after an acceptance without an answer": history(got, { ...accepted, outcome: "unknown" }, got),
      "a delivery after a reset": history(got, accepted, reset, got),
    },
    invalid: { "a delivery after an acceptance": history(reset, { ...got, completedAt: 5 }, accepted, got) },
  },
  "two-locks": {
    valid: {
      "a refused acceptance": history(got, otherGot, { ...accepted, outcome: "failed" }),
      "an acceptance below the start offset": history(got, otherGot, { ...accepted, member: "b" }, accepted),
    },
    invalid: { "an acceptance by the former holder": history(got, otherGot, accepted) },
  },
  "wrong-delivery": {
    valid: { "a delivery after the back-off": history(got, { ...released, backoffMs: 2 }, got, log) },
    invalid: {
      "a delivery before the timestamp": history({ ...got, dueAt: 50 }),
      "a delivery during the back-off": history(got, { ...released, backoffMs: 50 }, got),
      "a dead letter of another record": history({ ...dead, recordId: "other" }, log),
      "an aborted record": history({ ...job, kind: "produced", recordId: "r", outcome: "failed", idempotent: true, transaction: "x" }, got),
    },
  },
});
