import { expect, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { topic } from "./fixture.ts";
import { leader } from "./leader.ts";

const PARTITIONS = 1_500;
const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

test("the controller elects at most a thousand preferred leaders at once, and the others later", async () => {
  const { controller, time, settings } = await leader();
  const deadline = () => time.deadlines.in("test", 60_000);
  /** Lets the time pass in small steps until the work is done, because it may wait for the other nodes. */
  const finish = async <T>(work: Promise<T>): Promise<T> => {
    let isDone = false;
    const result = work.finally(() => isDone = true);
    for (let waitedMs = 0; !isDone && waitedMs < 10_000; waitedMs += 50) {
      await turn();
      time.advance(50);
    }
    return await result;
  };
  const returning = { id: nodeId(2), rack: null, endpoints: [] };
  const cleanEpoch = await finish(controller.registerBroker(returning, deadline()));
  const assignments = Array.from({ length: PARTITIONS / 2 }, (_, partition) => ({ partition, replicas: [nodeId(2), nodeId(1)] }));
  await finish(controller.createTopics([topic("a", { assignments }), topic("b", { assignments })], false, deadline()));
  // A broker that registers again has restarted, and loses its leaderships.
  await finish(controller.registerBroker({ ...returning, cleanEpoch }, deadline()));
  const led = () =>
    [...controller.image.topics.values()].flatMap(({ partitions }) => partitions).filter(({ leader }) => leader === 2).length;
  const counts = new Set([led()]);
  for (let waitedMs = 0; waitedMs < 3 * settings.preferredLeaderDelayMs; waitedMs += 50) {
    time.advance(50);
    await turn();
    counts.add(led());
  }
  expect([...counts]).toEqual([0, 1_000, PARTITIONS]);
  await controller.close();
});
