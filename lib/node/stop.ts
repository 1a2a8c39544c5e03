/** Stops a node. Other nodes take over its partitions first, so that producers hardly notice. */
import type { History } from "../diagnosis/mod.ts";
import type { AdminNode } from "../admin/mod.ts";
import type { Forwarding, KafkaServer, Readiness } from "../broker/mod.ts";
import type { NodeBucket } from "../bucket/mod.ts";
import type { Listener } from "../config/mod.ts";
import type { Balancer, Membership, NodeController } from "../controller/mod.ts";
import type { Groups, Transactions } from "../coordinator/mod.ts";
import type { Feature } from "../feature.ts";
import { type Address, type Deadline, narrow, sleep } from "../io/mod.ts";
import type { QueueServices } from "../queues/mod.ts";
import type { ClusterLinks } from "./cluster.ts";
import { toNumberOrInfinity } from "../protocol/mod.ts";
import type { ReplicaSet } from "../replication/mod.ts";
import type { Storage } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import type { NodeTls } from "./tls.ts";

export interface BoundListener extends Listener {
  readonly bound: Address;
}

/** The modules of a running node. */
export interface NodeParts {
  readonly services: QueueServices;
  readonly storage: Storage;
  readonly controller: NodeController;
  /** Null for a single node. */
  readonly links: ClusterLinks | null;
  /** Null for a single node. */
  readonly forwarding: Forwarding | null;
  readonly membership: Membership;
  readonly replicas: ReplicaSet;
  readonly groups: Groups;
  readonly transactions: Transactions;
  readonly server: KafkaServer;
  readonly listeners: readonly BoundListener[];
  readonly admin: AdminNode | null;
  readonly registry: AdminNode | null;
  readonly history: History<QueueServices>;
  readonly balancer: Balancer;
  readonly bucket: NodeBucket | null;
  readonly readiness: Readiness;
  readonly features: readonly Feature[];
  readonly tls: NodeTls;
}

/** Maximum time to wait for other nodes to take over this node's partitions. */
const LEAVE_MS = 2_000;
/** Maximum time to wait for the Produce requests in progress. After the handover, they would fail and be sent again. */
const ACKNOWLEDGE_MS = 100;
/** Maximum time that a stopping node waits for client connections to close after it has handed over leadership. */
const RELEASE_MS = 100;
/**
 * Part of `RELEASE_MS` in which producers stay connected. Directly after the handover, they are still sending the records that have piled
 * up. A request that is in flight when the connection closes fails, and librdkafka retries it only after 100 ms.
 */
const CATCH_UP_MS = 60;
/** Fraction of the shutdown timeout for which HTTP requests in progress may delay the other steps. */
const HTTP_FRACTION = 0.25;
/** Fraction of the remaining time in which followers may copy the records that were acknowledged with `acks=1`. */
const COPY_FRACTION = 0.6;
/** Maximum time that the HTTP port stays open for clients that are still sending requests. */
const HTTP_LINGER_MS = 500;
/** Fraction of the remaining time that may be spent draining connections. The rest is reserved for the final disk writes. */
const DRAIN_FRACTION = 0.5;

const log = logOf("node");

/** Stops a node. Drops requests that are not complete after `budgetMs`. */
export async function stopNode(parts: NodeParts, budgetMs: number): Promise<void> {
  const { services, storage, controller, links, membership, replicas, admin, readiness } = parts;
  const { deadlines, timers } = services.io;
  readiness.phase = "draining";
  parts.history.stop();
  parts.balancer.close();
  const shutdownDelayMs = toNumberOrInfinity(services.settings.shutdownDelayMs);
  // Waits until load balancers have detected at `/readyz` that this node is stopping, before it refuses connections.
  if (shutdownDelayMs > 0) await sleep(timers, shutdownDelayMs);
  const deadline = deadlines.in("stop", budgetMs);
  links?.stalls.close();
  const steps = [
    () => drain(parts, deadline),
    ...parts.features.map((feature) => () => feature.close?.(deadline)),
    () => admin?.close(),
    () => parts.registry?.close(),
    () => parts.tls.close(),
    () => replicas.close(),
    () => membership.close(),
    () => controller.close(),
    () => links?.network.close(),
    () => links?.roster.close(),
    () => storage.close(deadline),
  ];
  // Every step runs even if an earlier one fails. Otherwise the data directory would stay locked.
  const errors: unknown[] = [];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}

/** Hands over leadership and completes the requests in progress. */
async function drain(parts: NodeParts, deadline: Deadline): Promise<void> {
  const { services, links, groups, transactions, server, admin, registry } = parts;
  const { clock } = services.io;
  // HTTP requests come first, because they need this node's partitions and coordinators. If the leader changed during an HTTP produce
  // request, its outcome would be unknown.
  const drainHttp = (until: Deadline) => Promise.all([admin?.drain(until), registry?.drain(until)]);
  for (const feature of parts.features) feature.release?.();
  await drainHttp(narrow(deadline, "stop.http", clock.mono(), (deadline.at - clock.mono()) * HTTP_FRACTION));
  links?.raft.reportProgress();
  if (links !== null) {
    await drainPartitions(links, narrow(deadline, "stop.copy", clock.mono(), (deadline.at - clock.mono()) * COPY_FRACTION));
  }
  // Without a majority, no other node can take over.
  if (links?.raft.hasMajority() === true && !parts.bucket?.copiesAtStop) await handOver(parts, deadline);
  const draining = narrow(deadline, "stop.drain", clock.mono(), (deadline.at - clock.mono()) * DRAIN_FRACTION);
  const drained = server.stop(draining);
  // Answers fetches that wait for new records, and group members that wait for a rebalance. All other requests complete on their own.
  services.delayedFetches.release();
  links?.outgoing.release();
  await Promise.all([groups.stop(draining), transactions.stop(draining), drainHttp(draining)]);
  await drained;
  await admin?.whenQuiet(narrow(draining, "stop.linger", clock.mono(), HTTP_LINGER_MS));
}

/** Waits until the next leaders have the records that this node has acknowledged with `acks=1`. Later ones wait for the followers. */
async function drainPartitions({ replicator: { departure } }: ClusterLinks, deadline: Deadline): Promise<void> {
  departure.begin();
  const behind = await departure.drained(deadline);
  if (behind.length === 0) return;
  log("warn", "Records that were acknowledged with acks=1 may be lost, because followers are too slow. Check their disks", {
    partitions: behind.length,
    first: behind[0],
  });
}

/**
 * Hands partition leadership to other nodes before this node stops:
 * 1. Holds back Produce requests while the leaders change.
 * 2. Forwards those requests to the new leaders, so that producers get no errors and do not back off.
 * 3. Closes client connections, which makes the clients refresh their metadata.
 */
async function handOver({ services, controller, membership, replicas, server, forwarding }: NodeParts, deadline: Deadline): Promise<void> {
  const { clock } = services.io;
  const { waitingProducers } = server.router;
  const roundTripMs = controller.roundTrips.longestMs;
  waitingProducers.hold();
  await acknowledged(replicas, narrow(deadline, "stop.acknowledge", clock.mono(), ACKNOWLEDGE_MS + roundTripMs));
  try {
    await membership.leave(narrow(deadline, "stop.leave", clock.mono(), LEAVE_MS + 3 * roundTripMs));
  } catch (error) {
    log("warn", "Other nodes did not take over in time", { cause: String(error) });
  }
  forwarding!.isForAll = true;
  waitingProducers.resume();
  controller.resign();
  const released = server.release(narrow(deadline, "stop.release", clock.mono(), RELEASE_MS + 2 * roundTripMs), CATCH_UP_MS);
  services.delayedFetches.release();
  await released;
}

/**
 * Waits until the in-sync followers have replicated all records of the partitions that this node leads, so that the next leader has them
 * too.
 */
async function acknowledged(replicas: ReplicaSet, deadline: Deadline): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let missing = 1;
  const done = { acknowledged: () => void (--missing === 0 && resolve()) };
  for (const partition of replicas.all()) {
    const last = partition.logEndOffset - 1;
    if (!partition.isLeader || partition.isAcknowledged(last, -1)) continue;
    missing++;
    partition.whenAcknowledged(last, -1, deadline, done, 0);
  }
  done.acknowledged();
  await promise;
}
