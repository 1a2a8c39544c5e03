import { expect, test } from "bun:test";
import { type BrokerOptions, useBroker } from "../../../mod.ts";

function hooked(options?: Partial<BrokerOptions>) {
  const hooks: (() => Promise<void>)[] = [];
  const broker = useBroker((run) => hooks.push(run), (run) => hooks.push(run), options);
  return { broker, before: hooks[0]!, after: hooks[1]! };
}

test("useBroker() has a new broker between each pair of hooks, and none outside", async () => {
  const { broker, before, after } = hooked({ topics: ["orders"] });
  for (let round = 0; round < 2; round++) {
    expect(() => broker.topics).toThrow('Cannot use "topics" of useBroker() outside of a test');
    await before();
    expect(await broker.produce("orders", ["a"])).toEqual([{ topic: "orders", partition: 0, offset: 0 }]);
    await after();
  }
});

test("useBroker() reports a failed start once, and closes a broker whose start was not awaited", async () => {
  const failing = hooked({ settings: { nonsense: "1" } });
  await expect(failing.before()).rejects.toThrow("nonsense");
  await failing.after();

  const { broker, before, after } = hooked();
  await Promise.all([before(), after()]);
  expect(() => broker.topics).toThrow("outside of a test");
});

test("useBroker() rejects options in place of the hooks", () => {
  expect(() => (useBroker as (options: object) => unknown)({ topics: [] })).toThrow("pass the hooks of the test runner first");
});
