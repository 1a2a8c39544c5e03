/** A whole node: builds the other modules, starts and stops them, and repairs or rescues its data directory. */
export { CLEANUP_WARNING } from "./cleanup_check.ts";
export { NotController } from "./cluster.ts";
export { loadRoutes } from "./features.ts";
export { planRescue, rescue, type RescuePlan } from "./rescue.ts";
export { removalOf } from "./roster.ts";
export { kafkaLimits, storageSettings } from "./settings.ts";
export { type BootTopic, bootTopicProblems, createMissing, type NodeTuning, RunningNode, startNode } from "./start.ts";
export { SettingsRefused, StartInterrupted } from "./start_attempt.ts";
export { tlsProblems } from "./tls.ts";
