/**
 * Runs the unchanged test suite of franz-go's client (`pkg/kgo`) against the broker. `notServed` lists tests of features that Barnabas does
 * not support, with reasons. It may only get shorter.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type BrokerUnderTest, startBroker, testsCluster } from "../../support/processes/broker.ts";
import { FRANZ_GO_VERSION as version, franzGoTests } from "../../support/processes/install.ts";
import { run } from "../../support/processes/process.ts";

/** Skipped tests and the reasons. */
const notServed: Readonly<Record<string, string>> = {};

/**
 * This test waits for records of two topics, but also counts records of `__consumer_offsets`, and fails if these arrive first. So it runs alone, and
 * only one of several attempts must pass.
 */
const COUNTS_OTHER_RECORDS = "Test848RegexBrokerResolves";
const ATTEMPTS_MAX = 5;
/**
 * TestShareGroupETL expects that no record reaches the delivery limit. But it stops six consumers, which release what they have fetched, and
 * one of them releases three more times. With the default of 5, most runs need the last delivery, and a few drop a record, as the protocol demands.
 */
const DELIVERIES_MAX = 20;
const SHARE_TESTS = "TestShareGroup";
/** If set, only the tests of share groups run. They take seconds. */
const onlyShareTests = process.env["FRANZ_GO_ONLY_SHARE_GROUPS"] === "1";

let broker: BrokerUnderTest;
let folder: string;
beforeAll(async () => {
  folder = await franzGoTests();
  broker = await startBroker(["--set", `group.share.delivery.count.limit=${DELIVERIES_MAX}`]);
}, 900_000);
afterAll(() => broker?.stop());

interface Event {
  readonly Action: string;
  readonly Test?: string;
  readonly Output?: string;
}

const runSuite = (flags: readonly string[]) =>
  run(["go", "tool", "test2json", "../../kgo.test", "-test.v", "-test.count=1", "-test.timeout=9m", ...flags], {
    cwd: `${folder}/pkg/kgo`,
    timeoutMs: 580_000,
    env: {
      KGO_SEEDS: broker.bootstrap,
      KGO_TEST_RF: testsCluster ? "3" : "1",
      KGO_TEST_RECORDS: process.env["KGO_TEST_RECORDS"] ?? "50000",
    },
  });

if (!onlyShareTests) {
  test(`franz-go ${version} passes ${COUNTS_OTHER_RECORDS}`, async () => {
    let output = "";
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      output = (await runSuite([`-test.run=^${COUNTS_OTHER_RECORDS}$`])).stdout;
      if (output.includes(`--- PASS: ${COUNTS_OTHER_RECORDS}`)) return;
    }
    throw new Error(output);
  }, 600_000);
}

test(`franz-go ${version} passes its own suite`, async () => {
  const skip = [...Object.keys(notServed), COUNTS_OTHER_RECORDS].map((name) => `^${name}$`).join("|");
  const { stdout, stderr } = await runSuite([onlyShareTests ? `-test.run=^${SHARE_TESTS}` : `-test.skip=${skip}`]);
  const events = stdout.split("\n").filter((line) => line.startsWith("{")).map((line) => JSON.parse(line) as Event);
  const ended = (
    action: string,
  ) => [...new Set(events.filter((e) => e.Action === action && e.Test && !e.Test.includes("/")).map((e) => e.Test!))];
  const failed = ended("fail");
  const output = failed.map((name) =>
    events.filter((e) => e.Test?.startsWith(name) && e.Output).map((e) => e.Output).join("").slice(-4000)
  );
  console.log(`franz-go: ${ended("pass").length} passed, ${failed.length} failed, skipped by themselves: ${ended("skip").join(", ")}`);
  for (const [name, reason] of Object.entries(notServed)) console.log(`left out: ${name}: ${reason}`);
  if (failed.length > 0) throw new Error(`Failed: ${failed.join(", ")}\n${output.join("\n")}`);
  // These tests skip themselves if the broker lacks a version of ShareFetch or ShareAcknowledge.
  expect(events.filter((e) => e.Action === "skip" && e.Test?.startsWith(SHARE_TESTS)).map((e) => e.Test)).toEqual([]);
  expect(ended("pass").filter((name) => name.startsWith(SHARE_TESTS))).not.toEqual([]);
  expect(ended("pass").length, stdout.slice(-2000) + stderr.slice(-2000)).toBeGreaterThan(onlyShareTests ? 3 : 100);
}, 600_000);
