import { expect, test } from "bun:test";
import { NotController } from "../../../lib/controller/mod.ts";
import { topic } from "./fixture.ts";
import { leader } from "./leader.ts";

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

test("a leader without a valid lease confirms its leadership before it answers validateOnly requests and errors", async () => {
  const { controller, links, time, settings } = await leader();
  const soon = () => time.deadlines.in("test", 10_000);
  const { index } = controller.image;
  expect(await controller.createTopics([topic("a")], true, soon())).toMatchObject([{ ok: true }]);
  expect(controller.image.index).toBe(index);

  links.connected = false;
  time.advance(settings.raft.leaseMs + 50);
  const replies = [controller.createTopics([topic("a")], true, soon()), controller.deleteTopics([{ name: "missing" }], soon())];
  const results = Promise.allSettled(replies);
  let isAnswered = false;
  void Promise.race(replies).then(() => isAnswered = true, () => {});
  await turn();
  expect(isAnswered).toBe(false);
  time.advance(settings.raft.voteRefusalMs);
  // The requests wrote nothing, so their outcome is known: clients can repeat them at the new leader.
  for (const result of await results) expect(result).toEqual({ status: "rejected", reason: new NotController(null, false) });
  await controller.close();
});
