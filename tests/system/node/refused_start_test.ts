/** Checks that a failed start removes the files that it created, and nothing else. */
import { afterEach, describe, expect, spyOn, test } from "bun:test";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KafkaServer } from "../../../lib/broker/mod.ts";
import { loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { type BootTopic, SettingsRefused, startNode } from "../../../lib/node/mod.ts";
import { Broker } from "../../../mod.ts";
import { finished, start as program } from "../../support/cli/program.ts";

const folders: string[] = [];
afterEach(async () => {
  for (const folder of folders.splice(0)) await rm(folder, { recursive: true, force: true });
});
async function folder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "barnabas-refused-"));
  folders.push(path);
  return path;
}

function start(directory: string, settings: Readonly<Record<string, string>>, topics: readonly BootTopic[] = []) {
  const given = { "listeners": "PLAINTEXT://127.0.0.1:0", "admin.listener": "none", ...settings };
  const { given: checked, errors } = loadSettings({ flags: new Map(Object.entries(given)) });
  expect(errors).toEqual([]);
  return startNode({
    io: createRealIo({ onFatal: (_, why) => expect(why).toBe("") }),
    config: new NodeSettings(checked),
    directory,
    inMemory: false,
    topics,
  });
}
const topic = (name: string): BootTopic => ({ name, partitions: 1, configs: new Map() });

describe("startNode() that fails", () => {
  test("removes the directory that it created, if the second listener's address is in use", async () => {
    using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
    const parent = await folder();
    const listeners = `A://127.0.0.1:0,B://127.0.0.1:${taken.port}`;
    await expect(start(join(parent, "data"), { listeners })).rejects.toMatchObject({ code: "EADDRINUSE" });
    expect(await readdir(parent)).toEqual([]);
  });
  test("removes it also if the admin address is in use or a topic is invalid", async () => {
    using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
    const parent = await folder();
    await expect(start(join(parent, "data"), { "admin.listener": `127.0.0.1:${taken.port}` })).rejects.toMatchObject({
      code: "EADDRINUSE",
    });
    await expect(start(join(parent, "data"), {}, [topic("good"), topic("a/b")])).rejects.toBeInstanceOf(SettingsRefused);
    expect(await readdir(parent)).toEqual([]);
  });
  test("empties a directory that was empty before, and keeps it", async () => {
    using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
    const directory = await folder();
    await expect(start(directory, { listeners: `127.0.0.1:${taken.port}` })).rejects.toMatchObject({ code: "EADDRINUSE" });
    expect(await readdir(directory)).toEqual([]);
  });
  test("leaves used and non-empty directories alone", async () => {
    using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
    const parent = await folder();
    const directory = join(parent, "data");
    const node = await start(directory, {}, [topic("orders")]);
    const before = await readdir(directory, { recursive: true });
    await expect(start(directory, {})).rejects.toThrow("another node is using it");
    expect((await readdir(directory, { recursive: true })).sort()).toEqual(before.sort());
    await node.stop();
    await expect(start(directory, { listeners: `127.0.0.1:${taken.port}` })).rejects.toMatchObject({ code: "EADDRINUSE" });
    await expect(start(directory, { "node.id": "2" })).rejects.toThrow("belongs to node 1");
    const again = await start(directory, {});
    expect([...again.controller.image.topics.keys()]).toEqual(["orders"]);
    await again.stop();

    const foreign = join(parent, "foreign");
    await mkdir(foreign);
    await writeFile(join(foreign, "thesis.txt"), "mine");
    await expect(start(foreign, {})).rejects.toThrow("thesis.txt");
    expect(await readdir(foreign)).toContain("thesis.txt");
  });
  test("keeps the cluster id, and rejects another one", async () => {
    const directory = join(await folder(), "data");
    const node = await start(directory, { "cluster.id": "MkU3OEVBNTcwNTJENDM2Qk" });
    expect(node.controller.image.clusterId as string).toBe("MkU3OEVBNTcwNTJENDM2Qg");
    await node.stop();
    await expect(start(directory, { "cluster.id": "4L6g3nShT-eMCtK--X86sw" })).rejects.toThrow(
      'it belongs to cluster "MkU3OEVBNTcwNTJENDM2Qg"',
    );
    const again = await start(directory, {});
    expect(again.controller.image.clusterId as string).toBe("MkU3OEVBNTcwNTJENDM2Qg");
    await again.stop();
  });
  test("names the directory by its absolute path", async () => {
    const parent = await folder();
    await writeFile(join(parent, "notes"), "mine");
    const child = program(["serve", "--listen", "127.0.0.1:0", "--admin", "none", "--data", "notes"], {}, "ignore", parent);
    const { code, error } = await finished(child);
    expect([code, error]).toEqual([expect.any(Number), expect.stringContaining(join(parent, "notes"))]);
    expect(code).not.toBe(0);
    expect(await readdir(parent)).toEqual(["notes"]);
  });
});

test("Broker.start() fails and unlocks the directory after a fatal error during the start", async () => {
  const storage = await folder();
  const listen = spyOn(KafkaServer.prototype, "listen").mockImplementation(function (this: KafkaServer, ...args) {
    listen.mockRestore();
    this.router.stop(new Error("planted"));
    return this.listen(...args);
  });
  await expect(Broker.start({ storage }).then((broker) => broker.close())).rejects.toThrow("planted");
  await (await Broker.start({ storage })).close();
});
