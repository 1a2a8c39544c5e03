/** The API below `/v1`: its operations, the OpenAPI document, the documentation page and responses for unknown paths. */
import { HTTPException } from "hono/http-exception";
import { isUnexpected, kafkaErrorOf, type Services } from "../../broker/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { DeadlineExceeded, type Io, stopIfBroken } from "../../io/mod.ts";
import { RegistryError } from "../../registry/state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { VERSION } from "../../version.ts";
import type { AdminContext, ForwardedDependencies } from "../context.ts";
import { Denied } from "../../http/callers/mod.ts";
import { type App, BodyRefused, problem } from "../../http/mod.ts";
import {
  Api,
  docsPage,
  EventStreams,
  IdempotencyKeys,
  kafkaProblem,
  kafkaProblemReply,
  logStatesRoute,
  Missing,
  Refused,
  shortWait,
} from "../../http/api/mod.ts";
import { aclRoutes } from "./security/acls.ts";
import { callerRoutes, peerSessionRoutes } from "./security/caller.ts";
import { balanceRoutes, removalRoutes } from "./moves/balance.ts";
import { clusterRoutes } from "./cluster/cluster.ts";
import { configRoutes } from "./configs.ts";
import { diagnosisRoutes, historyRoutes } from "../../diagnosis/http/mod.ts";
import { faultParts, faultRoutes, FAULTS_TAG } from "./node/faults.ts";
import { groupLagRoutes, troubledGroups } from "./groups/group_lags.ts";
import { groupRoutes } from "./groups/groups.ts";
import { hangingTransactionRoutes } from "./transactions/hanging_transactions.ts";
import { leaderRoutes } from "./cluster/leaders.ts";
import { logRoutes } from "./node/logs.ts";
import { moveRoutes } from "./moves/moves.ts";
import { nodeRoutes } from "./node/node.ts";
import { partitionRoutes } from "./topics/partitions.ts";
import { quotaRoutes } from "./security/quotas.ts";
import { quorumRoutes } from "./cluster/quorum.ts";
import { recordRoutes } from "./records/records.ts";
import { setAsideParts, setAsideRoutes } from "./cluster/set_aside.ts";
import { topicRoutes } from "./topics/topics.ts";
import { transactionRoutes } from "./transactions/transactions.ts";
import { upgradeRoutes } from "./cluster/upgrade.ts";
import { userRoutes } from "./security/users.ts";
import { verificationRoutes } from "./cluster/verification.ts";

const ABOUT = {
  openapi: "3.1.0",
  info: {
    title: "Barnabas HTTP admin",
    version: VERSION,
    summary: "Manage a Kafka-compatible broker over HTTP",
    description:
      "Manages topics, records, consumer groups and settings, and shows the state of a node. Requests and responses are JSON. Errors are " +
      "problem bodies (RFC 9457). Their `detail` says what to do, and a rejected request has changed nothing. Lists are paged with " +
      "`limit` and `cursor`. PUT and DELETE requests can be repeated safely; POST and PATCH requests accept an `Idempotency-Key`. A " +
      "request that would lose data gets status 409 with a description of the loss, unless it has `confirm=true`. Web " +
      "pages of other origins have no access.",
    license: { name: "Apache-2.0", identifier: "Apache-2.0" },
  },
  tags: [
    { name: "cluster", description: "The cluster and its nodes" },
    { name: "bucket", description: "The copy of the cluster in an object store" },
    { name: "topics", description: "Topics and their partitions" },
    { name: "records", description: "Records of the partitions" },
    { name: "schemas", description: "Subjects and versions of the schema registry" },
    { name: "groups", description: "Consumer groups with their members and offsets" },
    { name: "queues", description: "Share groups as job queues: their workers, figures and dead letters" },
    { name: "transactions", description: "Transactions of producers" },
    { name: "configs", description: "Settings of topics and brokers" },
    { name: "security", description: "Users, ACLs and quotas" },
    { name: "node", description: "The node that receives the request" },
  ],
  // The empty entry stands for nodes that need no login, and for client certificates.
  security: [{ password: [] }, { token: [] }, {}],
  servers: [{ url: "/", description: "This node" }],
};

const LOGINS = {
  password: { type: "http", scheme: "basic", description: "A user of the cluster, as for SASL PLAIN and SCRAM" },
  token: { type: "http", scheme: "bearer", bearerFormat: "JWT", description: "A token, as for SASL OAUTHBEARER" },
} as const;

export async function v1App(context: AdminContext): Promise<App> {
  const api = apiOf(context.services, false);
  clusterRoutes(api, context);
  quorumRoutes(api, context.services);
  upgradeRoutes(api, context);
  balanceRoutes(api, context);
  removalRoutes(api, context.services);
  diagnosisRoutes(api, context.facts, (call) => troubledGroups(context.history, call));
  verificationRoutes(api, context);
  setAsideRoutes(api, context.history);
  leaderRoutes(api, context);
  logRoutes(api, context);
  topicRoutes(api, context.services);
  moveRoutes(api, context.services);
  partitionRoutes(api, context.services);
  recordRoutes(api, context.services);
  groupRoutes(api, context.history);
  groupLagRoutes(api, context.history);
  hangingTransactionRoutes(api, context.history);
  historyRoutes(api, context.history);
  transactionRoutes(api, context.services);
  configRoutes(api, context);
  callerRoutes(api, context.services);
  userRoutes(api, context.services);
  aclRoutes(api, context.services);
  quotaRoutes(api, context.services);
  nodeRoutes(api, context);
  faultRoutes(api, context.history);
  for (const feature of context.features) await feature.addRoutes(api);

  const { app } = api;
  for (const [name, scheme] of Object.entries(LOGINS)) app.openAPIRegistry.registerComponent("securitySchemes", name, scheme);
  const missing = new Missing(api.paths);
  const tags = context.services.settings.adminFaultsEnable ? [...ABOUT.tags, FAULTS_TAG] : ABOUT.tags;
  // Creates the OpenAPI document when it is first requested. Creating this large document earlier would delay other requests.
  const document = () => app.getOpenAPI31Document({ ...ABOUT, tags });
  let json: string | null = null;
  let page: string | null = null;
  app.get("/v1/openapi.json", ({ body }) => body(json ??= JSON.stringify(document()), 200, { "content-type": "application/json" }));
  app.get("/v1/docs", ({ html, header }) => {
    header("content-security-policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'; base-uri 'none'");
    header("x-content-type-options", "nosniff");
    return html(page ??= docsPage(document()));
  });
  app.notFound(({ req }) => missing.answer(req.method, req.path));
  return app;
}

/** Returns the operations that other nodes may forward to this one. */
export async function forwardedApp({ history, features, logs, bucket }: ForwardedDependencies): Promise<App> {
  const { services } = history;
  const api = apiOf(services, true);
  for (const add of [partitionRoutes, recordRoutes, transactionRoutes]) add(api, services);
  for (const add of [groupRoutes, groupLagRoutes, hangingTransactionRoutes, historyRoutes, faultParts, setAsideParts]) add(api, history);
  configRoutes(api, { services, bucket });
  logRoutes(api, { services, logs });
  logStatesRoute(api.app, services);
  peerSessionRoutes(api.app, services);
  for (const feature of features) await feature.addRoutes(api);
  return api.app;
}

/** Returns an API without operations, which converts exceptions to problems. */
function apiOf(services: Services, isForwarded: boolean): Api {
  const { io } = services;
  return new Api({
    deadlines: io.deadlines,
    services,
    authorizer: services.authorizer,
    isForwarded,
    isReadOnly: services.settings.adminReadOnly,
    defaultTimeoutMs: () => services.settings.requestTimeoutMs,
    idempotencyKeys: new IdempotencyKeys(io.clock),
    eventStreams: new EventStreams(io, (error) => errorResponse(io, error)),
    nodeRequests: services.nodeRequests,
    updateMetadata: (deadline) => services.controller.current(shortWait(io, deadline)),
    onLateError: (error) => stopIfBroken(io, error),
    errorResponse: (error) => errorResponse(io, error),
  });
}

/** Converts the errors that a read of the registry can have. */
function registryProblem({ kind, message }: RegistryError): Response {
  if (kind === "not-authorized") return problem(kind, message);
  if (kind === "no-memory") return kafkaProblemReply(kafkaProblem("BROKER_NOT_AVAILABLE", message));
  if (kind === "unavailable") return kafkaProblemReply(kafkaProblem("LEADER_NOT_AVAILABLE", message));
  return problem("not-found", `${message} Check the list of subjects, or register the schema first`);
}

function errorResponse(io: Io, error: Error): Response {
  if (error instanceof Denied) return error.response();
  if (error instanceof BodyRefused) return problem(error.problem, error.message);
  if (error instanceof Refused) return kafkaProblemReply(error.problem);
  if (error instanceof RegistryError) return registryProblem(error);
  if (error instanceof HTTPException) return problem("invalid-request", error.message);
  if (error instanceof DeadlineExceeded) return problem("timed-out", `${error.message}; check the current state before you retry`);
  if (error instanceof InvariantBroken) {
    stopIfBroken(io, error);
    return problem("internal-error", "The node has detected an internal error and stops: see its log");
  }
  if (!isUnexpected(error)) {
    const name = kafkaErrorOf(error);
    // Report a thrown CORRUPT_MESSAGE as a storage error: it means that the broker's log is damaged, not the records in the request.
    return kafkaProblemReply(kafkaProblem(name === "CORRUPT_MESSAGE" ? "KAFKA_STORAGE_ERROR" : name, error.message));
  }
  logOf("admin")("error", "Cannot handle a request", { error: error.stack ?? error.message });
  return problem("internal-error", `${error.message}: this is a bug in Barnabas, please report it`);
}
