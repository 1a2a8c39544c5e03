/** Runs the installed package in test runners with fake timers, and in the output of bundlers. */
import { mkdir, mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Ended, root, run } from "./consumer.ts";

export const ENVIRONMENT_PACKAGES = [
  "@rollup/plugin-commonjs@29.1.2",
  "@rollup/plugin-node-resolve@16.1.0",
  "@sinonjs/fake-timers@15.5.0",
  "esbuild@0.28.2",
  "rollup@4.71.1",
  "webpack@5.114.4",
];

/** Size of a minified program that only produces. The limit fails if the broker or a large dependency gets into the client's entry point. */
const CLIENT_BYTES_MAX = 600_000;

export type Report = (what: string, ended: Ended) => void;

/** Loads the library of each schema format. Needs `broker` and `http`. */
const REGISTER =
  `for (const [schemaType, schema] of [["AVRO", '"long"'], ["JSON", "{}"], ["PROTOBUF", 'syntax = "proto3"; message A {}']]) {
    const url = broker.schemaRegistryUrl + "/subjects/" + schemaType + "/versions";
    const body = JSON.stringify({ schemaType, schema });
    const response = await new Promise((resolve) => http.request(url, { method: "POST", agent: false }, resolve).end(body));
    let text = "";
    await new Promise((resolve) => response.on("end", resolve).on("data", (part) => text += part));
    if (response.statusCode !== 200) throw new Error(text);
  }`;

/** Defines `scenario(barnabas, fake)`, which uses timers, clocks, TLS, HTTP and errors of the runtime. It calls `fake` after the start. */
const SCENARIO = `
async function scenario({ Broker, Consumer, Producer }, fake) {
  const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["t"], schemaRegistry: true });
  fake();
  ${REGISTER}
  const { bootstrapServers } = broker;
  const producer = await Producer.connect({ bootstrapServers, lingerMs: 5, compression: "gzip" });
  await producer.send({ topic: "t", value: Buffer.from("a") });
  await producer.close();
  const consumer = await Consumer.connect({ bootstrapServers, groupId: "g", autoOffsetReset: "earliest" });
  consumer.subscribe(["t"]);
  for await (const { timestamp } of consumer) {
    assert.ok(timestamp > 1.7e12, "records have the real time");
    break;
  }
  await consumer.close();
  assert.equal((await broker.records("t", { from: new Date(0) })).length, 1);
  await assert.rejects(broker.records("t", { count: 2, timeoutMs: 30 }), { name: "WaitTimeoutError" });
  for (const path of ["/metrics", "/v1/topics", "/v1/topics/t/records"]) {
    const response = await new Promise((resolve) => http.get({ ...broker.adminAddress, path, agent: false }, resolve));
    assert.equal(response.statusCode, 200, path);
    await new Promise((resolve) => response.on("end", resolve).resume());
  }
  await assert.rejects(Broker.start({ storage: "memory", listen: bootstrapServers }), /EADDRINUSE/);
  await broker.close();
  await assert.rejects(Producer.connect({ bootstrapServers, connectTimeoutMs: 300 }), /ECONNREFUSED|refused/);
  await (await Broker.start({ storage: "memory", tls: true })).close();
}`;

/** Source code that imports a runner's `test`, that turns its fake timers on at the time 0, and that turns them off. */
const FAKE_TIMERS = {
  "jest": ["", "jest.useFakeTimers({ now: 0 })", "jest.useRealTimers()"],
  "jest_legacy": ["", "jest.useFakeTimers({ legacyFakeTimers: true })", "jest.useRealTimers()"],
  "vitest": [`import { test, vi } from "vitest";`, "vi.useFakeTimers({ now: 0 })", "vi.useRealTimers()"],
  "node": [`import { mock, test } from "node:test";`, "mock.timers.enable()", "mock.timers.reset()"],
  "node_sinon": [
    `import { test } from "node:test"; import sinon from "@sinonjs/fake-timers"; let clock;`,
    `clock = sinon.install({ toNotFake: ["nextTick", "queueMicrotask"] })`,
    "clock.uninstall()",
  ],
  "bun": [`import { jest, test } from "bun:test";`, "jest.useFakeTimers({ now: 0 })", "jest.useRealTimers()"],
} as const;

/** Writes test files that turn fake timers on before the import and after the start. Returns their names. */
export async function writeFakeTimerTests(folder: string, kind: keyof typeof FAKE_TIMERS): Promise<readonly string[]> {
  const [imports, on, off] = FAKE_TIMERS[kind];
  const isCommon = imports === "";
  const load = (name: string) => isCommon ? `require("${name}")` : `await import("${name}")`;
  const bodies = {
    early: `${on}; await scenario(${load("barnabas")}, () => 0);`,
    late: `await scenario(${load("barnabas")}, () => ${on});`,
  };
  return await Promise.all(
    Object.entries(bodies).map(async ([when, body]) => {
      const name = `${when}.${kind}.${isCommon ? "cjs" : "mjs"}`;
      const head = `${imports}\nconst assert = ${load("node:assert")}, http = ${load("node:http")};`;
      await writeFile(join(folder, name), `${head}${SCENARIO}\ntest("fake timers", async () => { ${body} ${off}; });`);
      return `./${name}`;
    }),
  );
}

const usesHooks = (before: string, after: string) =>
  `const broker = useBroker(${before}, ${after}, { topics: ["t"] });
const cluster = useCluster(${before}, ${after}, { nodes: 3 });
test("hooks", async () => {
  await broker.produce("t", ["a"]);
  if (cluster.nodes.length !== 3) throw new Error("Nodes are missing");
});`;

const usesSetup = (nodes: number) =>
  `test("global set-up", async () => {
  const bootstrapServers = process.env.KAFKA_BOOTSTRAP_SERVERS;
  expect(bootstrapServers.split(",")).toHaveLength(${nodes});
  await (await Producer.connect({ bootstrapServers })).close();
});`;

/** @param node path of the Node.js executable. */
export async function checkRunners(project: string, node: string, report: Report): Promise<void> {
  const folder = join(project, "runners");
  await mkdir(folder);
  const names = "{ Producer, useBroker, useCluster }";
  const files = {
    "package.json": JSON.stringify({ jest: { preset: "barnabas", testMatch: ["**/*.jest*.cjs"], testTimeout: 60_000, transform: {} } }),
    "vitest.config.mjs": `export default { test: { globalSetup: "barnabas/setup", include: ["*.vitest.mjs"], testTimeout: 60000 } };`,
    "setup.jest.cjs": `const ${names} = require("barnabas");\n${usesHooks("beforeAll", "afterAll")}\n${usesSetup(1)}`,
    "setup.vitest.mjs": `import { afterAll, beforeAll, expect, test } from "vitest";\nimport ${names} from "barnabas";
${usesHooks("beforeAll", "afterAll")}\n${usesSetup(3)}`,
    "setup.node.mjs": `import { after, before, test } from "node:test";\nimport ${names} from "barnabas";\n${usesHooks("before", "after")}`,
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  for (const kind of ["jest", "jest_legacy", "vitest"] as const) await writeFakeTimerTests(folder, kind);
  const nodeTests = [...await writeFakeTimerTests(folder, "node"), ...await writeFakeTimerTests(folder, "node_sinon"), "setup.node.mjs"];
  const commands = {
    "jest": [node, "../node_modules/jest/bin/jest.js", "--runInBand"],
    "vitest": ["env", "BARNABAS_NODES=3", node, "../node_modules/vitest/vitest.mjs", "run"],
    "node:test": [node, "--test", "--test-timeout=60000", ...nodeTests],
  };
  await Promise.all(
    Object.entries(commands).map(async ([name, command]) => {
      report(`fake timers and set-up in ${name}`, await run(folder, ...command));
    }),
  );
  await rm(folder, { recursive: true });
}

/** Produces with all compression types that Node.js 20 has. The records are large enough to ask for the native checksum. */
const PRODUCE = `async function produce(bootstrapServers, more) {
  for (const compression of ["none", "gzip", "snappy", "lz4"]) {
    const producer = await Producer.connect({ bootstrapServers, compression, ...more });
    await producer.send({ topic: "t", value: "a".repeat(100000) });
    await producer.close();
  }
}`;

const PROGRAMS = {
  "produce.mjs": `import { Producer } from "barnabas/client";\n${PRODUCE}\nproduce(process.argv[2]).then(() => console.log("done"));`,
  "produce.cjs": `const { Producer } = require("barnabas");\n${PRODUCE}\nproduce(process.argv[2]).then(() => console.log("done"));`,
  "broker.mjs": `import http from "node:http";\nimport { Broker, Consumer, Producer } from "barnabas";\n${PRODUCE}
async function main() {
  const secure = await Broker.start({ storage: "memory", tls: true, users: { a: "b" } });
  await produce(secure.bootstrapServers, { ssl: { ca: secure.ca }, sasl: { mechanism: "SCRAM-SHA-256", username: "a", password: "b" } });
  if ((await secure.records("t")).length !== 4) throw new Error("Records are missing");
  await secure.close();
  // The package has only parts of node-forge. These stores need each of its ciphers.
  for (const name of ["ec-openssl.p12", "rsa-legacy.p12", "rsa-3des.pem"]) {
    const path = ${JSON.stringify(join(root, "tests/support/golden/tls"))} + "/" + name;
    const settings = { "ssl.keystore.location": path, "ssl.keystore.password": "secret" };
    await (await Broker.start({ storage: "memory", listen: "SSL://127.0.0.1:0", settings })).close();
  }
  const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", schemaRegistry: true });
  ${REGISTER}
  await broker.produce("t", ["a"]);
  const consumer = await Consumer.connect({ bootstrapServers: broker.bootstrapServers, groupId: "g", autoOffsetReset: "earliest" });
  consumer.subscribe(/^t$/);
  for await (const record of consumer) break;
  await consumer.close();
  for (const path of ["/metrics", "/v1/topics"]) {
    if (!(await fetch("http://127.0.0.1:" + broker.adminAddress.port + path)).ok) throw new Error(path);
  }
  await broker.close();
  console.log("done");
}
main();`,
  // Minifying with webpack would take half a minute.
  "webpack.cjs": `const [entry, path] = process.argv.slice(2);
require("webpack")({ mode: "production", target: "node", entry, output: { path }, optimization: { minimize: false } }, (error, stats) => {
  if (error || stats.hasErrors() || stats.hasWarnings()) throw error ?? new Error(stats.toString());
});`,
};

/** Bundles programs, and runs them in a folder without node_modules. @param bootstrapServers broker for programs that only produce. */
export async function checkBundlers(project: string, node: string, bootstrapServers: string, report: Report): Promise<void> {
  for (const [name, text] of Object.entries(PROGRAMS)) await writeFile(join(project, name), text);
  const out = await mkdtemp(join(tmpdir(), "barnabas-bundles-"));
  const esbuild = (entry: string, file: string, ...flags: readonly string[]) =>
    ["node_modules/.bin/esbuild", entry, "--bundle", "--platform=node", `--outfile=${join(out, file)}`, ...flags] as const;
  const rollup = [node, "node_modules/rollup/dist/bin/rollup", "-p", "node-resolve", "-p", "commonjs"];
  const builds = {
    "esbuild_client.cjs": esbuild("produce.mjs", "esbuild_client.cjs"),
    "esbuild_client.mjs": esbuild("produce.mjs", "esbuild_client.mjs", "--format=esm", "--minify"),
    "esbuild_require.cjs": esbuild("produce.cjs", "esbuild_require.cjs"),
    "esbuild_broker.cjs": esbuild("broker.mjs", "esbuild_broker.cjs", "--minify"),
    "esbuild_broker.mjs": esbuild("broker.mjs", "esbuild_broker.mjs", "--format=esm"),
    "webpack/main.js": [node, "webpack.cjs", "./broker.mjs", join(out, "webpack")],
    "rollup/produce.mjs": [
      ...rollup,
      "produce.mjs",
      "--dir",
      join(out, "rollup"),
      "--entryFileNames=[name].mjs",
      "--chunkFileNames=[hash].mjs",
    ],
    "bun.mjs": [join(root, "node_modules/.bin/bun"), "build", "broker.mjs", "--target=node", `--outfile=${join(out, "bun.mjs")}`],
  };
  try {
    await Promise.all(
      Object.entries(builds).map(async ([file, command]) => {
        const built = await run(project, ...command);
        const { code, text } = built.code === 0 ? await run(out, node, file, bootstrapServers) : built;
        report(`the bundle ${file}`, { code: text === "done\n" ? code : 1, text });
      }),
    );
    const { size } = await stat(join(out, "esbuild_client.mjs"));
    report(`the client alone has ${size} bytes`, { code: size <= CLIENT_BYTES_MAX ? 0 : 1, text: `The limit is ${CLIENT_BYTES_MAX}` });
  } finally {
    await rm(out, { recursive: true });
  }
}
