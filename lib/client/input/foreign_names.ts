/** What to write instead of the option names of kafkajs, librdkafka and the Java client. See `Advice` in checks.ts. */

export const CLIENT_ADVICE = {
  "bootstrapServers": "brokers broker bootstrapBrokers bootstrapServer metadata.broker.list servers host port kafkaHost",
  "ssl": "tls",
  'write "ssl" for TLS and "sasl" for a login': "security.protocol",
  "write sasl: { mechanism, username, password }":
    "sasl.mechanism sasl.mechanisms sasl.username sasl.password sasl.jaas.config username password",
  "write ssl: { ca: { path } }": "ssl.ca.location ssl.truststore.location",
  "write ssl: { cert: { path }, key: { path } }": "ssl.certificate.location ssl.key.location ssl.keystore.location",
  "connectTimeoutMs": "connectionTimeout authenticationTimeout socket.connection.setup.timeout.ms",
  "requestTimeoutMs": "timeout timeoutMs socket.timeout.ms",
  'the client retries until a timeout. Set "deliveryTimeoutMs", "requestTimeoutMs" or "retryBackoffMs"': "retry retries",
  'configure LogTape for the category "barnabas"': "logLevel logCreator logger debug",
  "acks": "request.required.acks",
  "idempotent": "enable.idempotence",
  "compression": "compression.type compression.codec",
  "lingerMs": "queue.buffering.max.ms",
  "batchBytes": "batch.size",
  "bufferBytes": "buffer.memory maxBytes fetch.max.bytes",
  "deliveryTimeoutMs": "message.timeout.ms",
  "inFlightMax": "maxInFlightRequests max.in.flight max.in.flight.requests.per.connection",
  "partitioner": "createPartitioner partitioner.class",
  "leave it out. The producer creates missing topics if the broker allows it": "allowAutoTopicCreation allow.auto.create.topics",
  "groupId": "group consumerGroup",
  'write autoOffsetReset: "earliest" to start at the first record': "fromBeginning",
  "write autoCommitIntervalMs: null to turn automatic commits off": "autoCommit enable.auto.commit",
  'write isolation: "read_committed" or "read_uncommitted"': "isolation.level readUncommitted",
  "assignors": "partitionAssigners partitionAssignors partition.assignment.strategy",
  "maxPollIntervalMs": "rebalanceTimeout",
  "fetchMinBytes": "minBytes",
  "fetchMaxWaitMs": "maxWaitTimeInMs fetch.wait.max.ms",
  "partitionBytes": "maxBytesPerPartition max.partition.fetch.bytes",
  "rackId": "client.rack",
  "pass the topic to subscribe() or send()": "topic topics",
};

export const SHARE_ADVICE = {
  'set "share.auto.offset.reset" for the group, with admin.alterConfigs()': "autoOffsetReset fromBeginning",
  'set "share.isolation.level" for the group, with admin.alterConfigs()': "isolation isolation.level",
  'set "share.delivery.count.limit" for the group, with admin.alterConfigs()': "attempts maxAttempts",
  'set "share.retry.backoff.ms" for the group, with admin.alterConfigs()': "backoff",
  'set "share.record.lock.duration.ms" for the group, with admin.alterConfigs()': "lockDuration visibilityTimeout",
};

export const SSL_ADVICE = {
  'leave it out to verify the broker, or write verify: "none"': "rejectUnauthorized",
  'write verify: "chain" to accept any host name': "checkServerIdentity",
  "keyPassword": "passphrase",
  'pass the key store as "key", with "keyStorePassword"': "pfx",
  "versions": "minVersion maxVersion secureProtocol",
};

export const SASL_ADVICE = { username: "user", password: "pass", token: "oauthBearerProvider" };

export const RECORD_ADVICE = {
  "pass each message as a record with its own key and value. sendAll() takes a list of records": "messages topicMessages records",
  "value": "message payload body data",
  "set it in the options of Producer.connect": "acks compression timeout",
};

export const TOPIC_ADVICE = {
  "name": "topic",
  "partitions": "numPartitions partitionCount",
  'write configs: { "cleanup.policy": "compact" }': "configEntries config settings",
};
