import { expect, test } from "bun:test";
import { OneMachine } from "../../support/sim/one_machine.ts";

test("a timer that is cancelled right after a pause does not fire", () => {
  const { world, machine } = new OneMachine(1);
  const { timers } = machine.start();
  const fired: string[] = [];
  const cancelled = timers.after(10, () => fired.push("cancelled"));
  timers.after(10, () => fired.push("kept"));
  machine.pause();
  world.run(20);
  machine.resume();
  cancelled.cancel();
  world.run(40);
  expect(fired).toEqual(["kept"]);
});
