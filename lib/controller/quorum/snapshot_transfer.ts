/**
 * Sends and receives Raft snapshots in chunks, so that other messages can be sent in between. The receiver acknowledges each chunk with the
 * offset that it expects next. After a reconnect, the transfer resumes from that offset.
 */
import { crc32c, DecodeError, type Infer, nodeId } from "../../protocol/mod.ts";
import type { Message, SnapshotMeta } from "../../raft/types.ts";
import { SnapshotChunk } from "./messages.ts";
import type { OutgoingConnection } from "../../peers/mod.ts";

export type SnapshotMessage = Extract<Message, { readonly kind: "snapshot" }>;
type Chunk = Infer<typeof SnapshotChunk.request>;

interface Transfer {
  /** The latest Raft message for this snapshot. The Raft core emits the message repeatedly until the follower answers. */
  message: SnapshotMessage;
  readonly checksum: number;
  offset: number;
}

export class SnapshotSender {
  readonly #connection: OutgoingConnection;
  readonly #chunkBytes: number;
  #transfer: Transfer | null = null;
  /** The transfer that is waiting for a chunk to be acknowledged. Null if no chunk is in flight. */
  #waitsFor: Transfer | null = null;

  constructor(connection: OutgoingConnection, chunkBytes: number) {
    this.#connection = connection;
    this.#chunkBytes = chunkBytes;
  }

  /** Starts sending a snapshot, or continues if the same snapshot is already being sent. Abandons any transfer of a different snapshot. */
  send(message: SnapshotMessage): void {
    const running = this.#transfer;
    if (running?.message.data === message.data && running.message.meta.index === message.meta.index) running.message = message;
    else this.#transfer = { message, checksum: crc32c(message.data), offset: 0 };
    this.sendNext();
  }

  /** Sends the next part if the connection is ready for it. */
  sendNext(): void {
    const transfer = this.#transfer;
    if (transfer === null || this.#waitsFor !== null || !this.#connection.isWritable) return;
    const { message: { term, sentAt, meta, data }, checksum, offset } = transfer;
    const chunk = {
      term,
      sentAt,
      lastIndex: meta.index,
      lastTerm: meta.term,
      voters: meta.voters,
      size: data.length,
      checksum,
      offset,
      data: data.subarray(offset, offset + this.#chunkBytes),
    };
    this.#waitsFor = transfer;
    this.#connection.request(SnapshotChunk, chunk, ({ nextOffset }) => {
      this.#waitsFor = null;
      if (nextOffset < 0 || nextOffset > data.length) throw new DecodeError("snapshot", "nextOffset", `is ${nextOffset}`, 0);
      transfer.offset = nextOffset;
      if (nextOffset === data.length && this.#transfer === transfer) this.#transfer = null;
      this.sendNext();
    });
  }

  /** Stops waiting for the last chunk to be acknowledged. Call this when the connection is lost. */
  interrupted(): void {
    this.#waitsFor = null;
  }
}

/** The snapshot that is being received, or the latest complete one. */
interface Received {
  readonly meta: SnapshotMeta;
  readonly size: number;
  readonly checksum: number;
  readonly parts: Uint8Array[];
  bytes: number;
  /** The complete snapshot. Kept because the sender may repeat its last part. */
  data: Uint8Array | null;
}

export class SnapshotReceiver {
  readonly #bytesMax: number;
  #received: Received | null = null;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Stores one chunk of a snapshot. Returns the next expected offset, and the whole snapshot once all chunks have arrived.
   * @throws {DecodeError} if the chunk has invalid field values.
   */
  receive(chunk: Chunk): { readonly nextOffset: number; readonly snapshot: { meta: SnapshotMeta; data: Uint8Array } | null } {
    const { size, offset, data } = chunk;
    const isPossible = size >= 0 && size <= this.#bytesMax && offset >= 0 && offset + data.length <= size && chunk.lastIndex > 0 &&
      chunk.lastTerm >= 0 && chunk.lastTerm <= chunk.term && chunk.sentAt >= 0 && chunk.sentAt < Infinity;
    if (!isPossible) throw new DecodeError("snapshot", "chunk", `has ${data.length} bytes at ${offset} of ${size}`, 0);
    const received = this.#continue(chunk);
    if (received.data === null && offset === received.bytes) {
      received.parts.push(data);
      received.bytes += data.length;
    }
    if (received.bytes < size) return { nextOffset: received.bytes, snapshot: null };
    received.data ??= joined(received);
    if (crc32c(received.data) !== received.checksum) {
      this.#received = null;
      return { nextOffset: 0, snapshot: null };
    }
    return { nextOffset: size, snapshot: { meta: received.meta, data: received.data } };
  }

  /** Frees the received snapshot, unless it is still incomplete. Call this when the Raft leader resumes sending log entries. */
  release(): void {
    if (this.#received?.data !== null) this.#received = null;
  }

  /** Returns the receive state for the chunk's snapshot. If a different snapshot was being received, discards that one and starts over. */
  #continue({ lastIndex: index, lastTerm: term, voters, size, checksum }: Chunk): Received {
    const known = this.#received;
    const isSame = known?.meta.index === index && known.meta.term === term && known.size === size && known.checksum === checksum;
    if (isSame) return known;
    return this.#received = { meta: { index, term, voters: voters.map(nodeId) }, size, checksum, parts: [], bytes: 0, data: null };
  }
}

function joined({ parts, size }: Received): Uint8Array {
  const data = new Uint8Array(size);
  let at = 0;
  for (const part of parts.splice(0)) {
    data.set(part, at);
    at += part.length;
  }
  return data;
}
