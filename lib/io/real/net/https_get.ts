/** Sends an HTTPS request with the caller's certificates, which `fetch` cannot do on all runtimes. Loaded on first use. */
import { request } from "node:http";
import { connect } from "node:net";
import type { TlsClient } from "../../tls/types.ts";
import { connectTls } from "./tls.ts";

/** Sends the request only after the server's certificate was verified. */
export function getHttps(
  url: URL,
  headers: Readonly<Record<string, string>>,
  tls: TlsClient,
  signal: AbortSignal,
  { method, body }: { readonly method: string; readonly body?: string } = { method: "GET" },
): Promise<{ readonly status: number; readonly text: string }> {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const tcp = connect({ host, port: Number(url.port || 443) });
  return new Promise<{ readonly status: number; readonly text: string }>((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
    tcp.on("error", reject).once("connect", () =>
      connectTls(tcp, host, tls).then(({ stream, reasonOf }) => {
        const options = {
          method,
          path: url.pathname + url.search,
          headers: { ...headers, host: url.host },
          createConnection: () => stream,
        };
        request(options, (response) => {
          let text = "";
          response.setEncoding("utf8").on("data", (chunk: string) => text += chunk).on("error", reject);
          response.on("end", () => resolve({ status: response.statusCode!, text }));
        }).on("error", (error) => reject(new Error(reasonOf(error)))).end(body);
      }).catch(reject));
  }).finally(() => tcp.destroy());
}
