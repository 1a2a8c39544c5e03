/** A cluster in which one node has not been upgraded yet. */
import { expect, spyOn, test } from "bun:test";
import { Identity } from "../../lib/peers/handshake.ts";
import { TestCluster } from "../support/cluster.ts";

test("controller.changeAccess() is refused while a voter is too old for its records, also while that voter is down", async () => {
  const { introduce } = Identity.prototype;
  let maxVersion = 4;
  using _ = spyOn(Identity.prototype, "introduce").mockImplementation(function (this: Identity) {
    return { ...introduce.call(this), ...this.nodeId === 3 && { maxVersion } };
  });
  await using cluster = await TestCluster.start();
  const { controller, services: { io } } = cluster.node(1);
  const change = () => controller.changeAccess([{ type: "firstUserCreated" }], io.deadlines.in("test", 30_000));
  const refusal = { ok: false, error: "UNSUPPORTED_VERSION", message: expect.stringContaining("upgrade node 3") } as const;
  expect(await change()).toEqual(refusal);
  await cluster.stop(3);
  expect(await change()).toEqual(refusal);
  maxVersion = 5;
  await cluster.start(3);
  expect(await change()).toEqual({ ok: true, value: null });
});
