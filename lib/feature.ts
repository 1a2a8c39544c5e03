/**
 * The interface between a node and its features. Each feature exports one function that returns a `Feature`, and `node/features.ts` lists
 * these functions. Source: docs/decisions/99_features.md.
 */
import type { AnyHandler } from "./broker/mod.ts";
import type { Api } from "./http/api/mod.ts";
import type { Deadline } from "./io/mod.ts";
import type { METRICS } from "./telemetry/contract.ts";
import type { Scrape } from "./telemetry/metrics.ts";

export interface Feature {
  /** Handlers for the requests of Kafka clients. */
  readonly handlers?: readonly AnyHandler[];
  /** Handlers for the requests of other nodes. A single node does not serve them. */
  readonly nodeHandlers?: readonly AnyHandler[];
  /** Loads the operations of `/v1`, and adds them. Called for the first request of a client, and for the first forwarded one. */
  addRoutes(api: Api): Promise<void>;
  /** @param metrics is an argument, so that a node loads it only for its first scrape. */
  addMetrics?(scrape: Scrape, metrics: typeof METRICS): Promise<void> | void;
  /** Returns the fields that the feature adds to the facts of this node. Its rules in `node/features.ts` turn them into findings. */
  facts?(): Promise<object> | object;
  /** Ends the waits of all requests. Called when the node begins to stop. */
  release?(): void;
  /** Called after the last request, while the partitions and the controller still work. */
  close?(deadline: Deadline): Promise<void> | void;
}
