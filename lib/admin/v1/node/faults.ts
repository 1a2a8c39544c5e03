/**
 * Operations on faults for single requests. They exist only with `--faults`. The node that receives a new fault owns it and counts its
 * requests. The other nodes have copies, and ask the owner before they affect a request (docs/decisions/64_request_faults.md).
 */
import { z } from "@hono/zod-openapi";
import {
  expectedHits,
  FAULT_DELAY_MS_MAX,
  type FaultHit,
  type FaultOptions,
  type FaultOwner,
  faultProblem,
  missedText,
  NODE_CALLER,
  RequestFault,
  type Services,
  TOO_MANY_FAULTS,
} from "../../../broker/mod.ts";
import {
  type Api,
  count,
  field,
  flag,
  groupId,
  integerParam,
  missingNodes,
  NodeQuery,
  onCluster,
  OnOtherNode,
  partitionIndex,
  type QueriedNode,
  Refused,
  text,
  topicName,
} from "../../../http/api/mod.ts";
import { stopIfBroken } from "../../../io/mod.ts";
import { nodeId as toNodeId } from "../../../protocol/mod.ts";
import { problem, problemOf } from "../../../http/mod.ts";

const tag = "faults";
export const FAULTS_TAG = { name: tag, description: "Faults for single Kafka requests, for tests" };

const OWNER_MS = 2_000;
const WAIT_MS_MAX = 120_000;
/** Part of a request's time limit that is kept for the explanation of a timeout. */
const EXPLAIN_MS = 500;

const Options = z.strictObject({
  api: field(z.string().max(100), "Selects requests of this Kafka API. Required with `error`", "Produce"),
  topic: topicName,
  partition: partitionIndex,
  groupId,
  clientId: field(z.string().max(1_000), "Selects requests with this client id", "shop"),
  node: count("Selects requests that clients send to this node", 1),
  error: field(z.string().max(100), "Responds with this Kafka error for the selected part of the request", "NOT_ENOUGH_REPLICAS"),
  dropResponse: flag("Executes the request without a response. The connection then ignores all requests", false),
  close: field(z.enum(["before", "after"]), "Closes the connection before or after executing the request", "after"),
  delayMs: field(z.int().min(0).max(FAULT_DELAY_MS_MAX), "Holds the request for this time, or until the fault is removed", 500),
  count: field(z.union([z.int().min(1), z.literal("always")]), "Number of requests, on all nodes together. Default: 1", 2),
}).partial().openapi("FaultOptions");

const id = text("Id of the fault", "1-3f9a1c2e");
const Hit = z.object({
  api: text("Kafka API", "Produce"),
  apiVersion: count("Version of the API", 12),
  clientId: field(z.string().nullable(), "Client id of the request", "shop"),
  node: count("Node that has received the request", 1),
}).openapi("FaultHit");
export const Fault = z.object({
  id,
  options: Options,
  hitCount: count("Number of requests that the fault has affected", 1),
  hits: field(z.array(Hit), "The first 100 of these requests", []),
}).openapi("Fault");
export const NewFault = Fault.extend({ missingNodes }).openapi("NewFault");
export const FaultList = z.object({ faults: field(z.array(Fault), "The faults of all nodes", []), missingNodes }).openapi("FaultList");
const Removal = z.object({ missingNodes }).openapi("FaultRemoval");

const setOf = ({ services }: QueriedNode) => services.faults!;
const shown = ({ id, options, hitCount, hits }: RequestFault) => ({ id, options, hitCount, hits });

const copy = new NodeQuery("fault-copy", (node, { id, options, owner }: { id: string; options: FaultOptions; owner: number }) => {
  return setOf(node).all.has(id) || setOf(node).add(new RequestFault(id, options, ownerOf(node, id, owner)));
});
const claim = new NodeQuery("fault-claim", (node, id: string) => setOf(node).all.get(id)?.claim() ?? false);
const report = new NodeQuery("fault-report", (node, { id, hit }: { id: string; hit: FaultHit }) => {
  setOf(node).all.get(id)?.report(hit);
  return null;
});
const owned = new NodeQuery("faults", (node, _: null) => [...setOf(node).all.values()].filter(({ owner }) => owner === null).map(shown));
const others = new NodeQuery("fault-others", (node, id: string) => [...setOf(node).all.get(id)?.others ?? []]);
/** Removes a fault, or all faults if the id is null. */
const removal = new NodeQuery("fault-removal", (node, id: string | null) => {
  if (id === null) setOf(node).clear();
  else setOf(node).remove(id);
  return null;
});

function ownerOf(node: QueriedNode, id: string, owner: number): FaultOwner {
  const { io } = node.services;
  const ask = <Question, Answer>(query: NodeQuery<Question, Answer>, question: Question) =>
    query.askOne(node, toNodeId(owner), question, { caller: NODE_CALLER, deadline: io.deadlines.in("admin.faults", OWNER_MS) })
      .catch((error) => void stopIfBroken(io, error));
  return {
    node: owner,
    async claim() {
      const isClaimed = await ask(claim, id);
      const own = setOf(node).all.get(id);
      if (isClaimed === false && own !== undefined) own.remaining = 0;
      return isClaimed === true;
    },
    report: (hit) => void ask(report, { id, hit }),
  };
}

/** Adds what other nodes ask this one. */
export function faultParts(api: Api, node: QueriedNode): void {
  if (!node.services.settings.adminFaultsEnable) return;
  for (const query of [copy, claim, report, owned, others, removal]) query.serve(api, node);
  ownerRoutes(api, node);
}

export function faultRoutes(api: Api, node: QueriedNode): void {
  if (!node.services.settings.adminFaultsEnable) {
    api.app.all("/v1/faults/*", () => problem("not-found", 'Faults for tests are off: start the broker with "--faults"'));
    return;
  }
  const common = { tag, access: [onCluster("alter")], skipsMetadataUpdate: true } as const;
  api.add({
    ...common,
    method: "post",
    path: "/v1/faults",
    id: "addFault",
    summary: "Add a fault",
    description: "Lets the next matching Kafka requests fail, on all nodes that run now. The fault ends when this node stops.",
    body: Options,
    answer: NewFault,
    answers: { 201: "The fault is active" },
  }, async (asked) => {
    const fault = add(node.services, asked.body as FaultOptions);
    const { answers, missingNodes } = await copy.ask(node, { id: fault.id, options: fault.options, owner: node.services.nodeId }, asked);
    const full = [...answers].flatMap(([id, isAdded]) => isAdded ? [] : [id]);
    return { status: 201, body: { ...shown(fault), missingNodes: [...missingNodes, ...full] } };
  });

  api.add({
    ...common,
    method: "get",
    path: "/v1/faults",
    id: "listFaults",
    summary: "List faults",
    description: "Includes the faults that are used up.",
    answer: FaultList,
    answers: { 200: "All faults" },
  }, async (asked) => {
    const { answers, missingNodes } = await owned.ask(node, null, asked);
    // Nodes in one process have the same faults.
    const faults = new Map([...answers.values()].flat().map((fault) => [fault.id, fault]));
    return { status: 200, body: { faults: [...faults.values()], missingNodes } };
  });

  const remove = { ...common, method: "delete", description: "Delayed requests continue at once.", answer: Removal } as const;
  api.add(
    { ...remove, path: "/v1/faults", id: "clearFaults", summary: "Remove all faults", answers: { 200: "There are no faults" } },
    async (asked) => ({ status: 200, body: { missingNodes: (await removal.ask(node, null, asked)).missingNodes } }),
  );
  api.add(
    { ...remove, path: "/v1/faults/{id}", id: "removeFault", summary: "Remove a fault", params: { id }, answers: { 200: "It is gone" } },
    async (asked) => ({ status: 200, body: { missingNodes: (await removal.ask(node, asked.params.id, asked)).missingNodes } }),
  );
  ownerRoutes(api, node);
}

function add({ controller, faults, io, nodeId }: Services, options: FaultOptions): RequestFault {
  const invalid = faultProblem(options, [...controller.image.brokers.keys()]);
  if (invalid !== null) throw new Refused(problemOf("invalid-request", invalid));
  // The time keeps the ids of a restarted node apart from the copies of its earlier faults.
  let number = Math.floor(io.clock.wall());
  while (faults!.all.has(`${nodeId}-${number.toString(36)}`)) number++;
  const fault = new RequestFault(`${nodeId}-${number.toString(36)}`, options);
  if (!faults!.add(fault)) throw new Refused(problemOf("invalid-request", TOO_MANY_FAULTS));
  return fault;
}

/** Adds the operation that runs on the owner of a fault. */
function ownerRoutes(api: Api, node: QueriedNode): void {
  const { io } = node.services;
  api.add({
    method: "get",
    path: "/v1/faults/{id}/wait",
    id: "waitForFault",
    tag,
    summary: "Wait until a fault has happened",
    description: "After a timeout, the status is 504, and `detail` lists the requests that have arrived instead.",
    params: { id },
    query: {
      count: integerParam({ min: 0, max: 2 ** 31 - 1, example: 1 }, "Number of requests. Default: the fault's `count`, or 1").optional(),
      waitMs: integerParam({ min: 0, max: WAIT_MS_MAX, example: 1000 }, "Longest wait, within `timeoutMs`. Default: 5000").optional(),
    },
    access: [onCluster("alter")],
    skipsMetadataUpdate: true,
    answer: Fault,
    answers: { 200: "The fault has affected that many requests" },
    problems: [404],
  }, async (asked) => {
    const { params, query, deadline } = asked;
    const fault = setOf(node).all.get(params.id);
    const unknown = new Refused(problemOf("not-found", `There is no fault "${params.id.slice(0, 100)}": see /v1/faults`));
    if (fault === undefined) throw unknown;
    if (fault.owner !== null) throw new OnOtherNode(toNodeId(fault.owner.node), "BROKER_NOT_AVAILABLE", "counts the fault");
    const wanted = query.count ?? expectedHits(fault.options);
    const waitMs = Math.max(0, Math.min(query.waitMs ?? 5_000, Math.floor(deadline.at - io.clock.mono()) - EXPLAIN_MS));
    await fault.whenHit(wanted, io.deadlines, waitMs);
    if (fault.hitCount >= wanted) return { status: 200, body: shown(fault) };
    if (fault.isRemoved) throw unknown;
    const { answers } = await others.ask(node, fault.id, asked);
    throw new Refused(problemOf("timed-out", missedText(fault, wanted, waitMs, [...new Map([...answers.values()].flat())])));
  });
}
