/** How `barnabas bucket verify` and `restore` end, with scripted responses that a real cluster gives only after failures. */
import { expect, test } from "bun:test";
import { runWith } from "../../support/cli/fake.ts";

/** Runs a command whose requests get these bodies, in this order. */
function run(bodies: readonly object[], ...args: readonly string[]) {
  const left = [...bodies];
  const http = () => Promise.resolve({ status: "detail" in left[0]! ? 404 : 200, text: JSON.stringify(left.shift()) });
  return runWith({ http }, "bucket", ...args, "--url", "127.0.0.1:1");
}

const RUNNING = { startedAtMs: 5, state: "running", failure: null, checkedBytes: 1, totalBytes: 2, damagedCount: 0, damaged: [] };
const DAMAGED = { state: "done", damagedCount: 1, damaged: [{ key: "packs/1", problem: "it is missing" }] };

test.each<[string, object | null, number, RegExp]>([
  ["an intact bucket", { state: "done" }, 0, /all objects are intact/],
  ["a damaged object", DAMAGED, 1, /packs\/1 +it is missing[^]*1 damaged or missing object/],
  ["a bucket that fails", { state: "failed", failure: "no access" }, 1, /the rest is unknown[^]*no access/],
  ["a new controller", null, 1, /the controller has changed/],
  ["a new controller with an earlier result", { state: "done", startedAtMs: 4 }, 1, /the controller has changed/],
])("bucket verify reports %s", async (_, last, expected, text) => {
  const statuses = [RUNNING, last && { ...RUNNING, ...last }].map((verification) => ({ health: {}, verification }));
  const { code, out, error } = await run([RUNNING, ...statuses], "verify");
  expect([code, out + error]).toEqual([expected, expect.stringMatching(text)]);
});

test("bucket restore names a problem once, outlasts an election, and fails if the topic is deleted meanwhile", async () => {
  const waiting = { health: {}, restores: [{ phase: "filling", bytesLeft: 9, problem: "The bucket is down" }] };
  const ended = await run(
    [{ topic: "a" }, waiting, { detail: "No controller" }, waiting, { health: {}, restores: [] }, { detail: "There is no topic" }],
    "restore",
    "a",
  );
  expect(ended).toEqual({ code: 1, out: "", error: "Waiting. The bucket is down\nError: There is no topic\n" });
});

test("bucket restore fails if records were left out", async () => {
  const filled = { health: {}, restores: [{ phase: "unconfirmed", bytesLeft: 0, problem: "Cannot restore the offsets 0 to 9" }] };
  const { code, error } = await run([{ topic: "a" }, filled, { partitionCount: 1, recordCount: 5 }], "restore", "a");
  expect([code, error]).toEqual([1, expect.stringContaining("The topic is incomplete. Cannot restore the offsets 0 to 9")]);
});
