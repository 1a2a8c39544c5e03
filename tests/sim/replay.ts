/** Runs a saved plan of the simulator. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatScript, type Plan, runPlan, SUITES } from "../../lib/sim/mod.ts";
import { NAMED_EXECUTABLE, run } from "../support/cli/program.ts";

/** Returns the violation of a plan, or null. Prefers the executable, which makes the same runs in half the time (decision 33). */
export async function violationOf(plan: Plan): Promise<string | null> {
  if (NAMED_EXECUTABLE === undefined) return (await runPlan(await SUITES[plan.suite]!(), plan)).violation;
  const folder = await mkdtemp(join(tmpdir(), "barnabas-replay-"));
  try {
    const script = join(folder, "script.json");
    await Bun.write(script, formatScript({ why: "a replay", plan }));
    const { code, out, error } = await run(["sim", "--script", script, "--twice-every", "0"]);
    return code === 0 ? null : `Exit code ${code}\n${out}${error}`;
  } finally {
    await rm(folder, { recursive: true });
  }
}
