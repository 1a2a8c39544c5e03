/**
 * Reads from the replicas on other nodes, whether they lead or follow: copies for a repair, checksums for a comparison (decision 37),
 * and log ends for an election. The requests share the connections that carry replicated records.
 */
import type { OutgoingConnection } from "../../peers/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { type Deadline, DeadlineExceeded, type Io } from "../../io/mod.ts";
import type { Draft, Infer, NodeId, TopicIdPartition } from "../../protocol/mod.ts";
import type { LogEnd } from "../../state/mod.ts";
import type { LogDigest, PartitionLog, ReplicaCopy } from "../../storage/types.ts";
import { DigestReplica, LogEnds, type LogEndsQuery, ReadReplica } from "../messages.ts";

/** Timeout of a request for a copy. The node then asks the next replica. */
const COPY_MS = 10_000;
/** Timeout for the reads of one request. */
const READ_MS = 30_000;

type ReadableLog = Pick<PartitionLog, "readCopy" | "digest">;
type RangeRequest = Infer<typeof ReadReplica.request>;

export class RemoteReplicas {
  readonly #io: Io;
  readonly #nodes: ReadonlyMap<NodeId, { readonly connection: OutgoingConnection }>;

  constructor(io: Io, nodes: ReadonlyMap<NodeId, { readonly connection: OutgoingConnection }>) {
    this.#io = io;
    this.#nodes = nodes;
  }

  /** Calls `PartitionLog.readCopy` on a node. If the node does not answer, resolves to the reason. */
  async read(
    node: NodeId,
    { topicId, partition }: TopicIdPartition,
    fromOffset: number,
    endOffset: number,
  ): Promise<ReplicaCopy | null | string> {
    const response = await this.#call<Infer<typeof ReadReplica.response>>(
      node,
      this.#io.deadlines.in("replica.copy", COPY_MS),
      (connection, done, lost) => connection.request(ReadReplica, { topicId, partition, fromOffset, endOffset }, done, lost),
    );
    if (typeof response === "string") return response;
    return response.problem ?? (response.hasRecords ? response : null);
  }

  /** Calls `PartitionLog.digest` on a node. If the node does not answer, resolves to the reason. */
  async digest(
    node: NodeId,
    { topicId, partition }: TopicIdPartition,
    fromOffset: number,
    endOffset: number,
    deadline: Deadline,
  ): Promise<LogDigest | string> {
    const response = await this.#call<Infer<typeof DigestReplica.response>>(
      node,
      deadline,
      (connection, done, lost) => connection.request(DigestReplica, { topicId, partition, fromOffset, endOffset }, done, lost),
    );
    return typeof response === "string" ? response : response.problem ?? response;
  }

  /** Calls `ReplicaReceiver.logEnds` on a node. If the node does not answer, resolves to an empty list. */
  async logEnds(node: NodeId, partitions: LogEndsQuery, deadline: Deadline): Promise<readonly LogEnd[]> {
    const response = await this.#call<Infer<typeof LogEnds.response>>(
      node,
      deadline,
      (connection, done, lost) => connection.request(LogEnds, { partitions }, done, lost),
    );
    return typeof response === "string" ? [] : response.partitions;
  }

  async #call<Response>(
    node: NodeId,
    deadline: Deadline,
    send: (connection: OutgoingConnection, done: (response: Response) => void, lost: () => void) => void,
  ): Promise<Response | string> {
    const connection = this.#nodes.get(node)?.connection;
    if (connection?.isOpen !== true) return "it is not reachable";
    const response = new Promise<Response | string>((resolve) => send(connection, resolve, () => resolve("the connection to it was lost")));
    try {
      return await this.#io.deadlines.guard(deadline, `node ${node}`, response);
    } catch (error) {
      if (error instanceof DeadlineExceeded) return "it does not answer";
      throw error;
    }
  }
}

const NO_COPY = {
  hasRecords: false,
  records: new Uint8Array(0),
  highWatermark: 0,
  uncleanEpoch: 0,
  isCompacted: false,
  cleanedTo: 0,
  purgeOffset: 0,
};
const NO_DIGEST = { logStartOffset: 0, highWatermark: 0, isCompacted: false, nextOffset: 0, checksum: 0, repaired: 0, damage: null };

/** Answers a `ReadReplica` request. @param log null if the partition is not open on this node. */
export async function answerRead(io: Io, log: ReadableLog | null, request: RangeRequest): Promise<Draft<typeof ReadReplica.response>> {
  const copy = await orProblem(log, (log) => log.readCopy(request.fromOffset, request.endOffset, io.deadlines.in("replica.read", READ_MS)));
  if (typeof copy === "string") return { ...NO_COPY, problem: copy };
  return { ...NO_COPY, ...copy, hasRecords: copy !== null, problem: null };
}

export async function answerDigest(io: Io, log: ReadableLog | null, request: RangeRequest): Promise<Draft<typeof DigestReplica.response>> {
  const digest = await orProblem(log, (log) => log.digest(request.fromOffset, request.endOffset, io.deadlines.in("replica.read", READ_MS)));
  return typeof digest === "string" ? { ...NO_DIGEST, problem: digest } : { ...digest, problem: null };
}

/** Returns the result of `read`, or the reason why it has failed. */
export async function orProblem<T>(log: ReadableLog | null, read: (log: ReadableLog) => Promise<T>): Promise<T | string> {
  if (log === null) return "it has not opened the partition";
  try {
    return await read(log);
  } catch (error) {
    if (error instanceof InvariantBroken || !(error instanceof Error)) throw error;
    return `its read has failed: ${error.message}`;
  }
}
