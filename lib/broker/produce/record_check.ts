/** Runs the `RecordCheck` for a Produce request. While a request waits for the check, later requests of its connection wait too. */
import type { ProduceRequest } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import type { RequestContext } from "../handler.ts";
import { AppendOrder } from "./append_order.ts";
import type { BatchRefusals, ProducedBatch } from "./types.ts";

const NO_REFUSALS: BatchRefusals = new Map();
const order = new AppendOrder();

/** Checks the records of a request, then calls `append`. Calls it at once if the check does not have to wait. */
export function withRecordCheck<Response>(
  request: ProduceRequest,
  context: RequestContext,
  append: (refusals: BatchRefusals) => Response | Promise<Response>,
): Response | Promise<Response> {
  if (order.isIdle(context) && passesAtOnce(request, context)) return append(NO_REFUSALS);
  const check = async () =>
    passesAtOnce(request, context)
      ? NO_REFUSALS
      : await context.services.recordCheck.refusals(checkedBatches(request, context), context.deadline);
  return order.later(context, check, append);
}

function passesAtOnce(request: ProduceRequest, context: RequestContext): boolean {
  const needsCheck = request.topicData.some((topic) => checkedTopic(topic, context) !== null);
  return !needsCheck || context.services.recordCheck.passesAtOnce(checkedBatches(request, context));
}

function checkedBatches({ topicData }: ProduceRequest, context: RequestContext): ProducedBatch[] {
  return topicData.flatMap((requested) => {
    const topic = checkedTopic(requested, context);
    return topic === null ? [] : requested.partitionData.flatMap(({ records }) => records === null ? [] : { topic, bytes: records });
  });
}

/** Returns the topic if it exists and the check applies to it. */
function checkedTopic({ name, topicId }: ProduceRequest["topicData"][number], { services, apiVersion }: RequestContext): TopicImage | null {
  const topic = apiVersion >= 13 ? services.controller.image.topicById(topicId) : services.controller.image.topics.get(name);
  return topic && services.recordCheck.appliesTo(topic) ? topic : null;
}
