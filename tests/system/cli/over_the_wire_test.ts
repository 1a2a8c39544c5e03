/** Tests commands with an embedded broker, with their text output and their JSON output. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { Broker } from "../../../mod.ts";
import { freePort } from "../../support/free_ports.ts";
import { runWith } from "../../support/cli/fake.ts";
import { PROGRAM_WORDS } from "../../support/cli/program.ts";

/** One of the tests starts processes, which can take long on a busy machine. */
setDefaultTimeout(60_000);

let broker: Broker;
let env: Readonly<Record<string, string>>;
beforeAll(async () => {
  broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: [{ name: "orders", partitions: 2 }, "clicks"] });
  const { host, port } = broker.adminAddress!;
  env = { BARNABAS_BOOTSTRAP: broker.bootstrapServers, BARNABAS_ADMIN_URL: `http://${host}:${port}` };
});
afterAll(() => broker.close());

/** Runs a command in this process. Only the process itself is fake. */
async function cli(...args: string[]) {
  return await runWith({ env, isReal: true }, ...args);
}

async function json(...args: string[]) {
  const ended = await cli(...args, "--json");
  expect(ended).toMatchObject({ code: 0 });
  return JSON.parse(ended.out);
}

const id = expect.stringMatching(/^[\w-]{22}$/);

describe("barnabas topic", () => {
  test("lists, describes, changes, extends and deletes", async () => {
    expect((await cli("topic", "list")).out).toMatch(
      /^TOPIC +PARTITIONS +REPLICAS +LOCAL SIZE +TOTAL SIZE +TROUBLE\n(?:clicks +1 +1 +0 B +0 B +-\n)(?:.*\n)*orders +2 +1 +0 B +0 B +-\n/,
    );
    expect(await cli("topic", "create", "made", "-p", "3", "-c", "retention.ms=60000")).toEqual({
      out: "",
      error: 'Created topic "made" with 3 partitions\n',
      code: 0,
    });
    expect(await json("topic", "list", "ma*")).toEqual([
      {
        name: "made",
        topicId: id,
        isInternal: false,
        partitions: 3,
        replicationFactor: 1,
        underReplicated: 0,
        offline: 0,
        sizeBytes: 0,
        totalSizeBytes: 0,
      },
    ]);
    expect(await json("topic", "describe", "made")).toEqual([{
      name: "made",
      topicId: id,
      isInternal: false,
      sizeBytes: 0,
      totalSizeBytes: 0,
      partitions: [0, 1, 2].map((partition) => ({
        partition,
        leader: 1,
        leaderEpoch: 0,
        replicas: [1],
        isr: [1],
        start: 0,
        end: 0,
        localStart: 0,
        sizeBytes: 0,
        totalSizeBytes: 0,
      })),
      configs: [{ name: "retention.ms", value: "60000", source: "topic", noEffect: null }],
      impaired: [],
    }]);
    expect(await cli("topic", "alter", "made", "--set", "retention.ms=5000", "--unset", "segment.ms")).toMatchObject({ code: 0 });
    expect((await cli("config", "get", "topic/made")).out).toMatch(/^retention.ms +5000 +topic +yes$/m);
    expect(await cli("topic", "add-partitions", "made", "--to", "4")).toMatchObject({ error: 'Topic "made" has 4 partitions\n', code: 0 });
    expect(await cli("topic", "delete", "made", "-y")).toMatchObject({ error: 'Deleted topic "made"\n', code: 0 });
    const again = await cli("topic", "delete", "made", "-y");
    expect(again).toMatchObject({ code: 1, error: expect.stringContaining("UNKNOWN_TOPIC_OR_PARTITION") });
  });

  test("prints an error of the broker on one line", async () => {
    const ended = await cli("topic", "create", "a/b");
    expect(ended.error.trim().split("\n")).toHaveLength(1);
    expect(ended).toMatchObject({ out: "", code: 1 });
    expect(await cli("topic", "alter", "orders", "--set", "retention.ms=soon")).toMatchObject({
      error: expect.stringContaining("INVALID_CONFIG"),
      code: 1,
    });
  });

  test("shows and deletes records", async () => {
    for (const value of ["a", "b", "c"]) await broker.produce("clicks", [{ value }]);
    expect(await json("topic", "offsets", "clicks", "--at", "-1")).toEqual([{ topic: "clicks", partition: 0, start: 0, end: 3, at: 2 }]);
    expect(await json("topic", "delete-records", "clicks", "--before", "2", "--yes")).toEqual([
      { topic: "clicks", partition: 0, ok: true, start: 2 },
    ]);
    expect(await json("topic", "offsets", "clicks")).toEqual([{ topic: "clicks", partition: 0, start: 2, end: 3 }]);
  });
});

describe("barnabas group", () => {
  test("moves offsets of a group that has no members, shows and deletes them", async () => {
    expect(await cli("group", "reset-offsets", "billing", "-t", "orders", "--to", "earliest")).toMatchObject({
      error: "Nothing has changed yet. Add --execute to apply this plan\n",
      code: 0,
    });
    expect(await json("group", "list")).toEqual([]);
    await broker.produce("orders", [{ value: "a", partition: 1 }, { value: "b", partition: 1 }]);
    expect(await json("group", "reset-offsets", "billing", "-t", "orders", "--to", "earliest", "--execute")).toMatchObject({
      executed: true,
      offsets: [{ partition: 0, current: null, next: 0 }, { partition: 1, current: null, next: 0 }],
    });
    expect(await json("group", "list", "bill*")).toMatchObject([{ groupId: "billing", state: "Empty" }]);
    expect(await json("group", "describe", "billing")).toMatchObject([{
      groupId: "billing",
      state: "Empty",
      members: [],
      lag: 2,
      offsets: [{ partition: 0, committed: 0, end: 0, lag: 0 }, { partition: 1, committed: 0, end: 2, lag: 2 }],
    }]);
    expect((await cli("group", "reset-offsets", "billing", "--all-topics", "--shift", "1", "--execute", "--yes")).code).toBe(0);
    expect((await json("group", "describe", "billing"))[0].lag).toBe(1);
    expect(await cli("group", "delete-offsets", "billing", "-t", "orders:0", "-y")).toMatchObject({ code: 0 });
    expect((await json("group", "describe", "billing"))[0].offsets).toHaveLength(1);
    expect(await cli("group", "delete", "billing", "--yes")).toMatchObject({ error: 'Deleted group "billing"\n', code: 0 });
    expect(await cli("group", "delete", "billing", "--yes")).toMatchObject({ code: 1 });
  });
});

describe("barnabas config", () => {
  test("sets, shows and unsets a setting of all brokers", async () => {
    expect(await cli("config", "set", "broker", "log.retention.ms=86400000", "--yes")).toMatchObject({ code: 0 });
    expect(await json("config", "get", "broker/1", "log.retention.ms")).toMatchObject([
      { name: "log.retention.ms", value: "86400000", source: "dynamic-default-broker" },
    ]);
    expect(await cli("config", "unset", "broker", "log.retention.ms")).toMatchObject({ code: 0 });
    expect(await json("config", "get", "broker/1", "log.retention.ms")).not.toMatchObject([{ value: "86400000" }]);
    expect(await cli("config", "get", "topic/orders", "retention.m")).toMatchObject({
      error: 'Error: "topic/orders" has no setting "retention.m": did you mean "retention.ms"?\n',
      code: 1,
    });
  });
});

describe("barnabas cluster", () => {
  test("shows the cluster", async () => {
    expect(await json("cluster", "info")).toMatchObject({ clusterId: id, controller: 1, brokers: 1, offline: 0, underReplicated: 0 });
    const { host, port } = broker.address;
    expect(await json("cluster", "brokers")).toMatchObject([{ id: 1, host, port, isController: true }]);
    expect(await json("cluster", "quorum")).toMatchObject({ leaderId: 1, voters: [{ id: 1 }], observers: [] });
    expect((await json("cluster", "log-dirs"))[0].replicas.map(({ topic }: { topic: string }) => topic)).toContain("orders");
    expect((await cli("cluster", "log-dirs", "--replicas")).out).toMatch(/^orders +1 +1 +\d+ B$/m);
    expect(await json("cluster", "producers", "orders")).toBeArray();
    const features = await json("cluster", "features", "--broker", "1");
    expect(features.apis.find(({ key }: { key: number }) => key === 3)).toEqual({ key: 3, name: "Metadata", min: 0, max: 13 });
    for (const one of ["info", "brokers", "quorum", "log-dirs", "features"]) {
      expect(await cli("cluster", one)).toMatchObject({ out: expect.stringMatching(/\n$/), error: "", code: 0 });
    }
  });
});

test("barnabas health asks the admin listener, or the brokers", async () => {
  expect(await cli("health")).toEqual({ out: "ok\n", error: "", code: 0 });
  expect(await json("health", "--bootstrap", broker.bootstrapServers)).toEqual({ status: "ok", reasons: [] });
  expect(await cli("health", "--url", `http://${broker.bootstrapServers}`, "--timeout", "2s")).toMatchObject({ out: "", code: 1 });
});

test("an unreachable cluster is reported at once, with exit code 69", async () => {
  const ended = await cli("topic", "list", "--bootstrap", `127.0.0.1:${freePort()}`);
  expect(ended.error).toMatch(
    /^Error: Cannot reach a broker at "127.0.0.1:\d+": ECONNREFUSED. Check the port, and that the broker is running. Set its address with --bootstrap or BARNABAS_BOOTSTRAP\n$/,
  );
  expect(ended).toMatchObject({ out: "", code: 69 });
});

test("an invalid address is a usage error", async () => {
  expect(await cli("topic", "list", "-b", "nowhere:port")).toMatchObject({
    out: "",
    code: 64,
    error: expect.stringContaining("--bootstrap"),
  });
});

describe("completion", () => {
  const completed = async (...words: string[]) =>
    (await cli("__complete", "zsh", "--", ...words)).out.split("\n").map((line) => line.split("\t")[0]);

  test("completes commands, flags, choices, and names from the cluster", async () => {
    expect(await completed("to")).toEqual(["topic", ""]);
    expect(await completed("topic", "add")).toEqual(["add-partitions", ""]);
    expect(await completed("topic", "describe", "or")).toEqual(["orders", ""]);
    for (const key of ["", "--format", "-1"]) expect(await completed("produce", "-k", key, "or")).toEqual(["orders", ""]);
    expect(await completed("topic", "create", "x", "--part")).toEqual(["--partitions", ""]);
    expect(await completed("topic", "create", "x", "--config=retention.m")).toEqual(["--config=retention.ms", ""]);
    expect(await completed("serve", "--log-level", "")).toEqual(["debug", "info", "warn", "error", ""]);
    expect(await completed("serve", "--config", "")).toEqual([":files", ""]);
    expect(await completed("consume", "--from", "-10", "or")).toEqual(["orders", ""]);
    expect(await completed("topic", "describe", "--bootstrap-server", "127.0.0.1:1", "or")).toEqual([""]);
    expect(await completed("completion", "f")).toEqual(["fish", ""]);
    expect(await completed("topic", "describe", "-b", "127.0.0.1:1", "or")).toEqual([""]);
  });

  test("works in bash", async () => {
    const script = (await cli("completion", "bash")).out;
    const press = `barnabas() { ${PROGRAM_WORDS} "$@"; }
${script}
press() { COMP_WORDS=("$@"); COMP_CWORD=$(( $# - 1 )); _barnabas 2>/dev/null; printf '%s,' "\${COMPREPLY[@]}"; echo; }
press barnabas topic desc
press barnabas topic describe or
press barnabas serve --log-level = d`;
    const bash = Bun.spawn(["bash", "-c", press], {
      env: { ...process.env, ...env },
      stdout: "pipe",
      stderr: "pipe",
    });
    expect(await new Response(bash.stdout).text()).toBe("describe,\norders,\ndebug,\n");
    expect(await bash.exited).toBe(0);
  });
});

test("a command rejects a URL as the bootstrap address with one reason", async () => {
  expect(await cli("topic", "list", "--bootstrap", "http://a:1")).toMatchObject({
    error: expect.stringContaining('Invalid "--bootstrap http://a:1": bootstrap server "http://a:1" is not host:port'),
    code: 64,
  });
});
