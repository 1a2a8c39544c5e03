/** The voters of a cluster whose nodes join, fail and are changed by hand. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import type { MetadataState } from "../../../lib/state/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { TestCluster } from "../../support/cluster.ts";

setDefaultTimeout(60_000);

/** Waits until a node has applied the entry with these voters. */
async function untilVoters(cluster: TestCluster, id: number, voters: readonly number[]): Promise<void> {
  const { controller } = cluster.node(id);
  const isDone = () => `${controller.core.snapshotMeta(controller.image.index)?.voters}` === `${voters}`;
  if (!isDone()) await new Promise<void>((resolve) => controller.onApplied(() => isDone() && resolve()));
}

test("a dead voter is replaced, returns as an observer, and stops alone when its metadata differs", async () => {
  const cluster = await TestCluster.start({ settings: { "controller.quorum.replace.after.ms": "1000" } });
  await cluster.join();
  const dead = cluster.ids.find((id) => id !== cluster.controllerId)!;
  const voters = cluster.ids.filter((id) => id !== dead);
  cluster.kill(dead);
  await untilVoters(cluster, 4, voters);

  const { controller: returned } = await cluster.start(dead);
  const { controller, services: { io } } = cluster.node(4);
  const soon = () => io.deadlines.in("test", 10_000);
  expect(await controller.leaderQuorum(soon())).toMatchObject({ voters: voters.map((id) => ({ id })), observers: [{ id: dead }] });
  (returned.image as MetadataState).replay({ type: "configsChanged", resource: "group", name: "a", changes: [["x", "1"]] });
  const stopped = cluster.nextFailure();
  await controller.checkState(soon());
  expect(await stopped).toStartWith(`Node ${dead}: Cannot continue: the metadata of this node differs`);
  cluster.failures.shift();
  await cluster[Symbol.asyncDispose]();
});

test("changes by hand stay until the setting is removed, and never leave a majority down", async () => {
  await using cluster = await TestCluster.start();
  await cluster.join({ "process.roles": "broker" });
  const env = { BARNABAS_BOOTSTRAP: cluster.bootstrapServers[3]! };
  const run = (...args: readonly unknown[]) => runWith({ isReal: true, env }, ...args.map(String));
  const refusal = async (...args: readonly unknown[]) => (await run("cluster", ...args)).error;
  const { controller, services: { io } } = cluster.node(4);
  const size = () => controller.image.configs("broker", "").get("controller.quorum.size");

  expect(await refusal("add-voter", 4)).toContain('"process.roles" does not contain "controller"');
  expect(await refusal("add-voter", 1)).toContain("it is a voter already");
  expect(await refusal("remove-voter", 4)).toContain("the voters are 1, 2, 3");
  expect(await refusal("remove-voter", 9)).toContain("no such node");
  expect(size()).toBeUndefined();

  const leader = cluster.controllerId;
  const others = [1, 2, 3].filter((id) => id !== leader);
  expect(JSON.parse((await run("cluster", "remove-voter", leader, "--json")).out)).toEqual({ voters: others });
  expect(size()).toBe("manual");
  const quorum = JSON.parse((await run("cluster", "quorum", "--json")).out);
  expect(others).toContain(quorum.leaderId);
  expect(quorum.observers).toMatchObject(
    [leader, 4].map((id) => ({ id, directoryId: controller.image.nodes.get(nodeId(id))!.directoryId })),
  );
  expect(await run("cluster", "add-voter", leader)).toMatchObject({ code: 0, out: "The voters are 1, 2, 3\n" });

  await cluster.stop(leader);
  const change = (id: number, isVoter: boolean) => controller.changeVoter(nodeId(id), isVoter, io.deadlines.in("test", 10_000));
  expect(await change(others[0]!, false)).toMatchObject({
    ok: false,
    message: expect.stringContaining(`Start or remove node ${leader} first`),
  });
  expect(await change(leader, false)).toMatchObject({ ok: true });
  await cluster.start(leader);
  expect(controller.core.voters).toEqual(others.map(nodeId));
  expect(await run("config", "unset", "broker", "controller.quorum.size")).toMatchObject({ code: 0 });
  await untilVoters(cluster, 4, [1, 2, 3]);
});
