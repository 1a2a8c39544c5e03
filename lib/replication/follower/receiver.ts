/**
 * Receives records from the leaders of the partitions that this node follows. Answers a request when all its records are on this node's
 * disk. Also answers the reads of other replicas (`remote_replicas.ts`).
 */
import type { IncomingConnection, PeerNetwork, PurposeHandler } from "../../peers/mod.ts";
import { BufferPool, type BufferRef, type Io } from "../../io/mod.ts";
import { decode, DecodeError, type Reader, type RequestPrefix, type Uuid } from "../../protocol/mod.ts";
import type { LogEnd } from "../../state/mod.ts";
import { PURPOSE } from "../leader/sender.ts";
import {
  ANY_EPOCH,
  COPY_RESULTS,
  type CopyResult,
  DigestReplica,
  LogEnds,
  type LogEndsQuery,
  ReadReplica,
  Replicate,
} from "../messages.ts";
import type { LocalPartition } from "../partition/partition.ts";
import { answerDigest, answerRead } from "../comparison/remote_replicas.ts";

/** The partitions of this node. */
export interface ServedReplicas {
  byId(topicId: Uuid, partition: number): LocalPartition | null;
  /** Whether this node has lost or forgotten data, and the metadata does not show that yet. */
  readonly hasLostData: boolean;
  /** Whether the metadata has the registration of this process. */
  readonly isRegistered: boolean;
}

/** Maximum total size of the idle buffers kept for reuse. Large enough for one leader that sends at full speed. */
const IDLE_BYTES_MAX = 16 << 20;
const BUSY: CopyResult = { result: "busy", endOffset: -1, epoch: -1 };
const FAILED: CopyResult = { ...BUSY, result: "failed" };
const NO_LOG: LogEnd = { epoch: -1, endOffset: -1, isDamaged: false };

export class ReplicaReceiver implements PurposeHandler {
  readonly buffers: BufferPool;
  readonly #io: Io;
  readonly #network: PeerNetwork;
  #replicas: ServedReplicas | null = null;
  /** Answers to restarted nodes that wait for `serve`, at most one per connection. */
  readonly #postponed = new Map<IncomingConnection, () => void>();
  /** Returns whether this node must not join the ISR of a partition, even if it has all records. The leader then tries again later. */
  staysOutOfSync: (partition: LocalPartition) => boolean = () => false;
  isDiskFull: () => boolean = () => false;

  /** Registers the receiver with `network`. Must be called before `network.start`. */
  constructor(network: PeerNetwork) {
    this.#io = network.context.io;
    this.#network = network;
    this.buffers = new BufferPool({ idleBytesMax: IDLE_BYTES_MAX }, network.context.io);
    network.handle(PURPOSE, this);
  }

  /** Starts accepting records. Before this call, the receiver answers `busy` for every partition, which makes the leaders retry. */
  serve(replicas: ServedReplicas): void {
    this.#replicas = replicas;
    for (const answer of this.#postponed.values()) answer();
    this.#postponed.clear();
  }

  onOpen(): void {}
  onClose(connection: IncomingConnection): void {
    this.#postponed.delete(connection);
  }

  onRequest(
    connection: IncomingConnection,
    { apiKey, apiVersion, correlationId }: RequestPrefix,
    body: Reader,
    bufferRef: BufferRef,
  ): void {
    if (apiKey === ReadReplica.key || apiKey === DigestReplica.key) {
      const range = decode(ReadReplica.request, apiVersion, body);
      const log = this.#replicas?.byId(range.topicId, range.partition)?.log ?? null;
      return void (apiKey === ReadReplica.key
        ? answerRead(this.#io, log, range).then((response) => connection.respond(ReadReplica, correlationId, response))
        : answerDigest(this.#io, log, range).then((response) => connection.respond(DigestReplica, correlationId, response)));
    }
    if (apiKey === LogEnds.key) {
      const { partitions } = decode(LogEnds.request, apiVersion, body);
      const answer = () => connection.respond(LogEnds, correlationId, { partitions: this.logEnds(partitions) });
      return this.#replicas === null && partitions[0]?.partitionEpoch === ANY_EPOCH
        ? void this.#postponed.set(connection, answer)
        : answer();
    }
    if (apiKey !== Replicate.key) throw new DecodeError("request header", "apiKey", `${apiKey} is unknown`, 0);
    const { partitions } = decode(Replicate.request, apiVersion, body);
    const results: CopyResult[] = [];
    const hasConsumers: boolean[] = [];
    const isFull: boolean[] = [];
    let left = partitions.length + 1;
    const done = (): void => {
      if (--left > 0) return;
      const rows = results.map(({ result, endOffset, epoch }, at) => (
        { result: COPY_RESULTS.indexOf(result), endOffset, epoch, hasConsumers: hasConsumers[at]!, isFull: isFull[at]! }
      ));
      connection.respond(Replicate, correlationId, { partitions: rows, cannotLead: this.#network.isProbing(connection.nodeId) });
    };
    for (const [at, item] of partitions.entries()) {
      const partition = this.#replicas?.byId(item.topicId, item.partition) ?? null;
      hasConsumers[at] = partition?.hasConsumers ?? false;
      isFull[at] = partition?.settings.log.localRetention !== undefined && this.isDiskFull();
      // The registration makes an unverified log doubtful. Only then may it be emptied, if that is necessary.
      const isBusy = partition === null || partition.isUnverified && !this.#replicas!.isRegistered;
      const copied = results[at] = isBusy ? BUSY : partition.copy(item.leaderEpoch, item.highWatermark, item, bufferRef);
      // A full disk refuses records, and gets its space back only through the leader's log start.
      if (copied.matchedEnd !== undefined) partition!.whenCopied(copied.matchedEnd, item.logStartOffset, done);
      else if (copied.result !== "copied") done();
      else {
        partition!.whenCopied(copied.endOffset, item.logStartOffset, (error) => {
          if (error !== null) results[at] = BUSY;
          else if (this.staysOutOfSync(partition!)) results[at] = FAILED;
          done();
        });
      }
    }
    done();
  }

  /** Returns the ends of this node's logs. A replica that knows the given state of its partition takes no more records from a former leader. */
  logEnds(partitions: LogEndsQuery): readonly LogEnd[] {
    return partitions.map(({ topicId, partition, partitionEpoch }) => {
      const replica = this.#replicas?.byId(topicId, partition);
      if (!replica) return NO_LOG;
      const { hasLostData, isRegistered } = this.#replicas!;
      if (partitionEpoch === ANY_EPOCH) return replica.logEnd.isDamaged || hasLostData ? NO_LOG : replica.committableEnd;
      return isRegistered && replica.image.partitionEpoch === partitionEpoch ? replica.logEnd : NO_LOG;
    });
  }
}
