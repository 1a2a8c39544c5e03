/**
 * Building blocks for `Handler.access`. A rule passes the permitted part of a request to the handler, and answers the rest with Kafka's
 * authorization errors. So a caller without a permission learns neither whether a resource exists nor whether its request is valid.
 */
import { type AclOperation, kafkaError, type KafkaErrorName, type Uuid, ZERO_UUID } from "../../../protocol/mod.ts";
import { resourceType } from "../../config_resources.ts";
import { type Access, NO_REPLY, type Outcome, type RequestContext } from "../../handler.ts";

/** The parts of a request context that a check needs. */
export type Asking = Pick<RequestContext, "connection" | "services">;
/** The error for the client, or null if the caller has the permission. */
export type Denial = KafkaErrorName | null;

const ERRORS = {
  "topic": "TOPIC_AUTHORIZATION_FAILED",
  "group": "GROUP_AUTHORIZATION_FAILED",
  "cluster": "CLUSTER_AUTHORIZATION_FAILED",
  "transactional-id": "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
} as const;
export type Protected = keyof typeof ERRORS;

/** Checks a permission, and logs a denial. */
export function denial({ services, connection }: Asking, operation: AclOperation, type: Protected, name?: string): Denial {
  return services.authorizer.allows(connection, operation, type, name) ? null : ERRORS[type];
}

/** Checks a permission on a topic that a request identifies by name or by id. ACLs refer to names, so an unknown id is an error. */
export function topicDenial(context: Asking, operation: AclOperation, name: string, topicId: Uuid = ZERO_UUID): Denial {
  const known = topicId === ZERO_UUID ? name : context.services.controller.image.topicById(topicId)?.name;
  return known === undefined ? "UNKNOWN_TOPIC_ID" : denial(context, operation, "topic", known);
}

/** Returns whether an ACL on the cluster makes further checks unnecessary. Logs nothing. */
export const hasOnCluster = ({ services, connection }: Asking, operation: AclOperation): boolean =>
  services.authorizer.grants(connection, operation, "cluster");

export const creationDenial = (context: Asking, topic: string): Denial =>
  hasOnCluster(context, "create") ? null : denial(context, "create", "topic", topic);

/** Returns whether a list may show a resource to the caller. Logs nothing. */
export const maySee = ({ services, connection }: Asking, type: Protected, name: string): boolean =>
  services.authorizer.allowsQuietly(connection, "describe", type, name);

/** Calls `next` with a result, at once if it is not a promise. */
export const andThen = <Value, Result>(value: Value | Promise<Value>, next: (value: Value) => Result): Result | Promise<Result> =>
  value instanceof Promise ? value.then(next) : next(value);

/** The rule of an API that needs no permission. */
export const anyone = <Request, Response>(): Access<Request, Response> => (request, context, next) => next.handle(request, context);

/** The rule of an API whose handler checks each resource itself, because the request does not name all of them. */
export const checkedByHandler = anyone;

/** Refuses the whole request if `check` returns an error. */
export function whole<Request, Response>(check: (request: Request, context: RequestContext) => Denial): Access<Request, Response> {
  return (request, context, next) => {
    const error = check(request, context);
    return error === null ? next.handle(request, context) : next.refuse(request, error, kafkaError(error).text);
  };
}

export const onCluster = <Request, Response>(operation: AclOperation): Access<Request, Response> =>
  whole((_request, context) => denial(context, operation, "cluster"));

export const onGroup = <Request extends { readonly groupId: string }, Response>(operation: AclOperation): Access<Request, Response> =>
  whole(({ groupId }, context) => denial(context, operation, "group", groupId));

export const onTransaction = <Request extends { readonly transactionalId: string }, Response>(): Access<Request, Response> =>
  whole(({ transactionalId }, context) => denial(context, "write", "transactional-id", transactionalId));

/** Applies `first`, and then `second` to the part of the request that `first` permits. */
export function both<Request, Response>(first: Access<Request, Response>, second: Access<Request, Response>): Access<Request, Response> {
  return (request, context, next) => first(request, context, { refuse: next.refuse, handle: (part) => second(part, context, next) });
}

/** The rule of a heartbeat: the client may read the group, and describe all topics to which it subscribes. */
export const asSubscriber = <
  Request extends { readonly groupId: string; readonly subscribedTopicNames: readonly string[] | null },
  Response,
>() =>
  whole<Request, Response>(({ groupId, subscribedTopicNames }, context) =>
    denial(context, "read", "group", groupId) ??
      (subscribedTopicNames?.some((name) => topicDenial(context, "describe", name) !== null) ? "TOPIC_AUTHORIZATION_FAILED" : null)
  );

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

/**
 * Checks each item of a list in the request. The results of denied items come from `Handler.refuse`, and follow the other results.
 * @param items name of the list in the request.
 * @param results name of the list in the response.
 */
export function perItem<Request, Response, Items extends keyof Request>(
  items: Items,
  results: keyof Response,
  check: (item: ItemOf<Request[Items]>, context: RequestContext, request: Request) => Denial,
): Access<Request, Response> {
  return (request, context, next): Outcome<Response> => {
    const all = request[items] as readonly ItemOf<Request[Items]>[];
    const errors = all.map((item) => check(item, context, request));
    if (errors.every((error) => error === null)) return next.handle(request, context);
    const parts = Map.groupBy(all, (_item, at) => errors[at]!);
    const refusals = [...parts].flatMap(([error, part]) =>
      error === null ? [] : [next.refuse({ ...request, [items]: part }, error, kafkaError(error).text)]
    );
    const merged = (responses: readonly Response[]) => ({ ...responses[0]!, [results]: responses.flatMap((one) => one[results] ?? []) });
    const permitted = parts.get(null as never);
    if (permitted === undefined) return merged(refusals);
    // If a request without a response (acks=0) gets one, the router closes the connection. This reports the denial.
    return andThen(
      next.handle({ ...request, [items]: permitted }, context),
      (response) => merged(response === NO_REPLY ? refusals : [response, ...refusals]),
    );
  };
}

interface WithTopics {
  readonly topics: readonly { readonly name: string; readonly topicId?: Uuid }[];
}

/** Checks each entry of `topics` in the request. */
export const perTopic = <Request extends WithTopics, Response>(
  operation: AclOperation,
  results: keyof Response,
): Access<Request, Response> =>
  perItem<Request, Response, "topics">("topics", results, (topic, context) => {
    const { name, topicId } = topic as WithTopics["topics"][number];
    return topicDenial(context, operation, name, topicId);
  });

/** Checks a permission on a resource of the config APIs. All types other than topics and groups belong to the cluster. */
export function configDenial(operation: AclOperation) {
  return (resource: { readonly resourceType: number; readonly resourceName: string }, context: Asking): Denial => {
    const type = resourceType(resource.resourceType);
    return type === "topic" || type === "group"
      ? denial(context, operation, type, resource.resourceName)
      : denial(context, operation, "cluster");
  };
}

/** Removes from a response what the caller may not see. */
export function filtered<Request, Response>(filter: (response: Response, context: RequestContext) => Response): Access<Request, Response> {
  return (request, context, next) =>
    andThen(next.handle(request, context), (response) => response === NO_REPLY ? NO_REPLY : filter(response, context));
}
