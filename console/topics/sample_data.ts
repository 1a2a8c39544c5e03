/** Creates the topics, records and groups of a small shop through the HTTP API. Also runs outside a browser, for the screenshots. */
import type * as Responses from "../../lib/admin/v1/responses.ts";

/** Sends a request to a path below `/v1`, and returns the JSON response. Rejects with an error that has the `status` of a problem. */
export type Send = (method: "PUT" | "POST", path: string, body: object) => Promise<unknown>;

export interface SampleRecord {
  readonly key: string;
  readonly value: string;
  readonly headers: readonly { readonly key: string; readonly value: string }[];
  readonly timestamp: number;
}

const HOUR_MS = 3_600_000;
const SPAN_MS = 48 * HOUR_MS;
const RECORDS_PER_REQUEST = 500;
const ATTEMPTS_MAX = 20;
const RETRY_MS = 250;

const CUSTOMERS = ["Frieda", "Olga", "Amalia", "Josef", "Gregor", "Grete", "Karl", "Leni", "Hans", "Pepi", "Artur", "Klara", "Georg"];
const CITIES = ["Prague", "Vienna", "Berlin", "Zürich", "Trieste", "Kraków", "Lisbon"];
const PRODUCTS = [["espresso-beans", 1290], ["assam-tea", 750], ["milk-jug", 1800], ["hand-grinder", 6400], [
  "paper-filters",
  390,
]] as const;

/** Returns an item that looks random, but is the same for the same `n`. */
const pick = <T>(items: readonly T[], n: number): T => items[mix(n) % items.length]!;
const mix = (n: number): number => Math.imul(Math.imul(n + 1, 0x9e3779b1) >>> 7, 0x85ebca6b) >>> 4;
const orderId = (n: number): string => `ord-${100_000 + n}`;
const itemsOf = (n: number) =>
  Array.from({ length: 1 + mix(n) % 2 }, (_, at) => {
    const [sku, priceCents] = PRODUCTS[(mix(n * 3) + at) % PRODUCTS.length]!;
    return { sku, quantity: 1 + mix(n + at) % 3, priceCents };
  });
const totalOf = (n: number): number => itemsOf(n).reduce((sum, { quantity, priceCents }) => sum + quantity * priceCents, 0);

const STATUSES = ["created", "paid", "shipped"];
/** Number of new orders between two events of one order. */
const ORDERS_BETWEEN = 4;
const orderOf = (n: number): number => Math.floor(n / STATUSES.length) + (STATUSES.length - n % STATUSES.length) * ORDERS_BETWEEN;

function orderEvent(n: number): string {
  const [order, status] = [orderOf(n), STATUSES[n % STATUSES.length]];
  const name = pick(CUSTOMERS, order);
  return JSON.stringify({
    type: "shop.order.changed",
    id: orderId(order),
    status,
    total: totalOf(order) / 100,
    customer: { name, city: CITIES[CUSTOMERS.indexOf(name) % CITIES.length] },
    items: itemsOf(order),
    ...status === "shipped" && { carrier: pick(["post", "courier"], order) },
  });
}

/** The sample topics. `valueOf` returns the JSON text of record number `n`. */
export const SAMPLE_TOPICS = [
  {
    name: "orders",
    partitions: 6,
    count: 1_000,
    keyOf: (n: number) => orderId(orderOf(n)),
    valueOf: orderEvent,
  },
  {
    name: "payments",
    partitions: 3,
    count: 1_000,
    keyOf: orderId,
    // The id has 64 bits, which `JSON.stringify` cannot write.
    valueOf: (n: number) =>
      `{"id":${7_301_442_118_530_000_001n + BigInt(n) * 4_099n},"order":"${orderId(n)}","amountCents":${totalOf(n)},` +
      `"method":"${pick(["card", "card", "transfer", "wallet"], n)}","status":"${mix(n * 7) % 20 === 0 ? "declined" : "captured"}"}`,
  },
  {
    name: "page-views",
    partitions: 3,
    count: 2_000,
    keyOf: (n: number) => pick(CUSTOMERS, n).toLowerCase(),
    valueOf: (n: number) =>
      JSON.stringify({
        path: `/products/${pick(PRODUCTS, n * 3)[0]}`,
        device: pick(["phone", "desktop", "tablet"], n * 5),
        durationMs: 400 + mix(n) % 20_000,
      }),
  },
] as const;

export function sampleRecord({ keyOf, valueOf }: typeof SAMPLE_TOPICS[number], n: number, timestamp: number): SampleRecord {
  const headers = [{ key: "source", value: pick(["web", "web", "app"], n) }, { key: "trace-id", value: mix(n * 11).toString(16) }];
  return { key: keyOf(n), value: valueOf(n), headers, timestamp };
}

/** Writes records of the last two days. The group "billing" is three hours behind, and "analytics" has read everything. */
export async function createSampleData(send: Send, nowMs: number): Promise<void> {
  await Promise.all(SAMPLE_TOPICS.map(async (topic) => {
    const { name, partitions, count } = topic;
    await retried(() => send("PUT", `/topics/${name}`, { partitions }));
    const records = Array.from({ length: count }, (_, n) => sampleRecord(topic, n, nowMs - Math.round(SPAN_MS * (count - n) / count)));
    for (let at = 0; at < count; at += RECORDS_PER_REQUEST) await produce(send, name, records.slice(at, at + RECORDS_PER_REQUEST));
  }));
  const commit = (group: string, to: object, topics: readonly string[]) =>
    retried(() => send("POST", `/groups/${group}/offsets/reset`, { to, topics: topics.map((topic) => ({ topic })) }));
  await commit("billing", { kind: "timestamp", timestamp: nowMs - 3 * HOUR_MS }, ["orders", "payments"]);
  await commit("analytics", { kind: "latest" }, ["page-views"]);
}

async function produce(send: Send, topic: string, records: readonly SampleRecord[]): Promise<void> {
  await retried(async () => {
    const { results } = await send("POST", `/topics/${topic}/records`, { records }) as Responses.ProducedRecords;
    records = records.filter((_, at) => results[at]!.problem !== null);
    const problems = results.flatMap(({ problem }) => problem ?? []);
    const worst = problems.find(({ status }) => status !== 503) ?? problems[0];
    if (worst !== undefined) throw Object.assign(new Error(worst.detail), { status: worst.status });
  });
}

/** Repeats a request while its status is 503. New partitions need a moment on the other nodes. */
async function retried(request: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1;; attempt++) {
    try {
      return void await request();
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || (error as { status?: number }).status !== 503) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}
