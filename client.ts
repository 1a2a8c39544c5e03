/** `barnabas/client`: the Kafka client without the broker, for small bundles. */
export { Admin, Consumer, Producer, ShareConsumer, Worker } from "./lib/connect.ts";
export { KafkaError } from "./lib/client/mod.ts";
export type * from "./lib/client/mod.ts";
