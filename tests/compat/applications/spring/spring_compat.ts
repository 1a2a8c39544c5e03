/** A listener of Spring Boot copies a topic in transactions, with retries and a dead-letter topic, while a node is killed. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { compileJava, mavenDependencies } from "../../../support/processes/install.ts";
import { installOrSkip, PARTITIONS, type Scene, withScene } from "../scene.ts";

setDefaultTimeout(600_000);

/** Time between two records of a partition. Each needs a transaction, and the listener must keep up on a busy machine. */
const INTERVAL_MS = 250;
const SETTINGS = [
  "--spring.kafka.producer.transaction-id-prefix=copy-",
  "--spring.kafka.consumer.isolation-level=read_committed",
  "--spring.kafka.consumer.auto-offset-reset=earliest",
  "--spring.kafka.consumer.properties.group.protocol=consumer",
  "--logging.file.name=application.log",
];
const alwaysFails = (number: number): boolean => number % 40 === 37;

const libraries = await installOrSkip("Spring Boot", () => mavenDependencies(import.meta.dir));

test.skipIf(libraries === null)("Spring Boot copies each record exactly once, or makes it a dead letter", () => withScene(copyTopic));

async function copyTopic(scene: Scene): Promise<void> {
  const { cluster, clients, directory } = scene;
  const classPath = await compileJava(join(import.meta.dir, "CopyApplication.java"), directory, libraries!);
  const deadLetters = await scene.watchNewTopic("input-dlt");
  const input = await scene.produceInput(INTERVAL_MS);
  clients.startJava(classPath, "copy.CopyApplication", [`--spring.kafka.bootstrap-servers=${cluster.bootstrap}`, ...SETTINGS], () => {});

  /** Waits for a dead letter in each partition whose number is not yet written to the input, and for the output after it. */
  async function failsAndContinues(): Promise<void> {
    const target = input.count();
    await clients.until(() => deadLetters.every((numbers) => (numbers.at(-1) ?? -1) >= target), () => `dead letters from ${target} on`);
    await scene.flows(input);
  }

  await failsAndContinues();
  const node = await scene.killCoordinator();
  await failsAndContinues();
  await cluster.start(node);
  await scene.flows(input);

  const numbers = await input.finish();
  await scene.hasRead([...scene.output, ...deadLetters], PARTITIONS * numbers.length);
  expect(deadLetters).toEqual(Array(PARTITIONS).fill(numbers.filter(alwaysFails)));
  expect(scene.output).toEqual(Array(PARTITIONS).fill(numbers.filter((number) => !alwaysFails(number))));
}
