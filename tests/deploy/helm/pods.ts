/**
 * Runs the rendered chart as processes, in the order of Helm and of a StatefulSet. Each pod gets its own loopback address instead of its
 * name, and folders instead of its mounts. Needs Linux.
 */
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../compat/support/process.ts";
import { eventually } from "../../crash/cluster/metadata.ts";
import { freePort } from "../../support/free_ports.ts";
import { type Container, containerOf, find, type Manifest, render, ROOT } from "./release.ts";

const HOOK = 9;
const hostOf = (id: number | string) => `127.0.0.1${id}`;

interface Pod {
  readonly container: Container;
  child?: Bun.Subprocess;
  ended?: Promise<void>;
  isDeleted: boolean;
}

export class Pods {
  readonly #helm: string;
  readonly #folder = mkdtempSync(join(tmpdir(), "barnabas-helm-"));
  readonly #ports = new Map(["9092", "9192", "9644", "8081"].map((port) => [port, freePort()]));
  readonly #pods = new Map<number, Pod>();
  #applied: readonly Manifest[] = [];

  constructor(helm: string) {
    this.#helm = helm;
    mkdirSync(join(this.#folder, "secrets"));
  }

  /** Runs the hook of an upgrade to these values, and returns its output. */
  async hook(values: string): Promise<string> {
    const job = containerOf(await render(this.#helm, values, this.#applied), "Job");
    const { cmd, env } = this.#process(HOOK, job, job.command);
    return (await mustRun(cmd, { env, timeoutMs: 120_000 })).stdout;
  }

  /** Installs or upgrades the release. Returns the output of the stop checks of the restarted pods. */
  async upgrade(values: string): Promise<readonly string[]> {
    if (this.#applied.length > 0) await this.hook(values);
    this.#applied = await render(this.#helm, values, this.#applied);
    for (const [name, text] of Object.entries(find(this.#applied, "Secret")?.data ?? {})) {
      writeFileSync(join(this.#folder, "secrets", name), atob(text), { mode: 0o600 });
    }
    const { replicas } = find(this.#applied, "StatefulSet")!.spec!;
    await this.delete([...this.#pods.keys()].filter((id) => id >= replicas));
    await this.createMissing();
    const checks: string[] = [];
    for (let id = replicas - 1; id >= 0; id--) {
      const { container } = this.#pods.get(id)!;
      if (Bun.deepEquals(container, containerOf(this.#applied, "StatefulSet"))) continue;
      checks.push(await this.exec(container.lifecycle.preStop.exec.command.join(" "), id));
      const [code] = await this.delete([id]);
      if (code !== 0) throw new Error(`Pod ${id} stopped with exit code ${code}: ${this.log(id)}`);
      await this.createMissing();
    }
    return checks;
  }

  /** Creates the missing pods, and waits until all pods are ready. */
  async createMissing(): Promise<void> {
    for (let id = 0; id < find(this.#applied, "StatefulSet")!.spec!.replicas; id++) {
      if (this.#pods.has(id)) continue;
      const pod: Pod = { container: containerOf(this.#applied, "StatefulSet"), isDeleted: false };
      this.#pods.set(id, pod);
      pod.ended = this.#supervise(id, pod);
    }
    for (const [id, { container: { readinessProbe: { httpGet: { scheme, path } } } }] of this.#pods) {
      const probe = () => fetch(`${scheme}://${hostOf(id)}:${this.#ports.get("9644")}${path}`, { tls: { rejectUnauthorized: false } });
      await eventually(`pod ${id}`, async () => (await probe()).ok || null).catch((cause: unknown) => {
        throw new Error(`Pod ${id} is not ready: ${this.log(id).slice(-3_000)}`, { cause });
      });
    }
  }

  /** Stops pods without their stop check, and returns their exit codes. Their volumes stay. */
  delete(ids: readonly number[]): Promise<(number | null)[]> {
    return Promise.all(ids.map(async (id) => {
      const pod = this.#pods.get(id)!;
      pod.isDeleted = true;
      pod.child!.kill("SIGTERM");
      await pod.ended;
      this.#pods.delete(id);
      this.deleteVolume("tmp", id);
      return pod.child!.exitCode;
    }));
  }

  deleteVolume(name: string, id: number): void {
    rmSync(join(this.#folder, `${name}-${id}`), { recursive: true });
  }

  async exec(line: string, id = 0): Promise<string> {
    const { cmd, env } = this.#process(id, this.#pods.get(id)!.container, ["bash", "-c", line]);
    return (await mustRun(cmd, { env: { ...env, BARNABAS_BOOTSTRAP: `${hostOf(id)}:${this.#ports.get("9092")}` } })).stdout;
  }

  log(id: number): string {
    return readFileSync(join(this.#folder, `log-${id}`), { encoding: "utf8", flag: "a+" });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.delete([...this.#pods.keys()]);
    rmSync(this.#folder, { recursive: true });
  }

  async #supervise(id: number, pod: Pod): Promise<void> {
    const { command, args = [] } = pod.container;
    while (!pod.isDeleted) {
      const child = pod.child = Bun.spawn({ ...this.#process(id, pod.container, [...command, ...args]), stdout: "ignore", stderr: "pipe" });
      for await (const bytes of child.stderr) appendFileSync(join(this.#folder, `log-${id}`), bytes);
      await child.exited;
    }
  }

  /** Expands variables as Kubernetes does, and replaces the addresses and paths. */
  #process(id: number, container: Container, words: readonly string[]) {
    const paths = new Map([["/etc/kafka/docker/run", join(ROOT, "deploy/docker/run")]]);
    for (const { name, mountPath } of container.volumeMounts) {
      paths.set(mountPath, join(this.#folder, name === "secrets" ? name : `${name}-${id}`));
      mkdirSync(paths.get(mountPath)!, { recursive: true });
    }
    const env: Record<string, string> = { PATH: `${join(ROOT, "dist")}:${process.env["PATH"]}` };
    const local = (text: string) =>
      text.replace(/\$\$|\$\((\w+)\)/g, (whole, name) => whole === "$$" ? "$" : env[name] ?? whole)
        .replace(/barnabas-(\d|ID)\.barnabas\.test\.svc/g, (_, other) => hostOf(other))
        .replaceAll("0.0.0.0", hostOf(id))
        .replace(/:(\d{4})\b/g, (_, port) => `:${this.#ports.get(port)}`)
        .replace(new RegExp([...paths.keys()].join("|"), "g"), (path) => paths.get(path)!);
    for (const { name, value, valueFrom } of container.env) {
      const key = valueFrom?.configMapKeyRef?.key;
      env[name] = local(value ?? (key === undefined ? `barnabas-${id}` : find(this.#applied, "ConfigMap")!.data![key]!));
    }
    return { cmd: words.map(local), env };
  }
}
