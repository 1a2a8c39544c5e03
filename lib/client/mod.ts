/** Entry point of `client`: a Kafka client for applications, the command line and other brokers. */
export { openAdmin } from "./admin/mod.ts";
export { CorruptBatch, KafkaError } from "./errors.ts";
export { openConsumer } from "./consumer/mod.ts";
export { defaultGroupProtocol } from "./consumer/group/protocol_choice.ts";
export { type BrokerIdentity, identifyBroker } from "./identify.ts";
export * as input from "./input/checks.ts";
export { clientSettings } from "./options.ts";
export { openCluster } from "./pool.ts";
export { openProducer } from "./producer/mod.ts";
export { murmur2, partitionOfHash } from "./producer/murmur2.ts";
export { retry } from "./retry.ts";
export { atController, atCoordinator } from "./routes.ts";
export { ClientCredentials } from "./security/credentials.ts";
export type * from "./security/types.ts";
export type * from "./admin_types.ts";
export type * from "./types.ts";
