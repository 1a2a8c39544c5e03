/** Starts of a node under unusual conditions, which must succeed. */
import { expect, spyOn, test } from "bun:test";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { createDeadlines, type Io } from "../../../lib/io/mod.ts";
import { startNode } from "../../../lib/node/mod.ts";
import { NodeStorage } from "../../../lib/storage/node_storage.ts";

const memoryIo = (): Io => createMemoryIo({ onFatal: (_, why) => expect(why).toBe("") });

async function startAndStop(io: Io, settings: Readonly<Record<string, string>> = {}): Promise<void> {
  const config = new NodeSettings(new Map(Object.entries({ "listeners": "127.0.0.1:0", "admin.listener": "none", ...settings })));
  const topics = [{ name: "orders", partitions: 1, configs: new Map() }];
  const node = await startNode({ io, config, directory: "memory", inMemory: true, topics });
  expect(node.controller.image.topics.has("orders")).toBe(true);
  await node.stop();
}

test("startNode() succeeds after a recovery of five minutes", async () => {
  const io = memoryIo();
  let skippedMs = 0;
  const clock = { ...io.clock, mono: () => io.clock.mono() + skippedMs };
  const recover = spyOn(NodeStorage.prototype, "start").mockImplementation(function (this: NodeStorage, ...args) {
    recover.mockRestore();
    skippedMs = 300_000;
    return this.start(...args);
  });
  await startAndStop({ ...io, clock, deadlines: createDeadlines(clock, io.timers) });
});

test("startNode() accepts the largest value of queued.max.request.bytes", async () => {
  await startAndStop(memoryIo(), { "queued.max.request.bytes": "9223372036854775807" });
});
