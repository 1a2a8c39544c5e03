/** `serve` cannot ask before it applies a shorter retention to existing records, so it warns. */
import { afterAll, expect, test } from "bun:test";
import { Broker } from "../../../mod.ts";
import { linesUntil } from "../../support/lines.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { start } from "../../support/cli/program.ts";

const folder = ownFolder("barnabas-retention-");
afterAll(() => removeFolder(folder));

/** Starts and stops a broker, and returns its log. */
async function logOfStart(retention: string): Promise<string> {
  const broker = start(["serve", "--listen", "127.0.0.1:0", "--admin", "none", "--data", folder, "--set", `log.retention.ms=${retention}`]);
  expect((await linesUntil(broker.stdout, /Barnabas is ready/)).found).toBe(true);
  broker.kill("SIGTERM");
  return await new Response(broker.stderr).text();
}

test("serve names the records that its first retention check will delete, and keeps them until then", async () => {
  {
    await using broker = await Broker.start({ storage: folder, topics: ["tea", "empty"] });
    await broker.createTopic("kept", { configs: { "retention.ms": "-1" } });
    for (const topic of ["tea", "kept"]) await broker.produce(topic, [{ value: "a" }, { value: "b" }]);
  }
  expect(await logOfStart("7d")).not.toContain("retention check");
  for (const retention of ["1m", "1"]) {
    expect(await logOfStart(retention)).toMatch(/retention check will delete records.*"up to 2 records of 1 topic: tea"/);
  }
}, 60_000);
