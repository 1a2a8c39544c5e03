/** The data directories of releases in the folder `releases`: their format, and the process that writes or reads one. */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import { freePort } from "../free_ports.ts";

export const RELEASES = join(import.meta.dirname, "../../system/node/releases");
export const ALICE = { mechanism: "SCRAM-SHA-512", username: "alice", password: "alice-secret" } as const;
export const ALICE_READS = { principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "orders" };

/** Returns the content of all files of a directory in base64, by their paths. */
export async function filesIn(directory: string): Promise<Record<string, string>> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name)).sort();
  const files = await Promise.all(paths.map(async (path) => [relative(directory, path), await readFile(path, "base64")]));
  return Object.fromEntries(files);
}

/** Stores all files of a directory as one compressed JSON object. */
export async function pack(directory: string, file: string): Promise<void> {
  await writeFile(file, brotliCompressSync(JSON.stringify(await filesIn(directory)), { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }));
}

export async function unpack(file: string, directory: string): Promise<void> {
  const files: Record<string, string> = JSON.parse(brotliDecompressSync(await readFile(file)).toString());
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), content, "base64");
  }
}

export async function temporaryDirectory() {
  const path = await mkdtemp(join(tmpdir(), "barnabas-release-"));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}

/** Starts a single node. Disposing it ends the process with SIGKILL. */
export async function serve(program: readonly string[], directory: string) {
  const [bootstrapServers, loginServers, admin] = [freePort(), freePort(), freePort()].map((port) => `127.0.0.1:${port}`) as [
    string,
    string,
    string,
  ];
  const settings = {
    "listeners": `PLAINTEXT://${bootstrapServers},SASL_PLAINTEXT://${loginServers}`,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "wal.file.bytes": 1 << 20,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "log.retention.check.interval.ms": 100,
    // The data must outlive the release.
    "log.retention.ms": -1,
    "offsets.retention.minutes": 2 ** 31 - 1,
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
  const child = Bun.spawn([...program, "serve", "--data", directory, "--admin", admin, ...flags], { stdout: "ignore", stderr: "pipe" });
  const log = new Response(child.stderr).text();
  const stop = async (signal: "SIGTERM" | "SIGKILL"): Promise<void> => {
    child.kill(signal);
    await child.exited;
  };
  // The request fails until the node listens, and gets status 503 until it is ready.
  while (!(await fetch(`http://${admin}/readyz`).catch(() => null))?.ok) {
    if (child.exitCode !== null) throw new Error(`The node has exited: ${await log}`);
  }
  const http = async (method: string, path: string, body?: object) => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`http://${admin}/v1/${path}`, { method, ...body && { headers, body: JSON.stringify(body) } });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return (response.status === 204 ? {} : await response.json()) as Readonly<Record<string, unknown>>;
  };
  return { bootstrapServers, loginServers, http, stop, [Symbol.asyncDispose]: () => stop("SIGKILL") };
}
