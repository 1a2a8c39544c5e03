/** Downloads chunks, and appends them to the logs that this node leads. Followers copy them like any other records. */
import { type Deadline, nextTurn } from "../../io/mod.ts";
import { baseOffsetOf, type KafkaErrorName, OFFSETS_TOPIC } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { type Chunk, manifestOfPack } from "../catalog/types.ts";
import { atController, type Context, log, PACKS_IN_MEMORY, STEP_MS } from "../context.ts";
import { BucketUnusable, problemOf, SKIP_ADVICE, StepFailed } from "../errors.ts";
import type { FillFailure, FillPiece, RequestOf } from "../messages.ts";
import { decodeChunk } from "../objects/chunk.ts";
import { packKey, readingAhead } from "../objects/store.ts";
import { openTransactions } from "../upload/survey.ts";
import { appendsOf, type ChunkContent, restoredBatches } from "./batches.ts";
import { OffsetLimits } from "./group_offsets.ts";

const COMMIT_MS = 30_000;
/** Size of the appends after which the filler waits for their commit. */
const UNCOMMITTED_BYTES_MAX = 4 * 1024 * 1024;
/** Number of chunks after which other work gets a turn. A pack may have one for each partition. */
const PIECES_PER_TURN = 100;
const NOTHING: ChunkContent = { batches: new Uint8Array(0), trailer: { aborted: [] } };

/** Returns the first failure of each topic and kind. The caller learns the progress from the ends of the logs. */
export async function fill(
  context: Context,
  { steps, restoredEnds, skipsDamaged, budgetMs }: RequestOf<"fill">,
): Promise<readonly FillFailure[]> {
  const { io } = context.services;
  const endsAt = io.clock.mono() + budgetMs;
  const filler = new Filler(context, restoredEnds.map((ends) => new OffsetLimits(ends)));
  const failures = new Map<string, FillFailure>();
  const report = ({ topicId }: FillPiece, kind: FillFailure["kind"], problem: string) => {
    if (!failures.has(`${topicId} ${kind}`)) failures.set(`${topicId} ${kind}`, { topicId, kind, problem });
  };
  const skip = (piece: FillPiece): ChunkContent => {
    const damage = damageOf(context, piece);
    if (!skipsDamaged) throw new BucketUnusable(`${damage}. ${SKIP_ADVICE}`);
    log("error", "The restore leaves out records", { damage });
    report(piece, "skipped", damage);
    // If the topic becomes tiered, its readers must not meet this pack again.
    void atController(context, "damaged", { pack: piece.chunk!.pack }, STEP_MS);
    return NOTHING;
  };
  for await (const [pieces, contentOf] of readingAhead(steps, PACKS_IN_MEMORY, (pieces) => download(context, pieces))) {
    for (const [at, piece] of pieces.entries()) {
      if ((at + 1) % PIECES_PER_TURN === 0) await nextTurn(io);
      try {
        await filler.add(piece, () => contentOf(piece) ?? skip(piece));
      } catch (error) {
        report(piece, error instanceof BucketUnusable ? "damaged" : "failed", problemOf(io, error));
      }
    }
    if (context.isClosed || io.clock.mono() >= endsAt) break;
  }
  await filler.commit();
  return [...failures.values()];
}

/** Reads the chunks of one pack with one request. The function that it returns gives null for a damaged chunk. */
async function download({ store }: Context, pieces: readonly FillPiece[]): Promise<(piece: FillPiece) => ChunkContent | null> {
  const chunks = pieces.flatMap(({ chunk }) => chunk ?? []);
  if (chunks.length === 0) return () => NOTHING;
  const first = chunks.reduce((min, { position }) => Math.min(min, position), Infinity);
  const end = chunks.reduce((max, { position, bytes }) => Math.max(max, position + bytes), 0);
  const contents = new Map<Chunk, ChunkContent | null>();
  const decode = (span: Uint8Array | null) => {
    for (const chunk of chunks) {
      const at = chunk.position - first;
      contents.set(chunk, contents.get(chunk) ?? decodeChunk(chunk, span && span.subarray(at, at + chunk.bytes)));
    }
    return contents.values().every((content) => content !== null);
  };
  await store.readPack({ pack: chunks[0]!.pack, position: first, bytes: end - first }, decode, (areIntact) => areIntact);
  return ({ chunk }) => contents.get(chunk!)!;
}

function damageOf({ services }: Context, { topicId, partition, chunk }: FillPiece): string {
  const { pack, baseOffset, endOffset } = chunk!;
  const name = `${services.controller.image.topicById(topicId)?.name}-${partition}`;
  return `Cannot restore the offsets ${baseOffset} to ${endOffset - 1} of "${name}": "${packKey(pack)}" is damaged or missing`;
}

/**
 * The real markers of these transactions are in the bucket, or lost. They would hang, and a later abort would hide their committed records.
 * The new markers take offsets that the log skips, so no reader sees them. @throws {StepFailed}
 */
function endSkippedTransactions(partition: Partition, endOffset: number): void {
  for (const producer of openTransactions(partition)) {
    if (partition.logEndOffset >= endOffset) return;
    const result = partition.abortSkipped(producer);
    if (!result.ok) throw new StepFailed(result.message ?? result.error);
  }
}

class Filler {
  readonly #context: Context;
  readonly #limits: readonly OffsetLimits[];
  readonly #uncommitted = new Set<Partition>();
  #uncommittedBytes = 0;

  constructor(context: Context, limits: readonly OffsetLimits[]) {
    this.#context = context;
    this.#limits = limits;
  }

  /** Can be repeated, because it appends only what the log lacks. @throws {StepFailed} @throws {BucketUnusable} */
  async add(piece: FillPiece, content: () => ChunkContent): Promise<void> {
    const { chunk, endOffset, startOffset } = piece;
    const partition = this.#partitionOf(piece, piece.after);
    const onlySkips = chunk === null && startOffset === endOffset;
    if (onlySkips) endSkippedTransactions(partition, endOffset);
    if (onlySkips && partition.highWatermark < endOffset) this.#uncommitted.add(partition);
    const { logEndOffset: logEnd } = partition;
    if (logEnd < endOffset) {
      // A log that only skips offsets must not claim that an earlier epoch ends after them.
      const leaderEpoch = onlySkips ? partition.leaderEpoch : Math.max(0, partition.epochAt(logEnd - 1));
      const target = { logEnd, leaderEpoch, baseOffset: chunk?.baseOffset ?? 0, endOffset };
      let batches = restoredBatches(content(), target);
      for (const limits of partition.topic === OFFSETS_TOPIC && chunk !== null ? this.#limits : []) {
        if (manifestOfPack(chunk!.pack) < limits.manifestNumber) batches = limits.limit(batches);
      }
      for (const records of appendsOf(batches)) await this.#append(piece, records);
    }
    if (startOffset <= partition.localStartOffset) return;
    await this.commit();
    if (this.#partitionOf(piece, endOffset).highWatermark < startOffset) {
      throw new StepFailed("Its replicas have not confirmed the records");
    }
    await partition.advanceLogStart(startOffset, this.#deadline());
  }

  /** Waits until the appended records are committed, or cannot be. */
  async commit(): Promise<void> {
    const partitions = [...this.#uncommitted].filter(({ isLeader }) => isLeader);
    const deadline = this.#deadline();
    this.#uncommitted.clear();
    this.#uncommittedBytes = 0;
    await Promise.all(
      partitions.map((partition) =>
        new Promise<KafkaErrorName | null>((resolve) =>
          partition.whenAcknowledged(partition.logEndOffset - 1, -1, deadline, { acknowledged: (_tag, error) => resolve(error) }, 0)
        )
      ),
    );
  }

  async #append(piece: FillPiece, records: Uint8Array): Promise<void> {
    const attempt = () => {
      const partition = this.#partitionOf(piece, baseOffsetOf(records));
      if (partition.logEndOffset !== baseOffsetOf(records)) throw new StepFailed("Its log has changed meanwhile");
      this.#uncommitted.add(partition);
      return partition.appendRestored(records);
    };
    if (this.#uncommittedBytes >= UNCOMMITTED_BYTES_MAX) await this.commit();
    // The commit queue may be full of the previous appends.
    const result = attempt();
    const last = result.ok ? result : await this.commit().then(attempt);
    if (!last.ok) throw new StepFailed(last.message ?? last.error);
    this.#uncommittedBytes += records.length;
  }

  #partitionOf({ topicId, partition: index }: FillPiece, logEndMin: number): Partition {
    const partition = this.#context.isClosed ? null : this.#context.services.partitions.byId(topicId, index);
    if (partition?.isLeader && partition.isFilling && partition.logEndOffset >= logEndMin) return partition;
    throw new StepFailed(`Partition ${index} has another leader, or lacks earlier records`);
  }

  #deadline(): Deadline {
    return this.#context.services.io.deadlines.in("bucket.fill", COMMIT_MS);
  }
}
