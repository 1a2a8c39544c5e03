/** Flink copies a topic with its exactly-once sink. A node is killed, then Flink, which restores its last checkpoint with fewer tasks. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { dirname, join } from "node:path";
import { compileJava, mavenDependencies } from "../../../support/processes/install.ts";
import { installOrSkip, PARTITIONS, type Scene, withScene } from "../scene.ts";

setDefaultTimeout(600_000);

const libraries = await installOrSkip("Flink", () => mavenDependencies(import.meta.dir));

test.skipIf(libraries === null)("Flink copies each record exactly once", () => withScene(copyTopic));

async function copyTopic(scene: Scene): Promise<void> {
  const { cluster, clients, directory } = scene;
  const classPath = await compileJava(join(import.meta.dir, "CopyJob.java"), directory, libraries!);
  const checkpoints = join(directory, "checkpoints");
  const start = (name: string, ...flags: string[]) =>
    clients.startJava(classPath, "CopyJob", [cluster.bootstrap, checkpoints, ...flags], () => {}, name);

  const input = await scene.produceInput(20);
  const job = start("job", "3");
  await scene.flows(input);
  const node = await scene.killCoordinator();
  await scene.flows(input);

  await scene.killInTransaction(job);
  start("restored job", "2", lastCheckpoint(checkpoints));
  await scene.flows(input);
  await cluster.start(node);
  await scene.flows(input);

  const numbers = await input.finish();
  await scene.hasRead(scene.output, PARTITIONS * numbers.length);
  expect(scene.output).toEqual(Array(PARTITIONS).fill(numbers));
}

/** Returns the folder of the last complete checkpoint. */
function lastCheckpoint(checkpoints: string): string {
  const files = [...new Bun.Glob("*/chk-*/_metadata").scanSync({ cwd: checkpoints, absolute: true })];
  return dirname(files.sort(new Intl.Collator("en", { numeric: true }).compare).at(-1)!);
}
