/** Determines whether the node can serve clients, for `/readyz`, metrics and health checks. */
import type { Controller } from "../controller/types.ts";
import type { Storage } from "../storage/types.ts";
import type { KafkaServer } from "./connections/listener.ts";

export type Phase = "starting" | "serving" | "draining";

/** Reasons why a node cannot serve clients, in the order in which `reasons()` returns them. */
export const UNREADY_CODES = [
  "starting",
  "draining",
  "storage_stalled",
  "storage_full",
  "storage_failed",
  "no_metadata_leader",
  "no_read_lease",
  "refusing_clients",
  "cannot_forward",
] as const;

export interface Unready {
  readonly code: (typeof UNREADY_CODES)[number];
  /** Explanation for users. */
  readonly message: string;
}

/** How long a node stays ready without a known Raft leader. Long enough that a normal election does not make the node unready. */
const ELECTION_MS = 5_000;
/** How long a node stays ready without a read lease if the network is too slow. Shorter gaps only delay consumers. */
const SLOW_NETWORK_MS = 1_000;

interface ControllerState extends Pick<Controller, "leaderlessMs"> {
  readonly readLease: Pick<Controller["readLease"], "expiredMs">;
  readonly roundTrips: Pick<Controller["roundTrips"], "problem">;
}

export class Readiness {
  /** Current phase of the node. `lib/node` updates it at startup and shutdown. */
  phase: Phase = "starting";
  readonly #storage: Pick<Storage, "health">;
  readonly #controller: ControllerState;
  readonly #server: Pick<KafkaServer, "refusal">;
  readonly #cutOffNodes: () => readonly number[];

  /** @param cutOffNodes returns the nodes that clients of a load balancer cannot use through this node. */
  constructor(
    storage: Pick<Storage, "health">,
    controller: ControllerState,
    server: Pick<KafkaServer, "refusal">,
    cutOffNodes: () => readonly number[],
  ) {
    this.#cutOffNodes = cutOffNodes;
    this.#server = server;
    this.#storage = storage;
    this.#controller = controller;
  }

  /** Returns why the node cannot serve clients. Empty if it can. */
  reasons(): readonly Unready[] {
    const reasons: Unready[] = [];
    if (this.phase === "starting") {
      reasons.push({ code: "starting", message: "The node is starting: its Kafka listeners are not open yet" });
    }
    if (this.phase === "draining") {
      reasons.push({ code: "draining", message: "The node is stopping: it completes requests in progress and then exits" });
    }
    const { state, reason } = this.#storage.health;
    if (state !== "ok") reasons.push({ code: `storage_${state}`, message: `Storage is ${state}: ${reason ?? "the reason is unknown"}` });
    if (this.#controller.leaderlessMs >= ELECTION_MS) {
      reasons.push({
        code: "no_metadata_leader",
        message: "The metadata has no leader: a majority of the nodes must run and reach each other",
      });
    }
    const { readLease: { expiredMs }, roundTrips: { problem } } = this.#controller;
    // The reasons above also keep the lease from being renewed. A slow network is reported in any case, because it may be their cause.
    if (problem !== null ? expiredMs >= SLOW_NETWORK_MS : expiredMs >= ELECTION_MS && reasons.length === 0) {
      const cause = problem ?? "the controller does not renew its lease. Check the network to the controller, and the load of both nodes";
      reasons.push({ code: "no_read_lease", message: `The node cannot serve consumers: ${cause}` });
    }
    const { refusal } = this.#server;
    if (refusal !== null) reasons.push({ code: "refusing_clients", message: `The node refuses Kafka clients: ${refusal}` });
    for (const node of this.#cutOffNodes()) {
      reasons.push({ code: "cannot_forward", message: `The node cannot forward requests to node ${node}: check the network between them` });
    }
    return reasons;
  }
}
