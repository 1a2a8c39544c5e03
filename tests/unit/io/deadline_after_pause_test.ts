/** Deadlines that pass while the process is paused, for example with SIGSTOP or during the migration of a virtual machine. */
import { expect, test } from "bun:test";
import { DeadlineExceeded } from "../../../lib/io/mod.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

test("after a pause, operations get a moment to complete before they time out", async () => {
  const time = new ManualTime();
  const { deadlines } = time;
  let complete = (_result: string): void => {};
  const completes = deadlines.call<string>(
    deadlines.in("write", 1_000),
    "disk",
    (resolver) => complete = (result) => resolver.resolve(result),
  );
  const hangs = deadlines.call<string>(deadlines.in("write", 1_000), "disk", () => {}).catch((error: unknown) => error);
  time.skip(60_000);
  time.advance(100);
  complete("written");
  time.advance(200);
  expect(await completes).toBe("written");
  expect(await hangs).toBeInstanceOf(DeadlineExceeded);
});
