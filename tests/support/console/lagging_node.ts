/** A node with groups that read the topic "tea", and a clock that tests advance. */
import { expect } from "bun:test";
import { Consumer } from "../../../mod.ts";
import { ask } from "../admin/ask_node.ts";
import { TestCluster } from "../cluster.ts";

export async function startLaggingNode() {
  const stack = new AsyncDisposableStack();
  const few = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  const settings = { "admin.listener": "127.0.0.1:0", "group.initial.rebalance.delay.ms": "0", ...few };
  const cluster = stack.use(await TestCluster.start({ nodes: 1, settings }));
  /** Repeats the request while a leader or coordinator is not ready. */
  const call = async (method: string, path: string, body?: unknown) => {
    for (;;) {
      const answer = await ask(cluster, 1, method, path, body);
      if (answer.status === 503) continue;
      expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
      return answer.body;
    }
  };
  await call("PUT", "/topics/tea", { partitions: 1 });
  await call("POST", "/topics/tea/records", {
    records: ["green", "poison"].map((value) => ({ value, timestamp: Date.now() - 36 * 3_600_000 })),
  });
  let aheadMs = 0;
  return {
    cluster,
    call,
    commit: (group: string, offset: number) =>
      call("POST", `/groups/${group}/offsets/reset?confirm=true`, { to: { kind: "offset", offset }, topics: [{ topic: "tea" }] }),
    /** Starts a member that never commits. */
    async join(groupId: string) {
      const options = { groupId, clientId: "kettle", autoOffsetReset: "earliest", autoCommitIntervalMs: null } as const;
      const consumer = stack.use(await Consumer.connect({ bootstrapServers: cluster.bootstrapServers, ...options }));
      consumer.subscribe(["tea"]);
      while ((await consumer.poll(1_000)).length === 0);
      return consumer;
    },
    async passMinutes(minutes: number): Promise<void> {
      await cluster.node(1).history.sample();
      cluster.setClockAhead(1, aheadMs += minutes * 60_000);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
