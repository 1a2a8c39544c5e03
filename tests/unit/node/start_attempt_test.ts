/** The time limit of a start. */
import { expect, spyOn, test } from "bun:test";
import { NotController } from "../../../lib/controller/mod.ts";
import { DeadlineExceeded } from "../../../lib/io/mod.ts";
import { StartAttempt } from "../../../lib/node/start_attempt.ts";
import { testIo } from "../../support/storage/setup.ts";

const NO_LEADER = new NotController(null, false);

test.each([
  ["another error", new Error("refused"), true],
  ["a failure before the deadline", NO_LEADER, false],
])("untilAnswered() repeats a step that has timed out without a controller, and ends after %s", async (_, last, isLate) => {
  const io = testIo();
  spyOn(io.deadlines, "in").mockImplementation((op, ms) => ({ op, at: io.clock.mono() + ms }));
  const attempt = new StartAttempt(io, { op: "start", at: -1 }, { takeBack: () => Promise.resolve() }, undefined);
  const errors = [NO_LEADER, new DeadlineExceeded("start", "Raft leader", 1), last];
  const result = attempt.untilAnswered(({ at }) => {
    if (errors.length > 1 || isLate) io.clock.pass(Math.max(0, at - io.clock.mono()) + 1);
    return errors.length === 0 ? Promise.resolve() : Promise.reject(errors.shift());
  });
  await expect(result).rejects.toBe(last);
  expect(errors).toEqual([]);
});
