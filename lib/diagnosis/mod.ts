/**
 * Entry point of `diagnosis`: the facts and findings of `barnabas doctor`, the lag of groups, and the history of a node. A node loads only
 * these exports at its start. `doctor/mod.ts` makes a diagnosis, and `http/mod.ts` has the routes. Source: docs/decisions/40_diagnosis.md.
 */
export { DiskSpace } from "./facts/disk_space.ts";
export { FactCollector } from "./facts/fact_collector.ts";
export { type CertificateFacts, IDLE_TRANSACTION_MS, type MetadataFacts, type Sample, sampleOf } from "./facts/facts.ts";
export { idleTransactions } from "./facts/idle_transactions.ts";
export { type Finding, fix, nodesText, sampleText, wordOf } from "./findings/finding.ts";
export { type AnyRules, cleanupDefaultsOf, type Rules } from "./findings/cluster.ts";
export { oldCopyWitnesses, reportedFiles, setAsideFacts, setAsideFindings } from "./findings/set_aside.ts";
export { History } from "./history/history.ts";
export { type LagSources, offsetsOfGroups, oldestMs, pacer, positionsOf, type TimedLag } from "./lag/positions.ts";
export { isIgnored, TROUBLES } from "./lag/trouble.ts";
export { RecordTimes } from "./lag/record_times.ts";
