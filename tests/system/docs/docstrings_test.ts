/** Runs the examples in the docstrings of the public classes. A comment `// → TEXT` states what a line prints. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import * as barnabas from "../../../mod.ts";

const ROOT = join(import.meta.dir, "../../..");
const FILES = {
  Broker: "lib/embed.ts",
  Cluster: "lib/embed/cluster/cluster.ts",
  Producer: "lib/connect.ts",
  Consumer: "lib/connect.ts",
  Worker: "lib/connect.ts",
  Admin: "lib/connect.ts",
};

async function docstringOf(name: string, path: string): Promise<string> {
  const source = await Bun.file(join(ROOT, path)).text();
  const before = source.slice(0, source.search(new RegExp(`\\*/\\nexport (?:class|const) ${name} `)));
  return before.slice(before.lastIndexOf("/**")).replace(/^ \* ?/gm, "");
}

test.each(Object.entries(FILES))("the example of %s prints what it says", async (name, path) => {
  const [, example] = /^```ts\n([^]*?)^```/m.exec(await docstringOf(name, path))!;
  await using broker = await barnabas.Broker.start({ storage: "memory", settings: { "group.initial.rebalance.delay.ms": "0" } });
  await broker.produce("orders", ["placed"]);
  const code = example!.replace('"barnabas"', JSON.stringify(join(ROOT, "mod.ts"))).replaceAll("127.0.0.1:9092", broker.bootstrapServers);
  await using child = Bun.spawn([process.execPath, "-"], { cwd: ROOT, stdin: Buffer.from(code), env: { ...process.env, NO_COLOR: "1" } });
  const expected = Array.from(code.matchAll(/\/\/ → (.*\n)/g), ([, line]) => line).join("");
  expect([await child.stdout.text(), await child.exited]).toEqual([expected, 0]);
}, 60_000);

test.each(Object.entries(FILES))("mod.ts exports the errors that the docstrings of %s name", async (name, path) => {
  const named = (await docstringOf(name, path)).matchAll(/`(\w+(?:Error|Refused|Failed))`/g);
  const thrown = (await Bun.file(join(ROOT, path)).text()).matchAll(/@throws \{(\w+)\}/g);
  const errors = [...named, ...thrown].map(([, error]) => error!).filter((error) => /^[A-Z]/.test(error));
  expect(errors).not.toBeEmpty();
  expect(errors.filter((error) => !(error in barnabas || error in globalThis))).toEqual([]);
});
