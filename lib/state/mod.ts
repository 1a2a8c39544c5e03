/** Replicated state machines. The controller and the coordinators run them. */
export * from "./access/mod.ts";
export * from "./balance/mod.ts";
export type { Decision, Machine } from "./machine.ts";
export * from "./metadata/mod.ts";
