/** Sends HTTP requests to the admin API of one node of a `TestCluster`. */
import type { TestCluster } from "../cluster.ts";

// deno-lint-ignore no-explicit-any -- each path has another shape
export type Answer = { readonly status: number; readonly body: any };

export async function ask(cluster: TestCluster, node: number, method: string, path: string, body?: unknown): Promise<Answer> {
  const reply = await fetch(`http://127.0.0.1:${cluster.node(node).adminAddress!.port}/v1${path}`, {
    method,
    ...(body !== undefined && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
  });
  return { status: reply.status, body: await reply.json() };
}
