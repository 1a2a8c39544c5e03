/** `barnabas health`: a readiness check for containers and scripts. Checks one node over HTTP, or a cluster over the Kafka protocol. */
import { LOCAL_FLAG, openApi, URL_FLAG } from "./http/api.ts";
import { jsonIn, sendToUrl } from "./http/url.ts";
import type { Context } from "./framework/context.ts";
import { command } from "./framework/declare.ts";
import { causeOf, isKafkaError, unreachable } from "./framework/errors.ts";
import { CheckFailed } from "./framework/exit.ts";
import { controllerState, NO_CONTROLLER } from "./framework/majority.ts";
import { counted } from "../base/mod.ts";
import { withoutLeader } from "./partitions.ts";

export const healthCommand = command({
  name: "health",
  summary: "check whether a broker is ready; exit code 0 or 1",
  details: `With a bootstrap address, checks that cluster, which may be any Kafka cluster: it is healthy if it responds, has a
controller, and all partitions have a leader. Otherwise checks one Barnabas node at its HTTP admin API.`,
  connects: true,
  timeout: "5s",
  json: "status (ok or unavailable), reasons",
  flags: { "url": URL_FLAG, "local": LOCAL_FLAG },
  arguments: {},
  examples: [
    {
      command: "barnabas health --local",
      does: 'the node on this machine; in a Dockerfile: HEALTHCHECK CMD ["barnabas", "health", "--local"]',
    },
    { command: "barnabas health --bootstrap kafka.example:9092", does: "any Kafka cluster" },
  ],
  async run(context, { flags }) {
    const { url } = await openApi(context, flags);
    const reasons = url === null ? await byWire(context) : await byHttp(context, url, context.clients.timeoutMs);
    const { out } = context;
    await out.result({ status: reasons.length === 0 ? "ok" : "unavailable", reasons }, () => reasons.length === 0 ? "ok\n" : "");
    for (const reason of reasons) out.error(reason);
    if (reasons.length > 0) throw new CheckFailed();
  },
});

/** Queries `/readyz` and returns the reasons why the broker is not ready. An empty list means that it is ready. */
async function byHttp(context: Context, url: string, timeoutMs: number): Promise<readonly string[]> {
  const address = `${url}/readyz`;
  try {
    const { status, text } = await getReadiness(context, address, timeoutMs);
    return status === 200 ? [] : reasonsIn(text) ?? [`"${address}" answers ${status}: is this the admin listener of a Barnabas node?`];
  } catch (error) {
    const cause = causeOf(error);
    const advice = cause === "ECONNRESET" ? "the connection was closed. If this is the Kafka port," : "start the broker, or";
    return [`Cannot reach "${address}": ${cause}: ${advice} set the address of the admin listener with --url`];
  }
}

/**
 * Asks a node on this machine with HTTPS first, so that the health check of a container needs no client properties. In the other order, a
 * node with TLS would log a warning for each check. The request carries no secret, and does not verify the certificate.
 */
async function getReadiness(context: Context, url: string, timeoutMs: number) {
  if (!/^http:\/\/(?:127\.0\.0\.1|localhost|\[::1\]):/.test(url)) return await sendToUrl(context, url, timeoutMs);
  const unverified = { ...context, clientOptions: { ssl: { verify: "none" } } } as const;
  const { clock } = context.io;
  const endMs = clock.mono() + timeoutMs;
  try {
    return await sendToUrl(unverified, url.replace("http:", "https:"), timeoutMs);
  } catch (error) {
    const remainingMs = Math.floor(endMs - clock.mono());
    if (remainingMs <= 0) throw error;
    return await sendToUrl(context, url, remainingMs);
  }
}

function reasonsIn(text: string): readonly string[] | null {
  const reasons = jsonIn<{ readonly reasons: unknown }>(text)?.reasons;
  return Array.isArray(reasons) && reasons.length > 0 ? reasons.map(String) : null;
}

async function byWire(context: Context): Promise<readonly string[]> {
  const { clients } = context;
  try {
    const admin = await clients.admin();
    if (await controllerState(context) === "none") return [NO_CONTROLLER];
    const leaderless = await withoutLeader(admin);
    return leaderless.length === 0
      ? []
      : [`${counted(leaderless.length, "partition")} without a leader: ${leaderless.slice(0, 10).join(", ")}`];
  } catch (error) {
    if (!isKafkaError(error)) throw error;
    return [unreachable(clients.bootstrap, error.message)];
  }
}
