/** Finds the URL of the HTTP admin API, from a flag or from the setting `admin.listener`, and sends requests with the user's login. */
import { formatAddress, isLoopback, isWildcard, loadSettings, parseAddress } from "../config/mod.ts";
import type { Context } from "./framework/context.ts";
import { causeOf } from "./framework/errors.ts";
import { CommandFailed, ExitCode, UsageError } from "./framework/exit.ts";

export const ADMIN_URL_FLAG = {
  type: "string",
  value: "URL",
  env: "BARNABAS_ADMIN_URL",
  help: "URL or HOST:PORT of the HTTP admin API; default from BARNABAS_ADMIN_LISTENER or KAFKA_ADMIN_LISTENER, or http://127.0.0.1:9644",
} as const;

/**
 * Returns the URL for the value of --url, without a slash at its end. The default is the broker in this container.
 * @param adviceIfOff advice for the user if the environment turns the admin API off.
 */
export function chosenAdminUrl(flag: string | null, context: Context, adviceIfOff: string): string {
  if (flag !== null) return givenUrl(context, flag);
  const listener = loadSettings({ env: context.host.env }).given.get("admin.listener") ?? "127.0.0.1:9644";
  if (listener === "none") throw new CommandFailed(`The HTTP admin API is off ("admin.listener=none"): ${adviceIfOff}`, ExitCode.config);
  const parsed = parseAddress(listener);
  if (!parsed.ok) throw new CommandFailed(`"admin.listener" is not an address: ${parsed.message}`, ExitCode.config);
  return adminUrl(context, parsed.value);
}

/** Converts an HTTP URL or HOST:PORT to a URL. @throws {UsageError} */
export function givenUrl(context: Context, text: string, flag = "--url"): string {
  if (text.includes("@")) throw new UsageError(`Invalid "${flag}": other users can see a password in a URL. Use --command-config FILE`);
  if (/^https?:\/\/./.test(text) && URL.canParse(text)) return text.replace(/\/+$/, "");
  const parsed = parseAddress(text);
  // `parseAddress` also accepts NAME://HOST:PORT, which is the form of a Kafka listener.
  if (!parsed.ok || text.includes("://")) throw new UsageError(`Invalid "${flag} ${text}": write HOST:PORT or http://HOST:PORT`);
  return adminUrl(context, parsed.value);
}

/** Returns the URL of a listener, with HTTPS if the client properties use TLS. Replaces a wildcard host such as 0.0.0.0 with 127.0.0.1. */
export function adminUrl({ clientOptions }: Context, { host, port }: { readonly host: string; readonly port: number }): string {
  return `${clientOptions.ssl ? "https" : "http"}://${formatAddress(isWildcard(host) ? "127.0.0.1" : host, port)}`;
}

/** The method and the JSON body of a request that changes something. */
export interface AdminChange {
  readonly method: string;
  readonly body?: object | undefined;
}

/** Sends a request with the certificates and the login of the client properties. @throws {Error} if there is no response. */
export async function getAdmin({ host, io, clientOptions }: Context, url: string, timeoutMs: number, change?: AdminChange) {
  const { ssl, sasl } = clientOptions;
  const headers = change?.body === undefined ? {} : { "content-type": "application/json" };
  const sent = change && { method: change.method, ...change.body && { body: JSON.stringify(change.body) } };
  if (!ssl && !sasl) return await host.getHttp(url, timeoutMs, headers, undefined, sent);
  const { protocol, hostname } = new URL(url);
  if (ssl && sasl && protocol !== "https:" && !isLoopback(hostname.replace(/^\[|\]$/g, ""))) {
    throw new Error("the client properties require TLS for the login, so the URL must start with https://");
  }
  const credentials = new (await import("../client/mod.ts")).ClientCredentials(io, clientOptions);
  try {
    const deadline = io.deadlines.in("load credentials", timeoutMs);
    const [authorization, tls] = [await credentials.authorization(deadline), await credentials.tls(deadline)];
    return await host.getHttp(url, timeoutMs, authorization === null ? headers : { ...headers, authorization }, tls, sent);
  } finally {
    credentials.close();
  }
}

export const LOGIN_ADVICE = "set the login and the certificates with --command-config FILE or --profile NAME";

/** Returns a response of the API. @param field a field that the expected response has. @throws {CommandFailed} */
export async function getJson<T>(
  context: Context,
  url: string,
  timeoutMs: number,
  field: keyof T & string,
  change?: AdminChange,
): Promise<T> {
  const { origin } = new URL(url);
  const { status, text } = await getAdmin(context, url, timeoutMs, change).catch((error: unknown) => {
    const cause = causeOf(error);
    const advice = cause === "ECONNREFUSED" ? "start the broker, or" : `if the node uses TLS, ${LOGIN_ADVICE}. Otherwise`;
    const message = `Cannot reach "${origin}": ${cause}: ${advice} set the address of the admin listener with --url`;
    throw new CommandFailed(message, ExitCode.unreachable);
  });
  if (status >= 200 && status < 300 && text.startsWith("{") && text.includes(`"${field}":`)) return JSON.parse(text) as T;
  throw new CommandFailed(problemIn(status, text) ?? `"${origin}" answers ${status}: is this the admin listener of a Barnabas node?`);
}

/** Returns the explanation in an error response of the API, or null if there is none. */
export function problemIn(status: number, text: string): string | null {
  const detail = /"detail":("(?:[^"\\]|\\.)*")/.exec(text)?.[1];
  return detail === undefined ? null : `${JSON.parse(detail)}${status === 401 ? `. On the command line, ${LOGIN_ADVICE}` : ""}`;
}
