/** Short connections for workloads that choose the node of each request themselves. */
import { nodeName } from "../broker/names.ts";
import type { Client } from "./client.ts";
import type { WorkloadContext } from "./types.ts";
import { WireConnection } from "./wire.ts";

export const TIMEOUT_MS = 5_000;
/** Record timestamps are this far in the past, so that they stay valid if the broker's clock jumps back. */
export const RECORD_AGE_MS = 12 * 3_600_000;

export const nodesOf = ({ bootstrap }: WorkloadContext): readonly string[] => bootstrap.map((_, at) => nodeName(at + 1));

/** Calls `use` with a new connection, and closes that afterwards or after `TIMEOUT_MS`. Returns null if there is no connection. */
export async function withConnection<T>(
  client: Client,
  host: string,
  port: number,
  use: (open: WireConnection) => Promise<T>,
): Promise<T | null> {
  const connection = await WireConnection.open(client, { host, port }, client.name, TIMEOUT_MS);
  if (connection === null) return null;
  const timeout = client.io.timers.after(TIMEOUT_MS, () => connection.close());
  const result = await use(connection);
  timeout.cancel();
  connection.close();
  return result;
}
