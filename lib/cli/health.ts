/** `barnabas health`: a readiness check for containers and scripts. Uses HTTP by default, or the Kafka protocol with --bootstrap. */
import { ADMIN_URL_FLAG, chosenAdminUrl, getAdmin } from "./admin_url.ts";
import type { Context } from "./framework/context.ts";
import { command } from "./framework/declare.ts";
import { causeOf, isKafkaError, unreachable } from "./framework/errors.ts";
import { CommandFailed } from "./framework/exit.ts";
import { controllerState, NO_CONTROLLER } from "./framework/majority.ts";
import { counted } from "./framework/values.ts";

export const healthCommand = command({
  name: "health",
  summary: "check whether a broker is ready; exit code 0 or 1",
  details:
    `Uses the HTTP admin API of a Barnabas node. With --bootstrap, uses the Kafka protocol, which works with any Kafka cluster: the cluster
is healthy if it responds, has a controller, and all partitions have a leader.`,
  authenticates: true,
  json: "status (ok or unavailable), reasons",
  flags: {
    "url": ADMIN_URL_FLAG,
    "bootstrap": { type: "string", short: "b", value: "HOST:PORT", help: "check these brokers over the Kafka protocol instead of HTTP" },
    "timeout": { type: "duration", default: "5s", help: "timeout of the check" },
  },
  arguments: {},
  examples: [
    { command: "barnabas health", does: 'the node on this machine; in a Dockerfile: HEALTHCHECK CMD ["barnabas", "health"]' },
    { command: "barnabas health --bootstrap kafka.example:9092", does: "any Kafka cluster" },
  ],
  async run(context, { flags }) {
    const url = () => chosenAdminUrl(flags.url, context, "check the broker with --bootstrap");
    const reasons = flags.bootstrap === null ? await byHttp(context, url(), flags.timeout) : await byWire(context);
    const { out } = context;
    await out.result({ status: reasons.length === 0 ? "ok" : "unavailable", reasons }, () => reasons.length === 0 ? "ok\n" : "");
    for (const reason of reasons) out.error(reason);
    if (reasons.length > 0) throw new CommandFailed("");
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
 * Tries HTTPS too if a node on this machine closes the connection, so that the health check of a container needs no client properties.
 * That request carries no secret, and does not verify the certificate.
 */
async function getReadiness(context: Context, url: string, timeoutMs: number) {
  try {
    return await getAdmin(context, url, timeoutMs);
  } catch (error) {
    const isClosed = ["ECONNRESET", "UND_ERR_SOCKET"].includes(causeOf(error));
    if (!isClosed || !/^http:\/\/(?:127\.0\.0\.1|localhost|\[::1\]):/.test(url)) throw error;
    const unverified = { ...context, clientOptions: { ssl: { verify: "none" } } } as const;
    return await getAdmin(unverified, url.replace("http:", "https:"), timeoutMs).catch(() => Promise.reject(error));
  }
}

function reasonsIn(text: string): readonly string[] | null {
  try {
    const { reasons } = JSON.parse(text) as { readonly reasons?: unknown };
    return Array.isArray(reasons) && reasons.length > 0 ? reasons.map(String) : null;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return null;
    throw error;
  }
}

async function byWire(context: Context): Promise<readonly string[]> {
  const { clients } = context;
  try {
    const admin = await clients.admin();
    if (await controllerState(context) === "none") return [NO_CONTROLLER];
    const topics = await admin.listTopics({ internal: true });
    const leaderless = topics.flatMap(({ name, partitions }) =>
      partitions.filter(({ leader }) => leader < 0).map(({ partition }) => `${name}-${partition}`)
    );
    return leaderless.length === 0
      ? []
      : [`${counted(leaderless.length, "partition")} without a leader: ${leaderless.slice(0, 10).join(", ")}`];
  } catch (error) {
    if (!isKafkaError(error)) throw error;
    return [unreachable(clients.bootstrap, error.message)];
  }
}
