/** Entry point of `bucket`: a continuous copy of the cluster in an object store (decision 85). Loaded on first use. */
export type * from "./types.ts";
