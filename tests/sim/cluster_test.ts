import { expect, test } from "bun:test";
import { BALANCED, isBalanced } from "../../lib/sim/cluster/load_balancer.ts";
import { SUITES } from "../../lib/sim/suites.ts";
import { seedCount } from "../support/seeds.ts";

const SEEDS = seedCount(8, 4);

const suite = await SUITES.cluster!();

test(`clusters violate no invariant over ${SEEDS} seeds`, () => {
  let acknowledged = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violation, counts } = suite.run(suite.plan(seed));
    expect({ seed, violation }).toEqual({ seed, violation: null });
    acknowledged += counts["acknowledged"] ?? 0;
  }
  expect(acknowledged).toBeGreaterThan(20 * SEEDS);
}, 60_000);

test("runs of a cluster are the same for the same plan", () => {
  const plan = suite.plan(5);
  expect(suite.run(plan).hash).toBe(suite.run(plan).hash);
});

test("nodes forward requests in runs with a load balancer, and only there", () => {
  const plan = { ...suite.plan(9), faults: [] };
  expect(isBalanced(plan.knobs)).toBe(true);
  expect(suite.run(plan).coverage.has("forwarding.first_batch_sent")).toBe(true);
  expect(suite.run({ ...plan, knobs: { ...plan.knobs, [BALANCED]: 0 } }).coverage.has("forwarding.first_batch_sent")).toBe(false);
}, 60_000);

test("a node that was away installs a Raft snapshot in a run with frequent snapshots", () => {
  const { violation, coverage } = suite.run(suite.plan(24));
  expect(violation).toBeNull();
  expect(coverage.has("raft.snapshot_installed")).toBe(true);
}, 60_000);

test("the suite access allows and denies logins and records, violates no invariant, and is the same for the same plan", async () => {
  const access = await SUITES.access!();
  const { violation, counts, hash } = access.run(access.plan(1));
  expect([violation, access.run(access.plan(1)).hash]).toEqual([null, hash]);
  const decisions = ["login.allowed", "login.denied", "write.allowed", "write.denied"];
  expect(decisions.filter((name) => !(name in counts))).toEqual([]);
}, 60_000);

test("in runs of the suite upgrade, the version level rises and consumers read from followers", async () => {
  const upgrade = await SUITES.upgrade!();
  const missing = new Set(["sim.version_level_rose_from_5", "sim.version_level_rose_from_6", "fetch.follower_read"]);
  for (let seed = 1; seed <= 100 && missing.size > 0; seed++) {
    const plan = upgrade.plan(seed);
    if (isBalanced(plan.knobs) || plan.workloads[0]!.kind !== "log") continue;
    const { violation, coverage } = upgrade.run(plan);
    expect(violation).toBeNull();
    for (const point of missing) if (coverage.has(point)) missing.delete(point);
  }
  expect([...missing]).toEqual([]);
}, 120_000);

test("one node grows into several in the suite elastic, which violates no invariant", async () => {
  const elastic = await SUITES.elastic!();
  for (const seed of [8, 11]) {
    const { violation, coverage } = elastic.run(elastic.plan(seed));
    expect([seed, violation, coverage.has("raft.voter_added")]).toEqual([seed, null, true]);
  }
}, 60_000);

test("nodes are removed in the suite elastic, which violates no invariant", async () => {
  const elastic = await SUITES.elastic!();
  const { violation, coverage } = elastic.run(elastic.plan(5));
  expect([violation, coverage.has("sim.node_removed")]).toEqual([null, true]);
}, 60_000);

test("the suite registry compacts the schemas and violates no invariant", async () => {
  const registry = await SUITES.registry!();
  for (const seed of [1, 2, 3]) {
    const { violation, counts, coverage } = registry.run(registry.plan(seed));
    expect([seed, violation, coverage.has("storage.compaction")]).toEqual([seed, null, true]);
    expect(counts["register.ok"]).toBeGreaterThan(0);
    expect([seed, "changeSetting.ok" in counts]).toEqual([seed, seed !== 2]);
  }
}, 60_000);

test("the suite queues accepts, releases and buries records, and violates no invariant", async () => {
  const queues = await SUITES.queues!();
  const results = Array.from({ length: seedCount(6, 3) }, (_, at) => queues.run(queues.plan(at + 1)));
  expect(results.map(({ violation }) => violation)).toEqual(results.map(() => null));
  for (const name of ["accept.ok", "release.ok", "deadLetters"]) {
    expect([name, results.some(({ counts }) => name in counts)]).toEqual([name, true]);
  }
}, 60_000);

test("the suite transfer compares copies after refusals and old disks, and violates no invariant", async () => {
  const transfer = await SUITES.transfer!();
  const results = Array.from({ length: seedCount(10, 4) }, (_, at) => transfer.run(transfer.plan(at + 1)));
  expect(results.map(({ violation }) => violation)).toEqual(results.map(() => null));
  for (const name of ["compared", "refused", "backups", "rewinds"]) {
    expect([name, results.some(({ counts }) => name in counts)]).toEqual([name, true]);
  }
}, 60_000);

test("the suite unclean has unclean elections and violates no invariant", async () => {
  const unclean = await SUITES.unclean!();
  const { violation, counts } = unclean.run(unclean.plan(4));
  expect(violation).toBeNull();
  expect(counts["electUnclean.ok"]).toBeGreaterThan(0);
}, 60_000);

test("nodes serve fetches from their followers in a run of the suite unclean with a load balancer", async () => {
  const unclean = await SUITES.unclean!();
  const { violation, counts, coverage } = unclean.run(unclean.plan(22));
  expect(violation).toBeNull();
  expect(counts["fetched"]).toBeGreaterThan(0);
  expect(coverage.has("forwarding.follower_read")).toBe(true);
}, 60_000);

test("nodes read ahead in some runs of the suite unclean with a load balancer", async () => {
  const unclean = await SUITES.unclean!();
  // Only some runs have a consumer with a backlog, and any change of the source can change which ones.
  const plans = Array.from({ length: 150 }, (_, at) => unclean.plan(at + 1)).filter(({ knobs }) => isBalanced(knobs));
  const readsAhead = plans.some((plan) => {
    const { violation, coverage } = unclean.run(plan);
    expect(violation).toBeNull();
    return coverage.has("forwarding.read_ahead_used");
  });
  expect(readsAhead).toBe(true);
}, 120_000);

test("planned changes of leaders lose no records of acks=1 in the suite handover", async () => {
  const handover = await SUITES.handover!();
  for (const seed of [1, 2]) {
    const { violation, counts } = handover.run(handover.plan(seed));
    expect([seed, violation]).toEqual([seed, null]);
    expect(counts["acknowledged"]).toBeGreaterThan(500);
  }
}, 60_000);

test("the suite bucket restores a quiet and a busy cluster, and violates no invariant", async () => {
  const bucket = await SUITES.bucket!();
  const results = [2, 3].map((seed) => bucket.run(bucket.plan(seed)));
  expect(results.map(({ violation }) => violation)).toEqual([null, null]);
  for (const name of ["restoredQuietly", "restoredSuddenly"]) {
    expect([name, results.some(({ counts }) => name in counts)]).toEqual([name, true]);
  }
}, 60_000);

test("the suite tiering evicts, merges and reads old records, rescues a cluster, and violates no invariant", async () => {
  const tiering = await SUITES.tiering!();
  const results = [8, 14].map((seed) => tiering.run(tiering.plan(seed)));
  expect(results.map(({ violation }) => violation)).toEqual([null, null]);
  const reached = results.flatMap(({ counts, coverage }) => [...Object.keys(counts), ...coverage.keys()]);
  expect(reached).toEqual(expect.arrayContaining(["storage.eviction", "bucket.tier.rewrite", "history.searches", "rescued"]));
}, 60_000);
