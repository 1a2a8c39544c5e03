/**
 * Reads this machine's default gateways from the kernel's routing table. Inside a container, connections from the host appear to come from
 * a gateway, so the broker uses these addresses to recognize them. Only IPv4 is read, because container ports are published over IPv4.
 */
import { readProc } from "../proc.ts";

const TABLE = "/proc/net/route";
const DEFAULT_ROUTE = "00000000";

/** Returns the IP addresses of this machine's default gateways. Empty if the system has no routing table in `/proc`. */
export function defaultGateways(): readonly string[] {
  return gatewaysIn(readProc(TABLE) ?? "");
}

/**
 * Returns the addresses of the default gateways in a routing table.
 * @param table content of `/proc/net/route`, which lists addresses in little-endian hexadecimal.
 */
export function gatewaysIn(table: string): readonly string[] {
  const rows = table.split("\n").slice(1).map((line) => line.trim().split(/\s+/));
  const found = rows.flatMap(([, destination, gateway]) =>
    destination === DEFAULT_ROUTE && gateway !== undefined && /^[0-9A-F]{8}$/i.test(gateway) && gateway !== DEFAULT_ROUTE ? [gateway] : []
  );
  return found.map((hex) => hex.match(/../g)!.reverse().map((byte) => parseInt(byte, 16)).join("."));
}
