/**
 * Queue of Raft messages that wait to be sent to one node. The queue is short and drops messages that a newer one makes obsolete. Dropping
 * is safe, because Raft resends lost messages.
 */
import type { RaftMessage } from "./raft_codec.ts";

/** Estimated size of a message without the data of its entries. */
const HEADER_BYTES = 64;

export class SendQueue {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  #messages: RaftMessage[] = [];
  #bytes = 0;
  /** Number of messages that were dropped. */
  dropped = 0;

  constructor(limits: { readonly queueMessagesMax: number; readonly queueBytesMax: number }) {
    this.#messagesMax = limits.queueMessagesMax;
    this.#bytesMax = limits.queueBytesMax;
  }

  get length(): number {
    return this.#messages.length;
  }

  push(message: RaftMessage): void {
    this.#drop((older) => isReplaced(older, message));
    // An append is useless without the previous ones. So if one does not fit, all of them are dropped.
    if (this.#isFull(message)) this.#drop(({ kind }) => kind === "append");
    if (this.#isFull(message)) this.#drop(() => true);
    this.#messages.push(message);
    this.#bytes += bytesOf(message);
  }

  /** Removes and returns the oldest message. */
  shift(): RaftMessage | undefined {
    const message = this.#messages.shift();
    if (message !== undefined) this.#bytes -= bytesOf(message);
    return message;
  }

  #isFull(message: RaftMessage): boolean {
    return this.#messages.length >= this.#messagesMax || this.#messages.length > 0 && this.#bytes + bytesOf(message) > this.#bytesMax;
  }

  #drop(isDropped: (message: RaftMessage) => boolean): void {
    const kept = this.#messages.filter((message) => !isDropped(message));
    if (kept.length === this.#messages.length) return;
    this.dropped += this.#messages.length - kept.length;
    this.#messages = kept;
    this.#bytes = kept.reduce((sum, message) => sum + bytesOf(message), 0);
  }
}

const bytesOf = (message: RaftMessage): number =>
  message.kind === "append" ? message.entries.reduce((sum, { data }) => sum + data.length + HEADER_BYTES, HEADER_BYTES) : HEADER_BYTES;

/** Returns whether `newer` makes the queued message `older` obsolete, so that `older` can be dropped. */
function isReplaced(older: RaftMessage, newer: RaftMessage): boolean {
  // A pre-vote contains a term that its sender has not reached yet. It therefore does not replace messages of earlier terms.
  const hasOwnTerm = newer.kind !== "preVote" && newer.kind !== "preVoteReply";
  if (hasOwnTerm && older.term < newer.term) return true;
  return older.kind === newer.kind && !(older.kind === "append" && older.entries.length > 0);
}
