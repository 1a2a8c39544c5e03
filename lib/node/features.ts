/** The features of a node. Source: docs/decisions/99_features.md. */
import { loadAdmin } from "../admin/mod.ts";
import type { Services } from "../broker/mod.ts";
import { bucketFeature, bucketRules } from "../bucket/feature.ts";
import type { NodeBucket } from "../bucket/mod.ts";
import { type AnyRules, History, RecordTimes } from "../diagnosis/mod.ts";
import type { Feature } from "../feature.ts";
import { queueRules, queuesFeature } from "../queues/mod.ts";
import { registryFeature, type RegistryServices } from "../registry/mod.ts";
import { searchFeature } from "../search/mod.ts";
import type { StartAttempt } from "./start_attempt.ts";

/** The rules for findings. They exist before the features, because a node that cannot start still judges the facts of other nodes. */
export const FEATURE_RULES: readonly AnyRules[] = [queueRules, bucketRules];

/** Returns the features in the order in which they close, and the services with those that they add. */
export function createFeatures(
  core: Omit<Services, "recordCheck">,
  createBucket: (services: Services) => NodeBucket | null,
  attempt: StartAttempt,
) {
  const registry = registryFeature(core, (): RegistryServices => withRegistry);
  const withRegistry = { ...core, ...registry.services };
  const recordTimes = new RecordTimes(withRegistry);
  const queues = queuesFeature(withRegistry, recordTimes);
  attempt.onFailure(queues.close);
  const { services } = queues;
  const history = new History(services, recordTimes);
  const bucket = createBucket(services);
  const features: readonly Feature[] = [registry, searchFeature(services), queues, bucketFeature(services, bucket)];
  return { services, features, history, bucket };
}

/** Loads all routes now instead of on first use. The simulator needs this, because an import would never finish in simulated time. */
export async function loadRoutes(): Promise<void> {
  await Promise.all([
    loadAdmin(),
    import("../bucket/http/mod.ts"),
    import("../queues/http/mod.ts"),
    import("../registry/http/mod.ts"),
    import("../search/http/mod.ts"),
  ]);
}
