/**
 * Three nodes of the executable take ten times the size of a disk, while nodes are killed and the bucket is away. Then one node is replaced,
 * and then all. SMALL_DISK_MIB sets the size of the disks.
 */
import { expect } from "bun:test";
import { readdirSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { residentMib } from "../../../support/processes/process_stats.ts";
import { executable } from "../../../support/processes/broker.ts";
import { compileJava, javaTools, python } from "../../../support/processes/install.ts";
import { mustRun } from "../../../support/processes/process.ts";
import { eventually } from "../../../support/wait.ts";
import { allInSync, allVote, metadataLeader } from "../../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../../support/real_cluster/nodes.ts";
import { eachLine } from "../../../support/lines.ts";
import type { SeaweedFs } from "../../../support/seaweed_fs.ts";
import { SmallDisk } from "../../../support/small_disk.ts";
import { JAVA } from "../../../support/processes/java.ts";

const MIB = 1024 * 1024;
const DISK_MIB = Number(process.env["SMALL_DISK_MIB"] ?? 64);
const MEMORY_MIB = 512;
const TOPIC = "history";
const PARTITIONS = 4;
const RECORD_BYTES = 8 * 1024;
const RECORDS_PER_DISK = DISK_MIB * MIB / RECORD_BYTES;
const RECORDS = 10 * RECORDS_PER_DISK;
/** The longest time for one step, and for all. */
const STEP_MS = 90_000 + 400 * DISK_MIB;
export const SMALL_DISKS_MS = 4 * STEP_MS;
const SCRIPT = join(import.meta.dir, "client.py");

type Clients = Awaited<ReturnType<typeof prepareSmallDisks>>;

/** Installs the clients. @throws if this machine cannot run the test. */
export async function prepareSmallDisks(folder: string) {
  const disk = await SmallDisk.mount(join(folder, "trial"), 1);
  if (disk === null) throw new Error("this user may not mount a tmpfs");
  await disk.unmount();
  return {
    python: await python("librdkafka"),
    classPath: await compileJava(join(import.meta.dir, "Reader.java"), folder, await javaTools()),
  };
}

class Scene {
  readonly #words: readonly string[];
  readonly #producer: Bun.Subprocess<"pipe", "pipe">;
  #acknowledged = 0;

  constructor(readonly folder: string, readonly cluster: BarnabasCluster, readonly clients: Clients) {
    this.#words = [cluster.bootstrap, TOPIC, `${PARTITIONS}`, `${RECORD_BYTES}`];
    const options = { cwd: folder, stdin: "pipe", stdout: "pipe", stderr: Bun.file(join(folder, "producer.log")) } as const;
    this.#producer = Bun.spawn([clients.python, SCRIPT, "produce", ...this.#words], options);
    void eachLine(this.#producer.stdout, (line) => this.#acknowledged = Number(line));
  }

  /** Lets the producer continue until the topic has the size of each of these numbers of disks. */
  produce(...sizes: readonly number[]): void {
    this.#producer.stdin.write(sizes.map((disks) => `${disks * RECORDS_PER_DISK}\n`).join(""));
    void this.#producer.stdin.flush();
  }

  async untilProduced(disks: number): Promise<void> {
    const isOver = () => this.#acknowledged >= disks * RECORDS_PER_DISK || this.#producer.exitCode !== null;
    await eventually(`records for ${disks} disks`, async () => isOver() || null, STEP_MS);
    if (this.#producer.exitCode !== null) throw new Error(readFileSync(join(this.folder, "producer.log"), "utf8").slice(-3_000));
  }

  async readWithLibrdkafka(): Promise<void> {
    await mustRun([this.clients.python, SCRIPT, "read", ...this.#words, `${RECORDS}`], { cwd: this.folder, timeoutMs: STEP_MS });
  }

  async readWithJava(): Promise<void> {
    await this.#java("Reader", ...this.#words, `${RECORDS}`);
  }

  /** Returns the offset of each partition that has one for a special time of ListOffsets. */
  async offsets(time: string): Promise<readonly number[]> {
    const flags = ["--bootstrap-server", this.cluster.bootstrap, "--topic", TOPIC, "--time", time];
    return Array.from((await this.#java("org.apache.kafka.tools.GetOffsetShell", ...flags)).matchAll(/\d+$/gm), Number);
  }

  async cli(...words: readonly string[]): Promise<void> {
    await mustRun([executable, ...words, "-b", this.cluster.bootstrap]);
  }

  async kill(node: number): Promise<void> {
    expect(this.cluster.isRunning(node)).toBe(true);
    expect(residentMib(this.cluster.pid(node)).peak).toBeLessThan(MEMORY_MIB);
    this.cluster.signal(node, "SIGKILL");
    await this.cluster.ended(node);
  }

  async replace(nodes: readonly number[], ...flags: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.kill(node)));
    for (const data of nodes.map((node) => this.dataOf(node))) {
      for (const name of readdirSync(data)) rmSync(join(data, name), { recursive: true });
    }
    await Promise.all(nodes.map((node) => this.cluster.start(node, flags)));
    await allInSync(this.cluster, [TOPIC]);
  }

  dataOf(node: number): string {
    return join(this.folder, `${node}`, "data");
  }

  logOf(node: number): string {
    return readFileSync(join(this.folder, `${node}`, "stderr.log"), "utf8");
  }

  isFull(node: number): boolean {
    return this.logOf(node).match(/Storage (is full|has recovered)/g)?.at(-1) === "Storage is full";
  }

  async #java(...words: readonly string[]): Promise<string> {
    return (await mustRun([...JAVA, "-cp", this.clients.classPath, ...words], { cwd: this.folder, timeoutMs: STEP_MS })).stdout;
  }
}

/** The producer waits for the bucket here, so that the result does not depend on the speed of the machine. */
async function writeWithoutRefusal(scene: Scene): Promise<void> {
  const freeMibMin = Math.min(64, DISK_MIB / 4) + DISK_MIB / 5;
  const hasRoom = (node: number) => {
    const { bavail, bsize } = statfsSync(scene.dataOf(node));
    return bavail * bsize >= freeMibMin * MIB;
  };
  for (let disks = 1 / 16; disks <= 2; disks += 1 / 16) {
    scene.produce(disks);
    await scene.untilProduced(disks);
    await eventually("room on all disks", async () => NODES.every(hasRoom) || null, STEP_MS);
  }
  expect(NODES.filter((node) => scene.logOf(node).includes("Storage is full"))).toEqual([]);
}

async function writeWithFaults(scene: Scene, server: SeaweedFs): Promise<void> {
  const { cluster } = scene;
  // First the controller dies, and then another node. Each misses more records than the other disks keep.
  for (const [disks, distance] of [[2.5, 0], [5, 1]] as const) {
    await allVote(cluster);
    const node = NODES[(await metadataLeader(cluster) - 1 + distance) % NODES.length]!;
    scene.produce(disks, disks + 1, disks + 2);
    await scene.untilProduced(disks);
    await scene.kill(node);
    await scene.untilProduced(disks + 1);
    await cluster.start(node);
    await scene.untilProduced(disks + 2);
    await allInSync(cluster, [TOPIC]);
  }

  server.signal("SIGSTOP");
  scene.produce(10);
  // Two full disks stop the producer, so the third may keep a little room.
  await eventually("full disks", async () => NODES.filter((node) => scene.isFull(node)).length >= 2 || null, STEP_MS);
  await Promise.all(NODES.map((node) => scene.kill(node)));
  await Promise.all(NODES.map((node) => cluster.start(node)));
  server.signal("SIGCONT");
  await scene.untilProduced(10);
  await allInSync(cluster, [TOPIC]);
}

async function checkOffsets(scene: Scene): Promise<void> {
  const end = RECORDS / PARTITIONS;
  const forAll = (offset: number) => Array.from({ length: PARTITIONS }, () => offset);
  await eventually("the last upload", async () => expect(await scene.offsets("-6")).toEqual(forAll(end)), STEP_MS);
  await eventually("the last uploaded offsets", async () => expect(await scene.offsets("-5")).toEqual(forAll(end - 1)));
  const evictedCount = (await scene.offsets("-4")).reduce((sum, start) => sum + start, 0);
  expect(evictedCount).toBeWithin(RECORDS - NODES.length * RECORDS_PER_DISK, RECORDS + 1);
}

export async function outgrowSmallDisks(folder: string, server: SeaweedFs, clients: Clients): Promise<void> {
  // On a disk of 1 GiB, the WAL has its default sizes.
  const settings = [
    `wal.file.bytes=${DISK_MIB * MIB / 16}`,
    `wal.large.commit.bytes=${DISK_MIB * 256}`,
    `memory.limit.bytes=${MEMORY_MIB * MIB}`,
  ];
  const flags = ["--bucket", "s3://bucket/small-disks", ...settings.flatMap((setting) => ["--set", setting])];
  const cluster = await BarnabasCluster.prepare({ directory: folder, flags, env: server.envOf("owner") });
  const scene = new Scene(folder, cluster, clients);
  for (const node of NODES) expect(await SmallDisk.mount(scene.dataOf(node), DISK_MIB)).not.toBeNull();
  try {
    await Promise.all(NODES.map((node) => cluster.start(node)));
    await scene.cli("topic", "create", TOPIC, "--partitions", `${PARTITIONS}`, "--config", "remote.storage.enable=true");
    await allInSync(cluster, [TOPIC]);
    await writeWithoutRefusal(scene);
    await writeWithFaults(scene, server);
    await scene.readWithLibrdkafka();
    await scene.readWithJava();

    await allVote(cluster);
    await scene.replace([2]);
    await scene.readWithLibrdkafka();
    await checkOffsets(scene);
    await scene.replace(NODES, "--restore");
    await scene.readWithJava();
    await Promise.all(NODES.map((node) => scene.kill(node)));
  } catch (error) {
    for (const node of NODES) console.log(`Node ${node}:\n${scene.logOf(node).slice(-3_000)}`);
    throw error;
  } finally {
    server.signal("SIGCONT");
    await cluster.stop();
  }
}
