/** Runs the examples in docs/develop/client-library.md and checks their output against the comments. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Hono } from "hono";
import { Broker } from "../../../mod.ts";

const root = resolve(import.meta.dir, "../../..");
const page = await Bun.file(join(root, "docs/develop/client-library.md")).text();
const examples = [...page.matchAll(/^```ts\n([\s\S]*?)^```/gm)].map(([, code]) => code!);

const format = (value: unknown): string => typeof value === "string" ? value : JSON.stringify(value);

test("docs/develop/client-library.md: the examples print what their comments say", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  const folder = mkdtempSync(join(tmpdir(), "barnabas-page-"));
  const { log } = console;
  try {
    expect(examples.length).toBe(3);
    for (const [i, code] of examples.entries()) {
      const expected = [...code.matchAll(/\/\/ → (.*)$/gm)].flatMap(([, text]) => text!.split(" | "));
      const file = join(folder, `example_${i}.ts`);
      writeFileSync(
        file,
        code.replaceAll('"barnabas"', JSON.stringify(join(root, "mod.ts"))).replaceAll("127.0.0.1:9092", broker.bootstrapServers),
      );
      const printed: string[] = [];
      console.log = (...values: unknown[]) => void printed.push(values.map(format).join(" "));
      await import(file);
      expect(printed).toEqual(expected);
    }
  } finally {
    console.log = log;
    rmSync(folder, { recursive: true, force: true });
  }
});

test("docs/develop/kafkajs.md: the Hono example stores a record", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  const folder = mkdtempSync(join(root, "node_modules/.barnabas-page-"));
  try {
    const text = await Bun.file(join(root, "docs/develop/kafkajs.md")).text();
    const code = /^```ts hono\n([\s\S]*?)^```/m.exec(text)![1]!;
    const file = join(folder, "example.ts");
    writeFileSync(
      file,
      code.replace('"barnabas"', JSON.stringify(join(root, "mod.ts"))).replace("127.0.0.1:9092", broker.bootstrapServers),
    );
    const { default: app } = await import(file) as { readonly default: Hono };
    const response = await app.request("/orders", { method: "POST", body: JSON.stringify({ customer: "ann", items: ["tea"] }) });
    expect([response.status, await response.json()]).toEqual([201, { partition: 0, offset: 0 }]);
    expect(await broker.records("orders")).toMatchObject([{ key: "ann", value: '["tea"]' }]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
