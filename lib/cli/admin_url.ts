/** Converts the setting `admin.listener` to a URL. */
import { formatAddress, isWildcard } from "../config/mod.ts";

/** Returns the URL of a listener on this machine, with the loopback address for all interfaces. */
export function adminUrl({ host, port }: { readonly host: string; readonly port: number }): string {
  return `http://${formatAddress(isWildcard(host) ? "127.0.0.1" : host, port)}`;
}
