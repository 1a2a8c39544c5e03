/** Three secured nodes with 512 MiB each, as processes of the executable or as containers. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Admin } from "../../../../client.ts";
import { executable } from "../../../support/processes/broker.ts";
import { freePorts } from "../../../support/free_ports.ts";
import { linesUntil } from "../../../support/lines.ts";
import { FLOOD_TOPIC } from "./kafka_callers.ts";
import { clientOptions, type Target, WRITER_TOPIC } from "./target.ts";

export const MEMORY_BYTES = 512 * 1024 * 1024;
/** Only the normal clients use this topic. */
export const QUIET_TOPIC = "quiet";
const NODES = [1, 2, 3];
const HOST = "127.0.0.1";
/**
 * The nodes share two processors with the callers, and get about 40 % of one each. With this setting, a node is fenced after a silence of 2.3 s,
 * which is the default of one second on a processor of its own.
 */
const SHARED_PROCESSORS = "peer.round.trip.max.ms=2000";

const output = (...command: string[]): string => {
  const { success, stdout, stderr } = Bun.spawnSync(command);
  if (!success) throw new Error(`"${command.join(" ")}" failed: ${stderr}`);
  return stdout.toString();
};

export class LimitedCluster implements AsyncDisposable {
  readonly target: Target;
  readonly #directory: string;
  readonly #image: string | undefined;
  readonly #peerPorts: readonly number[];
  readonly #children: Bun.Subprocess<"ignore", "pipe", number>[] = [];

  /** @param image runs the nodes in containers of this image, whose limit they must find out by themselves. */
  constructor(directory: string, image: string | undefined) {
    this.#directory = directory;
    this.#image = image;
    output(executable, "secrets", "init", join(directory, "secrets"));
    const secret = (name: string) => readFileSync(join(directory, "secrets", name), "utf8").trim();
    const ports = [...freePorts(4 * NODES.length)];
    const address = () => ({ host: HOST, port: ports.pop()! });
    this.target = {
      nodes: NODES.map(() => ({ kafka: address(), http: address(), registry: address() })),
      ca: secret("ca.pem"),
      admin: { username: "admin", password: secret("admin.password") },
      writer: { username: "writer", password: "password of the writer" },
      nobody: { username: "nobody", password: "password of nobody" },
    };
    this.#peerPorts = ports;
  }

  async start(): Promise<void> {
    await Promise.all(NODES.map((node) => this.#startNode(node)));
    const { writer, nobody } = this.target;
    await using admin = await Admin.connect(clientOptions(this.target, this.target.admin));
    for (const { username, password } of [writer, nobody]) await admin.setPassword(username, password);
    const shortLived = { "retention.bytes": String(128 << 20), "segment.bytes": String(64 << 20) };
    await admin.createTopics([
      { name: WRITER_TOPIC, partitions: 4 },
      { name: QUIET_TOPIC, partitions: NODES.length },
      { name: FLOOD_TOPIC, partitions: NODES.length, configs: shortLived },
    ]);
    const principal = `User:${writer.username}`;
    await admin.createAcls(
      [WRITER_TOPIC, FLOOD_TOPIC].flatMap((resourceName) =>
        (["read", "write"] as const).map((operation) => ({ resourceType: "topic" as const, resourceName, principal, operation }))
      ),
    );
  }

  /** Returns the log of each node so far. */
  logs(): readonly string[] {
    return NODES.map((node) => readFileSync(join(this.#directory, `${node}.log`), "utf8"));
  }

  /** Returns the peak of the resident memory of each node, or null for a node that has ended. */
  peakBytes(): readonly (number | null)[] {
    return this.#children.map((child, at) => {
      if (child.exitCode !== null || child.signalCode !== null) return null;
      const pid = this.#image === undefined ? child.pid : Number(output("docker", "inspect", "-f", "{{.State.Pid}}", this.#name(at + 1)));
      return Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) * 1024;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#image !== undefined) output("docker", "rm", "--force", "--volumes", ...NODES.map((node) => this.#name(node)));
    for (const child of this.#children) child.kill("SIGKILL");
    await Promise.all(this.#children.map(({ exited }) => exited));
  }

  #name(node: number): string {
    return `barnabas-overload-${process.pid}-${node}`;
  }

  async #startNode(node: number): Promise<void> {
    const directory = this.#directory;
    const { kafka, http, registry } = this.target.nodes[node - 1]!;
    const limit = [`--memory=${MEMORY_BYTES}`, `--memory-swap=${MEMORY_BYTES}`];
    const container = ["--name", this.#name(node), "--network=host", `--user=${process.getuid!()}`, `--volume=${directory}:${directory}`];
    const serve = this.#image === undefined
      ? [executable, "serve", "--set", `memory.limit.bytes=${MEMORY_BYTES}`]
      : ["docker", "run", ...limit, ...container, "--no-healthcheck", "--entrypoint=barnabas", this.#image, "serve"];
    const flags = [
      ["--node-id", String(node), "--voters", NODES.map((id) => `${id}@${HOST}:${this.#peerPorts[id - 1]}`).join()],
      ["--listen", `${HOST}:${kafka.port}`, "--admin", `${HOST}:${http.port}`],
      ["--data", join(directory, `data-${node}`), "--secrets", join(directory, "secrets")],
      ["--set", "schema.registry.enable=true", "--set", `schema.registry.listener=${HOST}:${registry!.port}`],
      ["--set", SHARED_PROCESSORS],
      // All callers share one address here.
      ["--set", "max.connections.per.ip=10000", "--set", "log.retention.check.interval.ms=5000"],
    ].flat();
    const log = openSync(join(directory, `${node}.log`), "a");
    const child = Bun.spawn([...serve, ...flags], { stdin: "ignore", stdout: "pipe", stderr: log });
    closeSync(log);
    this.#children[node - 1] = child;
    const { found } = await linesUntil(child.stdout, /Barnabas is ready/);
    if (!found) throw new Error(`Node ${node} did not start: ${readFileSync(join(directory, `${node}.log`), "utf8")}`);
  }
}
