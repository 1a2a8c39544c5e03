/** Queues over HTTP, on three nodes: workers, figures, dead letters, findings and metrics. Requests go to node 1, which has no jobs. */
import { afterAll, beforeAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { LongPolls } from "../../../lib/queues/http/worker_routes.ts";
import { NODE_CALLER, writeBatch } from "../../../lib/broker/mod.ts";
import { encodeBatch, type NewRecord, OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import { run } from "../../support/cli/program.ts";
import { TestCluster } from "../../support/cluster.ts";
import { type Answer, ask } from "../../support/admin/ask_node.ts";

setDefaultTimeout(60_000);

interface Job {
  readonly receipt: string;
  readonly deliveryCount: number;
  readonly value: { readonly data: string };
}

let cluster: TestCluster;
beforeAll(async () => {
  const small = { "offsets.topic.num.partitions": "1", "group.share.min.record.lock.duration.ms": "1" };
  cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", ...small } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
});
afterAll(() => cluster[Symbol.asyncDispose]());

/** Repeats the request while a leader or coordinator is not ready. */
async function send(request: string, body?: unknown, node = 1): Promise<Answer> {
  const [method, path] = request.split(" ") as [string, string];
  for (;;) {
    const answer = await ask(cluster, node, method, path, body);
    if (answer.status !== 503) return answer;
  }
}

async function succeed(request: string, body?: unknown, node = 1): Promise<Answer["body"]> {
  const answer = await send(request, body, node);
  expect(answer.status, JSON.stringify(answer.body)).toBeOneOf([200, 201]);
  return answer.body;
}

const urlOf = (node: number) => `http://127.0.0.1:${cluster.node(node).adminAddress!.port}`;
const produce = (topic: string, ...values: string[]) =>
  succeed(`POST /topics/${topic}/records`, { records: values.map((value) => ({ value })) });
const receive = async (name: string, more = {}): Promise<Job[]> =>
  (await succeed(`POST /queues/${name}/receive`, { topics: [name], maxRecords: 100, ...more })).records;
const acknowledge = (name: string, action: string, jobs: readonly { receipt: string }[], node = 1) =>
  send(`POST /queues/${name}/acknowledge`, { receipts: jobs.map(({ receipt }) => receipt), action }, node);
const valuesOf = (jobs: readonly Job[]) => jobs.map(({ value }) => value.data);
const redrive = (name: string) => succeed(`POST /queues/${name}/dead-letters/redrive`, {});
const lettersOf = async (name: string, query = "") => (await succeed(`GET /queues/${name}/dead-letters${query}`)).letters;

/** Creates a queue and a topic with the same name. Node 2 leads the topic. */
async function create(name: string, more = {}): Promise<void> {
  await succeed(`PUT /topics/${name}`, { replicas: [[2]] });
  await succeed(`PUT /queues/${name}`, { topics: [name], backoffMs: 0, ...more });
}

/** Waits until the queue has these dead letters, because they are written after the acknowledgement. */
async function untilDead(name: string, dead: number): Promise<void> {
  for (;;) {
    const queue = await succeed(`GET /queues/${name}`);
    if (queue.dead === dead && queue.pendingDeadLetters === 0) return;
  }
}

async function write(name: string, records: readonly NewRecord[], compression: "none" | "gzip" = "none"): Promise<void> {
  const { services } = cluster.node(1);
  const batch = {
    topic: services.controller.image.topics.get(name)!,
    partition: 0,
    bytes: encodeBatch({ records, compression }),
    acks: -1,
  } as const;
  await succeed(`GET /topics/${name}/partitions/0/producers`);
  expect(await writeBatch(services, batch, { caller: NODE_CALLER, deadline: services.io.deadlines.in("test", 30_000) })).toMatchObject({
    ok: true,
  });
}

function letter(group: string, topic: string, offset: number, value: string | null): NewRecord {
  const headers = Object.entries({ group, topic, partition: 0, offset })
    .map(([name, text]) => ({ key: `__dlq.errors.${name}`, value: Buffer.from(String(text)) }));
  return { key: null, value: value === null ? null : Buffer.from(value), headers, timestamp: Date.now() };
}

test("a refused first queue creates no offsets topic", async () => {
  for (const wrong of [{ deadLetterTopic: "jobs" }, { deliveriesMax: 1_000_000 }]) {
    expect((await send("PUT /queues/refused", { topics: ["jobs"], ...wrong })).status).toBe(400);
  }
  expect(cluster.node(1).controller.image.topics.has(OFFSETS_TOPIC)).toBe(false);
});

test("a worker receives through one node and acknowledges through another, and the figures follow", async () => {
  await create("work", { backoffMs: 600_000 });
  await succeed("POST /topics/work/records", { records: [..."abcde"].map((value) => ({ value, timestamp: Date.now() - 7_200_000 })) });
  const [a, b, c, d] = await receive("work", { maxRecords: 4 }) as [Job, Job, Job, Job];
  expect(a).toMatchObject({ topic: "work", partition: 0, offset: 0, deliveryCount: 1, value: { data: "a" } });
  for (const [action, job] of [["renew", a], ["accept", b], ["release", c], ["reject", d]] as const) {
    expect(await acknowledge("work", action, [job], 3)).toEqual({ status: 200, body: { results: [{ problem: null }] } });
  }
  await untilDead("work", 1);
  const figures = { waiting: 1, inProgress: 1, delayed: 1 };
  const queue = await succeed("GET /queues/work");
  expect(queue).toMatchObject({ ...figures, topics: ["work"], partitions: [{ topic: "work", ...figures }], deadLetterProblem: null });
  expect(queue.oldestMs).toBeGreaterThanOrEqual(3_600_000);
  expect(await succeed("GET /queues", undefined, 3)).toMatchObject({ complete: true, queues: [{ groupId: "work", ...figures, dead: 1 }] });
  expect((await succeed("GET /group-lags?topic=work")).groups).toMatchObject([{ type: "share", lag: 3, topics: ["work"] }]);
  expect(await succeed("GET /groups/work")).toMatchObject({ protocolType: "share", totalLag: 3 });
  expect((await send("GET /groups/work/offsets")).body.detail).toContain("is a queue");
  const metrics = (await Promise.all([1, 2, 3].map(async (node) => await (await fetch(`${urlOf(node)}/metrics`)).text()))).join("");
  for (const state of ["waiting", "in_progress", "delayed", "dead"]) {
    expect(metrics).toContain(`queue_records{group="work",state="${state}"} 1\n`);
  }
  expect(metrics).toMatch(/queue_oldest_record_age_seconds\{group="work"\} \d{4}/);
  expect(metrics).toContain('queue_events_total{event="delivered"} 4\n');

  const mixed = await acknowledge("work", "accept", [c, { receipt: a.receipt.replace(".0.0.", ".0.4.") }, { receipt: "x" }, a]);
  expect(mixed).toMatchObject({
    status: 207,
    body: { results: [{ problem: { status: 409 } }, { problem: { status: 400 } }, { problem: { status: 400 } }, { problem: null }] },
  });
  expect(await acknowledge("other", "accept", [c])).toMatchObject({ status: 400, body: { detail: expect.stringContaining("no receipt") } });
  expect(await send("DELETE /groups/work")).toMatchObject({ status: 409, body: { detail: expect.stringContaining("forgets") } });
  await succeed("DELETE /groups/work?confirm=true");
  expect((await send("GET /queues/work")).status).toBe(404);
});

test("a long poll gets a later record, and one whose client has left locks nothing", async () => {
  await create("poll");
  const { shares } = cluster.node(1).services;
  const original = shares.receive.bind(shares);
  let waits = Promise.withResolvers<{ result: ReturnType<typeof original> }>();
  const spy = spyOn(shares, "receive").mockImplementation((request, call) => {
    const result = original(request, call);
    if (request.waitMs > 0) waits.resolve({ result });
    return result;
  });
  const abort = new AbortController();
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: '{"topics":["poll"]}', signal: abort.signal };
  const left = fetch(`${urlOf(1)}/v1/queues/poll/receive`, init).catch(() => "aborted");
  const { result } = await waits.promise;
  abort.abort();
  expect(await left).toBe("aborted");
  const [, call] = spy.mock.calls.at(-1)!;
  await new Promise<void>((resolve) => call.whenInterrupted(resolve));
  await produce("poll", "kept");
  expect(await result).toEqual([]);
  expect(await receive("poll")).toMatchObject([{ deliveryCount: 1, value: { data: "kept" } }]);
  waits = Promise.withResolvers();
  const polled = receive("poll");
  await waits.promise;
  spy.mockRestore();
  await produce("poll", "late");
  expect(await polled).toMatchObject([{ deliveryCount: 1, value: { data: "late" } }]);
  expect(await receive("poll", { waitMs: 0 })).toEqual([]);
});

test("LongPolls leaves half of the connections free, and gives one client half of the rest", async () => {
  const polls = new LongPolls();
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const poll = (client: string) => polls.run(client, 8, () => promise).catch(() => false);
  const all = [..."aaabbcd"].map(poll);
  resolve(true);
  expect(await Promise.all(all)).toEqual([true, true, false, true, false, true, false]);
  expect(await poll("a")).toBe(true);
});

test("a record that cannot be decoded is reported with a receipt, and a large response is cut without a loss", async () => {
  await create("large", { deliveriesMax: 1 });
  const record = (bytes: number) => ({ key: null, value: new Uint8Array(bytes).fill(97), timestamp: Date.now() });
  await write("large", [record(17 * 2 ** 20)], "gzip");
  const { unreadable } = await succeed("POST /queues/large/receive", { topics: ["large"], maxRecords: 10 });
  expect(unreadable).toMatchObject([{ offset: 0, problem: expect.stringContaining("when decompressed") }]);
  await write("large", [record(1.5 * 2 ** 20), record(1.5 * 2 ** 20)], "gzip");
  expect(await receive("large")).toMatchObject([{ offset: 1, value: { sizeBytes: 1.5 * 2 ** 20, truncated: false } }]);
  expect(await receive("large")).toMatchObject([{ offset: 2, deliveryCount: 1 }]);
  expect((await acknowledge("large", "accept", unreadable)).status).toBe(200);
  await write("large", [record(3 * 2 ** 20)], "gzip");
  const huge = await succeed("POST /queues/large/receive", { topics: ["large"] });
  expect(huge.unreadable).toMatchObject([{ offset: 3, problem: expect.stringContaining("2 MiB") }]);
});

for (const copies of [true, false]) {
  test(`dead letters ${copies ? "with" : "without"} a copy are listed, and sent back once`, async () => {
    const name = `copy-${copies}`;
    await succeed(`PATCH /groups/${name}/configs`, { set: { "errors.deadletterqueue.copy.record.enable": copies } });
    await create(name, { deliveriesMax: 1 });
    const headers = [{ key: "trace", value: "7" }];
    await succeed(`POST /topics/${name}/records`, { records: [..."ab"].map((value) => ({ key: "k", value, headers, timestamp: 1 })) });
    await acknowledge(name, "release", await receive(name));
    await untilDead(name, 2);
    const original = { key: { data: "k" }, headers: [{ key: "trace", value: { data: "7" } }] };
    const page = await succeed(`GET /queues/${name}/dead-letters?limit=1`);
    expect(page.letters).toMatchObject([{
      ...original,
      value: { data: "a" },
      origin: { topic: name, offset: 0 },
      deliveryCount: 1,
      problem: null,
    }]);
    expect(valuesOf(await lettersOf(name, `?cursor=${page.nextCursor}`))).toEqual(["b"]);
    expect(await redrive(name)).toEqual({ finished: 2, skipped: 0, failures: [], remaining: 0, nextCursor: null });
    expect(await redrive(name)).toMatchObject({ finished: 0 });
    expect(await lettersOf(name)).toEqual([]);
    const again = await receive(name);
    expect(again).toMatchObject([..."ab"].map((data) => ({ ...original, value: { data }, deliveryCount: 1 })));
    expect(again[0]).not.toMatchObject({ timestamp: 1 });
  });
}

test("a redrive keeps the letters that it cannot send back, skips those of other groups, and stops at its first end", async () => {
  await create("mixed");
  await succeed("PUT /topics/private", {});
  await succeed("PUT /queues/neighbour", { topics: ["mixed"], deadLetterTopic: "dlq.mixed" });
  await write("dlq.mixed", [
    letter("mixed", "mixed", 99, null),
    letter("mixed", "private", 0, "forged"),
    { key: null, value: Buffer.from("no letter"), timestamp: Date.now() },
    letter("neighbour", "mixed", 0, "theirs"),
    letter("mixed", "mixed", 0, "ours"),
    letter("mixed", "mixed", 0, "died again"),
  ]);
  expect(await succeed("GET /queues/mixed")).toMatchObject({ dead: 6, deadLetterTopicIsShared: true });
  expect(await succeed("POST /queues/mixed/dead-letters/redrive", { cursor: btoa("5").replaceAll("=", "") })).toMatchObject({
    finished: 1,
    skipped: 1,
    remaining: 4,
    failures: ["no copy", 'does not read partition 0 of "private"', "no valid headers"].map((text) => ({
      problem: expect.stringContaining(text),
    })),
  });
  expect(valuesOf(await receive("mixed"))).toEqual(["ours"]);
  expect((await succeed("GET /topics/private/records")).records).toEqual([]);
  expect(await lettersOf("mixed")).toMatchObject([0, 1, 2, 5].map((offset) => ({ offset })));
  expect(await succeed("POST /queues/mixed/dead-letters/discard?confirm=true", {})).toMatchObject({ finished: 4, remaining: 0 });
  expect(valuesOf(await lettersOf("neighbour"))).toContain("theirs");
});

test("a redrive to a compacted topic needs a confirmation", async () => {
  await succeed("PUT /topics/latest", { configs: { "cleanup.policy": "compact" } });
  await succeed("PUT /queues/latest", { topics: ["latest"] });
  await write("dlq.latest", [{ ...letter("latest", "latest", 0, "old"), key: Buffer.from("k") }]);
  expect(await send("POST /queues/latest/dead-letters/redrive", {})).toMatchObject({
    status: 409,
    body: { detail: expect.stringContaining("replaces newer records") },
  });
  expect(await succeed("POST /queues/latest/dead-letters/redrive?confirm=true", {})).toMatchObject({ finished: 1 });
});

test("dead letters have their own lock time, and a redrive says that they are locked", async () => {
  await create("held", { lockMs: 1 });
  await write("dlq.held", [letter("held", "held", 0, "a")]);
  expect(await receive("held", { topics: ["dlq.held"] })).toHaveLength(1);
  expect(await send("POST /queues/held/dead-letters/redrive", {})).toMatchObject({
    status: 409,
    body: { detail: expect.stringContaining("Another redrive") },
  });
});

test("neither another dead-letter topic nor a reset of all topics changes which letters are dead", async () => {
  await create("moved");
  await write("dlq.moved", [letter("moved", "moved", 0, "a")]);
  expect((await send("PUT /queues/moved", { deadLetterTopic: "dlq.other" })).body.detail).toContain("still has dead letters");
  await redrive("moved");
  const reset = "group reset-offsets moved --all-topics --to earliest --json --bootstrap".split(" ");
  const { out } = await run([...reset, [cluster.bootstrapServers].flat().join(",")]);
  expect(JSON.parse(out).offsets).toMatchObject([{ topic: "moved" }]);
  await succeed("PUT /queues/moved", { deadLetterTopic: "dlq.other" });
});

test("PUT of a queue accepts no back-off and no delay that would have no effect", async () => {
  await succeed("PUT /topics/stamped", { configs: { "message.timestamp.type": "LogAppendTime" } });
  const { settings } = await succeed("PUT /queues/stamped", { topics: ["stamped"], backoffMs: 7_200_000 });
  expect(settings.backoffMaxMs).toBe(7_200_000);
  expect((await send("PUT /queues/stamped", { isDelayed: true })).body.detail).toContain("CreateTime");
});

test("doctor reports blocked dead letters and a full partition, and its command repairs the queue", async () => {
  await create("stuck");
  await succeed("PATCH /groups/stuck/configs", { set: { "share.partition.max.waiting.records": 1 } });
  await succeed("DELETE /topics/dlq.stuck");
  await produce("stuck", "a", "b");
  await acknowledge("stuck", "reject", await receive("stuck", { maxRecords: 1 }));
  const findings = async () => (await succeed("GET /diagnosis")).findings.filter(({ id }: { id: string }) => /^(dead|queue)/.test(id));
  expect(await findings()).toMatchObject([{ id: "dead-letters-blocked", fixes: [{ command: "barnabas queue create stuck" }] }, {
    id: "queue-full",
  }]);
  expect(await succeed("GET /queues/stuck")).toMatchObject({
    pendingDeadLetters: 1,
    deadLetterProblem: expect.stringContaining("dlq.stuck"),
  });
  await succeed("PUT /queues/stuck", {});
  expect(valuesOf(await receive("stuck"))).toEqual(["b"]);
  expect(await findings()).toEqual([]);
});

test("a queue shows why the leader cannot write a dead letter", async () => {
  await create("heavy");
  await succeed("PATCH /topics/dlq.heavy/configs", { set: { "max.message.bytes": 100 } });
  await produce("heavy", "a");
  await acknowledge("heavy", "reject", await receive("heavy"));
  let problem = null;
  while (problem === null) problem = (await succeed("GET /queues/heavy")).deadLetterProblem;
  expect(problem).toContain('raise "max.message.bytes"');
});

test("PUT of a queue refuses wrong input before it creates a topic", async () => {
  await succeed("PUT /topics/read", {});
  await succeed("POST /groups/readers/offsets/reset", { to: { kind: "earliest" }, topics: [{ topic: "read" }] });
  const topics = ["never"];
  for (
    const [group, body] of [["a", {}], ["a", { topics, lockMs: 86_400_000 }], ["a", { topics, deadLetterTopic: "x" }], ["readers", {
      topics,
    }]] as const
  ) {
    expect((await send(`PUT /queues/${group}`, body)).status).toBe(400);
  }
  expect((await send("GET /topics/never")).status).toBe(404);
  expect((await send("POST /queues/readers/receive", { topics: ["read"] })).status).toBe(404);
});

test("barnabas queue creates a queue, shows it, and sends back thousands of letters over a Kafka connection", async () => {
  const queue = (line: string) => run(["queue", ...line.split(" "), "--bootstrap", [cluster.bootstrapServers].flat().join(",")]);
  expect(await queue("create cli --topic cli --delayed --deliveries 3 --lock 1m")).toMatchObject({
    code: 0,
    out: expect.stringContaining("0 in dlq.cli"),
  });
  await succeed("POST /topics/cli/records", { records: [{ value: "next week", timestamp: Date.now() + 7 * 86_400_000 }] });
  expect(await receive("cli", { waitMs: 0 })).toEqual([]);
  await write("dlq.cli", [
    letter("cli", "gone", 0, "lost"),
    ...Array.from({ length: 5_000 }, (_, at) => letter("cli", "cli", 0, `job ${at}`)),
  ]);
  const [listed, dead] = await Promise.all([queue("list"), queue("dead cli -n 2")]);
  expect(listed.out).toMatch(/^cli +0 +0 +1 +- +5001 +0 +cli$/m);
  expect(dead.out).toMatch(/cli:0@0 .* job 0$/m);
  expect(await queue("redrive cli")).toMatchObject({
    code: 1,
    out: "Sent back 5,000 dead letters\n",
    error: expect.stringContaining("queue discard cli"),
  });
  expect((await queue("discard cli --yes")).out).toBe("Discarded 1 dead letter\n");
  expect(JSON.parse((await queue("describe cli --json")).out)).toMatchObject({
    waiting: 5_000,
    dead: 0,
    settings: { lockMs: 60_000, deliveriesMax: 3 },
  });
});
