/**
 * CreatePartitions, versions 0-3: adds partitions to topics, in one metadata change per request (KIP-195).
 * - A topic that occurs twice gets a single INVALID_REQUEST result. With `validateOnly`, the request is only checked.
 * - Unlike in Kafka, the error is INVALID_PARTITIONS for `_schemas` and the internal topics (decision 71).
 * - Responds when the new partitions are usable.
 */
import { CreatePartitions, type CreatePartitionsRequest, type CreatePartitionsResponse, errorCode } from "../../protocol/mod.ts";
import { perTopic } from "../security/access/rules.ts";
import { handler } from "../handler.ts";
import { topicChanges } from "../operations/topics.ts";
import { duplicates } from "../duplicates.ts";

export const createPartitions = handler<CreatePartitionsRequest, CreatePartitionsResponse>({
  api: CreatePartitions,
  access: perTopic("alter", "results"),
  budgetMs: ({ timeoutMs }) => timeoutMs,

  async handle(request, { services, deadline, apiVersion, connection }) {
    const repeated = duplicates(request.topics.map(({ name }) => name));
    const topics = request.topics.filter(({ name }) => !repeated.has(name));
    const requests = topics.map(({ name, count, assignments }) => ({
      topic: name,
      totalCount: count,
      assignments: assignments?.map(({ brokerIds }) => brokerIds) ?? null,
    }));
    const changes = topicChanges(services, connection, apiVersion >= 3);
    const rows = requests.length === 0 ? [] : await changes.createPartitions(requests, request.validateOnly, deadline);
    return {
      results: [
        ...rows.map((row, at) => ({
          name: topics[at]!.name,
          errorCode: row.ok ? 0 : errorCode(row.error),
          errorMessage: row.ok ? null : row.message,
        })),
        ...Array.from(repeated, (name) => ({
          name,
          errorCode: errorCode("INVALID_REQUEST"),
          errorMessage: "Cannot add partitions to a topic twice in one request",
        })),
      ],
    };
  },

  refuse: (request, error, errorMessage) => ({
    results: request.topics.map(({ name }) => ({ name, errorCode: errorCode(error), errorMessage })),
  }),
});
