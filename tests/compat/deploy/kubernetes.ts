/** Runs commands in a new namespace of the cluster that `kubectl` finds. */
import manifest from "../../../package.json" with { type: "json" };
import { mustRun, run } from "../../support/processes/process.ts";
import { eventually } from "../../support/wait.ts";

/** The nodes of the cluster must already have this image. It is never pulled, so no test starts in a cluster that was not prepared. */
export const IMAGE = process.env["KUBERNETES_IMAGE"] ?? `barnabas:${manifest.version}`;
const COMMAND_MS = 420_000;
const USE_LOGIN = "[[ ! -e /secrets/client.properties ]] || export BARNABAS_COMMAND_CONFIG=/secrets/client.properties";

export class Namespace implements AsyncDisposable {
  readonly name = `barnabas-test-${crypto.randomUUID().slice(0, 8)}`;

  static async create(): Promise<Namespace> {
    const namespace = new Namespace();
    await namespace.kubectl("create", "namespace", namespace.name);
    try {
      await namespace.kubectl("label", "namespace", namespace.name, "pod-security.kubernetes.io/enforce=restricted");
      await namespace.kubectl("wait", "--for=create", "serviceaccount/default");
      return namespace;
    } catch (error) {
      await namespace[Symbol.asyncDispose]();
      throw error;
    }
  }

  kubectl(...words: readonly string[]): Promise<string> {
    return this.run("kubectl", words);
  }

  /** Runs `kubectl` or `helm` in this namespace, and returns the output. */
  async run(program: string, words: readonly string[], stdin = ""): Promise<string> {
    return (await mustRun([program, "--namespace", this.name, ...words], { stdin, timeoutMs: COMMAND_MS })).stdout;
  }

  exec(line: string, pod = "barnabas-0"): Promise<string> {
    return this.kubectl("exec", pod, "--", "bash", "-eo", "pipefail", "-c", line);
  }

  /** Creates a pod that runs a line of bash, with the login of the Secret "barnabas" if there is one. */
  async startPod(name: string, line: string): Promise<void> {
    const container = {
      name,
      image: IMAGE,
      imagePullPolicy: "Never",
      command: ["bash", "-eo", "pipefail", "-c", `${USE_LOGIN}\n${line}`.replaceAll("$", "$$$$")],
      env: [{ name: "BARNABAS_BOOTSTRAP", value: `barnabas.${this.name}.svc:9092` }],
      volumeMounts: [{ name: "secrets", mountPath: "/secrets" }],
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    };
    const spec = {
      restartPolicy: "Never",
      terminationGracePeriodSeconds: 0,
      securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
      volumes: [{ name: "secrets", secret: { secretName: "barnabas", optional: true } }],
      containers: [container],
    };
    await this.run("kubectl", ["create", "--filename=-"], JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Otherwise each node would wait for the others to take over.
    await this.kubectl("delete", "statefulsets", "--all", "--cascade=orphan");
    await this.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false");
    await this.kubectl("delete", "namespace", this.name);
  }
}

/** Returns whether a cluster can run the image. Otherwise prints why the tests are skipped. */
export async function hasKubernetes(): Promise<boolean> {
  const reason = await obstacle();
  if (reason !== null) console.log(`Kubernetes: skipped: ${reason}`);
  return reason === null;
}

async function obstacle(): Promise<string | null> {
  if (Bun.which("kubectl") === null) return "kubectl is not installed";
  const list = ["kubectl", "get", "nodes", "--request-timeout=10s", "--output=jsonpath={.items[*].status.images[*].names[*]}"];
  const { exitCode, stderr } = await run(list);
  if (exitCode !== 0) return `kubectl finds no cluster: ${stderr.trim().split("\n").at(-1)}`;
  // A node reports a new image after up to 40 seconds.
  const hasImage = async () => (await mustRun(list)).stdout.split(" ").some((name) => `/${name}`.endsWith(`/${IMAGE}`)) || null;
  const advice = 'Build it and load it, for example with "kind load docker-image", or set KUBERNETES_IMAGE';
  return await eventually(`a node with the image ${IMAGE}`, hasImage).then(() => null, (error: Error) => `${error.message}. ${advice}`);
}
