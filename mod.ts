/**
 * Barnabas as a library: runs a Kafka-compatible broker inside your program, and has a Kafka client.
 *
 * ```ts
 * await using broker = await Broker.start({ storage: "memory" });
 * new Kafka({ brokers: [broker.bootstrapServers] });
 * ```
 */
export * from "./client.ts";
export { Broker, type BrokerOptions } from "./lib/embed.ts";
export { Cluster, type ClusterOptions, type MoveOptions } from "./lib/embed/cluster/cluster.ts";
export type { ClusterNode, NodeState } from "./lib/embed/cluster/node.ts";
export type { EmbeddedKafka } from "./lib/embed/embedded_kafka.ts";
export type { GroupLag } from "./lib/embed/lag.ts";
export type { WaitOptions } from "./lib/embed/wait.ts";
export type { AppendedEvent, BrokerEventName, BrokerEvents, Subscription, TopicEvent } from "./lib/embed/events.ts";
export { RequestRefused, WaitTimeoutError } from "./lib/embed/errors.ts";
export { type TestHook, useBroker, useCluster } from "./lib/embed/hooks.ts";
export type { FaultApi, FaultHit, FaultOptions } from "./lib/broker/mod.ts";
export type { Fault, Faults, FaultWaitOptions } from "./lib/embed/faults.ts";
export type { FixtureRecord, Payload, ProducedRecord } from "./lib/embed/produce.ts";
export type { RecordsOptions, SeenRecord } from "./lib/embed/records.ts";
export type { FixtureAcl, SecurityOptions } from "./lib/embed/security.ts";
export type { FixtureTopic, StartTopic } from "./lib/embed/topics.ts";
export { SettingsRefused } from "./lib/node/mod.ts";
export { DataDirectoryRefused } from "./lib/storage/errors.ts";
export { IoFailed } from "./lib/io/errors.ts";
