/**
 * Starts the broker under test: the built executable on a free port with a new folder. With COMPAT_CLUSTER=1, starts a cluster of three nodes. With
 * COMPAT_BOOTSTRAP=host:port, uses a running Kafka broker instead, to check that the scenarios are valid for Apache Kafka too.
 */
import { appendFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { linesUntil } from "../lines.ts";

export interface BrokerUnderTest {
  readonly bootstrap: string;
  /** The process, or null for an external broker. */
  readonly pid: number | null;
  readonly directory: string;
  /** Stops the broker and removes its folder. */
  stop(): Promise<void>;
}

export const executable = resolve(import.meta.dir, "../../../dist/barnabas");

/** Whether the tests run against three nodes. */
export const testsCluster = process.env["COMPAT_CLUSTER"] === "1";

/** Starts three nodes with `dist/barnabas cluster start`. */
async function startCluster(directory: string, flags: readonly string[]): Promise<BrokerUnderTest> {
  const errors = join(directory, "stderr.log");
  const child = Bun.spawn([executable, "cluster", "start", "--data", join(directory, "data"), ...flags], {
    stdin: "ignore",
    stdout: "pipe",
    stderr: Bun.file(errors),
  });
  const { text, found } = await linesUntil(child.stdout, /BARNABAS_BOOTSTRAP=\S+/);
  if (!found) throw new Error(`The cluster ended before it served:\n${text}\n${await Bun.file(errors).text()}`);
  return {
    bootstrap: /BARNABAS_BOOTSTRAP=(\S+)/.exec(text)![1]!,
    pid: null,
    directory,
    async stop() {
      child.kill("SIGTERM");
      await child.exited;
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Starts `dist/barnabas serve` and waits until it accepts connections. */
export async function startBroker(flags: readonly string[] = []): Promise<BrokerUnderTest> {
  const foreign = process.env["COMPAT_BOOTSTRAP"];
  if (foreign) return { bootstrap: foreign, pid: null, directory: "", stop: () => Promise.resolve() };
  const directory = await mkdtemp(join(tmpdir(), "barnabas-compat-"));
  if (testsCluster) return await startCluster(directory, flags);
  const started = await launch(directory, flags).catch(async (error: unknown) => {
    await rm(directory, { recursive: true, force: true });
    throw error;
  });
  return {
    bootstrap: started.bootstrap,
    pid: started.pid,
    directory,
    async stop() {
      await recordSeen(started.admin);
      await started.stop();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** With COMPAT_SEEN=FILE: appends the API versions that clients used, according to the broker's metrics ("Fetch 17"). */
async function recordSeen(admin: string): Promise<void> {
  const file = process.env["COMPAT_SEEN"];
  if (file === undefined || admin === "") return;
  const metrics = await (await fetch(`http://${admin}/metrics`)).text();
  const rows = metrics.matchAll(/^barnabas_requests_total\{api="(\w+)",version="(\d+)"\}/gm);
  await appendFile(file, Array.from(rows, ([, api, version]) => `${api} ${version}\n`).join(""));
}

/** Starts the executable with an existing folder, for restart tests. */
export async function launch(directory: string, flags: readonly string[] = [], listen = "127.0.0.1:0") {
  const child = Bun.spawn(
    [executable, "serve", "--listen", listen, "--admin", "127.0.0.1:0", "--data", join(directory, "data"), ...flags],
    {
      cwd: directory,
      stdin: "ignore",
      stdout: "pipe",
      stderr: Bun.file(join(directory, "stderr.log")),
    },
  );
  const { bootstrap, admin, registry } = await addresses(child.stdout, directory);
  return {
    bootstrap,
    /** `host:port` of the HTTP API. */
    admin,
    /** URL of the schema registry, or empty. */
    registry,
    pid: child.pid,
    exited: child.exited,
    async stop() {
      child.kill("SIGTERM");
      return await child.exited;
    },
  };
}

/** Reads the listener address that the broker prints when it is ready. */
async function addresses(
  stdout: ReadableStream<Uint8Array>,
  directory: string,
): Promise<{ readonly bootstrap: string; readonly admin: string; readonly registry: string }> {
  const { text, found } = await linesUntil(stdout, /Barnabas is ready/);
  if (!found) throw new Error(`The broker ended before it served:\n${text}\n${await Bun.file(join(directory, "stderr.log")).text()}`);
  return {
    bootstrap: /PLAINTEXT:\/\/(\S+)/.exec(text)?.[1] ?? "",
    admin: /http:\/\/(\S+)/.exec(text)?.[1] ?? "",
    registry: /Schema registry on (\S+)/.exec(text)?.[1] ?? "",
  };
}

let counter = 0;
/** Returns a unique name. */
export const fresh = (prefix: string): string => `${prefix}-${process.pid}-${Date.now().toString(36)}-${counter++}`;
