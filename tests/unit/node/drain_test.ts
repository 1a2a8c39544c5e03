/** Checks what clients and load balancers see while a node starts and stops. */
import { expect, spyOn, test } from "bun:test";
import { FactCollector } from "../../../lib/diagnosis/facts/fact_collector.ts";
import { openAdmin } from "../../../lib/admin/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { Metadata } from "../../../lib/protocol/mod.ts";
import type { Storage } from "../../../lib/storage/mod.ts";
import { Producer } from "../../../lib/connect.ts";
import { Broker } from "../../../mod.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { TestClient } from "../../support/node/client.ts";

test("/livez is available from the start, and /readyz says why the node is not ready", async () => {
  const io = createMemoryIo({ onFatal: () => {} });
  const admin = await openAdmin(io, new FactCollector(io, { nodeId: 1 }), { host: "127.0.0.1", port: 0 }, io.deadlines.in("test", 5_000), {
    isRestricted: false,
  });
  try {
    const ask = async (path: string) => {
      const reply = await fetch(`http://127.0.0.1:${admin.address.port}${path}`);
      return { status: reply.status, type: reply.headers.get("content-type"), body: await reply.json() };
    };
    expect(await ask("/livez")).toMatchObject({ status: 200, body: { status: "ok" } });
    expect(await ask("/readyz")).toMatchObject({
      status: 503,
      body: { status: "unavailable", reasons: [expect.stringContaining("starting")] },
    });
    expect(await ask("/metrics")).toMatchObject({
      status: 503,
      type: "application/problem+json",
      body: { title: "Starting", status: 503 },
    });
  } finally {
    admin.close();
  }
});

test("a stopping node first changes /readyz, keeps serving for shutdown.delay.ms, and then ends", async () => {
  using _clock = useSteadyClock();
  const broker = await Broker.start({
    storage: "memory",
    topics: ["orders"],
    admin: "127.0.0.1:0",
    settings: { "shutdown.delay.ms": "500" },
  });
  const readyz = () => fetch(`http://127.0.0.1:${broker.adminAddress!.port}/readyz`);
  expect((await readyz()).status).toBe(200);
  const closing = broker.close();
  const reply = await readyz();
  expect([reply.status, await reply.json()]).toEqual([503, {
    status: "unavailable",
    reasons: ["The node is stopping: it completes requests in progress and then exits"],
  }]);
  // A client that has not checked /readyz yet can still connect.
  using late = await TestClient.connect(broker);
  expect((await late.call(Metadata, { topics: null })).topics).toHaveLength(1);
  const producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers });
  expect(await producer.send({ topic: "orders", value: "late" })).toMatchObject({ offset: 0 });
  await producer.close();
  await closing;
  await expect(TestClient.connect(broker)).rejects.toThrow();
});

test("a stopping node closes its storage even if an earlier step fails", async () => {
  const broker = await Broker.start({ storage: "memory" });
  const { controller, services } = broker.node as RunningNode;
  const closeController = controller.close.bind(controller);
  spyOn(controller, "close").mockImplementation(() => closeController().then(() => Promise.reject(new Error("planted"))));
  const closeStorage = spyOn(services.storage as Storage, "close");
  await expect(broker.close()).rejects.toThrow("planted");
  expect(closeStorage).toHaveBeenCalledTimes(1);
});
