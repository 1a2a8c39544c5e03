import { expect, test } from "bun:test";
import { BodyBudget } from "../../lib/admin/body_budget.ts";
import { startRegistry } from "./support.ts";

const MIB = 1024 * 1024;
const post = (bytes: number) => new Request("http://localhost", { method: "POST", body: new Uint8Array(bytes) });

test("BodyBudget refuses large bodies while 16 MiB are in use, and accepts small ones", async () => {
  const budget = new BodyBudget();
  const send = (bytes: number) => budget.run(post(bytes), async (read) => (await read())!.length).catch(String);
  const whileHolding = (count: number): Promise<unknown> =>
    count === 0 ? Promise.all([send(MIB), send(100)]) : budget.run(post(MIB), (read) => read().then(() => whileHolding(count - 1)));
  expect(await whileHolding(16)).toEqual([expect.stringContaining("too many large requests"), 100]);
  // A body that arrives after the end of its request must not stay in the budget.
  const readLate = await budget.run(post(MIB), (read) => Promise.resolve(read));
  expect(await readLate().catch(String)).toContain("RegistryError");
  expect(await whileHolding(15)).toEqual([MIB, 100]);
});

test("GET /schemas counts metadata towards the limit of its response", async () => {
  await using started = await startRegistry({ settings: { "memory.limit.bytes": String(256 * MIB) } });
  const body = JSON.stringify({ schema: '"int"', metadata: { properties: { owner: "x".repeat(1_000_000) } } });
  for (let at = 0; at < 3; at++) await started.rest(`POST /subjects/s${at}/versions`, body);
  expect((await started.rest("GET /schemas")).message).toContain("read it in parts");
  expect(await started.rest("GET /schemas?offset=2")).toHaveLength(1);
});
