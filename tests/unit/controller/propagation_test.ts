import { expect, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { topic } from "./fixture.ts";
import { leader } from "./leader.ts";

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

test("controller.createTopics() answers within its deadline although another broker does not confirm the new topic", async () => {
  const { controller, time } = await leader();
  const within = (ms: number) => time.deadlines.in("test", ms);
  // The other two nodes of this test store all entries, but never confirm that they have applied them.
  await controller.registerBroker({ id: nodeId(2), rack: null, endpoints: [] }, within(10_000));
  let isAnswered = false;
  const creating = controller.createTopics([topic("a")], false, within(1_000)).finally(() => isAnswered = true);
  await turn();
  expect([controller.image.topics.has("a"), isAnswered]).toEqual([true, false]);
  time.advance(600);
  expect(await creating).toMatchObject([{ ok: true }]);
  await controller.close();
});
