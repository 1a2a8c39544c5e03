/**
 * Runs the fuzzer with targets that contain deliberate bugs of every detectable kind: `bun tests/sim/fuzz/planted_run.ts --target NAME`. Used
 * by watched_test.ts.
 */
import { runCommand } from "./command.ts";
import type { Target } from "./target.ts";

/** The byte that triggers the bugs. About every hundredth input contains it. */
export const WRONG = 7;
const PRINTABLE = 96;

const planted = (name: string, bug: () => void | Promise<void>): Target => ({
  name,
  inputsInTest: 0,
  generate: (draws) => ({ about: {}, bytes: Uint8Array.from({ length: 1 + draws.below(2) }, () => draws.below(PRINTABLE)) }),
  check: ({ bytes }) => bytes.includes(WRONG) ? bug() : undefined,
});

const allocated: unknown[] = [];
/** Event-loop turns before the error. Each input takes one turn, so a later input gets the blame. */
const TURNS_LATER = 5;
const afterTurns = (turns: number, action: () => void): void =>
  void setImmediate(() => turns > 0 ? afterTurns(turns - 1, action) : action());
const MIB = 1024 * 1024;

export const PLANTED: readonly Target[] = [
  planted("loops", () => {
    for (;;);
  }),
  planted("waits", () => new Promise(() => void setInterval(() => {}, 1_000))),
  planted("forgets", () => new Promise(() => {})),
  planted("hoards", () => {
    for (;;) allocated.push(new Uint8Array(MIB).fill(1));
  }),
  planted("reserves", () => void new Uint8Array(200 * MIB)),
  planted("swells", () => void Array.from({ length: 200 }, () => new Uint8Array(MIB).fill(1))),
  planted("throws", () => void (undefined as unknown as Uint8Array).length),
  planted("rejects", () => Promise.reject(new RangeError("planted rejection"))),
  planted("rejects_unseen", () => void Promise.reject(new RangeError("planted unhandled rejection"))),
  planted("throws_later", () =>
    afterTurns(TURNS_LATER, () => {
      throw new RangeError("planted late error");
    })),
  planted("exits", () => process.exit(0)),
  planted("exits_failing", () => process.exit(3)),
  planted("is_killed", () => void process.kill(process.pid, "SIGKILL")),
  planted("recurses", () => {
    const deeper = (): number => 1 + deeper();
    deeper();
  }),
];

if (import.meta.main) process.exit(await runCommand(PLANTED, import.meta.path, process.argv.slice(2)));
