/** Tests `barnabas consume` with an embedded broker, and with a fake consumer. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import {
  type AdminApi,
  type ConsumerApi,
  type ConsumerOptions,
  CorruptBatch,
  type IncomingRecord,
  KafkaError,
  type TopicPartition,
} from "../../../lib/client/mod.ts";
import { consumeCommand } from "../../../lib/cli/records/consume.ts";
import type { Context } from "../../../lib/cli/framework/context.ts";
import type { Command } from "../../../lib/cli/framework/declare.ts";
import { Broker } from "../../../mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { PROGRAM_WORDS, start } from "../../support/cli/program.ts";

setDefaultTimeout(60_000);

let broker: Broker;
let env: Readonly<Record<string, string>>;
beforeAll(async () => {
  broker = await Broker.start({
    storage: "memory",
    topics: [{ name: "orders", partitions: 2 }, "empty", { name: "lonely", partitions: 2 }],
  });
  env = { BARNABAS_BOOTSTRAP: broker.bootstrapServers };
  for (let at = 0; at < 10; at++) {
    await broker.produce("orders", [{ key: `k${at}`, value: `v${at}`, partition: at % 2, headers: { n: String(at) } }]);
  }
});
afterAll(() => broker.close());

const cli = (...args: string[]) => runWith({ env, isReal: true }, ...args);
const lines = async (...args: string[]) => {
  const { out, code } = await cli("consume", ...args);
  expect(code).toBe(0);
  return out.split("\n").filter((line) => line !== "").sort();
};

/** Returns the consume command with a context that `change` has modified. */
const consumeWith = (change: (context: Context) => Context): Command => ({
  ...consumeCommand,
  run: (context, values) => consumeCommand.run(change(context), values),
});

describe("barnabas consume", () => {
  test("prints the remaining records if retention overtakes its position", async () => {
    await cli("topic", "create", "shrinking");
    await cli("produce", "shrinking", "a", "b", "c");
    const command = consumeWith((context) => {
      const { clients } = context;
      const open = clients.consumer.bind(clients);
      clients.consumer = async (options) => {
        await (await clients.admin()).deleteRecords([{ topic: "shrinking", partition: 0, offset: 1 }]);
        return await open(options);
      };
      return context;
    });
    expect(await runWith({ env, isReal: true, command }, "shrinking")).toMatchObject({
      out: "b\nc\n",
      error: expect.stringContaining("Unread records may have been deleted"),
      code: 0,
    });
  });

  test("prints the remaining records if retention has overtaken its group, also with --from latest", async () => {
    await cli("produce", "overtaken", "a", "b", "c");
    await cli("group", "reset-offsets", "slow", "--topic", "overtaken", "--to", "earliest", "--execute");
    await cli("topic", "delete-records", "overtaken", "--before", "1", "--yes");
    expect(await lines("overtaken", "--group", "slow", "--from", "latest")).toEqual(["b", "c"]);
  });

  test("prints all existing records, then exits", async () => {
    expect(await lines("orders")).toEqual(["v0", "v1", "v2", "v3", "v4", "v5", "v6", "v7", "v8", "v9"]);
    expect(await lines("empty")).toEqual([]);
  });

  test("starts and stops at the given positions", async () => {
    expect(await lines("orders", "--from", "3")).toEqual(["v6", "v7", "v8", "v9"]);
    expect(await lines("orders", "--from", "-1")).toEqual(["v8", "v9"]);
    expect(await lines("orders", "-o", "-2", "-p", "1")).toEqual(["v7", "v9"]);
    expect(await lines("orders:0", "--until", "2")).toEqual(["v0", "v2"]);
    expect(await lines("orders", "--from", "1", "--until", "2")).toEqual(["v2", "v3"]);
    expect(await lines("orders", "--from", "latest")).toEqual([]);
    expect(await lines("orders", "--from", "1h")).toHaveLength(10);
    expect(await lines("orders", "--until", "1h")).toEqual([]);
    expect(await lines("orders:0", "--count", "2")).toEqual(["v0", "v2"]);
  });

  test("prints records in the given format", async () => {
    expect(await lines("orders:1", "-n", "1", "--format", "%t/%p/%o %k=%v %h\\n")).toEqual(["orders/1/0 k1=v1 n=1"]);
    const [line] = await lines("orders:1", "--json", "-n", "1");
    expect(JSON.parse(line!)).toEqual({
      topic: "orders",
      partition: 1,
      offset: 0,
      timestamp: expect.any(Number),
      key: "k1",
      value: "v1",
      headers: [{ key: "n", value: "1" }],
    });
  });

  test("continues from the group's committed offsets, and commits printed records", async () => {
    expect(await lines("orders", "--group", "g", "--count", "4")).toHaveLength(4);
    const rest = await lines("orders", "-g", "g");
    expect(rest).toHaveLength(6);
    expect(await lines("orders", "-g", "g")).toEqual([]);
    const [described] = JSON.parse((await cli("group", "describe", "g", "--json")).out);
    expect(described).toMatchObject({ lag: 0, members: [] });
    await cli("group", "reset-offsets", "g", "--all-topics", "--to", "-1", "--execute");
    expect(await lines("orders", "-g", "g")).toEqual(["v8", "v9"]);
  });

  test("with a group, misses no records of a partition that was empty, also with --from latest", async () => {
    expect(await lines("lonely", "--group", "patient", "--from", "latest")).toEqual([]);
    await broker.produce("lonely", [{ value: "came while nobody read", partition: 1 }]);
    expect(await lines("lonely", "--group", "patient", "--from", "latest")).toEqual(["came while nobody read"]);
  });

  const refusals: readonly (readonly [args: string[], code: number, message: string])[] = [
    [["nope"], 1, "nope"],
    [["orders:5"], 1, 'Topic "orders" has no partition 5'],
    [["orders", "--format", "%z"], 64, 'unknown "%z"'],
    [["orders", "--follow", "--until", "end"], 64, "Choose one of --follow and --until"],
    [["orders", "--json", "--format", "%v"], 64, "Choose one of --json and --format"],
    [["orders", "-g", "g", "--from", "5"], 64, "With --group"],
    [["orders", "-g", "g", "-p", "1"], 64, "Choose one of --group and --partition"],
    [["orders:0", "-g", "g"], 64, "With --group, name only topics"],
    [["orders", "--from", "whenever"], 64, 'Invalid "--from whenever"'],
    [[], 64, "Argument TOPIC[:PARTITIONS] is missing"],
  ];
  for (const [args, code, message] of refusals) {
    test(`refuses ${args.join(" ")}`, async () => {
      expect(await cli("consume", ...args)).toMatchObject({ out: "", code, error: expect.stringContaining(message) });
    });
  }
});

describe("the program", () => {
  test("follows until Ctrl-C, and commits the printed records", async () => {
    const child = start(["consume", "orders", "--follow", "--group", "follower", "--quiet"], env);
    let text = "";
    const reader = child.stdout.getReader();
    while (text.split("\n").length < 11) text += new TextDecoder().decode((await reader.read()).value);
    await broker.produce("orders", [{ value: "later", partition: 0 }]);
    while (!text.includes("later\n")) text += new TextDecoder().decode((await reader.read()).value);
    child.kill("SIGINT");
    expect(await child.exited).toBe(130);
    expect(await new Response(child.stderr).text()).toBe("");
    expect(JSON.parse((await cli("group", "describe", "follower", "--json")).out)[0]).toMatchObject({ lag: 0, members: [] });
  });

  test("commits and leaves its group if standard error is a closed pipe", async () => {
    // The loop ends when the reader has closed the pipe.
    const command = `(trap "" PIPE; while echo; do :; done; ${PROGRAM_WORDS} consume orders -g piped >/dev/null) 2>&1 | true
      echo "\${PIPESTATUS[0]}"`;
    const shell = Bun.spawn(["bash", "-c", command], { env: { ...process.env, ...env } });
    expect(await new Response(shell.stdout).text()).toBe("0\n");
    expect(JSON.parse((await cli("group", "describe", "piped", "--json")).out)[0]).toMatchObject({ lag: 0, members: [] });
  });

  test("exits silently if its reader closes the pipe", async () => {
    const command = `${PROGRAM_WORDS} consume orders --format '%v %v %v %v\\n' --quiet | head -n 1; echo "\${PIPESTATUS[0]}"`;
    const shell = Bun.spawn(["bash", "-c", command], {
      env: { ...process.env, ...env },
      stderr: "pipe",
    });
    expect(await new Response(shell.stdout).text()).toMatch(/^v\d v\d v\d v\d\n0\n$/);
    expect(await new Response(shell.stderr).text()).toBe("");
  });
});

// ── tests with a fake consumer ──

const PARTITION: TopicPartition = { topic: "t", partition: 0 };
const record = (offset: number): IncomingRecord => ({
  ...PARTITION,
  offset,
  timestamp: 0,
  timestampType: "create",
  key: null,
  value: new TextEncoder().encode(`v${offset}`),
  headers: [],
  leaderEpoch: 0,
});
const admin: Partial<AdminApi> = {
  describeTopics: async () =>
    new Map([["t", {
      ok: true,
      value: {
        name: "t",
        topicId: "",
        isInternal: false,
        partitions: [{ partition: 0, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] }],
      },
    }]]),
  listOffsets: async (at) => at.map(({ position }) => ({ ...PARTITION, ok: true, value: position === "earliest" ? 0 : 4 })),
};

/** Returns a consumer that returns one of the given lists of records from each `poll`, and then no more records. */
function scripted(lots: readonly (readonly IncomingRecord[])[]) {
  const left = [...lots];
  const committed: number[] = [];
  let position = 0;
  let options: Partial<ConsumerOptions> = {};
  const consumer: Partial<ConsumerApi> = {
    subscribe: () => void options.onAssigned?.([PARTITION]),
    assign: () => undefined,
    seek: async () => undefined,
    pause: () => undefined,
    assignment: [PARTITION],
    position: () => position,
    poll: async () => {
      const lot = left.shift() ?? [];
      position = lot.length === 0 ? position : lot.at(-1)!.offset + 1;
      return lot;
    },
    commit: async (offsets) => void committed.push(...(offsets ?? []).map(({ offset }) => offset)),
  };
  return { consumer, committed, withOptions: (given: Partial<ConsumerOptions>) => void (options = given) };
}

describe("with --group", () => {
  test("commits only records that are completely written to the output", async () => {
    const { consumer, committed, withOptions } = scripted([[record(0)], [record(1)], [record(2), record(3)]]);
    const ended = await runWith({ admin, consumer, onConsumer: withOptions, writesMax: 2 }, "consume", "t", "--group", "g", "--quiet");
    expect(ended).toEqual({ out: "v0\nv1\n", error: "", code: 0 });
    expect(committed).toEqual([2]);
  });

  test("commits nothing beyond --count", async () => {
    const { consumer, committed, withOptions } = scripted([[record(0), record(1), record(2), record(3)]]);
    expect(await runWith({ admin, consumer, onConsumer: withOptions }, "consume", "t", "-g", "g", "-n", "3", "-q")).toMatchObject({
      code: 0,
    });
    expect(committed).toEqual([3]);
  });

  test("commits the first received offset of a partition of which it prints nothing", async () => {
    const other = { ...PARTITION, partition: 1 };
    for (const [writesMax, expected] of [[Infinity, { 0: 3, 1: 7 }], [0, { 0: 2, 1: 7 }]] as const) {
      const { consumer, withOptions } = scripted([[record(2), { ...record(7), ...other }, { ...record(8), ...other }]]);
      const committed: Record<number, number> = {};
      const commit: ConsumerApi["commit"] = async (rows) => rows?.forEach(({ partition, offset }) => committed[partition] = offset);
      const position = ({ partition }: TopicPartition) => partition === 0 ? 3 : 9;
      const both = { ...consumer, assignment: [PARTITION, other], position, commit };
      const world = { admin, consumer: both, onConsumer: withOptions, writesMax };
      await runWith(world, "consume", "t", "-g", "g", "--from", "latest", "-f", "-n", "1");
      expect(committed).toEqual(expected);
    }
  });

  test("and --from latest, commits the end of a new partition whose position is still unknown after --count records", async () => {
    const [fresh, known] = [{ ...PARTITION, partition: 1 }, { ...PARTITION, partition: 2 }];
    const { consumer, withOptions } = scripted([[record(2)]]);
    const stored: Record<number, number> = { 2: 1 };
    const positions: Record<number, number> = { 0: 3 };
    const slow: Partial<ConsumerApi> = {
      ...consumer,
      assignment: [PARTITION, fresh, known],
      position: ({ partition }) => positions[partition] ?? null,
      seek: async ({ partition }, to) => void (positions[partition] = to === "latest" ? 9 : 0),
      commit: async (rows) => rows?.forEach(({ partition, offset }) => stored[partition] = offset),
      committed: async (rows) => rows.map(({ partition }) => partition in stored ? { offset: stored[partition]! } : null),
    };
    const world = { admin, consumer: slow, onConsumer: withOptions };
    await runWith(world, "consume", "t", "-g", "g", "--from", "latest", "-f", "-n", "1");
    expect(stored).toEqual({ 0: 3, 1: 9, 2: 1 });
  });

  test("and --follow, reports once that it cannot join the group", async () => {
    let now = 0;
    let tick = () => {};
    let send: (signal: string) => void = () => undefined;
    const command = consumeWith((context) => ({
      ...context,
      io: {
        ...context.io,
        clock: { mono: () => now, wall: () => now },
        timers: { ...context.io.timers, after: (_, run) => (tick = run, { cancel: () => {} }) },
      },
    }));
    const poll = async () => {
      now += 20_000;
      tick();
      if (now === 100_000) send("SIGINT");
      return [];
    };
    const consumer = { subscribe: () => undefined, assignment: [], poll };
    const world = { admin, consumer, command, onSignals: (given: typeof send) => void (send = given) };
    const { error } = await runWith(world, "t", "-g", "g", "-f", "-q", "--timeout", "30s");
    expect(error).toMatch(/^Error: Still trying to join group "g" after 30s[^\n]*\n$/);
  });

  test.each(
    [
      ["COORDINATOR_NOT_AVAILABLE", "v0\nv1\nv2\n", 0],
      ["GROUP_AUTHORIZATION_FAILED", "v0\n", 1],
    ] as const,
  )("and --follow, continues after commits fail only if the error is temporary: %s", async (name, out, code) => {
    const { consumer, withOptions } = scripted([[record(0)], [record(1)], [record(2)]]);
    const clock = { mono: () => consumer.position!(PARTITION)! * 10_000, wall: () => 0 };
    const command = consumeWith((context) => ({ ...context, io: { ...context.io, clock } }));
    const commit: ConsumerApi["commit"] = async (rows) => {
      if (rows![0]!.offset < 3) throw new KafkaError(name, "Cannot commit");
    };
    const world = { admin, consumer: { ...consumer, commit }, command, onConsumer: withOptions };
    const ended = await runWith(world, "t", "-g", "g", "-f", "-n", "3", "-q");
    expect(ended).toEqual({ out, error: expect.stringMatching(/^Error: Cannot commit[^\n]*\n$/), code });
  });

  test("stops cleanly at a signal, with the signal's exit code", async () => {
    for (const [signal, code] of [["SIGINT", 130], ["SIGTERM", 143]] as const) {
      const { consumer, committed, withOptions } = scripted([[record(0)]]);
      let send: (signal: string) => void = () => undefined;
      const world = { admin, consumer, onConsumer: withOptions, onSignals: (given: typeof send) => void (send = given) };
      const poll = consumer.poll!;
      const stopping = { ...consumer, poll: (waitMs: number) => (committed.length === 0 ? send(signal) : undefined, poll(waitMs)) };
      expect(await runWith({ ...world, consumer: stopping }, "consume", "t", "-g", "g", "-f", "-q")).toEqual({
        out: "v0\n",
        error: "",
        code,
      });
      expect(committed).toEqual([1]);
    }
  });
});

test("stops if a partition does not respond within --timeout", async () => {
  const { consumer } = scripted([[record(0)]]);
  expect(await runWith({ admin, consumer }, "consume", "t", "--timeout", "5ms", "-q")).toEqual({
    out: "v0\n",
    error: "Error: Cannot read to the end: no records arrived for 5ms (t-0)\n",
    code: 1,
  });
  const committed = await runWith({ admin, consumer }, "consume", "t", "--timeout", "5ms", "-q", "--isolation", "read_committed");
  expect(committed.error).toContain('(t-0). Check "barnabas transaction list --state Ongoing" for open transactions');
});

describe("a batch that cannot be read", () => {
  const damaged = () => {
    const { consumer } = scripted([[record(0)], [record(3)]]);
    const seeks: unknown[] = [];
    const poll = consumer.poll!;
    let reads = 0;
    consumer.seek = async (_, offset) => void seeks.push(offset);
    consumer.poll = (waitMs) => {
      if (++reads !== 2) return poll(waitMs);
      throw new CorruptBatch({ ...PARTITION, baseOffset: 1, nextOffset: 3 }, "its checksum (CRC-32C) is wrong");
    };
    return { consumer, seeks };
  };
  const message = 'Error: Cannot read "t-0": the batch at offset 1: its checksum (CRC-32C) is wrong';

  test("stops the command", async () => {
    const { consumer } = damaged();
    expect(await runWith({ admin, consumer }, "consume", "t", "-q")).toEqual({ out: "v0\n", error: `${message}\n`, code: 1 });
  });

  test("is skipped and reported with --skip-errors", async () => {
    const { consumer, seeks } = damaged();
    expect(await runWith({ admin, consumer }, "consume", "t", "-q", "--skip-errors")).toEqual({
      out: "v0\nv3\n",
      error: `${message}: skipped offsets 1 to 2\n`,
      code: 0,
    });
    expect(seeks).toEqual([0, 3]);
  });
});

test("does not count the time that a slow reader of the output takes as a timeout", async () => {
  const { consumer } = scripted([[record(0)], [], [record(1), record(2), record(3)]]);
  let now = 0;
  const command = consumeWith((context) => {
    const write = context.out.data.bind(context.out);
    context.out.data = (bytes) => (now += 60_000, write(bytes));
    return { ...context, io: { ...context.io, clock: { mono: () => now, wall: () => now } } };
  });
  expect(await runWith({ admin, consumer, command }, "t", "--timeout", "30s", "-q")).toEqual({
    out: "v0\nv1\nv2\nv3\n",
    error: "",
    code: 0,
  });
});

test("does not time out while it skips aborted records", async () => {
  let position = 0;
  const clock = { mono: () => position * 20_000, wall: () => 0 };
  const command = consumeWith((context) => ({ ...context, io: { ...context.io, clock } }));
  const consumer = { ...scripted([]).consumer, position: () => position, poll: async () => ++position === 4 ? [record(3)] : [] };
  const ended = await runWith({ admin, consumer, command }, "t", "--isolation", "read_committed", "--timeout", "30s", "-q");
  expect(ended).toEqual({ out: "v3\n", error: "", code: 0 });
});

test("search prints only matches, and counts only them", async () => {
  const found = async (...args: string[]) => (await cli("search", "orders", "--format", "%k ", ...args)).out.trim().split(" ").sort();
  expect(await found("v7", "--count", "1")).toEqual(["k7"]);
  expect(await found("--regex", "^[23]$", "--in", "headers")).toEqual(["k2", "k3"]);
  expect(await found("v7", "--in", "key")).toEqual([""]);
  expect((await cli("search", "orders", "k7")).out).toMatch(/^1:3 \S+ k7 v7\n$/);
  expect(await found("v", "--filter", 'key == "k2" || value == "v3"')).toEqual(["k2", "k3"]);
  expect(await found("--key", "\\x6b7", "--key-decoder", "int16", "--filter", "key > 0")).toEqual([String(0x6b37)]);
});

test.each([
  [["--filter", "true and false"], 64, "\n  true and false\n       ^^^\n"],
  [["--filter", "true", "--in", "key"], 64, "only to TERM"],
  [[], 64, "Add TERM"],
  [["--filter", "value.id == 7"], 1, "without JSON"],
  [["--filter", "key == 7"], 1, "compares text with a number"],
  [["v", "--value-decoder", "int64"], 1, "as int64: the number needs 8 bytes"],
])("search %j fails with a reason", async (args, code, reason) => {
  expect(await cli("search", "orders", ...args)).toMatchObject({ code, error: expect.stringContaining(reason) });
});
