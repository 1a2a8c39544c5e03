/**
 * Checks a broker's use of memory, connections and files, as reported by the broker's statistics and by the simulated machine.
 * The broker must stay within its limits, release a client's resources when the client disconnects, and release everything when it stops.
 */
import type { NodeSettings } from "../../config/mod.ts";
import { kafkaLimits, type NodeTuning, type RunningNode, storageSettings } from "../../node/mod.ts";
import { MEMORY_BYTES } from "../machine.ts";
import { Violation } from "../world.ts";

const PARTIAL_REQUESTS = "bytes of incomplete requests";
/** Maximum size of a record batch. The write queue always accepts one batch, so it may hold this much even if its limit is lower. */
const BATCH_BYTES_MAX = 1024 * 1024;
/** Upper bound for fetched data in memory: large enough for the broker's fetch memory limit plus one extra batch per client. */
const FETCHED_BYTES_MAX = 128 * 1024 * 1024;

/** Checks each resource against the limit from the settings. */
export class ResourceLeakCheck {
  readonly #limits: Readonly<Record<string, number>>;

  constructor(config: NodeSettings, tuning: NodeTuning) {
    const limits = { ...kafkaLimits(config.values, MEMORY_BYTES), ...tuning.limits };
    const storage = { ...storageSettings(config.values, false, MEMORY_BYTES), ...tuning.storage };
    const queued = Math.max(BATCH_BYTES_MAX, storage.queueBytesMax + storage.queueBytesReserved);
    this.#limits = {
      "connections": limits.connectionsMax,
      "unanswered requests": limits.connectionsMax * limits.requestsInFlightMax,
      "request bytes": Math.max(limits.inFlightBytesHard, limits.inFlightBytesSoft),
      "bytes of connections": limits.inFlightBytesHard,
      "fetched bytes": FETCHED_BYTES_MAX,
      "bytes in the commit queue": queued,
      "queued and unwritten bytes": storage.tailBytesLimit + Math.max(queued, storage.commitBytesMax),
    };
  }

  /** Checks the current use of all resources. @throws {Violation} if a resource is above its limit. */
  check(node: RunningNode): void {
    const resources = resourcesOf(node);
    for (const [what, limit] of Object.entries(this.#limits)) {
      const amount = resources[what]!;
      if (!(amount >= 0 && amount <= limit)) throw new Violation(`The node has ${amount} ${what}, the limit is ${limit}`);
    }
    if (resources["connections"] === 0 && resources[PARTIAL_REQUESTS] !== 0) {
      throw new Violation(`The node has ${resources[PARTIAL_REQUESTS]} ${PARTIAL_REQUESTS} without any connection`);
    }
  }
}

/** Lists the resources that the broker still uses for clients. The list must be empty once all clients have disconnected. */
export function heldForClients(node: RunningNode): readonly string[] {
  const resources = resourcesOf(node);
  return FOR_CLIENTS.filter((what) => resources[what] !== 0).map((what) => `${resources[what]} ${what}`);
}

/** Lists the resources that the broker still uses after a clean stop. The list must be empty. */
export function heldAfterStop(node: RunningNode, openPaths: readonly string[]): readonly string[] {
  const resources = resourcesOf(node);
  // Unwritten bytes are not a leak: they are in the write-ahead log, and the next start copies them to their segment files.
  const names = Object.keys(resources).filter((what) => what !== "queued and unwritten bytes" && resources[what] !== 0);
  return [...names.map((what) => `${resources[what]} ${what}`), ...openPaths.map((path) => `${path} open`)];
}

const FOR_CLIENTS = [
  "connections",
  PARTIAL_REQUESTS,
  "bytes of connections",
  "unanswered requests",
  "parked fetches",
  "share sessions",
  "fetches that wait for memory",
  "unsent bytes",
  "fetched bytes",
];

function resourcesOf(
  { traffic, services: { fetchBudget, delayedFetches, shareSessions, storage } }: RunningNode,
): Readonly<Record<string, number>> {
  const { queuedBytes, unwrittenBytes } = storage.stats;
  return {
    "connections": traffic.connections,
    "unanswered requests": traffic.requestsInFlight,
    "request bytes": traffic.budget.heldBytes + traffic.budget.partialBytes,
    [PARTIAL_REQUESTS]: traffic.budget.partialBytes,
    "bytes of connections": traffic.connectionBytes,
    "unreleased request buffers": traffic.buffers.pieces,
    "parked fetches": delayedFetches.size,
    "share sessions": shareSessions.size,
    "fetches that wait for memory": fetchBudget.waiting,
    "fetched bytes": fetchBudget.usedBytes,
    "unsent bytes": traffic.unsentBytes,
    "bytes in the commit queue": queuedBytes,
    "queued and unwritten bytes": queuedBytes + unwrittenBytes,
  };
}
