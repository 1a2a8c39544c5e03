/** Sends requests to the HTTP listener of an admin API or a schema registry, with the user's login. */
import { formatAddress, isLoopback, isWildcard, parseAddress } from "../../config/mod.ts";
import { USE_HTTPS } from "../../io/mod.ts";
import type { Context } from "../framework/context.ts";
import { UsageError } from "../framework/exit.ts";

/** Converts an HTTP URL or HOST:PORT to a URL. @throws {UsageError} */
export function givenUrl(context: Context, text: string, flag = "--url"): string {
  if (text.includes("@")) throw new UsageError(`Invalid "${flag}": other users can see a password in a URL. Use --command-config FILE`);
  if (/^https?:\/\/./.test(text) && URL.canParse(text)) return text.replace(/\/+$/, "");
  const parsed = parseAddress(text);
  // `parseAddress` also accepts NAME://HOST:PORT, which is the form of a Kafka listener.
  if (!parsed.ok || text.includes("://")) throw new UsageError(`Invalid "${flag} ${text}": write HOST:PORT or http://HOST:PORT`);
  return listenerUrl(context, parsed.value);
}

/** Returns the URL of a listener, with HTTPS if the client properties use TLS. Replaces a wildcard host such as 0.0.0.0 with 127.0.0.1. */
export function listenerUrl({ clientOptions }: Context, { host, port }: { readonly host: string; readonly port: number }): string {
  return `${clientOptions.ssl ? "https" : "http"}://${formatAddress(isWildcard(host) ? "127.0.0.1" : host, port)}`;
}

/** The method and the JSON body of a request that changes something. */
export interface HttpChange {
  readonly method: string;
  readonly body?: object | undefined;
}

export interface HttpReply {
  readonly status: number;
  readonly text: string;
}

/** Sends a request with the certificates and the login of the client properties. @throws {Error} if there is no response. */
export async function sendToUrl(context: Context, url: string, timeoutMs: number, change?: HttpChange) {
  const reply = await send(context, url, timeoutMs, change);
  if (reply.text === USE_HTTPS) throw new Error("the port needs https://");
  return reply;
}

async function send({ host, io, clientOptions }: Context, url: string, timeoutMs: number, change?: HttpChange) {
  const { ssl, sasl } = clientOptions;
  const headers = change?.body === undefined ? {} : { "content-type": "application/json" };
  const sent = change && { method: change.method, ...change.body && { body: JSON.stringify(change.body) } };
  if (!ssl && !sasl) return await host.getHttp(url, timeoutMs, headers, undefined, sent);
  const { protocol, hostname } = new URL(url);
  if (ssl && sasl && protocol !== "https:" && !isLoopback(hostname.replace(/^\[|\]$/g, ""))) {
    throw new Error("the client properties require TLS for the login, so the URL must start with https://");
  }
  const credentials = new (await import("../../client/mod.ts")).ClientCredentials(io, clientOptions);
  try {
    const deadline = io.deadlines.in("load credentials", timeoutMs);
    const [authorization, tls] = [await credentials.authorization(deadline), await credentials.tls(deadline)];
    return await host.getHttp(url, timeoutMs, authorization === null ? headers : { ...headers, authorization }, tls, sent);
  } finally {
    credentials.close();
  }
}

export const LOGIN_ADVICE = "set the login and the certificates with --command-config FILE or --profile NAME";

/** Parses the body of a response. Returns null if it is not JSON. Any field may be missing, because another server may have answered. */
export function jsonIn<T>(text: string): Partial<T> | null {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
