/** Serves the web console. It is one static page without data, so it needs no login (docs/decisions/52_console.md). */
import type { AdminContext } from "./context.ts";
import type { ConsolePage } from "../io/real/console_page.ts";

/** Returns the facts that every page shows, also before the login. `/readyz` reveals a lost majority too. */
export const clusterStatus = ({ services: { settings }, readiness }: AdminContext) => ({
  name: settings.clusterName,
  color: settings.clusterColor,
  hasMajority: readiness.reasons().every(({ code }) => code !== "no_metadata_leader"),
});

/** Returns the handler. It loads the page for the first request. */
export function consoleHandler(): (request: Request) => Promise<Response> {
  let page: Promise<ConsolePage> | null = null;
  let unpacked: Promise<ArrayBuffer> | null = null;
  return async (request) => {
    page ??= import("../io/real/console_page.ts").then(({ consolePage }) => consolePage());
    const { gzipBase64, scriptHash, styleHash } = await page;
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
