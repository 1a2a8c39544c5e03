/** Runs the commands, hooks and environment of the Helm chart with dist/barnabas. Takes a minute, so it runs only by name. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import * as install from "../../compat/support/install.ts";
import { eventually } from "../../crash/cluster/metadata.ts";
import { Pods } from "./pods.ts";
import { orSkip } from "./release.ts";

setDefaultTimeout(300_000);

const helm = await orSkip(process.platform === "linux" ? install.helm() : Promise.reject(new Error("the pods need Linux")));
const NO_DELAY = "settings.shutdown\\.delay\\.ms=0";

/** Creates a topic. Returns a function that waits for a number of nodes, writes more records, and expects all records so far. */
async function recordsIn(pods: Pods): Promise<(nodeCount: number) => Promise<void>> {
  await pods.exec("barnabas topic create orders --partitions 10");
  let count = 0;
  return async (nodeCount) => {
    const brokers = async () => JSON.parse(await pods.exec("barnabas cluster brokers --json")) as unknown[];
    await eventually(`${nodeCount} nodes`, async () => (await brokers()).length === nodeCount || null);
    await pods.exec(`seq ${count} ${(count += 100) - 1} | sed 's/.*/&=&/' | barnabas produce orders --key-separator =`);
    const values = await pods.exec("barnabas consume orders | sort -n");
    expect(values.trim().split("\n").map(Number)).toEqual([...Array(count).keys()]);
  };
}

describe.skipIf(helm === null)("the Helm chart keeps all records", () => {
  test("of a secure cluster that grows, rolls, shrinks, grows with old volumes and loses the volume of pod 0", async () => {
    await using pods = new Pods(helm!);
    await pods.upgrade(NO_DELAY);
    const check = await recordsIn(pods);
    await check(3);
    expect(await pods.upgrade(`${NO_DELAY},replicas=5`)).toEqual([]);
    await pods.exec("barnabas topic move orders:0 --to 4,3,2 --wait");
    await check(5);

    const values = `${NO_DELAY},schemaRegistry.enabled=true`;
    expect(await pods.upgrade(`${values},replicas=5`)).toEqual([4, 3, 2, 1, 0].map((id) => `Node ${id} may stop\n`));
    await pods.exec(`echo '"string"' >/tmp/a.avsc && barnabas schema register names /tmp/a.avsc --registry 0.0.0.0:8081`);
    await expect(pods.upgrade(`${values},replicas=1`)).rejects.toThrow("orders");
    await check(5);

    // Removed nodes restart until Helm continues, and must not join again.
    await pods.hook(values);
    await eventually("the restarts", async () => [3, 4].every((id) => pods.log(id).includes("Finish scaling down")) || null);
    await check(3);
    await pods.upgrade(values);
    await pods.upgrade(`${values},replicas=5`);
    await check(5);

    await pods.delete([0]);
    pods.deleteVolume("data", 0);
    await pods.createMissing();
    await check(5);
    expect(await pods.exec("barnabas schema list --registry 0.0.0.0:8081", 4)).toContain("names");
  });

  test.each([true, false])("from one node to three, back and again, with security.enabled=%p", async (isSecure) => {
    await using pods = new Pods(helm!);
    const values = (replicas: number) => `${NO_DELAY},security.enabled=${isSecure},replicas=${replicas}`;
    await pods.upgrade(values(1));
    const check = await recordsIn(pods);
    await check(1);
    await pods.upgrade(values(3));
    await pods.exec("barnabas topic move orders:0 --to 2 --wait");
    await check(3);
    await pods.upgrade(values(1));
    await check(1);
    await pods.upgrade(values(3));
    await check(3);

    await pods.delete([0, 1, 2]);
    await expect(pods.hook(values(1))).rejects.toThrow("Cannot scale down to 1");
    expect(await pods.hook(values(3))).toContain("no pod has to leave");
    await pods.createMissing();
    await check(3);
  });
});
