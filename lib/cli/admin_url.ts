/** Finds the URL of the HTTP admin API, from a flag or from the setting `admin.listener`. */
import { formatAddress, isWildcard, loadSettings, parseAddress } from "../config/mod.ts";
import type { Context } from "./framework/context.ts";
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
export function chosenAdminUrl(flag: string | null, env: Context["host"]["env"], adviceIfOff: string): string {
  if (flag !== null) return givenUrl(flag);
  const listener = loadSettings({ env }).given.get("admin.listener") ?? "127.0.0.1:9644";
  if (listener === "none") throw new CommandFailed(`The HTTP admin API is off ("admin.listener=none"): ${adviceIfOff}`, ExitCode.config);
  const parsed = parseAddress(listener);
  if (!parsed.ok) throw new CommandFailed(`"admin.listener" is not an address: ${parsed.message}`, ExitCode.config);
  return adminUrl(parsed.value);
}

/** Converts the value of --url, an HTTP URL or HOST:PORT, to a URL. @throws {UsageError} */
function givenUrl(text: string): string {
  if (/^https?:\/\/./.test(text)) return text.replace(/\/+$/, "");
  const parsed = parseAddress(text);
  // `parseAddress` also accepts NAME://HOST:PORT, which is the form of a Kafka listener.
  if (!parsed.ok || text.includes("://")) throw new UsageError(`Invalid "--url ${text}": write HOST:PORT or http://HOST:PORT`);
  return adminUrl(parsed.value);
}

/** Returns the URL of a listener on this machine. Replaces a wildcard host such as 0.0.0.0 with 127.0.0.1. */
export function adminUrl({ host, port }: { readonly host: string; readonly port: number }): string {
  return `http://${formatAddress(isWildcard(host) ? "127.0.0.1" : host, port)}`;
}
