/**
 * Handles a leader's entries and snapshots on a follower: compares them with the log, truncates conflicting entries, appends, and replies
 * (thesis 3.5, 5.3). `raft.ts` has already checked that the sender leads the current term.
 */
import type { RaftState } from "./state.ts";
import type { Message } from "./types.ts";

type Append = Extract<Message, { readonly kind: "append" }>;
type Snapshot = Extract<Message, { readonly kind: "snapshot" }>;

export function acceptAppend(state: RaftState, message: Append, now: number): void {
  const { log } = state;
  const { prevIndex, entries } = message;
  const snapshotIndex = log.snapshotIndex;
  if (prevIndex >= snapshotIndex && log.termAt(prevIndex) !== message.prevTerm) {
    const agree = log.findConflictByTerm(prevIndex, message.prevTerm);
    return reject(state, message, now, prevIndex, agree.index, agree.term);
  }
  // Skip entries that the log already has. Entries before the snapshot are committed, so they need no comparison.
  let from = 0;
  while (from < entries.length && (entries[from]!.index <= snapshotIndex || log.termAt(entries[from]!.index) === entries[from]!.term)) {
    from++;
  }
  if (from < entries.length) {
    const first = entries[from]!;
    if (first.index <= log.lastIndex) state.truncateFrom(first.index, message.from);
    state.append(from === 0 ? entries : entries.slice(from));
  }
  const last = prevIndex + entries.length;
  state.commit = Math.max(state.commit, Math.min(message.commit, last));
  state.lease.advance(state.visible);
  if (message.leaseFrom !== undefined) state.lease.confirmed(message.leaseFrom, last, message.term, now);
  accept(state, message, now, prevIndex, last, entries.length === 0);
}

export function acceptSnapshot(state: RaftState, message: Snapshot, now: number): void {
  const { meta } = message;
  if (meta.index > state.commit) {
    // If the log already contains the last entry of the snapshot, commit the log up to this entry instead of installing the snapshot.
    if (state.log.termAt(meta.index) === meta.term) state.commit = meta.index;
    else state.install(meta, message.data);
  }
  accept(state, message, now, meta.index, Math.max(meta.index, state.commit));
}

/** Rejects a message from a leader of an earlier term. The reply contains the current term, so that the outdated leader resigns. */
export function rejectStale(state: RaftState, message: Append | Snapshot, now: number): void {
  // Do not return the send time. The sender may lead the current term after a restart, and its new process has another clock.
  reject(state, { ...message, sentAt: 0 }, now, message.kind === "append" ? message.prevIndex : message.meta.index, 0, 0);
}

/**
 * Sends a success reply to the leader once the entries up to `index` are on disk. A heartbeat reply does not wait for these entries,
 * because a busy disk would then make the follower look dead. It reports the last durable index instead.
 * @param index Index of the last entry that is the same in both logs.
 */
function accept(
  state: RaftState,
  { from: to, sentAt }: Append | Snapshot,
  now: number,
  prevIndex: number,
  index: number,
  isHeartbeat = false,
): void {
  const { id: from, term, durable, learnerId, commit, lease } = state;
  const reply: Message = {
    kind: "appendReply",
    from,
    to,
    term,
    success: true,
    prevIndex,
    index,
    hintTerm: 0,
    sentAt,
    commit,
    repliedAt: lease.stamp(now),
    ...(learnerId === 0 ? {} : { learnerId }),
  };
  if (index <= durable) state.sendOnceTermDurable(reply);
  else if (isHeartbeat) state.sendOnceTermDurable({ ...reply, index: durable });
  else state.ready.sendOncePersisted(reply);
}

/**
 * Rejects a message from the leader. The reply includes `index` and `hintTerm`, which help the leader find where the logs match.
 * @param index Index of the last entry that may match the leader's log.
 * @param hintTerm Term of the entry at `index`.
 */
function reject(
  state: RaftState,
  { from: to, sentAt }: Append | Snapshot,
  now: number,
  prevIndex: number,
  index: number,
  hintTerm: number,
): void {
  const { id: from, term, learnerId, commit } = state;
  const rest = { commit, repliedAt: state.lease.stamp(now), ...(learnerId === 0 ? {} : { learnerId }) };
  state.sendOnceTermDurable({ kind: "appendReply", from, to, term, success: false, prevIndex, index, hintTerm, sentAt, ...rest });
}
