/** Serves the web console. It is one static page without data, so it needs no login (docs/decisions/52_console.md). */
import { Lazy } from "@std/async/lazy";
import type { AdminContext } from "./context.ts";

/** Returns the facts that every page shows, also before the login. `/readyz` reveals a lost majority too. */
export const clusterStatus = ({ services: { settings }, readiness }: AdminContext) => ({
  name: settings.clusterName,
  color: settings.clusterColor,
  hasMajority: readiness.reasons().every(({ code }) => code !== "no_metadata_leader"),
});

/** Returns the handler. It loads the page for the first request. */
export function consoleHandler(): (request: Request) => Promise<Response> {
  const page = new Lazy(async () => (await import("../io/real/console_page.ts")).consolePage());
  let unpacked: Promise<ArrayBuffer> | null = null;
  return async (request) => {
    const { gzipBase64, scriptHash, styleHash } = await page.get();
    const headers = {
      "content-type": "text/html; charset=utf-8",
      "content-security-policy": `default-src 'none'; script-src 'sha256-${scriptHash}'; style-src 'sha256-${styleHash}'; img-src data:; ` +
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
      "x-content-type-options": "nosniff",
      "referrer-policy": "same-origin",
      "cache-control": "no-cache",
      "etag": `W/"${scriptHash}${styleHash}"`,
      "vary": "accept-encoding",
    };
    if (request.headers.get("if-none-match") === headers.etag) return new Response(null, { status: 304, headers });
    const gzip = Buffer.from(gzipBase64, "base64");
    if (/\bgzip\b(?!;\s*q=0(?![.\d]*[1-9]))/.test(request.headers.get("accept-encoding") ?? "")) {
      return new Response(gzip, { headers: { ...headers, "content-encoding": "gzip" } });
    }
    unpacked ??= new Response(new Blob([gzip]).stream().pipeThrough(new DecompressionStream("gzip"))).arrayBuffer();
    return new Response(await unpacked, { headers });
  };
}
