/** Runs the image and the compose files with a real Docker. Runs only by name, and is skipped if there is no engine. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { chmod, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Container, docker, EXECUTABLE, hasDocker, IMAGE, PROJECT, useImage } from "../support/docker.ts";
import { mustRun, run } from "../../support/processes/process.ts";
import { eventually } from "../../support/wait.ts";
import { freePort } from "../../support/free_ports.ts";

setDefaultTimeout(180_000);

const isSkipped = !await hasDocker("the image and the compose files");
const WRITE = "barnabas topic create orders && barnabas produce orders espresso";
const READ = "barnabas consume orders";
const RECORD = { exitCode: 0, stdout: "espresso\n" };

/** Runs a line of shell commands on the host, with the executable. */
const onHost = (line: string, env: Record<string, string>) => run(["bash", "-c", line.replaceAll("barnabas ", `${EXECUTABLE} `)], { env });

/** Returns a folder to which every user can write. A container empties it, because its files belong to other users. */
async function sharedFolder() {
  const path = await mkdtemp(join(tmpdir(), "barnabas-docker-"));
  await chmod(path, 0o777);
  return {
    path,
    async [Symbol.asyncDispose]() {
      await docker("run", "--rm", "--user=0", `--volume=${path}:/folder`, IMAGE, "find", "/folder", "-mindepth", "1", "-delete");
      await rm(path, { recursive: true });
    },
  };
}

async function namedVolume() {
  const path = await docker("volume", "create");
  return { path, [Symbol.asyncDispose]: async () => void await docker("volume", "rm", path) };
}

describe.skipIf(isSkipped)("with Docker", () => {
  useImage();

  test("the image serves the host, is healthy, and stops cleanly", async () => {
    const port = freePort();
    const options = [`--publish=127.0.0.1:${port}:9092`, "--health-interval=200ms", "--ulimit=nofile=1024:4096"];
    await using node = await Container.start(options, ["--advertise", `127.0.0.1:${port}`]);
    const env = { BARNABAS_BOOTSTRAP: `127.0.0.1:${port}` };
    expect(await onHost(WRITE, env)).toMatchObject({ exitCode: 0 });
    expect(await onHost(READ, env)).toMatchObject(RECORD);
    await eventually("health", async () => await docker("inspect", "--format={{.State.Health.Status}}", node.id) === "healthy" || null);
    expect((await node.exec("stat -c '%u %a' data/meta.json")).stdout).toBe("10001 600\n");
    expect((await node.exec("grep 'open files' /proc/1/limits")).stdout).toMatch(/4096 +4096/);
    expect(await node.stop()).toBe(0);
  });

  test.each([
    ["10001:10001", "/var/lib/barnabas", namedVolume],
    ["1000:1000", "/var/lib/barnabas", namedVolume],
    ["1000:1000", "/var/lib/barnabas/data", namedVolume],
    ["1000:1000", "/var/lib/kafka/data", sharedFolder],
    ["1000680000:0", "/var/lib/kafka/data", namedVolume],
    ["1001", "/bitnami", namedVolume],
    ["0", "/tmp/kraft-combined-logs", namedVolume],
  ])("user %s keeps its records in a volume at %s", async (user, place, createVolume) => {
    await using volume = await createVolume();
    const options = [`--user=${user}`, `--volume=${volume.path}:${place}`, "--cap-drop=ALL"];
    {
      await using node = await Container.start(options);
      expect(await node.exec(WRITE)).toMatchObject({ exitCode: 0 });
      expect((await node.exec(`find ${place} -type f -perm /077`)).stdout).toBe("");
    }
    await using node = await Container.start(options);
    expect(await node.exec(READ)).toMatchObject(RECORD);
  });

  test("with --secure, commands in the container log in, and health checks log nothing", async () => {
    await using node = await Container.start(["--user=1000680000:0", "--health-interval=200ms"], ["--secure"]);
    expect(await node.exec(WRITE)).toMatchObject({ exitCode: 0 });
    expect(await node.exec(READ)).toMatchObject(RECORD);
    expect(await node.exec("barnabas doctor --json")).toMatchObject({ stdout: expect.stringContaining("findings") });
    expect(await docker("exec", "--user=1234", node.id, "barnabas", "health", "--local")).toBe("ok");
    // The check must not depend on the password in the file.
    expect(await node.exec("barnabas user set-password admin")).toMatchObject({ exitCode: 0 });
    expect(await node.exec("barnabas health --local")).toMatchObject({ exitCode: 0 });
    await eventually("health", async () => await docker("inspect", "--format={{.State.Health.Status}}", node.id) === "healthy" || null);
    expect(await node.stop()).toBe(0);
    expect((await node.log()).split("\n").filter((line) => /"level":"(?:warning|error)"/.test(line))).toEqual([]);
  });

  test("the image runs with a read-only root, a volume with lost+found and a mounted server.properties", async () => {
    await using folder = await sharedFolder();
    await mkdir(join(folder.path, "lost+found"));
    await writeFile(join(folder.path, "server.properties"), "num.partitions=3\nnum.io.threads=8\n");
    const mounts = ["/var/lib/barnabas", "/mnt/shared/config:ro"].map((place) => `--volume=${folder.path}:${place}`);
    await using node = await Container.start(["--read-only", "--tmpfs=/tmp:noexec", ...mounts]);
    expect(await node.exec(`${WRITE} && barnabas topic offsets orders:2`)).toMatchObject({ exitCode: 0 });
    expect(await node.stop()).toBe(0);
    expect(await node.log()).toContain("Checksums take ten times as long");
  });

  test("deploy/compose.yaml serves the host and its own containers", async () => {
    await using project = await compose("compose.yaml");
    expect(await onHost(WRITE, { BARNABAS_BOOTSTRAP: project.bootstrap })).toMatchObject({ exitCode: 0 });
    await project.run("up", "--wait", "--force-recreate");
    expect(await project.run("exec", "kafka", ...READ.split(" "))).toMatchObject(RECORD);
  });

  test("deploy/compose.cluster.yaml needs a login, and survives the loss of a node", async () => {
    await using project = await compose("compose.cluster.yaml");
    const login = join(project.folder, "client.properties");
    await project.run("cp", "kafka-1:/etc/barnabas/secrets/client.properties", login);
    expect((await onHost("barnabas topic list --timeout 1s", { BARNABAS_BOOTSTRAP: project.bootstrap })).exitCode).not.toBe(0);
    expect(await onHost(WRITE, { BARNABAS_COMMAND_CONFIG: login })).toMatchObject({ exitCode: 0 });
    const { stdout } = await onHost("barnabas topic describe orders --json", { BARNABAS_COMMAND_CONFIG: login });
    const leader = Number(/"leader": *(\d)/.exec(stdout)![1]);
    await project.run("kill", `kafka-${leader}`);
    expect(await onHost(READ, { BARNABAS_COMMAND_CONFIG: login })).toMatchObject(RECORD);
    expect(await project.run("exec", `kafka-${leader % 3 + 1}`, ...READ.split(" "))).toMatchObject(RECORD);
  });
});

/** Starts a compose file of `deploy`, with `IMAGE` and free ports of the host. */
async function compose(name: string) {
  const folder = await mkdtemp(join(tmpdir(), "barnabas-compose-"));
  const ports = new Map(["9092", "9093", "9094", "9644", "9645", "9646"].map((port) => [port, freePort()]));
  const text = (await readFile(join(PROJECT, "deploy", name), "utf8"))
    .replaceAll("image: barnabas", `image: ${IMAGE}`)
    .replace(/(?<=localhost:|127\.0\.0\.1:)\d+/g, (port) => `${ports.get(port)}`);
  await writeFile(join(folder, "compose.yaml"), text);
  const project = {
    folder,
    bootstrap: `localhost:${ports.get("9092")}`,
    run: (...words: readonly string[]) => mustRun(["docker", "compose", ...words], { cwd: folder, timeoutMs: 120_000 }),
    async [Symbol.asyncDispose]() {
      await project.run("down", "--volumes", "--timeout=0");
      await rm(folder, { recursive: true });
    },
  };
  await project.run("up", "--wait").catch(async (cause: unknown) => {
    const { stdout } = await project.run("logs");
    await project[Symbol.asyncDispose]();
    throw new Error(`${name} does not start: ${stdout}`, { cause });
  });
  return project;
}
