/**
 * Sends the same requests to Apache Kafka 4.4.0 and to Barnabas, in every supported version, and compares all fields of the responses.
 * `allowed.ts` lists the accepted differences with reasons; entries that no longer apply fail the test. DIFFERENTIAL_KAFKA=host:port uses a
 * running, empty Kafka broker; COMPAT_BOOTSTRAP does the same for Barnabas.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { APIS } from "../../../lib/protocol/mod.ts";
import { startKafka } from "../../support/processes/brokers.ts";
import { startBroker } from "../../support/processes/broker.ts";
import { ALLOWED, isOrderless, ONE_SIDED, reasonFor } from "./allowed.ts";
import { compare } from "./compare.ts";
import { Peer } from "./peer.ts";
import { coordinatorReady, scenarios } from "./scenarios/mod.ts";

interface Running {
  readonly bootstrap: string;
  stop(): Promise<void>;
}
let kafka: Running;
let barnabas: Running;
const used = new Set<unknown>();
/** `Api vN succeeded` and `Api vN failed`, according to Kafka's responses. */
const testedOutcomes = new Set<string>();
const SETTINGS = [
  "offsets.topic.replication.factor=1",
  "transaction.state.log.replication.factor=1",
  "transaction.state.log.min.isr=1",
  "group.initial.rebalance.delay.ms=0",
  // `Peer` opens a connection for each request. On a fast machine, that exceeds Barnabas's default of 500 per second.
  "max.connection.creation.rate=2147483647",
];
const STARTED_WITH = ["--node-id", "1", ...SETTINGS.flatMap((setting) => ["--set", setting])];

beforeAll(async () => {
  const running = process.env["DIFFERENTIAL_KAFKA"];
  kafka = running ? { bootstrap: running, stop: () => Promise.resolve() } : await startKafka();
  // Settings of the Kafka broker, so that both start with the same ones.
  barnabas = await startBroker(STARTED_WITH);
  await Promise.all([kafka, barnabas].map(({ bootstrap }) => coordinatorReady(bootstrap)));
}, 120_000);
afterAll(async () => {
  await barnabas?.stop();
  await kafka?.stop();
}, 60_000);

function hasError(reply: unknown): boolean {
  if (typeof reply !== "object" || reply === null) return typeof reply === "string";
  return Object.entries(reply).some(([name, value]) =>
    (/^(partitionE|e)rrorCode$/.test(name) && value !== 0) || (typeof value === "object" && hasError(value))
  );
}

for (const [name, run] of Object.entries(scenarios)) {
  test(`Barnabas answers as Apache Kafka 4.4.0 does: ${name}`, async () => {
    const [theirs, ours] = [new Peer(kafka.bootstrap), new Peer(barnabas.bootstrap)];
    await Promise.all([run(theirs), run(ours)]);
    for (const { label, reply } of theirs.steps) testedOutcomes.add(`${label.split(":")[0]} ${hasError(reply) ? "failed" : "succeeded"}`);
    const unexplained = compare(theirs.steps, ours.steps).filter((difference) => {
      if (isOrderless(difference)) return false;
      const entry = reasonFor(difference);
      if (entry) used.add(entry);
      return entry === undefined;
    });
    expect(unexplained).toEqual([]);
  }, 300_000);
}

test("every supported API version was tested with a successful and a failing request", () => {
  const expected = APIS.flatMap(({ name, minVersion, maxVersion }) =>
    Array.from({ length: maxVersion - minVersion + 1 }, (_, i) => `${name} v${minVersion + i}`)
  ).flatMap((api) => [`${api} succeeded`, `${api} failed`]);
  const missing = expected.filter((one) => !testedOutcomes.has(one));
  expect(missing.filter((one) => !ONE_SIDED.some(([where]) => where.test(one)))).toEqual([]);
  expect(ONE_SIDED.filter(([where]) => !missing.some((one) => where.test(one)))).toEqual([]);
});

test("every entry of the list of allowed differences applies", () => {
  expect(ALLOWED.filter((entry) => !used.has(entry)).map(({ where, reason }) => `${where}: ${reason}`)).toEqual([]);
});
