/**
 * Runs `TestClient` of confluent-kafka-go's package `schemaregistry`, unchanged, against the registry. Its other tests use a mock, or need
 * associations. Only `.ci/run --long` runs this file, because the module has 160 MB and takes long to compile.
 */
import { expect, test } from "bun:test";
import { mkdir, symlink } from "node:fs/promises";
import { join } from "node:path";
import { restClient } from "../../support/registry/support.ts";
import { confluentGoTests } from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";
import { startRegistry } from "./start.ts";

test("confluent-kafka-go passes its own test", async () => {
  const { program, source } = await confluentGoTests();
  await using broker = await startRegistry();
  const cwd = join(broker.directory, "schemaregistry");
  await mkdir(cwd);
  await symlink(join(source, "test"), join(cwd, "test"));
  await Bun.write(join(broker.directory, "kafka/testconf.json"), JSON.stringify({ SchemaRegistryURL: broker.registry }));
  const { stdout } = await mustRun([program, "-test.v", "-test.run=^TestClient$"], { cwd });
  expect(stdout).toContain("--- PASS: TestClient");
  // Without its settings, the test would pass with a mock.
  expect(await restClient(broker.registry)("GET /config")).toMatchObject({ compatibilityLevel: "NONE" });
}, 900_000);
