/** Converts the setting `admin.listener` to a URL. */
import { formatAddress, isWildcard } from "../config/mod.ts";

/** Returns the URL of a listener on this machine. Replaces a wildcard host such as 0.0.0.0 with 127.0.0.1. */
export function adminUrl({ host, port }: { readonly host: string; readonly port: number }): string {
  return `http://${formatAddress(isWildcard(host) ? "127.0.0.1" : host, port)}`;
}
