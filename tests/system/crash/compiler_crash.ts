/**
 * Checks Bun's ahead-of-time compiler: the simulator is deterministic, so the executable and the source code must produce the same runs.
 * COMPILER_ROUNDS (1) multiplies the number of seeds. See docs/decisions/33.
 */
import { expect, test } from "bun:test";
import { executable } from "../../support/processes/broker.ts";
import { FROM_SOURCE } from "../../support/cli/program.ts";

/** Number of seeds for each suite. Each suite takes a few seconds. */
const SEEDS = { raft: 20, peers: 7, metadata: 7, storage: 10, broker: 10, cluster: 3, failover: 1, unclean: 1 };
const rounds = Number(process.env["COMPILER_ROUNDS"] ?? 1);
/** `.ci/run` gives this test only the processor time that other tests leave, so it may have to wait for their end. */
const TIMEOUT_MS = 1_200_000;

/** Returns the simulator's report, without the values that depend on the speed of the machine. */
async function simulate(program: readonly string[], flags: readonly string[]): Promise<Record<string, unknown>> {
  const child = Bun.spawn([...program, "sim", ...flags, "--twice-every", "0", "--json", "--quiet"], { timeout: TIMEOUT_MS });
  const [output, code] = await Promise.all([child.stdout.text(), child.exited]);
  expect(code, output).toBe(0);
  const { suites: [report] } = JSON.parse(output) as { suites: Record<string, unknown>[] };
  return { ...report, ms: null, seedsPerMinute: null };
}

async function expectSameReport(flags: readonly string[]): Promise<Record<string, unknown>> {
  const [compiled, source] = await Promise.all([simulate([executable], flags), simulate(FROM_SOURCE, flags)]);
  expect(compiled).toEqual(source);
  expect(compiled["events"]).toBeGreaterThan(0);
  return compiled;
}

test.each(Object.entries(SEEDS))("the executable simulates the %s suite exactly like the source code", async (suite, count) => {
  const seeds = count * rounds;
  await expectSameReport(["--suite", suite, "--seeds", `1-${seeds}`]);
  // Only the report of a single run has the hash of all events.
  expect(await expectSameReport(["--suite", suite, "--seed", String(seeds + 1)])).toHaveProperty("hash");
}, TIMEOUT_MS);
