/** Sends HTTP requests with credentials, and records the audit log. */
import { bodyOf } from "../events.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";
import { resetSync } from "@logtape/logtape";
import type { Answer } from "../admin/ask_node.ts";

export const basic = (user: string, password = `${user}-secret`) => ({
  authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`,
});

/** @param request method and path, for example `GET /v1/me`. @param body JSON, or a string that is sent as it is. */
export async function send(
  port: number,
  headers: Readonly<Record<string, string>>,
  request: string,
  body?: unknown,
  tls?: Bun.TLSOptions,
): Promise<Answer & { readonly headers: Headers; readonly text: string }> {
  const [method, path] = request.split(" ") as [string, string];
  const reply = await fetch(`${tls ? "https" : "http"}://127.0.0.1:${port}${path}`, {
    method,
    headers: { ...headers, ...body !== undefined && { "content-type": "application/json" } },
    ...body !== undefined && { body: typeof body === "string" ? body : JSON.stringify(body) },
    ...tls && { tls },
  });
  const isStream = reply.headers.get("content-type") === "text/event-stream";
  const text = isStream ? JSON.stringify(await bodyOf(reply)) : await reply.text();
  return { status: reply.status, headers: reply.headers, text, body: text.startsWith("{") ? JSON.parse(text) : null };
}

/** Collects the log lines of all nodes in this process. */
export function recordLog() {
  const lines: Record<string, unknown>[] = [];
  configureLog({ level: "debug", format: "json", write: (line) => void lines.push(JSON.parse(line)) });
  return { lines, audit: () => lines.filter(({ module }) => module === "audit"), [Symbol.dispose]: resetSync };
}
