/**
 * A workload is a group of simulated clients that use the broker while faults are injected. The clients run on their own machines, unaware
 * of the faults, and record all their operations in the run's history. The workload's checks (`oracles`) look only at this history.
 */
import type { HistoryEvent, Oracle } from "../history.ts";
import type { Machine } from "../machine.ts";
import type { WorkloadPlan } from "../plan.ts";
import type { Draws } from "../random.ts";
import type { World } from "../world.ts";

export interface WorkloadContext {
  readonly world: World;
  readonly plan: WorkloadPlan;
  /** Creates a simulated machine for a client. Call its `start()` method to start a process and get access to the simulated network. */
  machine(name: string): Machine;
  /** Bootstrap addresses of the brokers, for example `node1:9092`. One for each node, even if all have the same address. */
  readonly bootstrap: readonly string[];
  /** Sends a request from `machine` to the HTTP API of the node in its URL. @throws {IoFailed} if the outcome is unknown. */
  http(machine: Machine, request: Request): Promise<Response>;
  /** Adds an event to the history. Events must be in the order of completion. */
  record(event: HistoryEvent): void;
  /**
   * Registers a callback for the end of the run. If the client still has pending operations then, the callback must add them to the history
   * with the outcome `unknown`.
   */
  onRunEnd(end: () => void): void;
  /**
   * Returns a new record id: a text that is unique in the run. Clients put it into each record, so that the simulator can find the record
   * on disk and in responses.
   */
  nextRecordId(): string;
  /** Returns whether the record that contains the unique text `recordId` would survive a power loss now. */
  isDurable(recordId: string): boolean;
  /** Increases a counter in the result of the run, for example `acknowledged`, `read` or `committed`. */
  count(name: string, by?: number): void;
}

export interface Workload {
  readonly kind: string;
  /** Returns random settings for the workload. @param draws random numbers that depend on the seed of the run. */
  plan(draws: Draws): WorkloadPlan;
  /** Runs the clients, which also create the topics. Resolves when all operations have completed. A rejection counts as a violation. */
  run(context: WorkloadContext): Promise<void>;
  /**
   * Reads all data at the end of the run and adds it to the history, as events of the kind `finalRead`. Called twice, with a restart of the
   * broker in between.
   * @param reader name of this read.
   */
  finish(context: WorkloadContext, reader: string): Promise<void>;
  readonly oracles: readonly Oracle[];
}
