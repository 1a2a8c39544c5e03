/** `barnabas health`: a readiness check for containers and scripts. Uses HTTP by default, or the Kafka protocol with --bootstrap. */
import { loadSettings, parseAddress } from "../config/mod.ts";
import { adminUrl } from "./admin_url.ts";
import type { Context } from "./context.ts";
import { command } from "./declare.ts";
import { causeOf, isKafkaError, unreachable } from "./errors.ts";
import { CommandFailed, ExitCode, UsageError } from "./exit.ts";
import { controllerState, NO_CONTROLLER } from "./majority.ts";
import { counted } from "./values.ts";

export const healthCommand = command({
  name: "health",
  summary: "check whether a broker is ready; exit code 0 or 1",
  details:
    `Uses the HTTP admin API of a Barnabas node. With --bootstrap, uses the Kafka protocol, which works with any Kafka cluster: the cluster
is healthy if it responds, has a controller, and all partitions have a leader.`,
  json: "status (ok or unavailable), reasons",
  flags: {
    "url": {
      type: "string",
      value: "URL",
      env: "BARNABAS_ADMIN_URL",
      help:
        "URL or HOST:PORT of the HTTP admin API; default from BARNABAS_ADMIN_LISTENER or KAFKA_ADMIN_LISTENER, or http://127.0.0.1:9644",
    },
    "bootstrap": { type: "string", short: "b", value: "HOST:PORT", help: "check these brokers over the Kafka protocol instead of HTTP" },
    "timeout": { type: "duration", default: "5s", help: "timeout of the check" },
  },
  arguments: {},
  examples: [
    { command: "barnabas health", does: 'the node on this machine; in a Dockerfile: HEALTHCHECK CMD ["barnabas", "health"]' },
    { command: "barnabas health --bootstrap kafka.example:9092", does: "any Kafka cluster" },
  ],
  async run(context, { flags }) {
    const url = () => flags.url === null ? defaultUrl(context.host.env) : givenUrl(flags.url);
    const reasons = flags.bootstrap === null ? await byHttp(context, url(), flags.timeout) : await byWire(context);
    const { out } = context;
    await out.result({ status: reasons.length === 0 ? "ok" : "unavailable", reasons }, () => reasons.length === 0 ? "ok\n" : "");
    for (const reason of reasons) out.error(reason);
    if (reasons.length > 0) throw new CommandFailed("");
  },
});

/** Returns the admin URL of the broker in this container. Uses the loopback address if the broker listens on all interfaces. */
function defaultUrl(env: Context["host"]["env"]): string {
  const listener = loadSettings({ env }).given.get("admin.listener") ?? "127.0.0.1:9644";
  if (listener === "none") {
    throw new CommandFailed('The HTTP admin API is off ("admin.listener=none"): check the broker with --bootstrap', ExitCode.config);
  }
  const parsed = parseAddress(listener);
  if (!parsed.ok) throw new CommandFailed(`"admin.listener" is not an address: ${parsed.message}`, ExitCode.config);
  return adminUrl(parsed.value);
}

/** Converts the value of --url, an HTTP URL or HOST:PORT, to a URL. @throws {UsageError} */
function givenUrl(text: string): string {
  if (/^https?:\/\/./.test(text)) return text;
  const parsed = parseAddress(text);
  // `parseAddress` also accepts NAME://HOST:PORT, which is the form of a Kafka listener.
  if (!parsed.ok || text.includes("://")) throw new UsageError(`Invalid "--url ${text}": write HOST:PORT or http://HOST:PORT`);
  return adminUrl(parsed.value);
}

/** Queries `/readyz` and returns the reasons why the broker is not ready. An empty list means that it is ready. */
async function byHttp({ host }: Context, url: string, timeoutMs: number): Promise<readonly string[]> {
  const address = `${url.replace(/\/+$/, "")}/readyz`;
  try {
    const { status, text } = await host.getHttp(address, timeoutMs);
    return status === 200 ? [] : reasonsIn(text) ?? [`"${address}" answers ${status}: is this the admin listener of a Barnabas node?`];
  } catch (error) {
    const cause = causeOf(error);
    const advice = cause === "ECONNRESET" ? "the connection was closed. If this is the Kafka port," : "start the broker, or";
    return [`Cannot reach "${address}": ${cause}: ${advice} set the address of the admin listener with --url`];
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
