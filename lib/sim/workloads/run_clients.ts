/**
 * Runs the clients of a workload in parallel. Each client performs a fixed number of operations. A client that is killed restarts and
 * performs its remaining operations.
 */
import { type Client, type Restarts, runClient } from "./client.ts";
import { restartsOf } from "./knobs.ts";
import type { WorkloadContext } from "./types.ts";

/** Counts the operations that a client has not started yet. The count survives restarts of the client. */
export interface Budget {
  left: number;
}

export interface ClientCounts {
  /** Number of clients. Defaults to `context.plan.clients`. */
  readonly clients?: number;
  /** Number of operations per client. Defaults to `context.plan.operations`. */
  readonly operations?: number;
  /** How often the clients are killed and restarted. Defaults to the workload's settings in `context.plan`. */
  readonly restarts?: Restarts;
}

/**
 * Runs `body` in several parallel clients, named `<name>0`, `<name>1`, and so on. A client's name seeds its random numbers, so changing
 * `name` changes how saved simulation runs replay.
 */
export async function runClients(
  context: WorkloadContext,
  name: string,
  body: (client: Client, budget: Budget, index: number) => Promise<void>,
  { clients = context.plan.clients, operations = context.plan.operations, restarts = restartsOf(context) }: ClientCounts = {},
): Promise<void> {
  await Promise.all(Array.from({ length: clients }, (_, index) => {
    const budget = { left: operations };
    return runClient(context, `${name}${index}`, (client) => body(client, budget, index), restarts);
  }));
}
