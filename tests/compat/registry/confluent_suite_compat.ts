/** Runs the unchanged integration tests in the npm package `@confluentinc/schemaregistry` against the registry. */
import { expect, test } from "bun:test";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { nodePackage } from "../../support/processes/install.ts";
import { run } from "../../support/processes/process.ts";
import { startRegistry } from "./start.ts";

/** Tests that must fail, and the reasons. Both also fail with Confluent Schema Registry 8.3.1. */
const FAILING: Readonly<Record<string, string>> = {
  "Should register, retrieve, and delete a schema": "expects a reply without the fields that Confluent added in version 8",
  "Should get schema metadata": 'expects a reply without "schemaType", "ts" and "deleted"',
};

test("@confluentinc/schemaregistry passes its own suite", async () => {
  const cwd = await nodePackage("registry");
  await cp(join(import.meta.dir, "confluent_suite.cjs"), join(cwd, "confluent_suite.cjs"));
  await using broker = await startRegistry();
  const env = { BOOTSTRAP: broker.bootstrap, REGISTRY_URL: broker.registry, NO_COLOR: "1" };
  const command = [process.execPath, "test", "--timeout", "60000", "./confluent_suite.cjs"];
  const { stderr } = await run(command, { cwd, env, timeoutMs: 280_000 });
  const failed = new Set(Array.from(stderr.matchAll(/^\(fail\) .* > (.*?)(?: \[[\d.]+m?s\])?$/gm), ([, name]) => name));
  expect([...failed], stderr).toEqual(Object.keys(FAILING));
  expect(stderr).toMatch(/^ *21 pass$/m);
}, 600_000);
