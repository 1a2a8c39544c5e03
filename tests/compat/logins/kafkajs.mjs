/** Makes the attempts of `attempt.ts` with kafkajs. */
import { readFileSync } from "node:fs";
import { Kafka, logLevel, Partitioners } from "kafkajs";

async function attempt({ bootstrap, mechanism, user, password, token, authority, identity, topic }) {
  const own = identity === "" ? {} : { key: readFileSync(identity), cert: readFileSync(identity) };
  const login = { mechanism, username: user, password, oauthBearerProvider: () => ({ value: token }) };
  const kafka = new Kafka({
    brokers: [bootstrap],
    ssl: { ca: readFileSync(authority), ...own },
    sasl: mechanism === "mutual TLS" ? undefined : login,
    connectionTimeout: 30_000,
    retry: { retries: 0 },
    logLevel: logLevel.NOTHING,
  });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic, messages: [{ value: topic }] });
  const consumer = kafka.consumer({ groupId: topic, retry: { retries: 5 } });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  return await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error));
    consumer.run({ eachMessage: ({ message }) => resolve(`read ${message.value}`) }).catch(reject);
  });
}

const attempts = JSON.parse(readFileSync(0, "utf8"));
const outcomes = await Promise.all(attempts.map((one) => attempt(one).catch(String)));
process.stdout.write(JSON.stringify(outcomes), () => process.exit(0));
