import { expect, test } from "bun:test";
import { startRegistry } from "../../support/registry/support.ts";

test("GET /schemas counts metadata towards the limit of its response", async () => {
  await using started = await startRegistry({ settings: { "memory.limit.bytes": String(256 * 1024 * 1024) } });
  const body = JSON.stringify({ schema: '"int"', metadata: { properties: { owner: "x".repeat(1_000_000) } } });
  for (let at = 0; at < 3; at++) await started.rest(`POST /subjects/s${at}/versions`, body);
  expect((await started.rest("GET /schemas")).message).toContain("read it in parts");
  expect(await started.rest("GET /schemas?offset=2")).toHaveLength(1);
});
