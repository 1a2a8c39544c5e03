/**
 * Health checks. `/livez` succeeds while the process responds. `/readyz` succeeds while the node can serve clients, and otherwise returns
 * the reasons.
 */
import { Hono } from "hono";
import type { AdminDependencies } from "../context.ts";

export function health({ readiness }: Pick<AdminDependencies, "readiness">): Hono {
  return new Hono()
    .get("/livez", (context) => context.json({ status: "ok" }))
    .get("/readyz", (context) => {
      const reasons = readiness.reasons().map(({ message }) => message);
      return reasons.length === 0 ? context.json({ status: "ok" }) : context.json({ status: "unavailable", reasons }, 503);
    });
}
