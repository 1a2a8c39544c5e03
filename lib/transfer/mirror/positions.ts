/** Finds where each copy continues, and checks that the target's records come from the source. */
import { listOffsets } from "../../client/mod.ts";
import { continuationOf, differingKeyIn, isCopyOf, tailOf } from "../copy/continuation.ts";
import { anchorAt, logOf } from "../copy/export.ts";
import type { Session } from "../copy/session.ts";
import { isCompacted } from "../copy/topics.ts";
import { nameOf } from "../copy/types.ts";
import { attemptEach, type Copy, type MirroredTopic, type Round, stop } from "./round.ts";

export const DIFFERENT =
  "the target has records that the source lacks. A producer wrote to the target, or the source was truncated or created again";
export const OWN_RECORDS_ADVICE = "If the target's records are not needed, delete the topic there. Otherwise leave it out with --exclude";

const copiesOf = (topics: readonly MirroredTopic[]) =>
  topics.flatMap((topic) => topic.copies.filter(({ failure }) => failure === null).map((copy) => ({ topic, copy })));

/** Updates the offsets of the copies. Returns the copies that can continue. */
export async function locate(round: Round, topics: readonly MirroredTopic[]): Promise<readonly Copy[]> {
  const { source, target } = round;
  const running = copiesOf(topics);
  const offsets = async (side: Session, position: "earliest" | "latest", isolation?: "read_committed") => {
    const lookups = running.map(({ copy: { topic, partition } }) => ({ topic, partition, position }));
    return (await listOffsets(side.requests, lookups, isolation)).map((row) => {
      if (!row.ok) round.problems.add(`${side === source ? "Source" : "Target"}: ${row.error.message}`);
      return row.ok ? row.value : null;
    });
  };
  // The target comes first, so that a true copy never seems to be ahead of the source.
  const columns = [
    ...await Promise.all([offsets(target, "earliest"), offsets(target, "latest")]),
    ...await Promise.all([offsets(source, "earliest"), offsets(source, "latest", "read_committed"), offsets(source, "latest")]),
  ];
  const located: Copy[] = [];
  await attemptEach(round, [...running.entries()], async ([at, { topic, copy }]) => {
    const row = columns.map((column) => column[at]);
    if (row.includes(null)) return;
    const [targetStart, position, start, stableEnd, end] = row as [number, number, number, number, number];
    // The source may have returned with an old disk. A copy that ends in a gap has no anchor that would show this.
    const hasGoneBack = start < copy.start;
    Object.assign(copy, { targetStart, start, stableEnd: Math.max(start, stableEnd), end: Math.max(start, end) });
    if (position !== copy.position || position > copy.end || hasGoneBack) await compare(round, topic, copy, position);
    if (copy.failure === null) located.push(copy);
  });
  return located;
}

/** Sets the position of a copy if the source continues the target's records. Otherwise stops the copy. */
async function compare(round: Round, topic: MirroredTopic, copy: Copy, position: number): Promise<void> {
  const { source, target } = round;
  copy.position = null;
  const tail = await tailOf(target.requests, { ...copy, topicId: topic.target.topicId }, copy.targetStart, position);
  const isCopied = isCopyOf(tail, copy.topicId);
  topic.isCopy ||= isCopied;
  const anchor = position > copy.start && position <= copy.end ? await anchorAt(source.requests, copy, position) : null;
  const log = logOf(source.requests, copy, copy.start, copy.end);
  const continuation = await continuationOf(tail, { log, topicId: copy.topicId, isCompacted: isCompacted(topic.settings) });
  if (continuation === "differs" || continuation === "unknown" && !isCopied) return stop(copy, DIFFERENT, OWN_RECORDS_ADVICE);
  if (continuation === "unknown") {
    round.notes.add("Continued without a comparison, because the source no longer has the target's last records", [nameOf(copy)]);
  }
  // Also a copy that has only gaps can differ: a new topic of the same name may have records at these offsets.
  Object.assign(copy, { position, anchor, needsKeyCheck: position > tail.startOffset });
}

/** Stops the copies of compacted topics that have reached the end of the source, but differ from it in a key. */
export async function checkKeys(round: Round, topics: readonly MirroredTopic[], located: ReadonlySet<Copy>): Promise<void> {
  const due = copiesOf(topics.filter(({ settings, isReady }) => isReady && isCompacted(settings))).filter(({ copy }) =>
    located.has(copy) && copy.needsKeyCheck && copy.position !== null && copy.position >= copy.stableEnd
  );
  await attemptEach(round, due, async ({ topic, copy }) => {
    const position = copy.position!;
    const copied = logOf(round.target.requests, { ...copy, topicId: topic.target.topicId }, copy.targetStart, position);
    const original = logOf(round.source.requests, copy, copy.start, position);
    // Either side may remove a tombstone after its value was read. The value is then gone the second time.
    const offset = await differingKeyIn(copied, original) === null ? null : await differingKeyIn(copied, original);
    const causes = "its tombstone expired before it was copied, or the source has lost records";
    if (offset !== null) stop(copy, `the key at offset ${offset} differs from the source, because ${causes}`);
    copy.needsKeyCheck = false;
  });
}
