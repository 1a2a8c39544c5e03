/** The cluster that the callers of the load test use. It is secured as with `--secure`: SASL_SSL with SCRAM, and HTTPS. */
import type { Address } from "../../../../lib/io/mod.ts";
import { lasts } from "../../../support/wait.ts";

export interface Login {
  readonly username: string;
  readonly password: string;
}

export interface Target {
  readonly nodes: readonly { readonly kafka: Address; readonly http: Address; readonly registry: Address | null }[];
  /** Certificate of the authority, as PEM. */
  readonly ca: string;
  readonly admin: Login;
  /** May write and read `WRITER_TOPIC`. */
  readonly writer: Login;
  /** Has no ACL. */
  readonly nobody: Login;
}

/** A topic of four partitions, which exists before the callers start. */
export const WRITER_TOPIC = "orders";

/** Repeats its work until `stop` is aborted. */
export type Caller = (target: Target, stop: AbortSignal) => Promise<void>;

const RETRY_MS = 50;

/** Number of failed steps by their error, for the report of a test. */
export const failures = new Map<string, number>();

/** Repeats a step until `stop` is aborted. A failure, such as a closed connection, only causes a short pause. */
export async function repeat(stop: AbortSignal, step: (round: number) => Promise<unknown>): Promise<void> {
  for (let round = 0; !stop.aborted; round++) {
    await step(round).catch((error) => {
      failures.set(String(error), (failures.get(String(error)) ?? 0) + 1);
      return lasts(RETRY_MS);
    });
  }
}

/** Returns the options for a Kafka client. */
export const clientOptions = ({ nodes, ca }: Target, login: Login) => ({
  bootstrapServers: nodes.map(({ kafka }) => `${kafka.host}:${kafka.port}`).join(","),
  ssl: { ca },
  sasl: { mechanism: "SCRAM-SHA-256", ...login } as const,
});

export const authorizationOf = ({ username, password }: Login): string => `Basic ${btoa(`${username}:${password}`)}`;

/** Sends an HTTPS request to the admin API. Each round goes to the next node. */
export function request(target: Target, round: number, login: Login, path: string, init: RequestInit): Promise<Response> {
  const { host, port } = target.nodes[round % target.nodes.length]!.http;
  const headers = { authorization: authorizationOf(login), "content-type": "application/json" };
  return fetch(`https://${host}:${port}${path}`, { ...init, headers, tls: { ca: target.ca } });
}
