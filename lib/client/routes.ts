/**
 * Sends requests to a coordinator or to the controller. If the role has moved to another node, finds that node and retries. Callers pass an
 * `attempt` function, which must throw if the response contains an error.
 */
import type { Deadline } from "../io/mod.ts";
import { KafkaError } from "./errors.ts";
import type { Cluster } from "./types.ts";

/** Errors after which the coordinator or controller must be looked up again. */
const MOVED: ReadonlySet<string> = new Set([
  "NOT_COORDINATOR",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_CONTROLLER",
  "NETWORK_EXCEPTION",
  "REQUEST_TIMED_OUT",
  "BROKER_NOT_AVAILABLE",
]);

const hasMoved = (error: unknown): boolean => error instanceof KafkaError && MOVED.has(error.error);

/**
 * Calls `attempt` with the coordinator's node id. Retries retriable errors, with the new coordinator if it has moved.
 * @throws {KafkaError}
 */
export function atCoordinator<T>(
  cluster: Cluster,
  type: "group" | "transaction",
  key: string,
  deadline: Deadline,
  attempt: (node: number) => Promise<T>,
): Promise<T> {
  return cluster.retry(deadline, async () => {
    const node = await cluster.coordinator(type, key, deadline);
    try {
      return await attempt(node);
    } catch (error) {
      if (hasMoved(error)) cluster.forgetCoordinator(type, key);
      throw error;
    }
  });
}

/** Calls `attempt`, which sends a request to the controller. Retries like `atCoordinator`. */
export function atController<T>(cluster: Cluster, deadline: Deadline, attempt: () => Promise<T>): Promise<T> {
  return cluster.retry(deadline, async () => {
    // Load the brokers first, because `attempt` calculates the broker's timeout from the remaining time.
    await cluster.nodes(deadline);
    try {
      return await attempt();
    } catch (error) {
      if (hasMoved(error)) cluster.forgetNodes();
      throw error;
    }
  });
}
