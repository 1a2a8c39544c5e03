/** One address selects the cluster for every command: in a flag, a variable or a profile. */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { Finding } from "../../../lib/diagnosis/doctor/mod.ts";
import { COMMANDS } from "../../../lib/cli/commands.ts";
import { type Command, isGroup } from "../../../lib/cli/framework/declare.ts";
import { openCluster } from "../../../lib/client/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { AdminRequest, errorCode } from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { freePort } from "../../support/free_ports.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { clusterIdAt, runWith, type World } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

/** The commands that use no running cluster. Every other command must take the address. */
const WITHOUT_CLUSTER = ["serve", "config explain", "cluster start", "cluster rescue", "secrets init", "completion", "sim", "version"];

const DOWN = "127.0.0.1:1";
const OTHER = "127.0.0.1:2";
const ADMIN = { "admin.listener": "127.0.0.1:0" };

const all: (readonly [path: string, command: Command])[] = [];
for (const [name, { load, hidden }] of Object.entries(COMMANDS)) {
  const node = await load();
  if (isGroup(node)) all.push(...node.commands.map((one) => [`${name} ${one.name}`, one] as const));
  else if (!hidden) all.push([name, node]);
}

/** Fails a request to an HTTP listener in a way that no assertion accepts. */
const noHttp: World["http"] = (url) => Promise.reject(new Error(`unexpected request to ${url}`));
const run = (line: string, world: World = {}) => runWith({ isReal: true, http: noHttp, ...world }, ...line.split(" "));
const adminOf = ({ adminAddress }: { readonly adminAddress: { readonly port: number } | null }) => `127.0.0.1:${adminAddress!.port}`;

test("only the commands that use no cluster lack --bootstrap", () => {
  expect(all.filter(([, { connects }]) => !connects).map(([path]) => path)).toEqual(WITHOUT_CLUSTER);
});

/** Returns the first example of a command, without pipes, quotes and its own address. */
function exampleOf(path: string, { examples }: Command): string {
  const line = examples[0]!.command.split(" | ").find((part) => part.startsWith(`barnabas ${path}`))!;
  return line.slice("barnabas ".length).replaceAll("'", "").replace(/ --local| --bootstrap \S+/g, "");
}

test.each(all.filter(([, { connects }]) => connects))("%s uses only the given address", async (path, command) => {
  await using source = path === "mirror" ? await Broker.start({ storage: "memory" }) : null;
  const line = source === null ? exampleOf(path, command) : `mirror --from ${source.bootstrapServers}`;
  const files = { "/config/profiles/b.properties": `bootstrap.servers=${DOWN}`, "order.avsc": '"long"' };
  const stale = { BARNABAS_BOOTSTRAP: OTHER, BARNABAS_ADMIN_URL: OTHER, BARNABAS_SCHEMA_REGISTRY_URL: OTHER };
  const ways = [
    [` --bootstrap ${DOWN}`, stale],
    [` --bootstrap-server ${DOWN}`, {}],
    ["", { BARNABAS_BOOTSTRAP: DOWN, BARNABAS_ADMIN_URL: OTHER }],
    [" --profile b", { ...stale, BARNABAS_CONFIG_DIR: "/config" }],
  ] as const;
  for (const [flags, env] of ways) {
    const urls: string[] = [];
    const http: World["http"] = (url) => Promise.reject(new Error(`request number ${urls.push(url)}`));
    const data = path === "debug bundle" ? " --data /no/such/directory" : "";
    const { out, error, code } = await run(line + flags + data, { env, http, files, answer: "y" });
    expect({ flags, urls, said: out + error }).toEqual({ flags, urls: [], said: expect.stringContaining(`"${DOWN}"`) });
    expect(code).not.toBe(0);
  }
});

test("cluster remove names the cluster at the address, and follows the removal of the node at that address", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ nodes: 3, settings: ADMIN });
  const address = String(cluster.bootstrapServers).split(",")[2]!;
  const { clusterId } = cluster.node(1).controller.image;
  const env = { BARNABAS_BOOTSTRAP: address };
  const refused = await run("cluster remove 3", { env, answer: "n" });
  expect(refused).toMatchObject({ code: 1, error: expect.stringContaining(`Cluster ${clusterId} at ${address}: Removes node 3 for good`) });
  const url = adminOf(cluster.node(1));
  expect((await runWith({ isReal: true }, "cluster", "remove", "3", "--url", url)).error).toStartWith(
    `Cluster ${clusterId} at http://${url}: `,
  );
  expect(await run("cluster remove 3", { env, answer: "y" })).toMatchObject({ code: 0, out: "Removed node 3\n" });
});

test("commands work while the first named node is down, and doctor prints commands with the same address", async () => {
  using _clock = useSteadyClock();
  const topics = [{ name: "single", partitions: 3, replicationFactor: 1, configs: new Map() }];
  await using cluster = await TestCluster.start({
    settings: { ...ADMIN, "schema.registry.enable": "true", "schema.registry.listener": "127.0.0.1:0" },
    topics,
  });
  const address = String(cluster.bootstrapServers);
  const files = { f: `bootstrap.servers=${address}`, "a.avsc": '"long"' };
  const byFile = (line: string) => run(`${line} --command-config f`, { files });
  expect(await byFile("schema register a a.avsc")).toMatchObject({ code: 0 });
  cluster.kill(1);
  await cluster.until(({ brokers }) => [...brokers.values()].some(({ fenced }) => fenced));
  for (const line of ["topic moves", "cluster balance --dry-run", "cluster upgrade --dry-run", "schema list"]) {
    expect({ line, ...await byFile(line) }).toMatchObject({ line, code: 0 });
  }
  expect(await byFile("cluster may-stop")).toMatchObject({ code: 64, error: expect.stringContaining("names several nodes") });
  const commandsOfDoctor = async () => {
    const { findings } = JSON.parse((await byFile("doctor --json")).out) as { readonly findings: readonly Finding[] };
    return findings.flatMap(({ fixes }) => fixes.map(({ command }) => command));
  };
  expect(await commandsOfDoctor()).toContain("barnabas doctor --url HOST:PORT --command-config f");
  cluster.replaceDisk(1);
  await cluster.start(1);
  const election = (await commandsOfDoctor()).find((command) => command?.includes("elect-leaders"))!;
  expect(election).toEndWith(`--lose-records --bootstrap ${address} --command-config f`);
  expect(await run(election.slice("barnabas ".length), { files, answer: "y" })).toMatchObject({ code: 0 });
});

test("commands work through a mapped port, even if the advertised address leads to another cluster", async () => {
  await using other = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
  const port = freePort();
  const settings = {
    ...ADMIN,
    "listeners": `PLAINTEXT://127.0.0.1:${port}`,
    "advertised.listeners": `PLAINTEXT://${other.bootstrapServers}`,
  };
  await using _cluster = await TestCluster.start({ nodes: 1, settings });
  expect(await run(`cluster verify -b 127.0.0.1:${port}`)).toMatchObject({ code: 0 });
  expect((await run(`doctor -b 127.0.0.1:${port}`)).out).toContain("leads to another cluster");
});

test("--url must belong to the cluster at the bootstrap address, and --local ignores that address", async () => {
  await using a = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
  await using b = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
  const withEnv = (line: string, env: Record<string, string>) => runWith({ isReal: true, env }, ...line.split(" "));
  const env = { BARNABAS_BOOTSTRAP: b.bootstrapServers };
  expect(await withEnv(`cluster remove 1 --yes --url ${adminOf(a)}`, env))
    .toMatchObject({ code: 64, error: expect.stringContaining(`belongs to cluster ${await clusterIdAt(a)}`) });
  expect(await withEnv(`topic moves --url ${adminOf(b)}`, env)).toMatchObject({ code: 0, error: "" });
  expect(await withEnv(`topic moves --url ${adminOf(a)} -b ${DOWN}`, {}))
    .toMatchObject({ code: 0, error: expect.stringContaining("Cannot check that it belongs") });
  expect(await withEnv("health --local", { BARNABAS_BOOTSTRAP: DOWN, BARNABAS_ADMIN_LISTENER: adminOf(a) })).toMatchObject({ code: 0 });
  expect(await withEnv(`health --local -b ${DOWN}`, {})).toMatchObject({ code: 64 });
});

test("a node says which service is off, and admin.read.only does not concern the command line", async () => {
  await using plain = await Broker.start({ storage: "memory" });
  expect((await run(`topic moves -b ${plain.bootstrapServers}`)).error).toContain("restart the node with --admin");
  expect((await run(`schema list -b ${plain.bootstrapServers}`)).error).toContain("restart the node with --schema-registry");
  const settings = { "admin.read.only": "true" };
  await using readOnly = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["t"], settings });
  expect(await run(`cluster balance --pin t -b ${readOnly.bootstrapServers}`)).toMatchObject({ code: 0 });
});

test("AdminRequest refuses another cluster, streams, invalid requests, and changes that only the HTTP listener allows", async () => {
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["t"] });
  const io = createRealIo({ onFatal: (_, why) => console.error(why) });
  await using pool = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const valid = {
    clusterId: await clusterIdAt(broker),
    service: "admin",
    method: "GET",
    pathAndQuery: "/v1/topics",
    body: new Uint8Array(),
    timeoutMs: 5000,
  };
  const send = (changed: Partial<typeof valid>) =>
    pool.call("any", AdminRequest, { ...valid, ...changed }, { deadline: io.deadlines.in("test", 10_000) });
  expect(await send({})).toMatchObject({ errorCode: 0, status: 200 });
  expect(await send({ clusterId: "other" })).toMatchObject({ errorCode: errorCode("INCONSISTENT_CLUSTER_ID") });
  const invalid = [
    { service: "constructor" },
    { method: "TRACE" },
    { pathAndQuery: "@example/v1/topics" },
    { body: new Uint8Array(1) },
    { method: "POST", pathAndQuery: "/v1/moves", body: new Uint8Array(3 << 20) },
    { method: "POST", pathAndQuery: "/v1/faults" },
    { method: "POST", pathAndQuery: "/v1/balance/pinned/%2e%2e/../faults" },
    { pathAndQuery: "/v1/topics/t/tail" },
  ];
  for (const [at, changed] of invalid.entries()) {
    expect({ at, ...await send(changed) }).toMatchObject({ at, errorCode: errorCode("INVALID_REQUEST") });
  }
});

test("a command that deletes data does not use the default address if only an HTTP address is set", async () => {
  const result = await run("topic delete orders --yes", { env: { BARNABAS_ADMIN_URL: OTHER } });
  expect(result).toMatchObject({ code: 64, error: expect.stringContaining("only that of the HTTP API") });
});
