/** Runs `barnabas debug bundle` as a process, for a node that runs, a node that is down, and without a node. */
import { afterAll, beforeAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdir, mkdtemp, readdir, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listData } from "../../../lib/cli/debug/data_listing.ts";
import { tarOf } from "../../../lib/cli/debug/tar.ts";
import type { Io } from "../../../lib/io/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { realClock } from "../../../lib/io/real/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { PROGRAM } from "../../support/cli/program.ts";

setDefaultTimeout(60_000);

const SECRET = "s3cr3t-of-the-records";
let folder = "";
let data = "";

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "barnabas-bundle-"));
  data = join(folder, "data");
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function run(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const child = Bun.spawn([...PROGRAM, ...args], { cwd: folder, env, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [out, error, code] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text(), child.exited]);
  return { out, error, code };
}

/** Unpacks an archive with the `tar` program of the system, as users do. */
async function unpacked(archive: string): Promise<ReadonlyMap<string, string>> {
  const to = join(folder, `${archive}.d`);
  await mkdir(to);
  const tar = Bun.spawnSync(["tar", "-xzf", join(folder, archive), "-C", to, "--strip-components=1"]);
  expect(tar.exitCode).toBe(0);
  const files = new Map<string, string>();
  for (const entry of await readdir(to, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    files.set(path.slice(to.length + 1), await readFile(path, "utf8"));
  }
  return files;
}

test("debug bundle contains the state, settings and file list of a broker, but no records", async () => {
  const node = Bun.spawn(
    [...PROGRAM, "serve", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--data", data, "--topic", "orders:2"],
    { cwd: folder, env: { KAFKA_SSL_KEY_PASSWORD: "hidden-one", BARNABAS_NUM_PARTITIONS: "3" }, stdout: "pipe", stderr: "ignore" },
  );
  try {
    let said = "";
    for await (const chunk of node.stdout) {
      said += new TextDecoder().decode(chunk);
      if (said.includes("Barnabas is ready")) break;
    }
    const admin = /HTTP admin on (http:\/\/\S+)/.exec(said)![1]!;
    const kafka = /PLAINTEXT:\/\/(\S+)/.exec(said)![1]!;
    await produce(kafka);
    const env = { KAFKA_SSL_KEY_PASSWORD: "hidden-one", BARNABAS_NUM_PARTITIONS: "3" };
    const ended = await run(["debug", "bundle", "--data", data, "--admin", admin, "--out", "up.tar.gz", "--json"], env);
    expect(ended.code).toBe(0);
    const told = JSON.parse(ended.out);
    expect(told).toMatchObject({ path: "up.tar.gz", problems: [] });
    expect((await stat(join(folder, "up.tar.gz"))).mode & 0o777).toBe(0o600);

    const files = await unpacked("up.tar.gz");
    expect([...files.keys()].sort()).toEqual([...told.files].sort());
    expect(JSON.parse(files.get("node/readyz.json")!)).toEqual({ status: "ok" });
    expect(JSON.parse(files.get("node/version.json")!)).toMatchObject({ name: "barnabas" });
    expect(files.get("node/metrics.txt")).toContain('barnabas_topic_records_total{topic="orders"} 1');
    expect(JSON.parse(files.get("node/v1/diagnosis.json")!)).toMatchObject({ nodes: [1], findings: expect.any(Array) });
    expect(files.get("node/v1/topics.json")).toContain("orders");
    expect(JSON.parse(files.get("node/v1/logs.json")!).lines).toContainEqual(expect.stringContaining('"module":"config"'));
    expect(JSON.parse(files.get("node/v1/cluster.json")!)).toMatchObject({ nodeId: 1 });

    const listing = JSON.parse(files.get("data.json")!);
    expect(listing).toMatchObject({ path: data, meta: { formatVersion: 2, nodeId: 1 }, checkpoint: { clean: false }, problems: [] });
    expect(listing.files.map(({ path }: { path: string }) => path)).toContain("meta.json");
    expect(listing.totalBytes).toBeGreaterThan(0);
    expect(JSON.parse(files.get("settings.json")!).understood).toContainEqual(
      expect.objectContaining({ name: "num.partitions", value: "3" }),
    );
    for (const [name, text] of files) {
      expect([name, text.includes(SECRET)]).toEqual([name, false]);
      expect([name, text.includes("hidden-one")]).toEqual([name, false]);
    }
  } finally {
    node.kill("SIGTERM");
    await node.exited;
  }
});

test("debug bundle works for a stopped broker, and reports missing information", async () => {
  const ended = await run(["debug", "bundle", "--data", data, "--admin", "127.0.0.1:1", "--out", "down.tar.gz"]);
  expect(ended.code).toBe(0);
  expect(ended.error).toContain("Missing in the archive: /readyz");
  const files = await unpacked("down.tar.gz");
  expect([...files.keys()].sort()).toEqual(["bundle.json", "data.json", "settings.json"]);
  expect(JSON.parse(files.get("bundle.json")!)).toMatchObject({
    answered: false,
    problems: [expect.stringContaining("/readyz"), expect.stringContaining("does not respond")],
  });
  expect(JSON.parse(files.get("data.json")!)).toMatchObject({ meta: { formatVersion: 2 }, checkpoint: { clean: true } });
});

test("debug bundle does not overwrite files, and fails without a broker or data directory", async () => {
  const again = await run(["debug", "bundle", "--data", data, "--admin", "none", "--out", "down.tar.gz"]);
  expect(again).toMatchObject({ code: 1, error: expect.stringContaining('Cannot write "down.tar.gz": the file already exists') });
  const nowhere = await run(["debug", "bundle", "--data", "nowhere", "--admin", "none"]);
  expect(nowhere).toMatchObject({ code: 1, error: expect.stringContaining('Cannot find a node: "nowhere" holds no data') });
});

test("listData() adds the sizes of the files that it does not list, and reports unreadable ones in one line", async () => {
  const disk = {
    list: async () => Array.from({ length: 20_005 }, (_, at) => ({ name: String(at), kind: "file" })),
    open: async (path: string) => {
      if (path === "d/20001" || path === "d/20002") throw new Error("deleted");
      return { size: async () => 10, close: async () => undefined };
    },
  };
  const io = { ...createMemoryIo({ onFatal: () => undefined }), disk } as unknown as Io;
  const { files, fileCount, totalBytes, problems } = await listData(io, "d", 60_000);
  expect([files.length, fileCount, totalBytes]).toEqual([20_000, 20_005, 200_030]);
  expect(problems.filter((problem) => problem.startsWith("look at"))).toEqual(["look at 2 unlisted files: deleted"]);
});

test.each([[Infinity, 1000], [50, 500]])("listData() waits for a slow disk until it hangs at file %d", async (hangsAt, totalBytes) => {
  let now = 0;
  const disk = {
    list: async () => Array.from({ length: 100 }, (_, at) => ({ name: String(at), kind: "file" })),
    open: async (path: string, _: unknown, { at }: { readonly at: number }) => {
      now = Math.min(at, Number(path.slice(2)) >= hangsAt ? Infinity : now + 100);
      if (now === at) throw new Error("timed out");
      return { size: async () => 10, close: async () => undefined };
    },
  };
  const io = { disk, deadlines: { in: (op: string, ms: number) => ({ op, at: now + ms }) } } as unknown as Io;
  expect(await listData(io, "d", 1000)).toMatchObject({ totalBytes });
  expect(now).toBeLessThan(11_000); // A disk that hangs costs one timeout, not one for each file.
});

test("tarOf() creates an archive that tar can read, and rejects long names", () => {
  expect(() => tarOf([{ name: "x".repeat(101), bytes: new Uint8Array(0) }], 0)).toThrow("more than 100 bytes");
  const archive = tarOf(
    [{ name: "a/b.txt", bytes: new TextEncoder().encode("hello") }, { name: "empty", bytes: new Uint8Array(0) }],
    1_700_000_000,
  );
  const listed = Bun.spawnSync(["tar", "-tvf", "-"], { stdin: archive });
  expect(listed.exitCode).toBe(0);
  expect(listed.stdout.toString().trim().split("\n").map((line) => line.replace(/ +/g, " "))).toEqual([
    expect.stringMatching(/^-rw------- \S+ 5 2023-11-1\d \S+ a\/b\.txt$/),
    expect.stringMatching(/^-rw------- \S+ 0 2023-11-1\d \S+ empty$/),
  ]);
});

async function produce(bootstrap: string): Promise<void> {
  const { Kafka, logLevel } = await import("kafkajs");
  const producer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ key: SECRET, value: SECRET }] });
  await producer.disconnect();
}

test("debug bundle finds the node through --config, unless flags name another one", async () => {
  const files = { "two.properties": "admin.listener=0.0.0.0:9645\nlog.dirs=two\n" };
  const bundle = async (...flags: string[]) => (await runWith({ files }, "debug", "bundle", "--config", "two.properties", ...flags)).error;
  expect(await bundle()).toContain('"two" holds no data and nothing answers at "http://127.0.0.1:9645"');
  expect(await bundle("--data", "d", "--admin", "http://a:1")).toContain('"d" holds no data and nothing answers at "http://a:1"');
});

test("debug bundle numbers the default names of one second, up to a limit", async () => {
  const written = new Map<string, string>();
  const bundle = () => runWith({ written, http: async () => ({ status: 200, text: "{}" }) }, "debug", "bundle", "--json");
  const name = "barnabas-debug-20260131-120000";
  const now = spyOn(realClock, "wall").mockReturnValue(Date.parse("2026-01-31T12:00:00Z"));
  try {
    for (const path of [`${name}.tar.gz`, `${name}-2.tar.gz`, `${name}-3.tar.gz`]) {
      const { code, out } = await bundle();
      expect(code).toBe(0);
      expect(JSON.parse(out)).toMatchObject({ path });
    }
    for (let number = 4; number <= 100; number++) written.set(`${name}-${number}.tar.gz`, "");
    expect(await bundle()).toMatchObject({ code: 1, error: expect.stringContaining(`"${name}-100.tar.gz": the file already exists`) });
  } finally {
    now.mockRestore();
  }
});
