import { expect, test } from "bun:test";
import { cutFrames, encodeResponse, Heartbeat, Reader, readRequestPrefix, Writer } from "../../../lib/protocol/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { Client } from "../../../lib/sim/workloads/client.ts";
import { WireConnection } from "../../../lib/sim/workloads/wire.ts";
import type { WorkloadContext } from "../../../lib/sim/workloads/types.ts";

const VERSION = 1;
const NODE = { host: "node1", port: 9092 };

/**
 * Runs a fake broker that waits for a number of heartbeats, and then responds in the given order. Each item of `order` is the index of a request. For
 * an index without a request, the response has an unknown correlation id.
 */
async function answerHeartbeats(
  requests: number,
  order: readonly number[],
  thenCloses = false,
): Promise<{ violation: string | null; codes: unknown[] }> {
  const world = new World(1);
  const network = new Network(world, { cutShare: 0, shortWriteShare: 0, windowBytesMin: 100_000 });
  const machine = (name: string) => new Machine(world, name, new PageCacheDisk(world, name), network);
  const server = machine("node1").start();
  let arrived: number[] = [];
  const listening = server.net.listen(NODE, (socket) => ({
    onData(chunk) {
      const { frames } = cutFrames(chunk.slice(), 1_000);
      arrived.push(...frames.map((frame) => readRequestPrefix(new Reader(frame)).correlationId));
      if (arrived.length < requests) return;
      const chunks = order.flatMap((at) => encodeResponse(Heartbeat, VERSION, arrived[at] ?? 99, { errorCode: at }, new Writer()));
      for (const bytes of chunks) socket.write(bytes);
      arrived = [];
      if (thenCloses) server.timers.after(10, () => socket.end());
    },
    onDrain() {},
    onClose() {},
  }), server.deadlines.in("listen", 1_000));
  const context: Partial<WorkloadContext> = { world, onRunEnd() {} };
  const client = new Client(context as WorkloadContext, "c", machine("client1"));
  const codes: unknown[] = [];
  const asking = listening.then(async () => {
    const connection = (await WireConnection.open(client, NODE, "c", 1_000))!;
    const request = { groupId: "g", generationId: 1, memberId: "m" };
    const replies = Array.from({ length: requests }, () => connection.call(Heartbeat, VERSION, request));
    for (const reply of replies) codes.push((await reply)?.errorCode ?? null);
  });
  world.run(60_000);
  // Simulated time stops after a violation.
  if (world.violation === null) await asking;
  return { violation: world.violation?.message ?? null, codes };
}

test("responses belong to their requests, and requests without one end with null when the connection closes", async () => {
  expect(await answerHeartbeats(4, [0, 1, 2, 3])).toEqual({ violation: null, codes: [0, 1, 2, 3] });
  expect(await answerHeartbeats(4, [0, 1], true)).toEqual({ violation: null, codes: [0, 1, null, null] });
});

test("a response out of order, a duplicate and an unexpected one are violations", async () => {
  expect((await answerHeartbeats(3, [0, 2, 1])).violation).toMatch(
    /^c: reply order: Heartbeat v1 \(\d+\) is next, .* that of Heartbeat v1, which was sent later$/,
  );
  expect((await answerHeartbeats(2, [0, 0, 1])).violation).toContain("which belongs to no request");
  expect((await answerHeartbeats(1, [0, 0])).violation).toMatch(
    /^c: a response with the correlation id \d+ arrived, but no request is in flight$/,
  );
  expect((await answerHeartbeats(1, [7])).violation).toContain("the response has the correlation id 99, which belongs to no request");
});
