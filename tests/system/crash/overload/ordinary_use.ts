/** Five well-behaved clients. Each repeats one thing without a pause. */
import { Admin, Consumer, Producer } from "../../../../client.ts";
import { type Caller, clientOptions, repeat, request, WRITER_TOPIC } from "./target.ts";

export const logIn: Caller = (target, stop) =>
  repeat(stop, async () => {
    await using admin = await Admin.connect(clientOptions(target, target.writer));
    await admin.describeCluster();
  });

export const startProducer: Caller = (target, stop) =>
  repeat(stop, async (round) => {
    await using producer = await Producer.connect(clientOptions(target, target.writer));
    await producer.send({ topic: WRITER_TOPIC, key: `key-${round}`, value: "x".repeat(2048) });
  });

export const joinAndDeleteGroup: Caller = (target, stop) =>
  repeat(stop, async () => {
    const options = clientOptions(target, target.admin);
    await using admin = await Admin.connect(options);
    while (!stop.aborted) {
      const groupId = `ordinary-${crypto.randomUUID()}`;
      {
        await using consumer = await Consumer.connect({ ...options, groupId, autoOffsetReset: "earliest" });
        consumer.subscribe([WRITER_TOPIC]);
        await consumer.poll(1_000);
      }
      await admin.deleteGroups([groupId]);
    }
  });

export const createAndDeleteTopic: Caller = (target, stop) =>
  repeat(stop, async () => {
    await using admin = await Admin.connect(clientOptions(target, target.admin));
    while (!stop.aborted) {
      const name = `ordinary-${crypto.randomUUID()}`;
      await admin.createTopics([{ name, partitions: 2 }]);
      await admin.deleteTopics([name]);
    }
  });

const LISTS = ["/v1/topics", "/v1/groups", "/v1/cluster", "/metrics", `/v1/topics/${WRITER_TOPIC}/records`];

export const readOverHttp: Caller = (target, stop) =>
  repeat(stop, async (round) => {
    for (const path of LISTS) await (await request(target, round, target.admin, path, { signal: stop })).arrayBuffer();
    const leave = new AbortController();
    const signal = AbortSignal.any([stop, leave.signal]);
    const tail = await request(target, round, target.admin, `/v1/topics/${WRITER_TOPIC}/tail`, { signal });
    await tail.body?.getReader().read();
    leave.abort();
  });

export const ORDINARY_USE = { logIn, startProducer, joinAndDeleteGroup, createAndDeleteTopic, readOverHttp };
