/** Sends requests for the HTTP API or the schema registry over a Kafka connection to the cluster of the command (decision 17). */
import { AdminRequest, errorCode } from "../../protocol/mod.ts";
import type { Clients, Context } from "../framework/context.ts";
import { isKafkaError, unreachable } from "../framework/errors.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import type { HttpChange, HttpReply } from "./url.ts";

const NOT_SUPPORTED = {
  admin: "This command needs Barnabas. If the node has an older version, name its HTTP admin API with --url",
  registry: "Name the schema registry with --registry, or with schema.registry.url in the client properties",
};

/** @throws {CommandFailed} if there is no response of the service. */
export async function sendOverKafka(
  { io, clients }: Pick<Context, "io" | "clients">,
  service: keyof typeof NOT_SUPPORTED,
  pathAndQuery: string,
  { method, body }: HttpChange = { method: "GET" },
): Promise<HttpReply> {
  const { bootstrap, timeoutMs } = clients;
  const request = {
    clusterId: await clients.clusterId() ?? "",
    service,
    method,
    pathAndQuery,
    body: new TextEncoder().encode(body === undefined ? "" : JSON.stringify(body)),
    timeoutMs: Math.min(timeoutMs, 2 ** 31 - 1),
  };
  const deadline = io.deadlines.in(`${method} ${pathAndQuery}`, timeoutMs);
  const send = async () => await (await clients.entryPoint()).call("any", AdminRequest, request, { deadline });
  // A node that stops closes its connections. Another node can answer a read, but a change may have taken effect.
  const repeatRead = (error: unknown) => method === "GET" && isConnectionLost(error) ? send() : Promise.reject(error);
  const reply = await send().catch(repeatRead).catch((error: unknown) => {
    throw failureOf(error, clients, service);
  });
  if (reply.errorCode === 0) return { status: reply.status, text: new TextDecoder().decode(reply.body) };
  const isOff = reply.errorCode === errorCode("UNSUPPORTED_ENDPOINT_TYPE");
  throw new CommandFailed(`Cannot use "${bootstrap}": ${reply.errorMessage}`, isOff ? ExitCode.unreachable : ExitCode.failed);
}

const isConnectionLost = (error: unknown): boolean => isKafkaError(error) && error.error === "NETWORK_EXCEPTION";

function failureOf(error: unknown, { bootstrap }: Clients, service: keyof typeof NOT_SUPPORTED): unknown {
  if (!isKafkaError(error)) return error;
  if (isConnectionLost(error)) return new CommandFailed(unreachable(bootstrap, error.message), ExitCode.unreachable);
  if (error.error !== "UNSUPPORTED_VERSION") return new CommandFailed(error.message);
  return new CommandFailed(`The broker at "${bootstrap}" does not support this request. ${NOT_SUPPORTED[service]}`);
}
