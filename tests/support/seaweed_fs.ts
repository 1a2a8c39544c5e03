/** Starts SeaweedFS as a real S3 server. It checks signatures, permissions, checksums and conditions. */
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { freePort } from "./free_ports.ts";
import { ownFolder, removeFolder } from "./own_folder.ts";
import { lasts } from "./wait.ts";

const START_MS_MAX = 90_000;
const USERS = { owner: ["Admin", "Read", "Write", "List"], reader: ["Read", "List"] };
type User = keyof typeof USERS;
const keysOf = (user: User) => ({ accessKey: `key-id-of-${user}`, secretKey: `secret-key-of-${user}` });

export interface SeaweedFs {
  /** Returns the AWS_* variables of a user. The bucket is called "bucket". */
  envOf(user: User): Readonly<Record<string, string>>;
  signal(signal: "SIGSTOP" | "SIGCONT"): void;
  stop(): Promise<void>;
}

/** @param program from `seaweedFs` in tests/support/processes/install.ts. */
export async function startSeaweedFs(program: string): Promise<SeaweedFs> {
  const folder = ownFolder("seaweedfs-");
  const identities = Object.entries(USERS).map(([name, actions]) => ({ name, actions, credentials: [keysOf(name as User)] }));
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  const port = freePort();
  const otherPorts = ["master.port", "volume.port", "filer.port"].flatMap((name) => [name, `${name}.grpc`]).concat("s3.port.grpc")
    .map((name) => ({ name, port: freePort() }));
  const flags = [
    ...["-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none", "-master.volumeSizeLimitMB=256", "-volume.max=256"],
    ...["-volume.minFreeSpace=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"],
    ...["-s3", "-s3.config=s3.json", `-s3.port=${port}`, "-s3.port.iceberg=0", ...otherPorts.map(({ name, port }) => `-${name}=${port}`)],
  ];
  const log = openSync(join(folder, "log"), "a");
  const child = Bun.spawn([program, "server", ...flags], { cwd: folder, env: {}, stdin: "ignore", stdout: log, stderr: log });
  closeSync(log);
  const endpoint = `http://127.0.0.1:${port}`;
  const server: SeaweedFs = {
    envOf: (user) => ({
      AWS_ENDPOINT_URL: endpoint,
      AWS_ACCESS_KEY_ID: keysOf(user).accessKey,
      AWS_SECRET_ACCESS_KEY: keysOf(user).secretKey,
    }),
    signal: (signal) => child.kill(signal),
    async stop() {
      child.kill("SIGKILL");
      await child.exited;
      // No flag moves these sockets.
      for (const { name, port } of otherPorts) rmSync(`/tmp/seaweedfs-${name.split(".")[0]}-grpc-${port}.sock`, { force: true });
      removeFolder(folder);
    },
  };

  const { accessKey: accessKeyId, secretKey: secretAccessKey } = keysOf("owner");
  const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 0 });
  const put = (path: string, body: string) => client.fetch(endpoint + path, { method: "PUT", body }).then(({ ok }) => ok, () => false);
  // The server reports no readiness. It holds back the second write until 15 seconds after its start.
  for (const endMs = performance.now() + START_MS_MAX; child.exitCode === null && performance.now() < endMs; await lasts(50)) {
    await put("/bucket", "");
    if (await put("/bucket/ready", "1") && await put("/bucket/ready", "2")) return server;
  }
  const said = readFileSync(join(folder, "log"), "utf8").slice(-3_000);
  await server.stop();
  throw new Error(`SeaweedFS has not started:\n${said}`);
}
