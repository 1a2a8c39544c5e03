/**
 * Refuses records without a registered schema id, if their topic requires one, and records that would damage `_schemas`. This node's copy
 * of the registry may lack a new id. A batch is therefore refused only after an update of the copy.
 */
import type { BatchRefusals, ProducedBatch, RecordCheck } from "../../broker/mod.ts";
import { type BrokerSettings, resolveTopicConfig } from "../../config/mod.ts";
import { forEachSchemaId, type RecordPart, type SchemaId } from "../../formats/mod.ts";
import { type Deadline, type Io, narrow } from "../../io/mod.ts";
import { type BadRecord, type BatchRefusal, checkRecords, forEachRecord, SCHEMAS_TOPIC, ValidationBudget } from "../../protocol/mod.ts";
import { allowLossCommand, allowsLoss, type TopicImage } from "../../state/mod.ts";
import { foreignRecordCheck, Registry, RegistryError } from "../state/mod.ts";
import type { SchemaLog } from "../topic/schema_log.ts";

const UPDATE_MS = 2_000;

export class SchemaCheck implements RecordCheck {
  readonly #io: Io;
  readonly #settings: BrokerSettings;
  readonly #schemas: SchemaLog;

  constructor(io: Io, settings: BrokerSettings, schemas: SchemaLog) {
    this.#io = io;
    this.#settings = settings;
    this.#schemas = schemas;
  }

  appliesTo(topic: TopicImage): boolean {
    return isProtected(topic) || requiresId(topic, "value") || requiresId(topic, "key");
  }

  passesAtOnce(batches: readonly ProducedBatch[]): boolean {
    // An outdated copy may lack the schema that a record of `_schemas` would destroy.
    if (batches.some(({ topic }) => isProtected(topic))) return false;
    const registry = this.#schemas.recent();
    return registry !== null && this.#refusalsWith(registry, batches).size === 0;
  }

  async refusals(batches: readonly ProducedBatch[], deadline: Deadline): Promise<BatchRefusals> {
    const schemas = this.#schemas;
    try {
      return this.#refusalsWith(await schemas.current(narrow(deadline, "produce.schemas", this.#io.clock.mono(), UPDATE_MS)), batches);
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      // Producers retry this error on the same leader.
      const message = `Cannot check schema ids: ${error.message}`;
      const retry: BatchRefusal = { ok: false, error: "NOT_ENOUGH_REPLICAS", message, recordErrors: [] };
      const refused = this.#refusalsWith(schemas.recent() ?? new Registry(0), batches);
      const doubtful = batches.filter(({ topic, bytes }) => isProtected(topic) || refused.has(bytes));
      return new Map(doubtful.map(({ bytes }) => [bytes, retry]));
    }
  }

  #refusalsWith(registry: Registry, batches: readonly ProducedBatch[]): BatchRefusals {
    const refusals = new Map<Uint8Array, BatchRefusal>();
    const budget = new ValidationBudget();
    const verdicts = new Map<string, boolean>();
    for (const { topic, bytes } of batches) {
      const rules = () => resolveTopicConfig(topic.configs, this.#settings).batch;
      const badRecords = (payload: Uint8Array, count: number) =>
        isProtected(topic) ? harmfulRecords(payload, count, registry) : recordsWithoutSchema(payload, topic, registry, verdicts);
      const refusal = checkRecords(bytes, rules, budget, badRecords);
      if (refusal !== null) refusals.set(bytes, refusal);
    }
    return refusals;
  }
}

const isProtected = (topic: TopicImage): boolean => topic.name === SCHEMAS_TOPIC && !allowsLoss(topic);

const SETTINGS = { key: "confluent.key.schema.validation", value: "confluent.value.schema.validation" } as const;
const requiresId = ({ configs }: TopicImage, part: RecordPart): boolean => configs.get(SETTINGS[part])?.trim().toLowerCase() === "true";

const RECORD_ERRORS_MAX = 100;

/** @param verdicts the results of `isRegistered` in this request. A producer can make each call slow, with many versions of one id. */
function recordsWithoutSchema(
  payload: Uint8Array,
  topic: TopicImage,
  registry: Registry,
  verdicts: Map<string, boolean>,
): readonly BadRecord[] {
  const errors = new Map<number, BadRecord>();
  for (const part of ["key", "value"] as const) {
    if (!requiresId(topic, part)) continue;
    const subject = registry.aliased(`${topic.name}-${part}`);
    let accepted: SchemaId | undefined;
    forEachSchemaId(payload, part, (id, batchIndex) => {
      if (id === accepted || errors.size >= RECORD_ERRORS_MAX) return;
      const key = `${id} ${subject}`;
      if (!verdicts.has(key)) verdicts.set(key, id !== null && registry.isRegistered(subject, id));
      if (verdicts.get(key)) return void (accepted = id!);
      const found = id === null ? "no schema id" : `the schema id ${id}`;
      errors.set(batchIndex, { batchIndex, message: `The ${part} has ${found}, but the topic requires a schema of subject "${subject}"` });
    });
  }
  return [...errors.values()];
}

/** Returns the first record that `_schemas` must not get. */
function harmfulRecords(payload: Uint8Array, count: number, registry: Registry): readonly BadRecord[] {
  const problemOf = foreignRecordCheck(registry);
  let problem: string | null = null;
  let batchIndex = -1;
  forEachRecord(payload, 0, payload.length, count, ({ key, value }) => {
    batchIndex++;
    problem = problemOf(key, value);
    return problem === null;
  });
  if (problem === null) return [];
  const advice = `Change schemas with "barnabas schema". To write the record anyway, first run "${allowLossCommand(SCHEMAS_TOPIC)}"`;
  return [{
    batchIndex,
    message: `Cannot write this record to "${SCHEMAS_TOPIC}", which stores the schema registry: ${problem}. ${advice}`,
  }];
}
