/**
 * FindCoordinator, versions 0-6: finds the node that coordinates a group or a transactional id.
 * - Several keys per request since v4. Creates `__consumer_offsets` or `__transaction_state` if it does not exist, and waits until it is
 *   usable.
 * - Returns the address for the listener that the client is connected to.
 * Not supported: Kafka's share coordinator (key type 2), which only its brokers use. The error is INVALID_REQUEST.
 */
import {
  errorCode,
  FindCoordinator,
  type FindCoordinatorRequest,
  type FindCoordinatorResponse,
  kafkaError,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { reachableBroker } from "../metadata/endpoints.ts";
import { denial, perItem, whole } from "../security/access/rules.ts";
import { type Access, handler, type RequestContext } from "../handler.ts";

const MANY_KEYS_SINCE = 4;
const GROUP = 0;
const TRANSACTION = 1;

interface Coordinator {
  readonly error: KafkaErrorName;
  readonly message: string;
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
}

type Rule = Access<FindCoordinatorRequest, FindCoordinatorResponse>;
const oneKey: Rule = whole((request, context) => keyDenial(request.key, context, request));
const manyKeys: Rule = perItem("coordinatorKeys", "coordinators", keyDenial);

export const findCoordinator = handler<FindCoordinatorRequest, FindCoordinatorResponse>({
  api: FindCoordinator,
  access: (request, context, next) => (context.apiVersion < MANY_KEYS_SINCE ? oneKey : manyKeys)(request, context, next),

  async handle(request, context) {
    if (context.apiVersion < MANY_KEYS_SINCE) return single(await find(request.key, request.keyType, context));
    const keys = request.coordinatorKeys;
    const found = await Promise.all(keys.map((key) => find(key, request.keyType, context)));
    return { coordinators: found.map((each, i) => row(keys[i]!, each)) };
  },

  refuse: (request, error, message) => {
    const found = notFound(error, message);
    return { ...single(found), coordinators: request.coordinatorKeys.map((key) => row(key, found)) };
  },
});

/** The handler refuses keys of other types. */
function keyDenial(key: string, context: RequestContext, { keyType }: FindCoordinatorRequest): KafkaErrorName | null {
  if (keyType !== GROUP && keyType !== TRANSACTION) return null;
  return denial(context, "describe", keyType === GROUP ? "group" : "transactional-id", key);
}

async function find(key: string, keyType: number, { services, deadline, connection }: RequestContext): Promise<Coordinator> {
  if (keyType !== GROUP && keyType !== TRANSACTION) {
    return notFound(
      "INVALID_REQUEST",
      `Cannot find a coordinator of key type ${keyType}: this broker supports only groups and transactions`,
    );
  }
  const { error, nodeId } = await (keyType === GROUP ? services.groups : services.transactions).locate(key, deadline);
  if (nodeId === null) return notFound(error, kafkaError(error).text);
  const broker = reachableBroker(services.controller.image, nodeId, connection);
  if (broker === null) {
    return notFound("COORDINATOR_NOT_AVAILABLE", `Node ${nodeId} coordinates "${key}" and has no listener "${connection.listener}"`);
  }
  return { error: "NONE", message: "NONE", nodeId: broker.nodeId, host: broker.host, port: broker.port };
}

function notFound(error: KafkaErrorName, message: string): Coordinator {
  return { error, message, nodeId: -1, host: "", port: -1 };
}

function single({ error, message, nodeId, host, port }: Coordinator): FindCoordinatorResponse {
  return { errorCode: errorCode(error), errorMessage: message, nodeId, host, port };
}

function row(key: string, { error, message, nodeId, host, port }: Coordinator) {
  return { key, nodeId, host, port, errorCode: errorCode(error), errorMessage: error === "NONE" ? "" : message };
}
