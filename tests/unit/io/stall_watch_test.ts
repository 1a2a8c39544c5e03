/** Tests `lib/io/real/stall_watch.ts` in a separate process, because it kills the process. */
import { expect, test } from "bun:test";
import { join } from "node:path";

const MODULE = join(import.meta.dir, "../../../lib/io/real/stall_watch.ts");

async function ended(code: string): Promise<{ readonly said: string; readonly how: string | number }> {
  const text = `import { watchStall } from ${JSON.stringify(MODULE)};\nconst watch = watchStall(200);\n${code}`;
  const child = Bun.spawn([process.execPath, "-e", text], { stdout: "ignore", stderr: "pipe", stdin: "ignore" });
  const said = await new Response(child.stderr).text();
  const exitCode = await child.exited;
  return { said, how: child.signalCode ?? exitCode };
}

test("watchStall() ends a process with an endless loop, and names the operation", async () => {
  const found = await ended(`watch.begins("the first"); watch.ends(); watch.begins("Seed 7 does not end"); for (;;);`);
  expect(found).toEqual({ said: "Seed 7 does not end\n", how: "SIGKILL" });
});

const WAITS = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 900);";

test("watchStall() does not affect an idle process, and does not keep it alive", async () => {
  expect(await ended(`watch.begins("the first"); watch.ends(); ${WAITS}`)).toEqual({ said: "", how: 0 });
});

test("watchStall() does not count the time in which an operation gets no processor", async () => {
  expect(await ended(`watch.begins("Seed 7 does not end"); ${WAITS} watch.ends();`)).toEqual({ said: "", how: 0 });
});
