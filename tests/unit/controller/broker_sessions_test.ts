import { expect, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { leader } from "./leader.ts";

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

/** Starts the leader of three nodes with three registered brokers. */
async function withBrokers() {
  const node = await leader();
  const { controller, time } = node;
  for (const id of [2, 3]) {
    await controller.registerBroker({ id: nodeId(id), rack: null, endpoints: [] }, time.deadlines.in("test", 10_000));
  }
  const fenced = () => [...controller.image.brokers.values()].filter((broker) => broker.fenced).map(({ id }) => Number(id));
  return { ...node, fenced };
}

test("the controller fences a broker whose process has ended as soon as the broker has no lease", async () => {
  const { controller, loseNode, fenced, time, settings: { raft } } = await withBrokers();
  loseNode(2);
  time.advance(raft.leaseMs - raft.heartbeatMs);
  await turn();
  expect(fenced()).toEqual([]);
  time.advance(raft.heartbeatMs * 2);
  await turn();
  expect(fenced()).toEqual([2]);
  await controller.close();
});

test("the controller fences a broker at once if its machine refuses new connections", async () => {
  const { controller, loseNode, refuseNode, fenced } = await withBrokers();
  loseNode(2);
  await turn();
  expect(fenced()).toEqual([]);
  refuseNode(2);
  await turn();
  expect(fenced()).toEqual([2]);
  await controller.close();
});

test("a controller that was paused itself does not fence the brokers that it has not heard of meanwhile", async () => {
  const { controller, loseNode, time, settings, fenced } = await withBrokers();
  time.skip(settings.sessionMs + 100);
  loseNode(2);
  await turn();
  expect(fenced()).toEqual([]);
  await controller.close();
});

test("a new controller fences its silent predecessor without waiting for another whole session", async () => {
  const { controller, followFrozen, time, settings: { raft, sessionMs }, fenced } = await withBrokers();
  const pass = async (ms: number, isOver = () => false) => {
    for (let left = ms; left > 0 && !isOver(); left -= 10) {
      time.advance(10);
      await turn();
    }
  };
  followFrozen(2);
  await pass(raft.electionMaxMs + 100, () => controller.core.role === "leader");
  await pass(2 * raft.heartbeatMs);
  expect([controller.core.role, fenced()]).toEqual(["leader", []]);
  await pass(sessionMs / 2);
  expect(fenced()).toEqual([2]);
  await controller.close();
});
