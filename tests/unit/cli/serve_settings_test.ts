/** Tests how `serve` handles flags, environment and properties files: it reports all problems at once, and a refused start leaves no files behind. */
import { resetSync } from "@logtape/logtape";
import { describe, expect, test } from "bun:test";
import { COMMANDS } from "../../../lib/cli/commands.ts";
import { flagsOf, type FlagValues, isGroup } from "../../../lib/cli/framework/declare.ts";
import { parseCommand } from "../../../lib/cli/framework/parse.ts";
import { serveCommand } from "../../../lib/cli/serve/serve.ts";
import { SERVE_FLAGS, serveFlags } from "../../../lib/cli/serve/serve_flags.ts";
import { logSettings, serveSettings, settingsReport } from "../../../lib/cli/serve/serve_settings.ts";
import { hostProcess } from "../../../lib/io/real/process.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";

async function settings(words: readonly string[], env: Readonly<Record<string, string>> = {}, file: string | null = null) {
  const flags = parseCommand(serveCommand, words, env).flags as unknown as FlagValues<typeof SERVE_FLAGS>;
  const readText = (path: string) => file === null ? Promise.reject(new Error(`ENOENT: "${path}"`)) : Promise.resolve(file);
  return await serveSettings({ ...hostProcess, env, readText }, serveFlags(flags));
}

describe("serveSettings()", () => {
  test("reports problems of flags, environment, file and topics together", async () => {
    const { problems, exitCode } = await settings(
      ["--set", "num.partitions", "--topic", "a/b", "--topic", "c:0:retention.ms=soon", "--config", "x.properties"],
      { KAFKA_NODE_ID: "-1" },
      "log.retention.hours=week\nauthorizer.class.name=org.example.Acl",
    );
    expect(exitCode).toBe(64);
    expect(problems.map((problem) => /"(--set|--topic|node\.id|log\.retention\.hours|authorizer|a\/b|c)\b/.exec(problem)?.[1])).toEqual([
      "--set",
      "log.retention.hours",
      "authorizer",
      "node.id",
      "a/b",
      "c",
      "c",
    ]);
  });

  test("refuses a topic that is named twice", async () => {
    expect((await settings(["--topic", "a", "--topic", "b", "--topic", "a:2"])).problems).toEqual([
      'Cannot create a topic more than once: list each topic only once (topic "a")',
    ]);
  });

  test("refuses non-loopback addresses without --insecure, from all sources", async () => {
    const env = {
      KAFKA_LISTENERS: "PLAINTEXT://:9092",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://a:9092",
      BARNABAS_ADMIN_LISTENER: "0.0.0.0:9644",
    };
    const { problems, exitCode } = await settings([], env);
    expect(problems.map((problem) => /Cannot listen at "([^"]+)" without authentication/.exec(problem)?.[1])).toEqual([
      "PLAINTEXT://:9092",
      "0.0.0.0:9644",
    ]);
    expect(exitCode).toBe(78);
    expect((await settings(["--insecure"], env)).problems).toEqual([]);
  });

  test("warns if remote clients cannot reach the advertised address", async () => {
    const at = async (...words: string[]) => (await settings(["--insecure", ...words])).notes;
    expect(await at("--listen", "0.0.0.0:9092", "--advertise", "localhost:9092")).toEqual([
      expect.stringContaining('Listener "PLAINTEXT" advertises localhost:9092'),
    ]);
    expect(await at("--listen", "0.0.0.0:0", "--advertise-host", "kafka.example")).toEqual([]);
    expect(await at()).toEqual([]);
  });

  test("uses defaults of the installation only if no other source has a value", async () => {
    const installed = ["--insecure", "--default", "listeners=PLAINTEXT://:9092", "--default", "advertised.host.name=localhost"];
    expect((await settings(installed)).config.values.listeners).toEqual(["PLAINTEXT://:9092"]);
    const { config } = await settings(installed, { KAFKA_LISTENERS: "A://:1", KAFKA_ADVERTISED_HOST_NAME: "kafka" });
    expect([config.values.listeners, config.values.advertisedHostName]).toEqual([["A://:1"], "kafka"]);
  });
});

describe("settingsReport()", () => {
  test("lists each setting with its source, and ignored settings by group", async () => {
    const env = { KAFKA_NODE_ID: "3", KAFKA_PROCESS_ROLES: "broker,controller", KAFKA_HEAP_OPTS: "-Xmx1g" };
    const file = "queued.max.requests=8\nnum.partition=2\nfetch.purgatory.purge=3\noffsets.topic.replication.factor=3";
    const report = settingsReport(await settings(["--config", "x", "--data", "/d"], env, file));
    expect(report.split("\n")).toEqual([
      "Understood (4):",
      "  offsets.topic.replication.factor=3  line 4 of the properties file",
      "  node.id=3                           KAFKA_NODE_ID",
      "  process.roles=broker,controller     KAFKA_PROCESS_ROLES",
      "  log.dirs=/d                         the flags",
      "Ignored (4):",
      "  KAFKA_HEAP_OPTS                     the environment: Java: Barnabas does not use Java; memory is limited by queued.max.request.bytes and wal.queue.bytes.max",
      "  queued.max.requests                 line 1 of the properties file: threads: one event loop serves all clients; queued.max.request.bytes and connection.requests.max limit its work",
      "  fetch.purgatory.purge               line 3 of the properties file: threads: one event loop serves all clients; queued.max.request.bytes and connection.requests.max limit its work",
      '  num.partition                       line 2 of the properties file: unknown: no such setting: did you mean "num.partitions"?',
      "Warnings (1):",
      '  "offsets.topic.replication.factor" is 3 and there is one node: it has no effect, because each partition has only one replica',
      "The broker can start with these settings",
      "",
    ]);
  });
  test("keeps the columns aligned if a setting is too long for the first column", async () => {
    const voters = "controller.quorum.voters=1@127.0.0.1:19093,2@127.0.0.1:29093,3@127.0.0.1:39093";
    const report = settingsReport(await settings(["--set", voters, "--set", "node.id=1"]));
    expect(report.split("\n").slice(0, 4)).toEqual([
      "Understood (2):",
      `  ${voters}`,
      "             the flags",
      "  node.id=1  the flags",
    ]);
  });
  test("ends with the invalid settings", async () => {
    const report = settingsReport(await settings(["--set", "node.id=x", "--listen", "nowhere"]));
    expect(report).toContain("Cannot be used (2):\n  Invalid value");
    expect(report).toEndWith("The broker cannot start with these settings\n");
  });
});

test("ignores environment variables of other commands", async () => {
  const commands = await Promise.all(Object.values(COMMANDS).map(({ load }) => load()));
  const flags = commands.flatMap((node) => isGroup(node) ? node.commands : [node]).flatMap((command) => Object.values(flagsOf(command)));
  const named = flags.flatMap(({ env = "", help }) => `${env} ${help}`.match(/BARNABAS_\w+/g) ?? []);
  const variables = [...new Set(named)];
  expect(variables).toContain("BARNABAS_BOOTSTRAP");
  const env = Object.fromEntries(variables.map((name) => [name, "x"]));
  expect((await settings([], env)).loaded.ignored).toEqual([]);
});

test("logSettings() logs all applied settings in one line, and explains those without effect", async () => {
  const lines: { readonly event: string; readonly name?: string; readonly settings?: readonly string[] }[] = [];
  configureLog({ level: "info", format: "json", write: (line) => lines.push(JSON.parse(line) as { event: string }) });
  logSettings(await settings(["--set", "num.partitions=2"]));
  logSettings(await settings(["--config", "x"], {}, "node.id=7\nlog.retention.ms=5\nearly.start.listeners=A"));
  resetSync();
  expect(lines.map(({ event, name, settings }) => [event, name ?? settings])).toEqual([
    ["Settings applied", ["node.id=7", "log.retention.ms=5"]],
    ["Setting without effect", "early.start.listeners"],
  ]);
});
