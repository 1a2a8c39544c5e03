/** Renders the chart with Helm. A small API server answers the lookups of the chart with the objects that were applied before. */
import { resolve } from "node:path";
import { mustRun } from "../../../support/processes/process.ts";

export const CHART = resolve(import.meta.dir, "../../../../deploy/helm/barnabas");

interface Container {
  readonly image: string;
  readonly env: readonly object[];
}

export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: {
    readonly replicas: number;
    readonly template: { readonly spec: { readonly containers: readonly Container[] } };
  };
}

export const find = (objects: readonly Manifest[], kind: string) => objects.find((object) => object.kind === kind);
export const containerOf = (objects: readonly Manifest[], kind: string) => find(objects, kind)!.spec!.template.spec.containers[0]!;

/** Returns the installed tool, or prints why its tests are skipped. */
export const orSkip = (tool: Promise<string>): Promise<string | null> =>
  tool.catch((error: Error) => (console.warn(`Skipping tests of the Helm chart: ${error.message}`), null));

const KINDS: Readonly<Record<string, readonly string[]>> = {
  "v1": ["ConfigMap", "Secret", "Service", "ServiceAccount", "PersistentVolumeClaim"],
  "apps/v1": ["StatefulSet"],
  "policy/v1": ["PodDisruptionBudget"],
  "networking.k8s.io/v1": ["NetworkPolicy"],
};
const plural = (kind: string) => `${kind.toLowerCase().replace(/y$/, "ie")}s`;

function answer(path: string, applied: readonly Manifest[]): object | undefined {
  if (path === "/version") return { major: "1", minor: "28", gitVersion: "v1.28.0" };
  if (path === "/api") return { versions: ["v1"] };
  if (path === "/apis") {
    return {
      groups: ["apps", "policy", "networking.k8s.io"].map((name) => ({ name, versions: [{ groupVersion: `${name}/v1`, version: "v1" }] })),
    };
  }
  const groupVersion = path.replace(/^\/apis?\//, "");
  const resources = KINDS[groupVersion]?.map((kind) => ({ kind, name: plural(kind), namespaced: true }));
  if (resources !== undefined) return { groupVersion, resources };
  return applied.find(({ kind, metadata }) => path.endsWith(`/namespaces/test/${plural(kind)}/${metadata.name}`));
}

/** Returns the objects of the release "barnabas" in the namespace "test". @param values the argument of `--set`. */
export async function render(helm: string, values: string, applied: readonly Manifest[] = []): Promise<readonly Manifest[]> {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      const found = answer(new URL(url).pathname, applied);
      return found === undefined ? new Response(null, { status: 404 }) : Response.json(found);
    },
  });
  const flags = ["--namespace=test", "--dry-run=server", "--disable-openapi-validation", "--take-ownership", "--set", values];
  const env = { KUBECONFIG: "/dev/null", KUBECACHEDIR: "/dev/null", HELM_KUBEAPISERVER: server.url.origin };
  const { stdout } = await mustRun([helm, "template", "barnabas", CHART, ...flags], { env });
  return (Bun.YAML.parse(stdout) as (Manifest | null)[]).filter((object) => object !== null);
}
