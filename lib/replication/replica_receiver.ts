/**
 * Receives records from the leaders of the partitions that this node follows. Answers a request when all its records are on this node's
 * disk. Also answers the reads of other replicas (`remote_replicas.ts`).
 */
import type { IncomingConnection, PeerNetwork, PurposeHandler } from "../controller/peers/mod.ts";
import { BufferPool, type Io, type Lease } from "../io/mod.ts";
import { decode, DecodeError, type Reader, type RequestPrefix, type Uuid } from "../protocol/mod.ts";
import { PURPOSE } from "./follower_sender.ts";
import { COPY_RESULTS, type CopyResult, DigestReplica, ReadReplica, Replicate } from "./messages.ts";
import type { LocalPartition } from "./partition.ts";
import { answerDigest, answerRead } from "./remote_replicas.ts";

type PartitionById = (topicId: Uuid, partition: number) => LocalPartition | null;

/** Maximum total size of the idle buffers kept for reuse. Large enough for one leader that sends at full speed. */
const IDLE_BYTES_MAX = 16 << 20;
const BUSY: CopyResult = { result: "busy", endOffset: -1, epoch: -1 };
const FAILED: CopyResult = { ...BUSY, result: "failed" };

export class ReplicaReceiver implements PurposeHandler {
  readonly buffers: BufferPool;
  readonly #io: Io;
  #partitionById: PartitionById = () => null;
  /** Returns whether this node must not join the ISR of a partition, even if it has all records. The leader then tries again later. */
  staysOutOfSync: (partition: LocalPartition) => boolean = () => false;

  /** Registers the receiver with `network`. Must be called before `network.start`. */
  constructor(network: PeerNetwork) {
    this.#io = network.context.io;
    this.buffers = new BufferPool({ idleBytesMax: IDLE_BYTES_MAX }, network.context.io);
    network.handle(PURPOSE, this);
  }

  /** Starts accepting records. Before this call, the receiver answers `busy` for every partition, which makes the leaders retry. */
  serve(partitionById: PartitionById): void {
    this.#partitionById = partitionById;
  }

  onOpen(): void {}
  onClose(): void {}

  onRequest(connection: IncomingConnection, { apiKey, apiVersion, correlationId }: RequestPrefix, body: Reader, lease: Lease): void {
    if (apiKey === ReadReplica.key || apiKey === DigestReplica.key) {
      const range = decode(ReadReplica.request, apiVersion, body);
      const log = this.#partitionById(range.topicId, range.partition)?.log ?? null;
      return void (apiKey === ReadReplica.key
        ? answerRead(this.#io, log, range).then((response) => connection.respond(ReadReplica, correlationId, response))
        : answerDigest(this.#io, log, range).then((response) => connection.respond(DigestReplica, correlationId, response)));
    }
    if (apiKey !== Replicate.key) throw new DecodeError("request header", "apiKey", `${apiKey} is unknown`, 0);
    const { partitions } = decode(Replicate.request, apiVersion, body);
    const results: CopyResult[] = [];
    let left = partitions.length + 1;
    const done = (): void => {
      if (--left > 0) return;
      const rows = results.map(({ result, endOffset, epoch }) => ({ result: COPY_RESULTS.indexOf(result), endOffset, epoch }));
      connection.respond(Replicate, correlationId, { partitions: rows });
    };
    for (const [at, item] of partitions.entries()) {
      const partition = this.#partitionById(item.topicId, item.partition);
      const copied = results[at] = partition === null ? BUSY : partition.copy(item.leaderEpoch, item.highWatermark, item, lease);
      if (copied.result !== "copied") done();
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
}
