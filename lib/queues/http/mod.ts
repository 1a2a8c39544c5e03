/** The operations below `/v1/queues`. Loaded with the first request to `/v1`. */
import type { Api } from "../../http/api/mod.ts";
import type { QueueSources } from "../services.ts";
import { deadLetterRoutes } from "./dead_letter_routes.ts";
import { queueRoutes } from "./queue_routes.ts";
import { workerRoutes } from "./worker_routes.ts";

export type { DeadLetterPage, HandledDeadLetters } from "./dead_letter_routes.ts";
export { type Queue, type QueueDetail, queueNamed } from "./queue.ts";
export type { QueuePage } from "./queue_routes.ts";

export function addQueueRoutes(api: Api, node: QueueSources): void {
  queueRoutes(api, node);
  // The node of a worker asks the leaders itself.
  if (!api.isForwarded) workerRoutes(api, node.services);
  deadLetterRoutes(api, node.services);
}
