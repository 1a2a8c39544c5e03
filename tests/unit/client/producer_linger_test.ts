/** How long a producer waits for more records before it sends a batch. */
import { expect, test } from "bun:test";
import { openCluster, openProducer, type ProducerOptions } from "../../../lib/client/mod.ts";
import { createDeadlines } from "../../../lib/io/mod.ts";
import { InitProducerId, Produce, readBatchHeader } from "../../../lib/protocol/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";
import { type ReceivedRequest, ScriptedBroker, stored } from "../../support/client/scripted_broker.ts";
import { io } from "../../support/client/setup.ts";

/** Starts a broker that answers Produce requests only when told, and a producer whose clock only the test advances. */
async function start(options: Partial<ProducerOptions>) {
  const unanswered: ReceivedRequest[] = [];
  const broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api === InitProducerId) return broker.reply(asked, { errorCode: 0, producerId: 1, producerEpoch: 0 });
    if (asked.api !== Produce) return undefined;
    unanswered.push(asked);
    return null;
  });
  const time = new ManualTime();
  const manual = { ...io, clock: time.clock, timers: time.timers, deadlines: createDeadlines(time.clock, time.timers) };
  const settings = { bootstrapServers: broker.address, ...options };
  const cluster = openCluster(manual, settings);
  const settled = async (work: Promise<unknown>): Promise<void> => {
    let isSettled = false;
    void work.finally(() => isSettled = true);
    while (!isSettled) await time.settle();
  };
  await settled(cluster.topics(["t"], manual.deadlines.in("test", 10_000)));
  const producer = openProducer(manual, settings, cluster);
  return {
    time,
    async send(value: string): Promise<void> {
      void producer.send({ topic: "t", value });
      await time.settle();
    },
    answer(): void {
      for (const asked of unanswered.splice(0)) broker.later(asked, stored(asked.request, 0));
    },
    /** Resolves with the number of records in each request, as soon as there are `count` requests. */
    async requests(count: number): Promise<readonly number[]> {
      while (broker.of(Produce).length < count) await time.settle();
      return broker.of(Produce).map(({ request }) => readBatchHeader(request.topicData[0].partitionData[0].records).recordCount);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      this.answer();
      await settled(producer.close());
      broker[Symbol.dispose]();
    },
  };
}

test("without lingerMs, a record waits only while the broker has an unanswered request, for at most 5 ms", async () => {
  await using run = await start({});
  await run.send("a");
  expect(await run.requests(1)).toEqual([1]);
  for (const value of ["b", "c", "d"]) await run.send(value);
  run.answer();
  expect(await run.requests(2)).toEqual([1, 3]);
  for (const value of ["e", "f"]) await run.send(value);
  run.time.advance(5);
  expect(await run.requests(3)).toEqual([1, 3, 2]);
});

test("with lingerMs, a record waits for that time even if the broker is idle", async () => {
  await using run = await start({ lingerMs: 20 });
  for (const value of ["a", "b"]) await run.send(value);
  run.time.advance(19);
  await run.send("c");
  run.time.advance(1);
  expect(await run.requests(1)).toEqual([3]);
});
