/** kafkajs 2.2.4 on Node.js. It uses only old API versions without flexible encoding. The scenarios are in `scenarios.mjs`. */
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { nodePackage } from "../../support/processes/install.ts";
import { runScenarios } from "../support/scenarios.ts";

runScenarios({
  client: "kafkajs",
  scenarios: {
    codecs: "produces and consumes with every codec",
    recompressed: "reads what the broker compressed anew",
    headers: "keeps keys, headers, null values and timestamps",
    groups: "rebalances a group of two consumers and goes on from committed offsets",
    admin: "creates, describes, alters, grows and deletes topics and groups",
    offsets: "fetches, sets and resets offsets, by timestamp too, and deletes records",
    idempotent: "produces idempotently",
    transactions: "consumes, transforms and produces in transactions, and repeats those that it aborts",
    fencing: "cannot commit a transaction after a newer producer has the same transactional id",
    errors: "is told of unknown topics, bad configs and existing topics",
  },
  async prepare() {
    const cwd = await nodePackage("kafkajs");
    await cp(
      join(import.meta.dir, "scenarios.mjs"),
      join(cwd, "scenarios.mjs"),
    );
    return { command: ["node", "scenarios.mjs"], cwd };
  },
});
