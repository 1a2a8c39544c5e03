/** Tests the retries of requests with several items. */
import { expect, test } from "bun:test";
import { eachOutcome, failedWith } from "../../lib/client/admin/outcomes.ts";
import { failureOf, inTime } from "../../lib/client/errors.ts";
import type { Cluster } from "../../lib/client/mod.ts";
import { createMemoryIo } from "../../lib/io/memory/mod.ts";

test("eachOutcome() keeps the error of an item if the deadline interrupts the lookup for its retry", async () => {
  const { deadlines } = createMemoryIo({ onFatal: () => {} });
  const deadline = deadlines.in("test", 1);
  const twice: Cluster["retry"] = (_, attempt) => attempt().catch(attempt);
  let tries = 0;
  const outcomes = await eachOutcome({ retry: twice } as Cluster, deadline, ["a"], async () => {
    if (++tries > 1) await inTime(deadlines, deadline, "get metadata", new Promise(() => {}));
    return [failedWith(failureOf("LEADER_NOT_AVAILABLE", "find an offset"))];
  });
  expect(outcomes).toMatchObject([{ error: { error: "LEADER_NOT_AVAILABLE" } }]);
});
