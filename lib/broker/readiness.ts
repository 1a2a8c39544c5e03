/** Determines whether the node can serve clients, for `/readyz`, metrics and health checks. */
import type { Controller } from "../controller/types.ts";
import type { Storage } from "../storage/types.ts";
import type { KafkaServer } from "./listener.ts";

export type Phase = "starting" | "serving" | "draining";

/** Reasons why a node cannot serve clients, in the order in which `reasons()` returns them. */
export const UNREADY_CODES = [
  "starting",
  "draining",
  "storage_stalled",
  "storage_full",
  "storage_failed",
  "no_metadata_leader",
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

export class Readiness {
  /** Current phase of the node. `node.ts` updates it at startup and shutdown. */
  phase: Phase = "starting";
  readonly #storage: Pick<Storage, "health">;
  readonly #controller: Pick<Controller, "leaderlessMs">;
  readonly #server: Pick<KafkaServer, "refusal">;
  readonly #cutOffNodes: () => readonly number[];

  /** @param cutOffNodes returns the nodes that clients of a load balancer cannot use through this node. */
  constructor(
    storage: Pick<Storage, "health">,
    controller: Pick<Controller, "leaderlessMs">,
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
    const { refusal } = this.#server;
    if (refusal !== null) reasons.push({ code: "refusing_clients", message: `The node refuses Kafka clients: ${refusal}` });
    for (const node of this.#cutOffNodes()) {
      reasons.push({ code: "cannot_forward", message: `The node cannot forward requests to node ${node}: check the network between them` });
    }
    return reasons;
  }
}
