/**
 * Share sessions: the partitions from which a member fetches, and the epoch of its next request. A session lives on the node that the client
 * is connected to, and ends with the connection that has opened it. Source: KIP-932.
 */
import { type KafkaErrorName, SHARE_SESSION_EPOCHS } from "../protocol/mod.ts";
import type { PartitionId } from "./types.ts";

const EPOCH_MAX = 0x7fffffff;
/** Clients need one. Without a limit, one connection could take all sessions of a node. */
const SESSIONS_PER_CONNECTION = 16;
/** Estimated memory of a session without its ids, and of one of its partitions. */
const SESSION_BYTES = 1024;
const PARTITION_BYTES = 256;

export interface SessionOwner {
  readonly connection: object;
  /** Calls `fire` when the connection closes. */
  whenInterrupted(fire: () => void): { cancel(): void };
}

export interface ShareSession {
  readonly groupId: string;
  readonly memberId: string;
  /** The partitions to fetch from, by `keyOf`. */
  readonly partitions: Map<string, PartitionId>;
  /** The partitions in which the member has acquired records, by `keyOf`. */
  readonly used: Map<string, PartitionId>;
}

interface Session extends ShareSession {
  readonly connection: object;
  epoch: number;
  bytes: number;
  watching: { cancel(): void } | null;
}

const sessionKey = (groupId: string, memberId: string): string => `${groupId.length}/${groupId}/${memberId}`;

export class ShareSessions {
  readonly #sessions = new Map<string, Session>();
  readonly #countOf = new Map<object, number>();
  readonly #limits: { readonly sessionsMax: number; readonly bytesMax: number };
  readonly #release: (session: ShareSession) => Promise<void>;
  #bytes = 0;

  /** @param release releases the records of a session that has ended. Must not reject. */
  constructor(limits: { readonly sessionsMax: number; readonly bytesMax: number }, release: (session: ShareSession) => Promise<void>) {
    this.#limits = limits;
    this.#release = release;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Opens a session. It replaces an earlier one of the member, who keeps the locks. */
  open(groupId: string, memberId: string, owner: SessionOwner): ShareSession | KafkaErrorName {
    const key = sessionKey(groupId, memberId);
    const earlier = this.#sessions.get(key);
    const { connection } = owner;
    const isFull = earlier === undefined && this.#sessions.size >= this.#limits.sessionsMax;
    const hasTooMany = earlier?.connection !== connection && (this.#countOf.get(connection) ?? 0) >= SESSIONS_PER_CONNECTION;
    if (isFull || hasTooMany) return "SHARE_SESSION_LIMIT_REACHED";
    if (earlier !== undefined) this.#remove(earlier);
    const session: Session = {
      groupId,
      memberId,
      partitions: new Map(),
      used: earlier?.used ?? new Map(),
      connection,
      epoch: 1,
      bytes: 0,
      watching: null,
    };
    this.#sessions.set(key, session);
    this.#countOf.set(connection, (this.#countOf.get(connection) ?? 0) + 1);
    session.watching = owner.whenInterrupted(() => void this.close(session));
    return session;
  }

  partitionsOf(groupId: string, memberId: string): Iterable<PartitionId> {
    return this.#sessions.get(sessionKey(groupId, memberId))?.partitions.values() ?? [];
  }

  /** Returns the session of a request that does not open one, and advances its epoch. */
  next(groupId: string, memberId: string, epoch: number): ShareSession | KafkaErrorName {
    const session = this.#sessions.get(sessionKey(groupId, memberId));
    if (session === undefined) return "SHARE_SESSION_NOT_FOUND";
    if (epoch === SHARE_SESSION_EPOCHS.close) return session;
    if (epoch !== session.epoch) return "INVALID_SHARE_SESSION_EPOCH";
    session.epoch = epoch === EPOCH_MAX ? 1 : epoch + 1;
    return session;
  }

  /**
   * Counts the memory of a session after its partitions have changed. Returns false if it has grown too much: the caller must close it.
   * Far larger sessions make room, so that a few of them cannot keep all others out. Their members keep their locks.
   */
  resized(changed: ShareSession): boolean {
    const session = this.#current(changed);
    if (session === null) return true;
    const bytes = SESSION_BYTES + 2 * (session.groupId.length + session.memberId.length) + session.partitions.size * PARTITION_BYTES;
    const added = bytes - session.bytes;
    this.#bytes += added;
    session.bytes = bytes;
    if (added <= 0) return true;
    for (const other of this.#sessions.values()) {
      if (this.#bytes <= this.#limits.bytesMax) break;
      if (other.bytes > 2 * bytes) this.#remove(other);
    }
    return this.#bytes <= this.#limits.bytesMax;
  }

  /** Ends a session, and releases its records. */
  async close(ended: ShareSession): Promise<void> {
    const session = this.#current(ended);
    if (session === null) return;
    this.#remove(session);
    await this.#release(session);
  }

  #current(session: ShareSession): Session | null {
    const current = this.#sessions.get(sessionKey(session.groupId, session.memberId));
    return current === session ? current : null;
  }

  #remove({ groupId, memberId, connection, watching, bytes }: Session): void {
    this.#sessions.delete(sessionKey(groupId, memberId));
    watching?.cancel();
    this.#bytes -= bytes;
    const count = this.#countOf.get(connection)! - 1;
    if (count === 0) this.#countOf.delete(connection);
    else this.#countOf.set(connection, count);
  }
}
