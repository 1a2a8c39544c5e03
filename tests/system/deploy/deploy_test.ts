/** Checks the files in `deploy/` against the flags of `serve` and the API of the node. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { chmod, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { SECRET_FILES } from "../../../lib/config/mod.ts";
import { Broker } from "../../../mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { PROGRAM_WORDS } from "../../support/cli/program.ts";

/** Each test starts processes, which can be slow on a busy machine. */
setDefaultTimeout(60_000);

const root = resolve(import.meta.dir, "../../..");
const text = (path: string) => readFile(join(root, path), "utf8");

let folder = "";
/** The entry script runs `barnabas` from the PATH. Here that starts the sources. */
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "barnabas-deploy-"));
  const path = join(folder, "barnabas");
  await writeFile(path, `#!/bin/sh\nexec ${PROGRAM_WORDS} "$@"\n`);
  await chmod(path, 0o755);
  await writeFile(join(folder, "mountpoint"), '#!/bin/sh\n[ "$2" = "$MOUNTED" ]\n', { mode: 0o755 });
  for (const tool of ["kafka-topics.sh", "rpk", "nc"]) await symlink(join(root, "deploy/docker/probe"), join(folder, tool));
  await mkdir(join(folder, "echo"));
  await writeFile(join(folder, "echo/barnabas"), '#!/bin/sh\necho "$@" ""\n', { mode: 0o755 });
  expect((await entry(["barnabas", "secrets", "init", "secrets"], {})).code).toBe(0);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function entry(words: readonly string[], env: Readonly<Record<string, string>>) {
  const child = Bun.spawn([join(root, "deploy/docker/run"), ...words], {
    cwd: folder,
    env: { PATH: `${folder}:${process.env["PATH"]}`, ...env },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const [out, error, code] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text(), child.exited]);
  return { out, error, code, has: (setting: string) => out.split("\n").some((line) => line.startsWith(`  ${setting} `)) };
}

describe("deploy/docker/run", () => {
  test("starts with the defaults of the image", async () => {
    const checked = await entry(["--check"], {});
    expect(checked).toMatchObject({ error: "", code: 0 });
    for (const setting of ["listeners=PLAINTEXT://:9092", "advertised.host.name=localhost", "log.dirs=/var/lib/barnabas/data"]) {
      expect([setting, checked.has(setting)]).toEqual([setting, true]);
    }
  });
  test("serves the schema registry on all interfaces", async () => {
    const checked = await entry(["--schema-registry", "--check"], {});
    expect([checked.code, checked.has("schema.registry.listener=0.0.0.0:8081")]).toEqual([0, true]);
  });
  test("accepts flags, NAME=value arguments, or another command", async () => {
    expect((await entry(["--advertise", "kafka.example:9092", "KAFKA_NODE_ID=7", "--check"], {})).has("node.id=7")).toBe(true);
    expect((await entry(["--set", "num.partitions=3", "--check"], {})).has("num.partitions=3")).toBe(true);
    expect((await entry(["barnabas", "version"], {})).out).toStartWith("barnabas ");
    expect((await entry(["sh", "-c", "echo $0 $1", "a b"], {})).out).toBe("a b\n");
    expect((await entry(["--check", "--set", "num.partitions=0"], {})).code).toBe(78);
  });
  test("refuses an open listener only if it is started as secure", async () => {
    const env = { KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "PLAINTEXT:PLAINTEXT", KAFKA_LOG_DIRS: "data" };
    const all = [
      entry(["--check"], env),
      entry(["--secure", "--check"], env),
      entry(["--check"], { ...env, BARNABAS_SECRETS_DIR: "secrets" }),
    ];
    expect((await Promise.all(all)).map(({ out }) => out.includes("without authentication"))).toEqual([false, true, true]);
  });
  test("lets a standalone controller start a cluster that others can join", async () => {
    const checked = await entry(["--check"], {
      STORAGE_FORMAT_ARGS: "--standalone",
      KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "a:9093,b:9093",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093",
    });
    expect([checked.code, checked.has("peer.listener=:9093"), checked.out.includes("bootstrap.servers")]).toEqual([0, true, false]);
  });
  test("listens on all interfaces for listeners that are only advertised, like Kafka's image", async () => {
    const env = { KAFKA_ADVERTISED_LISTENERS: "A://kafka.example:9092,B://[fd00::1]:9093" };
    expect((await entry(["--check"], env)).has("listeners=A://0.0.0.0:9092,B://0.0.0.0:9093")).toBe(true);
    const both = await entry(["--check"], { ...env, KAFKA_LISTENERS: "A://:1,B://:2" });
    expect(both.has("listeners=A://:1,B://:2")).toBe(true);
  });
});

describe("deploy/docker/run with the configuration of other images", () => {
  /** Prints the arguments of `barnabas` instead of running it. */
  const echoed = (words: readonly string[], env = {}) => entry(words, { ...env, PATH: `${folder}/echo:${folder}:${process.env["PATH"]}` });

  test.each([
    ["/bitnami", "/bitnami/kafka/data"],
    ["/bitnami/kafka", "/bitnami/kafka/data"],
    ["/var/lib/kafka/data", "/var/lib/kafka/data"],
    ["/var/lib/redpanda", "/var/lib/redpanda/data"],
    ["/kafka", "/kafka"],
  ])("stores the data in a volume at %s", async (MOUNTED, directory) => {
    expect((await echoed([], { MOUNTED })).out).toContain(` log.dirs=${directory} `);
  });
  test("refuses --secure if the secrets would be outside the volume", async () => {
    const MOUNTED = "/var/lib/kafka/data";
    expect(await echoed(["--secure"], { MOUNTED })).toMatchObject({ code: 78, error: expect.stringContaining("/var/lib/barnabas") });
    expect((await echoed(["--secure", "--secrets", "/secrets"], { MOUNTED })).code).toBe(0);
    expect((await echoed(["--secure"], { MOUNTED: "/var/lib/kafka" })).code).toBe(0);
    expect((await echoed(["--secure"], { MOUNTED, KAFKA_LOG_DIRS: "/var/lib/barnabas/data" })).code).toBe(0);
    expect((await echoed(["--secure"], { MOUNTED: "/var/lib/barnabas/data" })).code).toBe(78);
    expect((await echoed(["--secure", "--data", "/own"], { MOUNTED: "/own" })).code).toBe(78);
  });
  test("makes the user of --add-scram the first user", async () => {
    const users = ['SCRAM-SHA-256=[name="ann",password="a secret"]', "'SCRAM-SHA-512=[iterations=8192,password=a secret,name=ann]'"];
    const checked = await entry(["--check"], { STORAGE_FORMAT_ARGS: users.map((user) => `--add-scram ${user}`).join(" ") });
    expect([checked.code, checked.has("bootstrap.user.name=ann")]).toEqual([0, true]);
  });
  test("advertises the name of the container for an address without a host", async () => {
    const checked = await entry(["--check"], { HOSTNAME: "box", KAFKA_CFG_ADVERTISED_LISTENERS: "PLAINTEXT://:9092" });
    expect([checked.code, checked.has("advertised.listeners=PLAINTEXT://box:9092")]).toEqual([0, true]);
  });
  test("understands wurstmeister's topics and ports", async () => {
    const { out } = await echoed([], { KAFKA_CREATE_TOPICS: "a:2:1,b:1:1:compact", KAFKA_ADVERTISED_PORT: "7" });
    expect(out).toContain("advertised.listeners=PLAINTEXT://localhost:7 --topic a:2 --topic b:1:cleanup.policy=compact ");
  });
  test("translates Redpanda's command line, and lets all nodes but the first seed join", async () => {
    const start = ["redpanda", "start", "--overprovisioned", "--kafka-addr in://0.0.0.0:1", "--seeds=a:3,b:3", "--advertise-rpc-addr"];
    expect((await echoed([...start, "a:3"])).out).not.toContain("bootstrap.servers");
    const checked = await entry(["barnabas", ...(await echoed([...start, "b:3"])).out.trim().split(" "), "--check"], {});
    const expected = ["listeners=IN://0.0.0.0:1", "controller.quorum.bootstrap.servers=a:3,b:3", "peer.advertised.listener=b:3"];
    expect([checked.code, expected.filter(checked.has)]).toEqual([0, expected]);
  });
  test.each([
    ["redpanda.enable_sasl", ["redpanda", "start", "--set", "redpanda.enable_sasl=true"], {}],
    ["--config", ["redpanda", "start", "--config=x.yaml"], {}],
    ["--add-scram", [], { STORAGE_FORMAT_ARGS: "-S SCRAM-SHA-256=[name=a,password=b] -S SCRAM-SHA-256=[name=c,password=d]" }],
    ["SCRAM-SHA-512=[name=", [], { STORAGE_FORMAT_ARGS: "-S BOGUS=[name=a,password=b]" }],
    ["HOSTNAME_COMMAND", [], { HOSTNAME_COMMAND: "hostname" }],
  ])("refuses %s", async (name, words, env) => {
    expect(await echoed(words, env)).toMatchObject({ code: 78, out: "", error: expect.stringContaining(name) });
  });
  test("answers their health checks, and refuses other uses of their tools", async () => {
    await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: [{ name: "orders" }] });
    const { port } = broker.adminAddress!;
    const run = (line: string, admin = port) => entry(line.split(" "), { BARNABAS_ADMIN_URL: `127.0.0.1:${admin}` });
    expect((await run(`kafka-topics.sh --list --bootstrap-server=${broker.bootstrapServers}`)).out).toContain("orders");
    expect(await run("rpk cluster health")).toMatchObject({ code: 0, out: "Healthy: true\n" });
    expect(await run("rpk cluster health", 1)).toMatchObject({ code: 1, out: "" });
    const others = [`nc -z -w 2 127.0.0.1 ${port}`, "nc -z 127.0.0.1 1", "kafka-topics.sh --create --topic a"];
    expect(await Promise.all(others.map(async (line) => (await run(line)).code))).toEqual([0, 1, 64]);
  });
});

interface ComposeService {
  readonly environment: Readonly<Record<string, string>>;
  readonly ports: readonly string[];
  readonly tmpfs: readonly string[];
  readonly read_only: boolean;
}

describe("deploy/compose.yaml", () => {
  test("sets only known variables and publishes ports only on the local machine", async () => {
    const file = Bun.YAML.parse(await text("deploy/compose.yaml")) as { readonly services: { readonly kafka: ComposeService } };
    const { environment, ports, read_only, tmpfs } = file.services.kafka;
    const checked = await entry(["--check"], environment);
    expect(checked).toMatchObject({ error: "", code: 0 });
    expect(checked.out).not.toContain("Ignored");
    expect(ports.filter((port) => !port.startsWith("127.0.0.1:"))).toEqual([]);
    expect([read_only, tmpfs[0]!.startsWith("/tmp:exec")]).toEqual([true, true]);
  });
});

test("deploy/compose.cluster.yaml passes the variables of a bucket on, and the entry script accepts them", async () => {
  const file = Bun.YAML.parse(await text("deploy/compose.cluster.yaml")) as { readonly "x-environment": Record<string, string | null> };
  const given = {
    BARNABAS_BUCKET_URL: "s3://backups/shop",
    BARNABAS_BUCKET_RESTORE: "true",
    BARNABAS_BUCKET_RESTORE_COPY: "false",
    BARNABAS_BUCKET_ENCRYPTION: "aws:kms",
    BARNABAS_BUCKET_KMS_KEY_ID: "alias/shop",
    AWS_ACCESS_KEY_ID: "key",
    AWS_SECRET_ACCESS_KEY: "hidden-key",
    AWS_SESSION_TOKEN: "hidden-token",
    AWS_REGION: "eu-west-1",
    AWS_ENDPOINT_URL: "https://s3.example",
  };
  expect(Object.entries(file["x-environment"]).flatMap(([name, value]) => value === null ? [name] : [])).toEqual(Object.keys(given));
  const checked = await entry(["--check"], given);
  expect([checked.code, checked.has("bucket.url=s3://backups/shop"), checked.has("bucket.restore=true")]).toEqual([0, true, true]);
  expect(checked.out + checked.error).not.toMatch(/Ignored|hidden-/);
});

test("commands in the containers of the compose files use addresses that are reachable there", async () => {
  for (const file of ["deploy/compose.yaml", "deploy/compose.cluster.yaml"]) {
    const { services } = Bun.YAML.parse(await text(file)) as { readonly services: Readonly<Record<string, ComposeService>> };
    // The other listener advertises an address of the host.
    const brokers = Object.entries(services).flatMap(([name, service]) => name === "secrets" ? [] : [service]);
    const inside = brokers.map(({ environment }) => /INSIDE:\/\/([^,]+)/.exec(environment["KAFKA_ADVERTISED_LISTENERS"]!)![1]);
    for (const { environment } of brokers) expect(environment["BARNABAS_BOOTSTRAP"]).toBe(inside.join());
  }
});

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme?: string };
}
interface Container {
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly securityContext: unknown;
  readonly resources: { readonly limits: { readonly memory: string } };
  readonly volumeMounts: readonly { readonly mountPath: string }[];
}
interface StatefulSet {
  readonly spec: {
    readonly serviceName: string;
    readonly replicas: number;
    readonly template: {
      readonly spec: {
        readonly enableServiceLinks: boolean;
        readonly terminationGracePeriodSeconds: number;
        readonly securityContext: unknown;
        readonly containers: readonly [Container];
      };
    };
  };
}
interface Service {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly ports: readonly { readonly targetPort: string }[] };
}

describe.each(["deploy/kubernetes.yaml", "deploy/kubernetes.cluster.yaml"])("%s", (file) => {
  const isSecure = file.includes("cluster");
  const parsed = async () => {
    const documents = Bun.YAML.parse(await text(file)) as readonly [Service, ...unknown[]];
    const [service, set] = [documents[0], documents.at(-1) as StatefulSet];
    return { service, set, pod: set.spec.template.spec, container: set.spec.template.spec.containers[0] };
  };

  test("sets only known variables, and its ports match the settings", async () => {
    const { service, set, container } = await parsed();
    const fields: Readonly<Record<string, string>> = {
      "metadata.name": "barnabas-0",
      "metadata.namespace": "messages",
      "metadata.labels['apps.kubernetes.io/pod-index']": "0",
    };
    const env: Record<string, string> = {};
    for (const { name, value, valueFrom } of container.env) {
      env[name] = (value ?? fields[valueFrom!.fieldRef.fieldPath]!).replace(/\$\((\w+)\)/g, (_, other: string) => env[other]!);
    }
    expect(set.spec.serviceName).toBe(service.metadata.name);
    expect(env["BARNABAS_ADVERTISED_LISTENERS"]).toBe(
      `${isSecure ? "SASL_SSL" : "PLAINTEXT"}://barnabas-0.${service.metadata.name}.messages.svc:9092`,
    );
    expect(env["BARNABAS_SECRETS_DIR"]).toBe(container.volumeMounts[2]?.mountPath);
    const checked = await entry(["--check"], isSecure ? { ...env, BARNABAS_SECRETS_DIR: "secrets" } : env);
    expect(checked).toMatchObject({ error: "", code: 0 });
    expect(checked.out.includes("ADMIN:SASL_SSL")).toBe(isSecure);
    for (const word of ["Ignored", "Notes", "Warnings"]) expect(checked.out).not.toContain(word);
    if (isSecure) {
      const fourth = { ...env, BARNABAS_SECRETS_DIR: "secrets", BARNABAS_NODE_ID: "3" };
      expect(await entry(["--check"], fourth)).toMatchObject({ error: "", code: 0 });
    }
    const voters = env["BARNABAS_CONTROLLER_QUORUM_VOTERS"]?.split(",") ?? ["0"];
    expect(voters).toHaveLength(set.spec.replicas);
    const port = (name: string) => container.ports.find((one) => one.name === name)?.containerPort;
    expect(env["BARNABAS_LISTENERS"]).toEndWith(`:${port("kafka")}`);
    expect(env["BARNABAS_ADMIN_LISTENER"]).toEndWith(`:${port("admin")}`);
    expect(service.spec.ports.map(({ targetPort }) => port(targetPort))).not.toContain(undefined);
  });

  test("probes existing HTTP routes, and runs an existing command before a stop", async () => {
    const { container } = await parsed();
    await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
    for (const { httpGet } of [container.livenessProbe, container.readinessProbe]) {
      const { host, port } = broker.adminAddress!;
      expect((await fetch(`http://${host}:${port}${httpGet.path}`, { headers: { "user-agent": "kube-probe/1.31" } })).status).toBe(200);
      expect([httpGet.port, httpGet.scheme]).toEqual(["admin", isSecure ? "HTTPS" : undefined]);
    }
    if (!isSecure) return;
    const env = { BARNABAS_ADMIN_URL: `127.0.0.1:${broker.adminAddress!.port}` };
    expect(await runWith({ isReal: true, env }, ...container.lifecycle.preStop.exec.command.slice(1))).toMatchObject({ code: 0 });
  });

  test("restricts the container's permissions", async () => {
    const { pod, container } = await parsed();
    expect(pod).toMatchObject({
      enableServiceLinks: false,
      securityContext: { runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, seccompProfile: { type: "RuntimeDefault" } },
    });
    expect(container.securityContext).toEqual({
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    });
    expect(container.resources.limits.memory).toBe("512Mi");
    expect(container.volumeMounts.map(({ mountPath }) => mountPath)).toEqual([
      "/var/lib/barnabas",
      "/tmp",
      ...isSecure ? ["/etc/barnabas/secrets"] : [],
    ]);
    // The configured delay, ten seconds for the stop itself, and a reserve.
    expect(pod.terminationGracePeriodSeconds).toBeGreaterThan(5 + 10);
  });
});

describe("deploy/barnabas.service", () => {
  test("uses only existing flags", async () => {
    const [, ...words] = /^ExecStart=(.+)$/m.exec(await text("deploy/barnabas.service"))![1]!.split(" ");
    await writeFile(join(folder, "server.properties"), "num.partitions=3\n");
    const given = words.map((word) => word === "/etc/barnabas/server.properties" ? join(folder, "server.properties") : word);
    expect((await entry(["barnabas", ...given, "--check"], {})).code).toBe(0);
  });
});

test("deploy/barnabas.secure.conf passes all files of the secrets directory", async () => {
  const unit = await text("deploy/barnabas.secure.conf");
  const names = Array.from(unit.matchAll(/^LoadCredential=(.+):\/etc\/barnabas\/secrets\/\1$/gm), ([, name]) => name);
  expect(names).toEqual(Object.values(SECRET_FILES));
  expect(unit).toContain("\nEnvironment=BARNABAS_SECRETS_DIR=%d\n");
});
