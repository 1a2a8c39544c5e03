/**
 * Barnabas as a library: runs a Kafka-compatible broker inside your program, and has a Kafka client.
 *
 * ```ts
 * await using broker = await Broker.start({ storage: "memory" });
 * new Kafka({ brokers: [broker.bootstrapServers] });
 * ```
 */
export * from "./client.ts";
export { Broker, type BrokerOptions, type GroupLag, type WaitOptions } from "./lib/embed.ts";
export type { AppendedEvent, BrokerEventName, BrokerEvents, Subscription, TopicEvent } from "./lib/embed/events.ts";
export { RequestRefused, WaitTimeoutError } from "./lib/embed/errors.ts";
export { type TestHook, useBroker } from "./lib/embed/hooks.ts";
export type { FixtureRecord, Payload, ProducedRecord } from "./lib/embed/produce.ts";
export type { RecordsOptions, SeenRecord } from "./lib/embed/records.ts";
export type { FixtureAcl, SecurityOptions } from "./lib/embed/security.ts";
export type { FixtureTopic } from "./lib/embed/topics.ts";
export { SettingsRefused } from "./lib/node/mod.ts";
