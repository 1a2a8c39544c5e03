/** Tests the npm package in a user's project. Its dependencies are linked and not downloaded; `install.ts` tests the installation as well. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buildPackage } from "../../../scripts/build_package.ts";
import { root, run, typeErrors, writeProject } from "./consumer.ts";
import { writeFakeTimerTests } from "./environments.ts";

setDefaultTimeout(120_000);

let folder = "";
let project = "";
let installed = "";
let exampleNames: readonly string[] = [];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "barnabas-package-"));
  project = join(folder, "project");
  installed = join(project, "node_modules/barnabas");
  const built = join(folder, "built");
  await buildPackage(built);
  const packed = await run(built, "npm", "pack", "--pack-destination", folder, "--offline", "--cache", join(folder, "cache"));
  expect(packed).toMatchObject({ code: 0 });
  exampleNames = await writeProject(project, "bun:test");
  await mkdir(installed, { recursive: true });
  const tarball = (await readdir(folder)).find((name) => name.endsWith(".tgz"))!;
  expect(await run(folder, "tar", "-xzf", tarball, "-C", installed, "--strip-components=1")).toMatchObject({ code: 0 });

  const { dependencies } = JSON.parse(await readFile(join(installed, "package.json"), "utf8"));
  // Links below the package, so that the test fails if a dependency is missing in its manifest.
  for (const name of Object.keys(dependencies)) await link(join(installed, "node_modules"), name);
  for (const name of ["kafkajs", "@types/bun", "bun-types", "@types/node", "undici-types"]) await link(join(project, "node_modules"), name);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function link(modules: string, name: string): Promise<void> {
  await mkdir(dirname(join(modules, name)), { recursive: true });
  await symlink(join(root, "node_modules", name), join(modules, name));
}

describe("the npm package", () => {
  test("contains only the documented files", async () => {
    const files = (await readdir(installed)).filter((name) => name !== "node_modules" && !/^chunk-\w+\.js$/.test(name)).sort();
    expect(files).toEqual(
      "LICENSE NOTICE README.md barnabas.mjs cjs client.js jest-preset.cjs main.js mod.js package.json setup.cjs teardown.cjs types".split(
        " ",
      ),
    );
    for (const file of ["mod.js", "cjs/mod.js"]) expect((await readFile(join(installed, file), "utf8")).includes(root)).toBe(false);
  });

  test("runs the examples of docs/develop/embed.md in Bun", async () => {
    expect(exampleNames.length).toBeGreaterThan(4);
    const ended = await run(project, "bun", "test", "--timeout", "60000");
    expect(ended.text).toContain(" 0 fail");
    expect(ended.code).toBe(0);
  });

  test("works on real time under the fake timers of bun:test", async () => {
    for (const file of await writeFakeTimerTests(project, "bun")) {
      expect(await run(project, "bun", "test", "--timeout", "60000", file)).toMatchObject({
        code: 0,
        text: expect.stringContaining("1 pass"),
      });
    }
  });

  test("has the same classes in barnabas and barnabas/client", async () => {
    const same = (load: string) => `console.log((await ${load}("barnabas")).KafkaError === (await ${load}("barnabas/client")).KafkaError);`;
    await writeFile(join(project, "same.cjs"), `(async () => { ${same("import")} ${same("require")} })();`);
    expect(await run(project, "node", "same.cjs")).toEqual({ code: 0, text: "true\ntrue\n" });
  });

  test("runs with Deno.test and the documented permission", async () => {
    const ended = await run(project, "deno", "test", "--no-check", "--allow-net", "orders_deno.ts");
    expect(ended).toMatchObject({ code: 0, text: expect.stringContaining("1 passed") });
  });

  test("names the permissions that Deno has not granted", async () => {
    const ended = await run(project, "deno", "run", "--no-prompt", "--allow-net", "node_modules/barnabas/barnabas.mjs", "serve");
    expect(ended).toMatchObject({
      code: 1,
      text: expect.stringMatching(/^Requires env access.* Run Barnabas with "deno run --allow-net /),
    });
  });

  test("has correct types for strict projects, for ES modules and CommonJS", async () => {
    await writeFile(
      join(project, "common.cts"),
      `import barnabas = require("barnabas");\nexport const start = barnabas.Broker.start;\nexport { Producer } from "barnabas/client";\n`,
    );
    expect(await typeErrors(project, join(root, "node_modules/.bin/tsc"), ["bun"])).toBe("");
  });

  test("runs in Node.js as an ES module and as CommonJS, and the process ends by itself", async () => {
    expect(await run(project, "node", "--test", "orders.node.mjs")).toMatchObject({ code: 0, text: expect.stringContaining("pass 1") });
    const script = `const { Broker } = require("barnabas");
      Broker.start({ storage: "memory" }).then(async (broker) => {
        await broker.produce("orders", ["a"]);
        console.log((await broker.records("orders")).length);
        await broker.close();
      });`;
    await writeFile(join(project, "common.cjs"), script);
    expect(await run(project, "node", "common.cjs")).toEqual({ code: 0, text: "1\n" });
  });

  test("serves the console and its searches in Node.js and Deno", async () => {
    const body = `.then(async ({ Broker }) => {
      const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
      for (const encoding of ["gzip", "identity"]) {
        const page = await fetch("http://127.0.0.1:" + broker.adminAddress.port, { headers: { "accept-encoding": encoding } });
        console.log(String((await page.text()).includes("Skip to content")));
      }
      await broker.createTopic("t");
      await broker.produce("t", [{ key: Uint8Array.of(0x41, 1), value: Uint8Array.of(0x91, 2) }]);
      const query = "key=QQE=&keyDecoder=cbor&valueDecoder=msgpack&filter=key.matches('^AQ')?value[0]*2==4:false";
      const found = await fetch("http://127.0.0.1:" + broker.adminAddress.port + "/v1/topics/t/records?" + query);
      console.log((await found.json()).records[0].value.decoded.json);
      await broker.close();
    });`;
    await writeFile(join(project, "console.cjs"), `Promise.resolve(require("barnabas"))${body}`);
    await writeFile(join(project, "console.mjs"), `import("barnabas")${body}`);
    for (const command of [["node", "console.cjs"], ["node", "console.mjs"], ["deno", "run", "--allow-net", "console.mjs"]]) {
      expect([command, await run(project, ...command)]).toEqual([command, { code: 0, text: "true\ntrue\n[2]\n" }]);
    }
  });

  test.each(["import", "require"])("with %s in Node.js, loads the native checksum only if the processor has SSE 4", async (load) => {
    const script = `if (process.argv[2] === "old") WebAssembly.validate = () => false;
      Promise.resolve(${load}("barnabas")).then(async ({ Broker }) => {
        const broker = await Broker.start({ storage: "memory" });
        await broker.produce("orders", ["a".repeat(100_000)]);
        console.log((await broker.records("orders")).length, Object.keys(require.cache).some((path) => /crc32.*\\.node$/.test(path)));
        await broker.close();
      });`;
    await writeFile(join(project, "checksum.cjs"), script);
    expect(await run(project, "node", "checksum.cjs", "new")).toEqual({ code: 0, text: "1 true\n" });
    expect(await run(project, "node", "checksum.cjs", "old")).toEqual({ code: 0, text: "1 false\n" });
  });

  test("reads PKCS#12 in Node.js, and serve --check refuses a wrong password", async () => {
    const check = async (password: string) => {
      const store = `ssl.keystore.location=${join(root, "tests/support/golden/tls/ec-keytool.p12")}\nssl.keystore.password=${password}`;
      await writeFile(join(project, "tls.properties"), `listeners=SSL://127.0.0.1:9093\n${store}`);
      return await run(project, "node", "node_modules/barnabas/barnabas.mjs", "serve", "--check", "--config", "tls.properties");
    };
    expect(await check("secret")).toMatchObject({ code: 0 });
    expect(await check("other")).toMatchObject({ code: 78, text: expect.stringContaining("the password is wrong") });
  });

  test("prints the names of its errors as in the source", async () => {
    const script = `import { KafkaError, SettingsRefused } from "barnabas";
      console.log(new KafkaError("INVALID_CONFIG", "one"), KafkaError.name, SettingsRefused.name);`;
    await writeFile(join(project, "errors.mjs"), script);
    expect((await run(project, "node", "errors.mjs")).text).toMatch(/^KafkaError: one\n[^]* KafkaError SettingsRefused\n$/);
  });

  test("runs the example of README.md in every runtime", async () => {
    const [, example] = /^## Use it in tests\n\n```ts\n([\s\S]*?)^```$/m.exec(await readFile(join(root, "README.md"), "utf8"))!;
    await writeFile(join(project, "readme.mjs"), example!);
    for (const runtime of [["node"], ["bun"], ["deno", "run", "-A"]]) {
      expect([runtime, await run(project, ...runtime, "readme.mjs")]).toEqual([runtime, { code: 0, text: "" }]);
    }
  });

  test("runs in Deno with persistent data, and locks the data directory against other processes", async () => {
    const start = `const { Broker } = await import("barnabas"); const broker = await Broker.start({ storage: "data" });`;
    await writeFile(
      join(project, "hold.mjs"),
      `${start} console.log("started"); process.stdin.resume(); process.stdin.on("end", () => broker.close());`,
    );
    await writeFile(
      join(project, "second.mjs"),
      `try { ${start} await broker.close(); console.log("started"); } catch (error) { console.log(error.name); }`,
    );
    const runtimes = { bun: ["bun"], node: ["node"], deno: ["deno", "run", "-A", "--no-check"] };
    for (const [holder, command] of Object.entries(runtimes)) {
      const child = Bun.spawn([...command, "hold.mjs"], {
        cwd: project,
        env: pathWithTools(),
        stdin: "pipe",
        stdout: "pipe",
        stderr: "inherit",
      });
      const { value } = await child.stdout.getReader().read();
      expect([holder, new TextDecoder().decode(value)]).toEqual([holder, "started\n"]);
      for (const [other, start] of Object.entries(runtimes)) {
        expect([holder, other, (await run(project, ...start, "second.mjs")).text]).toEqual([holder, other, "DataDirectoryRefused\n"]);
      }
      child.stdin.end();
      expect([holder, await child.exited]).toEqual([holder, 0]);
    }
  });

  test("has a command that starts a broker", async () => {
    const { version } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
    const command = join(installed, "barnabas.mjs");
    expect(await run(project, "node", command, "version")).toEqual({ code: 0, text: `barnabas ${version}\n` });
    expect((await run(project, "node", command, "srve")).code).toBe(64);
    await mkdir(join(project, "node_modules/.bin"));
    await symlink("../barnabas/barnabas.mjs", join(project, "node_modules/.bin/barnabas"));
    const ended = await run(project, "node", "separate_process.mjs");
    expect(ended).toEqual({ code: 0, text: expect.stringMatching(/^brokers: \["127\.0\.0\.1:\d+"\]\n$/) });
  });
});

const pathWithTools = () => ({ ...process.env, PATH: [join(root, "node_modules/.bin"), process.env["PATH"]].join(":"), NO_COLOR: "1" });
