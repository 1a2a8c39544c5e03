/** The workloads of share groups, with Kafka's Java client. Their times in the schedule add up to 120 seconds. */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { compileJava, javaTools } from "../../tests/support/processes/install.ts";
import { type Rival, startBarnabas, startKafka } from "../../tests/support/processes/brokers.ts";
import { cpuMicros } from "../../tests/support/processes/process_stats.ts";
import { isTiny } from "../support/side_by_side.ts";
import { measureWith } from "./measure.ts";
import type { Broker, Results } from "./results.ts";
import type { Rounds } from "./rounds.ts";

const RECORDS = isTiny ? 5_000 : 500_000;

/** Starts `ShareLoad` for a broker, on the second core. */
function sideOf(name: Broker, node: Rival, classPath: string) {
  const java = ["java", "-Xmx1g", "-XX:+UseSerialGC", "-cp", classPath, "ShareLoad", node.bootstrap];
  const child = Bun.spawn(["taskset", "-c", "1", ...java], { stdin: "pipe", stdout: "pipe", stderr: "inherit" });
  const lines = createInterface({ input: Readable.from(child.stdout) })[Symbol.asyncIterator]();
  return {
    name,
    pid: node.pid,
    /** Returns the times of a command in milliseconds. */
    async run(command: string): Promise<number[]> {
      child.stdin.write(`${command}\n`);
      await child.stdin.flush();
      for (let line = await lines.next(); !line.done; line = await lines.next()) {
        if (/^[\d.E -]+$/.test(line.value)) return line.value.split(" ").map(Number);
        console.error(line.value);
      }
      throw new Error(`Cannot measure ${name}: the Java client has failed in "${command}"`);
    },
    async stop() {
      await child.stdin.end();
      await child.exited;
      await node.stop();
    },
  };
}
type Side = ReturnType<typeof sideOf>;

async function throughput(rounds: Rounds, seconds: number, sides: readonly Side[], consumers: number): Promise<void> {
  const what = consumers === 1 ? "1 consumer" : `${consumers} consumers`;
  rounds.log(`warming up: ${what}`);
  for (const side of sides) for (const step of ["fill", "drain"]) await side.run(`${step} ${consumers} ${3 * RECORDS}`);
  await rounds.alternate(seconds, sides, async ({ name, pid, run }) => {
    await run(`fill ${consumers} ${RECORDS}`);
    await rounds.waitForDisk();
    const before = cpuMicros(pid);
    const [ms] = await run(`drain ${consumers} ${RECORDS}`);
    rounds.add(name, "queue-cpu", what, (cpuMicros(pid) - before) / RECORDS);
    rounds.add(name, "queue-throughput", what, RECORDS / ms!);
  });
}

export function measureQueues(): Promise<Results> {
  return measureWith(async (rounds, folder) => {
    const classPath = await compileJava(join(import.meta.dir, "../support/ShareLoad.java"), folder, await javaTools());
    const sides = [sideOf("Barnabas", await startBarnabas(), classPath), sideOf("Apache Kafka", await startKafka(), classPath)];
    await throughput(rounds, 55, sides, 1);
    await throughput(rounds, 35, sides, 4);
    await rounds.alternate(30, sides, async ({ name, run }) => {
      const [first, second] = await run("join");
      rounds.add(name, "queue-join", "first worker of a new group", first!);
      rounds.add(name, "queue-join", "second worker", second!);
    });
    for (const side of sides) await side.stop();
    return "the Java client of this Apache Kafka";
  });
}
