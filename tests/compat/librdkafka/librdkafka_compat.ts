/** librdkafka through confluent-kafka for Python. The scenarios are in `scenarios.py`. */
import { expect, test } from "bun:test";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { executable, launch } from "../../support/processes/broker.ts";
import { mustRun, run } from "../../support/processes/process.ts";
import { python } from "../../support/processes/install.ts";
import { runScenarios } from "../support/scenarios.ts";

runScenarios({
  client: "confluent-kafka",
  scenarios: {
    codecs: "produces and consumes with every codec",
    headers: "keeps keys, headers, null values and timestamps",
    acks: "produces with acks 0, 1 and all, idempotently too",
    groups: "rebalances eager, cooperative and static members",
    admin: "creates, describes, alters, grows and deletes topics, configs and groups",
    offsets: "lists, seeks and alters offsets, by timestamp too, and deletes records",
    errors: "is told of unknown topics, too large records, bad configs and offsets out of range",
    transactions: "consumes, transforms and produces in transactions, and repeats those that it aborts",
    fencing: "cannot commit a transaction after a newer producer has the same transactional id",
    share: "accepts, releases and rejects records in a share group",
  },
  async prepare() {
    return { command: [await python("librdkafka"), join(import.meta.dir, "scenarios.py")] };
  },
});

test("confluent-kafka meets the faults that its test adds over HTTP", async () => {
  const directory = await mkdtemp(join(tmpdir(), "barnabas-faults-"));
  const broker = await launch(directory, ["--faults", "--topic", "orders:2"]);
  try {
    const env = { BOOTSTRAP: broker.bootstrap, ADMIN: broker.admin };
    await mustRun([await python("librdkafka"), join(import.meta.dir, "faults.py")], { env, timeoutMs: 110_000 });
    for (const command of [["serve"], ["cluster", "start"]]) {
      const { exitCode } = await run([executable, ...command, "--faults", "--secure", "--data", join(directory, "secure")]);
      expect(exitCode).toBe(78);
    }
  } finally {
    await broker.stop();
    await rm(directory, { recursive: true, force: true });
  }
}, 120_000);
