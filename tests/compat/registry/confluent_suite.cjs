// Loads the integration tests in the package @confluentinc/schemaregistry, for `bun test`. They have fixed addresses, which this file replaces.
// Their Kafka client downloads a binary from outside npm, so kafkajs takes its place.
const { mock, ...globals } = require("bun:test");
const { CompressionTypes, Kafka, logLevel, PartitionAssigners } = require("kafkajs");

const kafka = new Kafka({ brokers: [process.env.BOOTSTRAP], logLevel: logLevel.NOTHING });

/** Each consumer gets its own group, because kafkajs assigns only the topics of the group's leader. */
function consumer({ kafkaJS: { fromBeginning } }) {
  const real = kafka.consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 50 });
  return { ...real, subscribe: ({ topic }) => real.subscribe({ topic, fromBeginning }) };
}

class TestKafka {
  producer = () => kafka.producer();
  consumer = consumer;
}

mock.module("@jest/globals", () => globals);
mock.module("@confluentinc/kafka-javascript", () => ({ KafkaJS: { Kafka: TestKafka, CompressionTypes, PartitionAssigners } }));

const dist = "./node_modules/@confluentinc/schemaregistry/dist";
require(`${dist}/test/test-constants.js`).clientConfig.baseURLs = [process.env.REGISTRY_URL];
for (const name of ["client", "avro", "json"]) require(`${dist}/e2e/schemaregistry-${name}.spec.js`);
