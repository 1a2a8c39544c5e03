/** Runs the consumer examples in docs/develop/client-library.md as programs, and ends them with Ctrl-C. */
import { expect, test } from "bun:test";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Broker, Consumer } from "../../../mod.ts";
import { linesUntil } from "../../support/lines.ts";

const root = join(import.meta.dir, "../../..");
const page = await Bun.file(join(root, "docs/develop/client-library.md")).text();

/**
 * Runs the program in the code block with this name.
 * @param last resolves when the program has done its work. It then gets SIGINT, and must end without an error. Null for a program that ends by itself.
 */
async function run(
  name: string,
  broker: Broker,
  last: ((output: ReadableStream<Uint8Array>) => Promise<unknown>) | null,
): Promise<string> {
  const code = new RegExp(`^\`\`\`ts ${name}\\n([\\s\\S]*?)^\`\`\``, "m").exec(page)?.[1];
  if (code === undefined) throw new Error(`docs/develop/client-library.md has no example "${name}"`);
  const folder = await mkdtemp(join(tmpdir(), "barnabas-page-"));
  try {
    const file = join(folder, "example.ts");
    await writeFile(
      file,
      code.replace('"barnabas"', JSON.stringify(join(root, "mod.ts"))).replace("127.0.0.1:9092", broker.bootstrapServers),
    );
    const child = Bun.spawn([process.execPath, file], { stdin: "ignore", stdout: "pipe", stderr: "inherit" });
    const [forTest, all] = child.stdout.tee();
    const text = new Response(all).text();
    if (last !== null) {
      await last(forTest);
      child.kill("SIGINT");
    }
    expect(await child.exited).toBe(0);
    return await text;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

test("docs/develop/client-library.md: a group reads every record", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await broker.produce("orders", [{ value: "tea" }, { value: null }, { value: "milk" }]);
  expect(await run("consumer", broker, (output) => linesUntil(output, /2 milk/))).toBe("0 tea\n2 milk\n");
});

test("docs/develop/client-library.md: reading a partition from a timestamp", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await broker.produce("orders", [{ value: "old", timestamp: 1_000 }, { value: "new" }]);
  expect(await run("assign", broker, null)).toBe("offset of the first record: 1\n");
});

test("docs/develop/client-library.md: a transaction writes an invoice for each order", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders", "invoices"] });
  const { bootstrapServers } = broker;
  await broker.produce("orders", [{ value: "tea" }, { value: "milk" }]);
  await using consumer = await Consumer.connect({ bootstrapServers, groupId: "billing", isolation: "read_committed" });
  consumer.assign([{ topic: "invoices", partition: 0 }]);
  await consumer.seek({ topic: "invoices", partition: 0 }, "earliest");
  const invoices: string[] = [];
  await run("transaction", broker, async () => {
    while (invoices.length < 2) invoices.push(...(await consumer.poll(1_000)).map(({ value }) => new TextDecoder().decode(value!)));
  });
  expect(invoices).toEqual(["invoice for order 0", "invoice for order 1"]);
  expect(await consumer.committed([{ topic: "orders", partition: 0 }])).toMatchObject([{ offset: 2 }]);
});

test("docs/develop/client-library.md: a worker gets the job that is sent after its start", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  expect(await run("worker", broker, (output) => linesUntil(output, /Sending/))).toBe("Sending to ada@example.com\n");
});

test("docs/develop/queues.md starts with the same worker", async () => {
  const [example] = /^```ts worker\n[^]*?^```/m.exec(await Bun.file(join(root, "docs/develop/queues.md")).text())!;
  expect(page).toContain(example);
});

test("docs/develop/client-library.md: a share consumer reads older records after a change of the group's settings", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["emails"] });
  await broker.produce("emails", [{ value: "ada@example.com" }]);
  await run("settings", broker, null);
  expect(await run("share", broker, null)).toBe("0 1\n");
});
