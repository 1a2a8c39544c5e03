/**
 * Measures searches over HTTP in 500,000 JSON records of 1 KiB: `bun bench/search.ts [PROGRAM...]`. The default program is the executable.
 * The broker runs on the first core.
 */
import type { SearchPage } from "../lib/admin/v1/responses.ts";
import { Admin, Producer } from "../mod.ts";
import { freePort } from "../tests/support/free_ports.ts";
import { startBarnabas } from "../tests/support/processes/brokers.ts";
import { cpuMicros } from "../tests/support/processes/process_stats.ts";
import { median } from "./support/table.ts";

const RECORDS = 500_000;
const ROUNDS = 3;
const SEARCHES: readonly Readonly<Record<string, string>>[] = [
  { contains: "customer-7@" },
  { key: btoa("order-250000") },
  { filter: 'value.status == "paid" && value.total > 100 && value.customer.id == 7' },
  { filter: 'value.items.exists(x, x.sku == "S-7-1")' },
  { filter: "value.id == 9007199254740993" },
  { filter: "value.absent == 1" },
];

function orderOf(at: number) {
  const customer = { id: at % 10_000, email: `customer-${at % 10_000}@example.com` };
  const items = [1, 2, 3, 4, 5, 6].map((count) => ({ sku: `S-${at}-${count}`, count, price: 9.99, title: "Green tea in a tin of 250 g" }));
  const fields = JSON.stringify({ status: ["new", "paid", "sent"][at % 3], total: at % 199 + 0.5, customer, items }).slice(1, -1);
  const value = `{"id":${2n ** 53n + 1_000_003n * BigInt(at) + 1n},${fields},"note":"`.padEnd(1022, "Leave at the door. ") + '"}';
  return { topic: "orders", key: `order-${at}`, value };
}

const address = `127.0.0.1:${freePort()}`;

async function countMatches(terms: Readonly<Record<string, string>>): Promise<number> {
  const query = new URLSearchParams(terms);
  for (let matches = 0;;) {
    const { records, cursor } = await (await fetch(`http://${address}/v1/topics/orders/records?${query}`)).json() as SearchPage;
    matches += records.length;
    if (cursor === null) return matches;
    query.set("cursor", cursor);
  }
}

const broker = await startBarnabas(["--admin", address], Bun.argv.length > 2 ? Bun.argv.slice(2) : undefined);
try {
  await using admin = await Admin.connect({ bootstrapServers: broker.bootstrap });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 1 }]);
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrap });
  for (let from = 0; from < RECORDS; from += 5_000) await producer.sendAll(Array.from({ length: 5_000 }, (_, at) => orderOf(from + at)));
  const rows = [];
  for (const terms of SEARCHES) {
    const cpuBefore = cpuMicros(broker.pid);
    const times: number[] = [];
    let matches = 0;
    while (times.length < ROUNDS) {
      const began = performance.now();
      matches = await countMatches(terms);
      times.push(Math.round(performance.now() - began));
    }
    const cpuMs = Math.round((cpuMicros(broker.pid) - cpuBefore) / ROUNDS / 1000);
    rows.push({ search: Object.entries(terms).flat().join(": "), matches, ms: median(times), cpuMs });
  }
  console.table(rows);
} finally {
  await broker.stop();
}
