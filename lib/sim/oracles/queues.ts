/** Checks what a share group has delivered against the log and the acknowledgements of its members. Source: KIP-932. */
import type { Acknowledged, History, Oracle } from "../history.ts";
import { changesOf, eventsOf, happensBefore, latestEffectAt, lossesOf, partitionName } from "./facts.ts";

interface Job {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

const jobName = (job: Job): string => `${partitionName(job)} at ${job.offset}`;
const byJob = <Event extends Job>(events: readonly Event[]) => Map.groupBy(events, jobName);
const isFinal = ({ type }: Acknowledged): boolean => type === "accept" || type === "reject";
const at = (ms: number): string => `${Math.round(ms)} ms`;

/** Returns whether a reset may have taken effect between the start of `first` and the end of `second`. */
function resetsOf(history: History) {
  const resets = eventsOf(history, "positionsReset");
  return (first: { readonly topic: string; readonly invokedAt: number }, second: { readonly completedAt: number }): boolean =>
    resets.some((reset) =>
      reset.topic === first.topic && latestEffectAt(reset) >= first.invokedAt && reset.invokedAt <= second.completedAt
    );
}

/**
 * Returns a function that tells whether an earlier leader may have lacked a record. Each replica compacts on its own
 * schedule, and a deletion that was not confirmed can be undone.
 */
function mayBeRemoved(history: History): (job: Job, recordId: string) => boolean {
  const deletions = changesOf(history, "deleteRecords").filter(({ outcome }) => outcome === "unknown");
  const keyed = eventsOf(history, "produced").filter(({ key, outcome }) => key !== undefined && outcome !== "failed");
  return (job, recordId) => {
    const own = keyed.find((one) => one.recordId === recordId);
    const isReplaced = own !== undefined && (own.isTombstone === true ||
      keyed.some((one) =>
        one !== own && one.key === own.key && partitionName(one) === partitionName(own) && (one.offset === -1 || one.offset > job.offset)
      ));
    const isDeleted = deletions.some((one) =>
      partitionName(one) === partitionName(job) && (one.detail === "-1" || job.offset < Number(one.detail))
    );
    return isReplaced || isDeleted;
  };
}

/** Each record that is still in the log at the end was accepted after the last reset, or has a dead letter. */
export const lostJobs: Oracle = (history) => {
  const topics = new Set(eventsOf(history, "queueDrained").map(({ topic }) => topic));
  const resets = eventsOf(history, "positionsReset").filter(({ outcome }) => outcome === "ok");
  const accepted = byJob(
    eventsOf(history, "acknowledged").filter((one) =>
      one.type === "accept" && one.outcome !== "failed" && !resets.some((reset) => reset.topic === one.topic && happensBefore(one, reset))
    ),
  );
  const dead = byJob(eventsOf(history, "deadLetter"));
  const isRemoved = mayBeRemoved(history);
  const reads = new Map(eventsOf(history, "finalRead").map((read) => [partitionName(read), read]));
  return [...reads.values()].filter(({ topic }) => topics.has(topic)).flatMap((read) =>
    read.records.flatMap(([offset, recordId]) => {
      const name = jobName({ ...read, offset });
      const isExplained = accepted.has(name) || dead.has(name) || isRemoved({ ...read, offset }, recordId);
      return isExplained ? [] : [`${name} was neither accepted nor written to the dead-letter topic`];
    })
  );
};

/** A record is never delivered after its acceptance or rejection was confirmed. */
export const finishedJobs: Oracle = (history) => {
  const finished = byJob(eventsOf(history, "acknowledged").filter((one) => isFinal(one) && one.outcome === "ok"));
  const mayBeReset = resetsOf(history);
  return eventsOf(history, "delivered").flatMap((delivery) => {
    const end = finished.get(jobName(delivery))?.find((one) => happensBefore(one, delivery) && !mayBeReset(one, delivery));
    if (end === undefined) return [];
    return [`${delivery.member} got ${jobName(delivery)} at ${at(delivery.completedAt)}, after the ${end.type} at ${at(end.completedAt)}`];
  });
};

/**
 * Returns a function that tells whether a confirmed acknowledgement proves that its member held the record. It does not if the record may
 * have been finished before: the broker ignores offsets below the start offset.
 */
function provesLock(history: History): (acknowledgement: Acknowledged) => boolean {
  const { retained, compacted, recordsDeleted } = lossesOf(history);
  const all = byJob(eventsOf(history, "acknowledged"));
  const dead = byJob(eventsOf(history, "deadLetter"));
  return (own) =>
    own.outcome === "ok" && !retained.has(own.topic) && !compacted.has(own.topic) && !recordsDeleted.has(partitionName(own)) &&
    !dead.has(jobName(own)) &&
    !all.get(jobName(own))!.some((other) =>
      other !== own && isFinal(other) && other.outcome !== "failed" && other.invokedAt <= own.completedAt
    );
}

/** A member cannot acknowledge a record that another member has acquired since. */
export const twoLocks: Oracle = (history) => {
  const deliveries = byJob(eventsOf(history, "delivered"));
  return eventsOf(history, "acknowledged").filter(provesLock(history)).flatMap((own) => {
    const before = deliveries.get(jobName(own))?.filter((delivery) => happensBefore(delivery, own)) ?? [];
    const acquired = before.findLast(({ member }) => member === own.member);
    const other = acquired && before.find((delivery) => delivery.member !== own.member && happensBefore(acquired, delivery));
    return other ? [`the ${own.type} of ${jobName(own)} by ${own.member} succeeded, although ${other.member} had acquired it since`] : [];
  });
};

/** A delivery or a dead letter has the record of its offset, which is not aborted. A delivery waits for the timestamp and the back-off. */
export const wrongDeliveries: Oracle = (history) => {
  const produced = eventsOf(history, "produced");
  const aborted = new Set(
    produced.filter((one) => one.transaction !== undefined && one.outcome === "failed").map(({ recordId }) => recordId),
  );
  const ids = new Map(
    eventsOf(history, "finalRead").flatMap((read) => read.records.map(([offset, id]) => [jobName({ ...read, offset }), id] as const)),
  );
  const releases = byJob(eventsOf(history, "acknowledged").filter(({ type }) => type === "release").filter(provesLock(history)));
  const mayBeReset = resetsOf(history);
  return [...eventsOf(history, "delivered"), ...eventsOf(history, "deadLetter")].flatMap((event) => {
    const name = jobName(event);
    if (aborted.has(event.recordId)) return [`${name} belongs to an aborted transaction`];
    if ((ids.get(name) ?? event.recordId) !== event.recordId) return [`${name} is ${ids.get(name)}, and not ${event.recordId}`];
    if (event.kind === "deadLetter") return [];
    const earlier = releases.get(name)?.filter((release) => happensBefore(release, event) && !mayBeReset(release, event)) ?? [];
    // Wall clocks have whole milliseconds.
    const dueAt = Math.max(event.dueAt, ...earlier.map(({ invokedAt, backoffMs }) => invokedAt + backoffMs - 1));
    return event.completedAt < dueAt ? [`${name} was delivered at ${at(event.completedAt)}, and is due at ${at(dueAt)}`] : [];
  });
};
