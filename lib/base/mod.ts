/** Entry point of `base`: small pure functions that know nothing of Kafka. Every module may import it, and it imports no other. */
export * from "./exact_json.ts";
export * from "./invariant.ts";
export * from "./iso_time.ts";
export * from "./once.ts";
export * from "./subnets.ts";
export * from "./suggestion.ts";
export * from "./sum.ts";
export * from "./texts.ts";
