/** Connects the bucket to a node. A node without a bucket has its routes and findings too, and loads no other file of this module. */
import type { Services } from "../broker/mod.ts";
import type { Feature } from "../feature.ts";
import { narrow } from "../io/mod.ts";
import { hasTieredPartitions } from "../state/mod.ts";
import type { METRICS } from "../telemetry/contract.ts";
import type { Scrape } from "../telemetry/metrics.ts";
import type { BucketFacts } from "./findings.ts";
import type { NodeBucket } from "./node_bucket.ts";

export { bucketRules } from "./findings.ts";

/** Fraction of the remaining time of a stop in which the only broker may copy its latest changes to the bucket. */
const STOP_FRACTION = 0.5;
const BUCKET_STATES = ["copying", "restoring", "read-only", "fenced"] as const;

/** @param bucket null without `bucket.url`. */
export function bucketFeature(services: Services, bucket: NodeBucket | null): Feature {
  const { clock } = services.io;
  return {
    nodeHandlers: bucket?.handlers ?? [],
    addRoutes: async (api) => (await import("./http/mod.ts")).bucketRoutes(api, { services, bucket }),
    addMetrics: (scrape, metrics) => addMetrics(scrape, metrics, bucket),
    facts: async () => ({ bucket: bucket && await factsOf(services, bucket) }),
    close: (deadline) => bucket?.stop(narrow(deadline, "stop.bucket", clock.mono(), (deadline.at - clock.mono()) * STOP_FRACTION)),
  };
}

async function factsOf({ controller, nodeId }: Services, bucket: NodeBucket): Promise<BucketFacts> {
  await bucket.refresh();
  const hasTieredTopics = controller.image.topics.values().some(hasTieredPartitions);
  return { ...bucket.health, isController: controller.quorum().leader === nodeId, hasTieredTopics };
}

function addMetrics(scrape: Scrape, M: typeof METRICS, bucket: NodeBucket | null): void {
  if (bucket === null) return;
  const { health, stats } = bucket;
  for (const state of BUCKET_STATES) scrape.set(M.bucketState, health.state === state ? 1 : 0, { state: state.replace("-", "_") });
  if (health.state !== "read-only") scrape.set(M.bucketAge, health.ageMs / 1000, {});
  scrape.set(M.bucketLagLimit, health.lagMs / 1000, {});
  scrape.set(M.bucketDamaged, health.damagedObjectCount, {});
  scrape.set(M.bucketUnconfirmed, health.unconfirmedTopicCount, { reason: "restored" });
  scrape.set(M.bucketUnconfirmed, health.lostTopicCount, { reason: "lost" });
  scrape.set(M.bucketRequests, stats.requests, {});
  scrape.set(M.bucketRequestFailures, stats.failedRequests, {});
  scrape.set(M.bucketUploadedBytes, stats.uploadedBytes, {});
  scrape.set(M.bucketDownloadedBytes, stats.downloadedBytes, {});
  scrape.set(M.bucketCacheSize, bucket.remoteLogs.cachedBytes, {});
}
