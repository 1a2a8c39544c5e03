/** `/metrics`: metrics of all modules in Prometheus' text format. */
import { Hono } from "hono";
import { collect } from "../metrics/collect.ts";
import type { AdminContext } from "../context.ts";

export function metrics(context: AdminContext): Hono {
  return new Hono().get("/metrics", async () => {
    const { contentType, body } = await (await collect(context)).render();
    return new Response(body, { headers: { "content-type": contentType } });
  });
}
