/** The commands of the two JavaScript libraries, with kafkajs as their Kafka client. registry_compat.ts describes the commands. */
import process from "node:process";
import { json } from "node:stream/consumers";
import kafkajs from "kafkajs";

export const input = await json(process.stdin);
const { topic, records } = input;
const kafka = new kafkajs.Kafka({ brokers: [input.bootstrap], logLevel: kafkajs.logLevel.NOTHING });

async function write({ encode }) {
  const producer = kafka.producer();
  await producer.connect();
  for (const record of records) {
    const headers = {};
    await producer.send({ topic, messages: [{ key: record.key, value: await encode(record, headers), headers }] });
  }
  return null;
}

async function read({ decode }) {
  const consumer = kafka.consumer({ groupId: `reader-${process.pid}` });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  const messages = new Map();
  const { promise, resolve, reject } = Promise.withResolvers();
  consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error));
  await consumer.run({
    eachMessage({ message }) {
      if (messages.set(String(message.key), message).size === records.length) resolve();
    },
  });
  await promise;
  const values = {};
  for (const record of records) values[record.key] = await decode(record, messages.get(record.key)).catch(String);
  return values;
}

export async function runCommand(library) {
  const result = await { write, read, admin: library.admin }[process.argv[2]](library);
  process.stdout.write(JSON.stringify(result), () => process.exit());
}
