/**
 * Collects the metrics of all modules for one scrape, under their Prometheus names. `metrics.topics.max` and `metrics.group.lag.max` limit
 * the number of time series.
 */
import { UNREADY_CODES } from "../../broker/mod.ts";
import { FRACTION_BOUNDS } from "../../io/mod.ts";
import { errorName } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/mod.ts";
import { METRICS as M } from "../../telemetry/contract.ts";
import { Scrape } from "../../telemetry/metrics.ts";
import { VERSION } from "../../version.ts";
import type { AdminContext } from "../context.ts";
import { cluster } from "./cluster.ts";
import { groupLag } from "./group_lag.ts";

/** Grace period after `transaction.max.timeout.ms` before an open transaction counts as late. The same as in Apache Kafka. */
const LATE_AFTER_MS = 300_000;
const STORAGE_STATES = ["ok", "stalled", "full", "failed"] as const;

export async function collect(context: AdminContext): Promise<Scrape> {
  const scrape = new Scrape();
  node(scrape, context);
  requests(scrape, context);
  memory(scrape, context);
  metadata(scrape, context);
  cluster(scrape, context);
  await storage(scrape, context);
  topics(scrape, context);
  transactions(scrape, context);
  await Promise.all([groups(scrape, context), ...context.features.map((feature) => feature.addMetrics?.(scrape, M))]);
  for (const { op, exceeded, usedShare, shareSum } of context.services.io.deadlines.stats()) {
    scrape.set(M.deadlineExceeded, exceeded, { op });
    scrape.histogram(M.deadlineUsed, { bounds: FRACTION_BOUNDS, cumulative: usedShare, sum: shareSum }, { op });
  }
  return scrape;
}

function node(scrape: Scrape, { meter, readiness }: AdminContext): void {
  const reasons = new Set(readiness.reasons().map(({ code }) => code));
  scrape.set(M.buildInfo, 1, { version: VERSION, runtime: meter.runtime });
  scrape.set(M.ready, reasons.size === 0 ? 1 : 0, {});
  for (const reason of UNREADY_CODES) scrape.set(M.unready, reasons.has(reason) ? 1 : 0, { reason });
  scrape.set(M.processCpu, meter.cpuSeconds(), {});
  scrape.set(M.processResident, meter.residentBytes(), {});
  scrape.set(M.processOpenFds, meter.openFiles(), {});
  scrape.set(M.processMaxFds, meter.openFilesMax(), {});
  scrape.set(M.processStart, meter.startSeconds, {});
}

function requests(scrape: Scrape, { server, services, peerConnectionsCreated, certificates }: AdminContext): void {
  scrape.set(M.peerConnectionsCreated, peerConnectionsCreated(), {});
  for (const { listener, expiresAtMs, refusal } of certificates()) {
    scrape.set(M.certificateExpiry, expiresAtMs / 1000, { listener });
    scrape.set(M.certificateRefused, refusal === null ? 0 : 1, { listener });
  }
  const { listeners, refused, requestsInFlight, apis, peerEvents } = server.stats;
  for (const { name: listener, connections, accepted, receivedBytes, sentBytes } of listeners) {
    scrape.set(M.connections, connections, { listener });
    scrape.set(M.connectionsAccepted, accepted, { listener });
    scrape.set(M.receivedBytes, receivedBytes, { listener });
    scrape.set(M.sentBytes, sentBytes, { listener });
  }
  for (const { listener, mechanism, ...counts } of services.logins.counts()) {
    for (const [outcome, count] of Object.entries(counts)) scrape.set(M.logins, count, { listener, mechanism, outcome });
  }
  scrape.set(M.connectionsRefused, refused, {});
  for (const [event, count] of peerEvents) scrape.set(M.peerEvents, count, { event });
  for (const [quota, count] of services.quotas.exceeded) scrape.set(M.quotaExceeded, count, { quota });
  scrape.set(M.requestsInFlight, requestsInFlight, {});
  for (const { name: api, requests, failures, errors, seconds } of apis) {
    requests.forEach((count, version) => count > 0 && scrape.set(M.requests, count, { api, version: String(version) }));
    scrape.set(M.requestFailures, failures, { api });
    for (const [code, count] of errors) scrape.set(M.requestErrors, count, { api, error: errorName(code) });
    // Omit Kafka APIs that clients have not used. Most nodes use only about a third of them.
    if (requests.some((count) => count > 0)) scrape.histogram(M.requestSeconds, seconds, { api });
  }
}

function memory(scrape: Scrape, { services, server, meter }: AdminContext): void {
  const { budget, buffers, connectionBytes, peerEvents } = server.stats;
  const { queuedBytes, unwrittenBytes, indexBytes } = services.storage.stats;
  const { fetchBudget, delayedFetches, fetchSessions } = services;
  const { arrivingBodies, httpBodies, searches, searchResults, timestampSearches } = services.memory;
  const parts = {
    requests: budget.heldBytes + budget.partialBytes,
    connections: connectionBytes,
    http_bodies: arrivingBodies.usedBytes + httpBodies.usedBytes,
    searches: searches.usedBytes + searchResults.usedBytes + timestampSearches.usedBytes,
    request_buffers_idle: buffers.idleBytes,
    fetch_replies: fetchBudget.usedBytes,
    wal_queue: queuedBytes,
    unwritten: unwrittenBytes,
    index_cache: indexBytes,
    heap: meter.heapBytes(),
  };
  for (const [part, bytes] of Object.entries(parts)) scrape.set(M.memory, bytes, { part });
  scrape.set(M.readPauses, budget.pauses, {});
  scrape.set(M.requestMemoryRefusals, peerEvents.get("noMemory") ?? 0, {});
  scrape.set(M.fetchesParked, delayedFetches.size, {});
  scrape.set(M.fetchesWaiting, fetchBudget.waiting, {});
  scrape.set(M.fetchSessions, fetchSessions.size, {});
}

function metadata(scrape: Scrape, { services: { controller, nodeId } }: AdminContext): void {
  const { image } = controller;
  const { leader, term, snapshotFailure } = controller.quorum();
  let leaderless = 0;
  for (const { partitions } of image.topics.values()) for (const { leader } of partitions) if (leader === -1) leaderless++;
  scrape.set(M.topics, image.topics.size, {});
  scrape.set(M.partitions, image.partitionCount, {});
  scrape.set(M.partitionsLeaderless, leaderless, {});
  scrape.set(M.metadataIndex, image.index, {});
  scrape.set(M.versionLevel, controller.versions.status().level, {});
  scrape.set(M.raftTerm, term, {});
  scrape.set(M.raftLeader, leader === nodeId ? 1 : 0, {});
  const { stats } = controller;
  scrape.histogram(M.raftStepSeconds, stats.stepSeconds, {});
  scrape.set(M.metadataReads, stats.reads, {});
  scrape.set(M.leaseValidReads, stats.readsUnderLease, {});
  scrape.set(M.raftSnapshotFailed, snapshotFailure === null ? 0 : 1, {});
}

async function storage(scrape: Scrape, { services: { storage, settings }, disk }: AdminContext): Promise<void> {
  const { health, stats, damage } = storage;
  for (const state of STORAGE_STATES) scrape.set(M.storageState, health.state === state ? 1 : 0, { state });
  scrape.histogram(M.walCommitSeconds, stats.commitSeconds, {});
  scrape.set(M.walWrittenBytes, stats.writtenBytes, {});
  scrape.set(M.walSyncRunning, health.syncRunningMs / 1000, {});
  scrape.set(M.walQueueLimit, settings.walQueueBytesMax, {});
  scrape.set(M.openFiles, stats.openFiles, {});
  let sizeBytes = 0;
  let offline = 0;
  for (const log of storage.logs()) {
    sizeBytes += log.sizeBytes;
    if (log.offlineReason !== null) offline++;
  }
  scrape.set(M.logsSize, sizeBytes, {});
  scrape.set(M.partitionsOffline, offline, {});
  scrape.set(M.damageFound, damage.found, {});
  scrape.set(M.damageRepaired, damage.repaired, {});
  scrape.set(M.damageUnrepaired, damage.current.length, {});
  scrape.set(M.scrubbedBytes, damage.scrubbedBytes, {});
  const space = await disk.look();
  if (space === null) return;
  scrape.set(M.diskFree, space.usableBytes, {});
  scrape.set(M.diskSize, space.totalBytes, {});
}

function topics(scrape: Scrape, { services: { partitions, settings } }: AdminContext): void {
  const byTopic = new Map<string, { sizeBytes: number; totalBytes: number; records: number; bytes: number }>();
  const omitted = new Set<string>();
  for (const partition of partitions.all()) {
    const { topic, sizeBytes, highWatermark } = partition;
    let sums = byTopic.get(topic);
    if (sums === undefined) {
      if (byTopic.size >= settings.metricsTopicsMax) {
        omitted.add(topic);
        continue;
      }
      byTopic.set(topic, sums = { sizeBytes: 0, totalBytes: 0, records: 0, bytes: 0 });
    }
    sums.sizeBytes += sizeBytes;
    if (partition.isLeader) sums.totalBytes += partition.totalBytes ?? NaN;
    sums.records += highWatermark;
    sums.bytes += partition.readableBytes("consumer");
  }
  for (const [topic, { sizeBytes, totalBytes, records, bytes }] of byTopic) {
    scrape.set(M.topicSize, sizeBytes, { topic });
    if (!Number.isNaN(totalBytes)) scrape.set(M.topicTotalSize, totalBytes, { topic });
    scrape.set(M.topicRecords, records, { topic });
    scrape.set(M.topicBytes, bytes, { topic });
  }
  scrape.set(M.rowsOmitted, omitted.size, { family: "topic" });
}

function transactions(scrape: Scrape, { services }: AdminContext): void {
  const { loading, active, states, ending } = services.transactions.stats();
  for (const [state, count] of states) scrape.set(M.transactions, count, { state });
  scrape.set(M.transactionShards, loading, { state: "loading" });
  scrape.set(M.transactionShards, active, { state: "active" });
  scrape.set(M.transactionsEnding, ending, {});
  const { partitions, settings, io } = services;
  const lateBefore = io.clock.wall() - settings.transactionMaxTimeoutMs - LATE_AFTER_MS;
  let late = 0;
  for (const partition of partitions.all()) if (partition.isLeader && hasLateTransaction(partition, lateBefore)) late++;
  scrape.set(M.partitionsWithLateTransactions, late, {});
}

/** Returns whether the partition has an open transaction whose last record was written before `timeMs`. */
function hasLateTransaction(partition: Partition, timeMs: number): boolean {
  // Most partitions have no open transactions. Listing their producers would take too long.
  if (partition.lastStableOffset === partition.highWatermark) return false;
  return partition.producers().some(({ currentTxnStartOffset, lastTimestamp }) => currentTxnStartOffset >= 0 && lastTimestamp < timeMs);
}

async function groups(scrape: Scrape, { services }: AdminContext): Promise<void> {
  const { loading, active, groups, waiting, rebalances } = services.groups.stats();
  for (const [state, count] of groups) scrape.set(M.groups, count, { state });
  scrape.set(M.groupShards, loading, { state: "loading" });
  scrape.set(M.groupShards, active, { state: "active" });
  scrape.set(M.groupRequestsWaiting, waiting, {});
  scrape.set(M.groupRebalances, rebalances, {});
  const { rows, omitted } = await groupLag(services);
  for (const { group, topic, lag } of rows) scrape.set(M.groupLag, lag, { group, topic });
  scrape.set(M.rowsOmitted, omitted, { family: "group_lag" });
}
