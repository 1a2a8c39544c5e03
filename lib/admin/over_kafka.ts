/**
 * AdminRequest, version 0: passes a request from a Kafka connection to the HTTP API or the schema registry of this node, so that the
 * command line needs only one address (decision 17). The caller is the principal of the connection, and each route checks its permissions.
 */
import { type AnyHandler, type Caller, checkedByHandler, handler } from "../broker/mod.ts";
import { AdminRequest, errorCode, type KafkaErrorName } from "../protocol/mod.ts";
import { jsonHeaders } from "../http/mod.ts";

export interface HttpService {
  /** Answers a request that has arrived on a Kafka connection. */
  answerOverKafka(request: Request, caller: Caller): Promise<Response>;
}

/** Larger than the limit of the routes, whose error is more helpful. */
const REQUEST_BYTES_MAX = 2 * 1024 * 1024;
/** The limit of the HTTP server for the head of a request. */
const PATH_LENGTH_MAX = 16 * 1024;
const METHODS = ["GET", "POST", "PUT", "DELETE"];

/**
 * The paths of the HTTP API that a Kafka client may change. Kafka's own APIs can make the same kinds of change, except that a restore from
 * the bucket brings deleted records back. Other paths, such as those of faults, stay behind `admin.listener`, which an operator may have
 * bound to a private address.
 */
const CHANGEABLE =
  /^\/v1\/(?:bucket\/\w+|moves|balance(?:\/pinned\/[^/]+)?|removals(?:\/cancel)?|elections\/preview|version-level|set-aside\/delete|topics\/[^/]+\/replication-factor|queues\/[^/]+(?:\/dead-letters\/\w+)?)$/;

const TURNED_OFF = {
  admin: (nodeId: number) => `The HTTP admin API of node ${nodeId} is off: restart the node with --admin HOST:PORT, or name another node`,
  registry: (nodeId: number) =>
    `The schema registry of node ${nodeId} is off: restart the node with --schema-registry, or name another registry with --registry`,
};

const refusal = (error: KafkaErrorName, errorMessage: string) => (
  { errorCode: errorCode(error), errorMessage, status: 0, body: new Uint8Array() }
);

/** @param services null for a service that is off. */
export function adminRequestHandler(services: Readonly<Record<keyof typeof TURNED_OFF, HttpService | null>>): AnyHandler {
  return handler({
    api: AdminRequest,
    access: checkedByHandler(),
    budgetMs: ({ timeoutMs }) => timeoutMs,
    async handle({ clusterId, service, method, pathAndQuery, body }, { connection, bufferRef, services: { controller, nodeId } }) {
      const ownId = controller.image.clusterId;
      if (clusterId !== ownId) {
        return refusal("INCONSISTENT_CLUSTER_ID", `The request is for cluster ${clusterId}, but has reached cluster ${ownId}`);
      }
      if (service !== "admin" && service !== "registry") return refusal("INVALID_REQUEST", 'The service must be "admin" or "registry"');
      const target = services[service];
      if (target === null) return refusal("UNSUPPORTED_ENDPOINT_TYPE", TURNED_OFF[service](nodeId));
      const request = httpRequest(method, pathAndQuery, body);
      if (request === null) return refusal("INVALID_REQUEST", "The method, the path or the size of the request is invalid");
      if (service === "admin" && method !== "GET" && !CHANGEABLE.test(new URL(request.url).pathname)) return onlyOverHttp();
      // Until the route reads the body, it stays in the buffer of the Kafka request, and counts in that budget.
      bufferRef.retain();
      const { principal, groups, remote } = connection;
      const response = await target.answerOverKafka(request, { principal, groups, remote }).finally(() => bufferRef.release());
      if (response.headers.get("content-type")?.startsWith("text/event-stream")) {
        await response.body?.cancel();
        return onlyOverHttp();
      }
      return { errorCode: 0, errorMessage: null, status: response.status, body: new Uint8Array(await response.arrayBuffer()) };
    },
    refuse: (_request, error, message) => refusal(error, message),
  });
}

const onlyOverHttp = () => refusal("INVALID_REQUEST", "This request is not available on a Kafka connection: send it to the HTTP listener");

/** Returns null if the parts are invalid. Does not copy the body. */
function httpRequest(method: string, pathAndQuery: string, body: Uint8Array): Request | null {
  const hasValidBody = body.length <= (method === "GET" ? 0 : REQUEST_BYTES_MAX);
  if (!METHODS.includes(method) || !pathAndQuery.startsWith("/") || pathAndQuery.length > PATH_LENGTH_MAX || !hasValidBody) return null;
  const stream = new ReadableStream({
    start(controller) {
      controller.enqueue(body);
      controller.close();
    },
  });
  const content = body.length === 0 ? {} : { body: stream, duplex: "half", headers: jsonHeaders(body) } as const;
  return new Request(`http://localhost${pathAndQuery}`, { method, ...content });
}
