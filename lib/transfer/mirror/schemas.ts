/** Tells the user which parts of the source's schema registry would not work in the target (decision 66). */
import type { TopicView } from "../../client/mod.ts";
import { budgetBytes } from "../../io/mod.ts";
import { CorruptRecords, DecompressionLimitExceeded, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import { type SchemaProblem, SchemaReview } from "../../registry/review/mod.ts";
import { recordsOf } from "../copy/continuation.ts";
import { logOf } from "../copy/export.ts";
import type { Session } from "../copy/session.ts";
import { TransferFailed, valueOf } from "../copy/types.ts";
import type { MirroredTopic, Round } from "./round.ts";

const MIB = 2 ** 20;
/** If the memory of the target is unknown, a note says how much the schemas need, in multiples of this size. */
const MEMORY_STEP_BYTES = 256 * MIB;

/** Reviews the target's copy of `_schemas`. So a restart of the mirror finds the same problems, and the source has no further reader. */
export class SchemaReport {
  problems: readonly SchemaProblem[] = [];
  #review: SchemaReview | null = null;
  #topicId = "";
  /** Read only once, because each refused request is a line in the audit log of the target. */
  #limitBytes: number | null = null;

  /** @throws {KafkaError} @throws {TransferFailed} */
  async update({ target, notes }: Round, topic: MirroredTopic | undefined): Promise<void> {
    const copy = topic?.copies[0];
    if (topic === undefined) [this.#review, this.problems] = [null, []];
    // A stopped copy has its own error.
    if (!topic || !copy?.position || copy.failure !== null) return;
    const { position, targetStart } = copy;
    const { topicId } = topic.target;
    const limitBytes = this.#limitBytes ??= await memoryLimitOf(target);
    if (this.#review === null || this.#topicId !== topicId) this.#review = new SchemaReview(target.io, budgetBytes("registry", limitBytes));
    this.#topicId = topicId;
    const log = logOf(target.requests, { ...copy, topicId }, targetStart, position);
    this.problems = await this.#review.update((from) => recordsOf(log, Math.max(from, targetStart), position)).catch((error) => {
      const isUnreadable = error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded;
      throw isUnreadable ? new TransferFailed(`Cannot check the schemas in "${SCHEMAS_TOPIC}": ${error.message}`) : error;
    });
    const steps = Math.ceil(this.#review.neededShareBytes() / budgetBytes("registry", MEMORY_STEP_BYTES));
    const neededBytes = steps * MEMORY_STEP_BYTES;
    if (steps > 1 && (limitBytes === Infinity || limitBytes < neededBytes)) {
      notes.say(`To hold all schemas and accept new ones, each node of the target needs about ${neededBytes / MIB} MiB of memory`);
    }
  }
}

/** Returns the lowest `memory.limit.bytes` of the nodes. Infinity if no node has the setting, or if the user may not read it. */
async function memoryLimitOf({ admin }: Session): Promise<number> {
  const { nodes } = await admin.describeCluster();
  const rows = await admin.describeConfigs(nodes.flatMap(({ id, isFenced }) => isFenced ? [] : { type: "broker", name: String(id) }));
  const limits = rows.flatMap((row) => !row.ok && row.error.error === "CLUSTER_AUTHORIZATION_FAILED" ? [] : valueOf(row))
    .filter(({ name }) => name === "memory.limit.bytes");
  return Math.min(...limits.map(({ value }) => Number(value)).filter((bytes) => bytes > 0));
}

/** Adds a note if the source seems to have a schema registry that the mirror does not bring along. */
export function noteMissingRegistry({ notes }: Round, topics: readonly TopicView[], copied: ReadonlySet<string>): void {
  if (copied.has(SCHEMAS_TOPIC)) return;
  if (topics.some(({ name }) => name === SCHEMAS_TOPIC)) {
    return notes.say(`The schemas of the source are neither copied nor checked, because "${SCHEMAS_TOPIC}" is left out`);
  }
  notes.add(
    `Barnabas reads schemas only from "${SCHEMAS_TOPIC}". If one of these topics holds a schema registry, use the mode IMPORT for it`,
    topics.filter(({ name, partitions }) => partitions.length === 1 && /^_.*schemas|schemas$/.test(name)).map(({ name }) => name),
  );
}
