/** A worker on an embedded cluster whose leaders and coordinators change. */
import { expect, test } from "bun:test";
import { Cluster, Worker } from "../../../../mod.ts";
import { Signal } from "../../../../lib/client/consumer/signal.ts";
import { useSteadyClock } from "../../../support/steady_clock.ts";
import { io } from "../../../support/client/setup.ts";

test("a worker continues after its leader and coordinator is killed, and gets the interrupted job again", async () => {
  using _clock = useSteadyClock();
  await using cluster = await Cluster.start({ topics: ["jobs"], settings: { "offsets.topic.num.partitions": "1" } });
  const events: string[] = [];
  const changed = new Signal();
  const until = async (count: number) => {
    while (events.length < count) await changed.wait(io, null);
  };
  const note = (event: string) => (events.push(event), changed.notifyAll());
  const options = { bootstrapServers: cluster.bootstrapServers, groupId: "g", topics: ["jobs"], concurrency: 2, onError() {} };
  await using _worker = await Worker.start(options, async ({ offset, signal }) => {
    note(`start ${offset}`);
    if (events.length > 1) return;
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    note(`abort ${offset}`);
  });
  const leader = await cluster.leader("jobs");
  await cluster.moveCoordinator("g", { to: leader });
  await cluster.produce("jobs", [{ value: "a" }]);
  await until(1);
  await leader.kill();
  await until(3);
  await cluster.produce("jobs", [{ value: "b" }]);
  await until(4);
  expect(events).toEqual(["start 0", "abort 0", "start 0", "start 1"]);
}, 60_000);
