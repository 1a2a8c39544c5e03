/**
 * The HTTP admin API of the cluster that the user has chosen. Requests travel over the Kafka connection, unless the user names the HTTP
 * listener of one node (decision 17).
 */
import type { Responses } from "../../admin/mod.ts";
import { loadSettings, parseAddress } from "../../config/mod.ts";
import { clusterName, confirm } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { causeOf } from "../framework/errors.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import { sendOverKafka } from "./over_kafka.ts";
import { givenUrl, type HttpChange, type HttpReply, jsonIn, listenerUrl, LOGIN_ADVICE, sendToUrl } from "./url.ts";

export const URL_FLAG = {
  type: "string",
  value: "URL",
  help: "ask one node at its HTTP admin API instead: URL or HOST:PORT. Without a bootstrap address, default BARNABAS_ADMIN_URL",
} as const;

/** The flag of commands that ask the node on this machine if no address is given. */
export const LOCAL_FLAG = {
  type: "boolean",
  help: "ask the node on this machine, even if a variable or a profile names a cluster. This is the default without an address",
} as const;

export interface ApiFlags {
  readonly url: string | null;
  /** Present if the command has `LOCAL_FLAG`. */
  readonly local?: boolean;
}

/** Time limit of each of the two requests that compare --url with the bootstrap address. */
const COMPARE_MS = 2_000;

/**
 * Returns the API that the flags and addresses choose.
 * @param localListener the setting `admin.listener` of the node on this machine. Default: its value in the environment.
 * @throws {CommandFailed} if --url belongs to another cluster than the bootstrap address.
 */
export async function openApi(context: Context, flags: ApiFlags, localListener?: string): Promise<HttpApi> {
  const { bootstrap, adminUrl } = context.addresses;
  if (flags.url !== null) {
    const url = givenUrl(context, flags.url);
    if (bootstrap !== null) await refuseOtherCluster(context, url, bootstrap);
    return new HttpApi(context, url);
  }
  if (bootstrap !== null) return new HttpApi(context, null);
  if (adminUrl !== null) return new HttpApi(context, givenUrl(context, adminUrl));
  return new HttpApi(context, flags.local === undefined ? null : localUrl(context, localListener));
}

function localUrl(context: Context, given = loadSettings({ env: context.host.env }).given.get("admin.listener")): string {
  const listener = given ?? "127.0.0.1:9644";
  if (listener === "none") {
    const advice = "name a broker with --bootstrap, or restart the node with --admin HOST:PORT";
    throw new CommandFailed(`The HTTP admin API is off ("admin.listener=none"): ${advice}`, ExitCode.config);
  }
  const parsed = parseAddress(listener);
  if (!parsed.ok) throw new CommandFailed(`"admin.listener" is not an address: ${parsed.message}`, ExitCode.config);
  return listenerUrl(context, parsed.value);
}

/** Only warns if an id is unknown, because --url is also the way to reach a node that does not serve Kafka clients yet. */
async function refuseOtherCluster(context: Context, url: string, bootstrap: string): Promise<void> {
  const clients = context.clientsOf(bootstrap, COMPARE_MS);
  const ofUrl = await clusterIdAt(context, url);
  const ofBootstrap = ofUrl.id === null ? ofUrl : await idOrCause(clients.clusterId()).finally(() => clients.close());
  if (ofBootstrap.id === null) {
    return context.out.note(`Using "${url}". Cannot check that it belongs to the cluster at "${bootstrap}": ${ofBootstrap.cause}`);
  }
  if (ofBootstrap.id === ofUrl.id) return;
  throw new CommandFailed(
    `"${url}" belongs to cluster ${ofUrl.id}, but "${bootstrap}" to cluster ${ofBootstrap.id}: remove --url, or change --bootstrap`,
    ExitCode.usage,
  );
}

function clusterIdAt(context: Context, url: string) {
  const reply = sendToUrl(context, `${url}/v1/cluster`, COMPARE_MS);
  return idOrCause(reply.then(({ text }) => jsonIn<Responses.Cluster>(text)?.clusterId ?? null));
}

/** Returns the cluster id, or null and the reason why it is unknown. */
async function idOrCause(id: Promise<string | null>): Promise<{ readonly id: string | null; readonly cause: string }> {
  try {
    return { id: await id, cause: "the node does not tell its cluster id" };
  } catch (error) {
    return { id: null, cause: causeOf(error) };
  }
}

export class HttpApi {
  /** The HTTP listener of one node. Null if the requests travel over the Kafka connection. */
  readonly url: string | null;
  /** The URL or the bootstrap address, for messages. */
  readonly address: string;
  readonly #context: Context;

  constructor(context: Context, url: string | null) {
    this.#context = context;
    this.url = url;
    this.address = url ?? context.clients.bootstrap;
  }

  /** Returns the response, whatever its status. @throws {Error} if there is none. */
  send(path: string, change?: HttpChange): Promise<HttpReply> {
    if (this.url === null) return sendOverKafka(this.#context, "admin", path, change);
    return sendToUrl(this.#context, this.url + path, this.#context.clients.timeoutMs, change);
  }

  /**
   * Returns the body of a successful response. If the node answers that the change would lose data, asks the user, and repeats the request.
   * @param field a field that the expected response has.
   * @throws {CommandFailed}
   */
  async json<T>(path: string, field: keyof T & string, change?: HttpChange): Promise<T> {
    let reply = await this.#reply(path, change);
    const loss = lossIn(reply);
    if (loss !== null) {
      await this.confirm(`${loss} Continue`);
      reply = await this.#reply(`${path}${path.includes("?") ? "&" : "?"}confirm=true`, change);
    }
    const body = jsonIn<T>(reply.text);
    if (reply.status >= 200 && reply.status < 300 && body?.[field] !== undefined) return body as T;
    throw new CommandFailed(
      problemIn(reply) ?? `"${this.address}" answers ${reply.status}: is this the admin listener of a Barnabas node?`,
    );
  }

  /** Asks for a confirmation that names the cluster of this API. */
  confirm(what: string): Promise<void> {
    const { url } = this;
    if (url === null) return confirm(this.#context, what);
    return confirm(this.#context, what, async () => clusterName((await clusterIdAt(this.#context, url)).id, url));
  }

  #reply(path: string, change: HttpChange | undefined): Promise<HttpReply> {
    return this.send(path, change).catch((error: unknown) => {
      if (this.url === null) throw error;
      const cause = causeOf(error);
      const advice = cause === "ECONNREFUSED" ? "start the broker, or" : `if the node uses TLS, ${LOGIN_ADVICE}. Otherwise`;
      const message = `Cannot reach "${this.url}": ${cause}: ${advice} set the address of the admin listener with --url`;
      throw new CommandFailed(message, ExitCode.unreachable);
    });
  }
}

/** Returns the sentences that describe the loss, or null if the response is no such question. */
function lossIn({ status, text }: HttpReply): string | null {
  const problem = status === 409 ? jsonIn<Responses.ProblemBody>(text) : null;
  return problem?.type?.endsWith("confirmation-required") ? problem.detail! : null;
}

/** Returns the explanation in an error response of the API, or null if there is none. */
export function problemIn({ status, text }: HttpReply): string | null {
  const detail = jsonIn<Responses.ProblemBody>(text)?.detail;
  return detail === undefined ? null : `${detail}${status === 401 ? `. On the command line, ${LOGIN_ADVICE}` : ""}`;
}
