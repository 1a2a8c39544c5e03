/** Entry point of `bucket`: a continuous copy of the cluster in an object store (decision 85). Loaded on first use. */
export type { BucketLimits } from "./context.ts";
export { BucketUnusable } from "./errors.ts";
export { NodeBucket } from "./node_bucket.ts";
export { readCatalog, readContents, verifyBucket } from "./objects/inspect.ts";
export type * from "./types.ts";
export { CLOCK_ERROR_MS } from "./upload/wrong_clock.ts";
export { bucketSummary } from "./summary.ts";
