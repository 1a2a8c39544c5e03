/** DescribeProducers, version 0: the active idempotent producers in this node's replicas, whether it leads or follows them (KIP-664). */
import {
  DescribeProducers,
  type DescribeProducersRequest,
  type DescribeProducersResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { topicNameProblem } from "../../state/mod.ts";
import { fewRepeats } from "../duplicates.ts";
import { perTopic } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { missingPartition } from "../operations/led_partition.ts";

type PartitionResponse = DescribeProducersResponse["topics"][number]["partitions"][number];

export const describeProducers = handler<DescribeProducersRequest, DescribeProducersResponse>({
  api: DescribeProducers,
  access: perTopic("read", "topics"),

  handle(request, context) {
    const isAllowed = fewRepeats();
    return {
      throttleTimeMs: 0,
      topics: request.topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.filter((index) => isAllowed(`${index}/${name}`)).map((index) => describe(name, index, context)),
      })),
    };
  },

  refuse: (request, error, message) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => errorRow(index, error, message)),
    })),
  }),
});

function describe(topic: string, partitionIndex: number, { services }: RequestContext): PartitionResponse {
  const problem = topicNameProblem(topic);
  if (problem !== null) return errorRow(partitionIndex, "INVALID_TOPIC_EXCEPTION", problem);
  if (!services.controller.image.topics.has(topic)) {
    return errorRow(partitionIndex, "UNKNOWN_TOPIC_OR_PARTITION", `Cannot describe the producers of "${topic}": the topic does not exist`);
  }
  const partition = services.partitions.byName(topic, partitionIndex);
  if (partition === null) return errorRow(partitionIndex, missingPartition(services, topic, partitionIndex), null);
  return { partitionIndex, errorCode: 0, errorMessage: null, activeProducers: partition.producers() };
}

function errorRow(partitionIndex: number, error: KafkaErrorName, errorMessage: string | null): PartitionResponse {
  return { partitionIndex, errorCode: errorCode(error), errorMessage, activeProducers: [] };
}
