/**
 * Refuses records without a registered schema id, if their topic requires one. This node's copy of the registry may lack a new id. A
 * request is therefore refused only after an update of the copy, and later requests of its connection wait meanwhile.
 */
import { resolveTopicConfig } from "../../config/mod.ts";
import { narrow } from "../../io/mod.ts";
import { forEachSchemaId, type RecordPart, type SchemaId } from "../../formats/mod.ts";
import { type BatchRefusal, checkRecords, type ProduceRequest, ValidationBudget } from "../../protocol/mod.ts";
import type { RecordError } from "../../replication/types.ts";
import type { TopicImage } from "../../state/mod.ts";
import { type Registry, RegistryError } from "../../state/registry/mod.ts";
import type { RequestContext } from "../handler.ts";
import { AppendOrder } from "./append_order.ts";

/** Errors by the bytes of the batch. */
export type SchemaRefusals = ReadonlyMap<Uint8Array | null, BatchRefusal>;

const NO_REFUSALS: SchemaRefusals = new Map();
const UPDATE_MS = 2_000;
const order = new AppendOrder();

/** Checks the schema ids of a request, then calls `append`. Calls it at once if all ids are known, or if no topic requires ids. */
export function withSchemaCheck<Response>(
  request: ProduceRequest,
  context: RequestContext,
  append: (refusals: SchemaRefusals) => Response | Promise<Response>,
): Response | Promise<Response> {
  if (order.isIdle(context) && passesAtOnce(request, context)) return append(NO_REFUSALS);
  return order.later(context, () => checkAfterUpdate(request, context), append);
}

function passesAtOnce(request: ProduceRequest, context: RequestContext): boolean {
  if (!request.topicData.some((topic) => checkedTopic(topic, context) !== null)) return true;
  const registry = context.services.schemas.recent();
  return registry !== null && refusalsOf(request, context, registry).size === 0;
}

async function checkAfterUpdate(request: ProduceRequest, context: RequestContext): Promise<SchemaRefusals> {
  if (passesAtOnce(request, context)) return NO_REFUSALS;
  const { schemas, io } = context.services;
  try {
    return refusalsOf(request, context, await schemas.current(narrow(context.deadline, "produce.schemas", io.clock.mono(), UPDATE_MS)));
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    // Producers retry this error on the same leader.
    const retry = {
      ok: false,
      error: "NOT_ENOUGH_REPLICAS",
      message: `Cannot check schema ids: ${error.message}`,
      recordErrors: [],
    } as const;
    return new Map(Array.from(refusalsOf(request, context, schemas.recent()).keys(), (records) => [records, retry]));
  }
}

/** Returns the topic if it has a setting for the check. */
function checkedTopic({ name, topicId }: ProduceRequest["topicData"][number], { services, apiVersion }: RequestContext): TopicImage | null {
  const topic = apiVersion >= 13 ? services.controller.image.topicById(topicId) : services.controller.image.topics.get(name);
  return topic && (requiresId(topic, "value") || requiresId(topic, "key")) ? topic : null;
}

const SETTINGS = { key: "confluent.key.schema.validation", value: "confluent.value.schema.validation" } as const;
const requiresId = ({ configs }: TopicImage, part: RecordPart): boolean => configs.get(SETTINGS[part])?.trim().toLowerCase() === "true";

function refusalsOf(request: ProduceRequest, context: RequestContext, registry: Registry | null): SchemaRefusals {
  const refusals = new Map<Uint8Array, BatchRefusal>();
  const budget = new ValidationBudget();
  for (const requested of request.topicData) {
    const topic = checkedTopic(requested, context);
    if (topic === null) continue;
    const rules = () => resolveTopicConfig(topic.configs, context.services.settings).batch;
    for (const { records } of requested.partitionData) {
      const refusal = records && checkRecords(records, rules, budget, (payload) => recordsWithoutSchema(payload, topic, registry));
      if (refusal !== null) refusals.set(records!, refusal);
    }
  }
  return refusals;
}

const RECORD_ERRORS_MAX = 100;

function recordsWithoutSchema(payload: Uint8Array, topic: TopicImage, registry: Registry | null): readonly RecordError[] {
  const errors = new Map<number, RecordError>();
  for (const part of ["key", "value"] as const) {
    if (!requiresId(topic, part)) continue;
    const subject = `${topic.name}-${part}`;
    let accepted: SchemaId | undefined;
    forEachSchemaId(payload, part, (id, batchIndex) => {
      if (id === accepted || errors.size >= RECORD_ERRORS_MAX) return;
      if (id !== null && registry?.isRegistered(subject, id)) return void (accepted = id);
      const found = id === null ? "no schema id" : `the schema id ${id}`;
      errors.set(batchIndex, { batchIndex, message: `The ${part} has ${found}, but the topic requires a schema of subject "${subject}"` });
    });
  }
  return [...errors.values()];
}
