/** Clients register, delete and read schemas through random nodes, and produce to a topic that requires schema ids. */
import { IoFailed } from "../../io/mod.ts";
import { withSchemaId } from "../../formats/mod.ts";
import { encodeBatch, errorName, Produce, ZERO_UUID } from "../../protocol/mod.ts";
import { PORT, REGISTRY_PORT } from "../broker/names.ts";
import type { RequestOutcome, SchemaEntry, SubjectChanged } from "../history.ts";
import { namedOracles } from "../oracles/mod.ts";
import { type Client, NO_RESTARTS, runClient } from "./client.ts";
import { knob } from "./knobs.ts";
import { PRODUCE_BY_NAME_MAX } from "./plain_requests.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { createTopic } from "./set_up.ts";
import type { Workload } from "./types.ts";
import { nodesOf, RECORD_AGE_MS, TIMEOUT_MS, withConnection } from "./node_visits.ts";

const KIND = "registry";
const TOPIC = KIND;
/** This subject is never deleted. */
const TOPIC_SUBJECT = `${TOPIC}-value`;
const OTHER_SUBJECTS = ["a", "b", "c"];
/** Few enough that subjects sometimes share a schema. */
const SCHEMA_COUNT = 200;
const UNUSED_ID = 1_000_000;
const OUTCOME_UNKNOWN = 50002;
/** Clients start no operation after this time. */
const SPAN_MS = 12_000;
export const RETRY_MS = 100;

export const registry: Workload = {
  kind: KIND,

  plan: (draws) => ({ kind: KIND, clients: 2 + draws.below(3), operations: 30, knobs: { pauseMs: draws.between(50, 350) } }),

  async run(context) {
    await runClient(context, "registry-maker", (client) => createTopic(client, TOPIC, 1, { "confluent.value.schema.validation": "true" }));
    await runClients(context, "registry-client", runOperations, { restarts: NO_RESTARTS });
  },

  finish: (context, reader) =>
    runClient(context, `registry-${reader}`, async (client) => {
      for (const node of nodesOf(context)) {
        for (const withDeleted of [false, true]) while (!await list(client, node, withDeleted)) await client.sleep(RETRY_MS);
        while (await register(client, node, TOPIC_SUBJECT) === null) await client.sleep(RETRY_MS);
      }
    }),

  oracles: namedOracles(["schema-ids", "lost-schema", "deleted-schema"]),
};

function runOperations(client: Client, budget: Budget): Promise<void> {
  const { context, draws } = client;
  const node = () => draws.pick(nodesOf(context));
  const registerAndUse = async (subject: string, use: typeof readId) => {
    const id = await register(client, node(), subject);
    if (id !== null) await use(client, node(), id);
  };
  const removeAny = (change: Change["change"], path: string) => remove(client, change, draws.pick(OTHER_SUBJECTS), path);
  return overlap(client, budget, [
    () => registerAndUse(TOPIC_SUBJECT, produce),
    () => registerAndUse(draws.pick(OTHER_SUBJECTS), readId),
    () => registerAndUse(draws.pick(OTHER_SUBJECTS), readId),
    () => draws.chance(0.5) ? removeAny("deleteSubject", "") : removeAny("deleteVersion", `/versions/${1 + draws.below(3)}`),
    () => list(client, node(), draws.chance(0.5)),
    () => draws.pick([readId, produce])(client, node(), draws.chance(0.3) ? UNUSED_ID : 1 + draws.below(20)),
  ]);
}

/** Starts random operations. They overlap, so that a node that does not answer stops no client. */
export async function overlap(client: Client, budget: Budget, operations: readonly (() => Promise<unknown>)[]): Promise<void> {
  const { context, draws, world } = client;
  const running: Promise<unknown>[] = [];
  for (const until = world.now + SPAN_MS; budget.left-- > 0 && world.now < until;) {
    running.push(draws.pick(operations)());
    await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
  }
  await Promise.all(running);
}

/** Returns null if the outcome is unknown. There is no timeout, so a request that a node never answers is a liveness violation. */
export async function send({ context, machine, world }: Client, node: string, method: string, path: string, content?: object) {
  const options = { method, headers: { "content-type": "application/json" }, ...content && { body: JSON.stringify(content) } };
  try {
    const response = await context.http(machine, new Request(`http://${node}:${REGISTRY_PORT}${path}`, options));
    const [{ status }, body] = [response, JSON.parse(await response.text())];
    if (body.error_code === OUTCOME_UNKNOWN) return null;
    if (![200, 404, 503].includes(status)) world.fail(`http-status: ${method} ${path} got ${status} from ${node}: ${JSON.stringify(body)}`);
    return { status, body };
  } catch (error) {
    if (!(error instanceof IoFailed)) throw error;
    return error.code === "ECONNREFUSED" ? { status: 503, body: null } : null;
  }
}

export const outcomeOf = (response: { readonly status: number } | null): RequestOutcome =>
  response === null ? "unknown" : response.status === 200 ? "ok" : "failed";

/** All schemas are compatible, and have their canonical text. */
export const schemaWith = (field: number): string =>
  JSON.stringify({ type: "record", name: "R", fields: [{ name: `f${field}`, type: "int", default: 0 }] });

/** Returns the id, or null without an acknowledgement. */
export async function register(client: Client, node: string, subject: string): Promise<number | null> {
  const schema = schemaWith(client.draws.below(SCHEMA_COUNT));
  return (await addVersion(client, node, subject, { schema }))?.body?.id ?? null;
}

export const addVersion = (client: Client, node: string, subject: string, body: { schema: string; version?: number }) =>
  changeSubject(client, node, { change: "register", subject, isPermanent: false, schema: body.schema }, "/versions", body);

export async function remove(client: Client, change: Change["change"], subject: string, path: string): Promise<void> {
  const { context, draws } = client;
  for (const isPermanent of draws.chance(0.7) ? [false, true] : [false]) {
    const event = { change, subject, isPermanent, schema: "" };
    await changeSubject(client, draws.pick(nodesOf(context)), event, `${path}?permanent=${isPermanent}`);
  }
}

type Change = Pick<SubjectChanged, "change" | "subject" | "isPermanent" | "schema">;

async function changeSubject(client: Client, node: string, event: Change, pathEnd: string, body?: object) {
  const { change, subject } = event;
  const complete = client.invoke((invocation) => ({ ...invocation, ...event, kind: "subjectChanged", outcome: "unknown", id: -1 }));
  const response = await send(client, node, change === "register" ? "POST" : "DELETE", `/subjects/${subject}${pathEnd}`, body);
  const outcome = outcomeOf(response);
  client.context.count(`${change}.${outcome}`);
  complete((invocation) => ({ ...invocation, ...event, kind: "subjectChanged", outcome, id: response?.body?.id ?? -1 }));
  return response;
}

/** Returns the versions in a context, or undefined if the node has not answered. */
export async function list(client: Client, node: string, withDeleted: boolean, scope = ""): Promise<object | undefined> {
  const [request, invokedAt] = [`/schemas?deleted=${withDeleted}${scope && `&subjectPrefix=${scope}`}`, client.world.now];
  const response = await send(client, node, "GET", request);
  if (response?.status !== 200) return undefined;
  const entries = (response.body as SchemaEntry[]).map(({ subject, id, schema }) => ({ subject, id, schema }));
  client.observe((invocation) => ({ ...invocation, kind: "schemasListed", node, request, withDeleted, scope, entries }), invokedAt);
  return response.body;
}

export async function readId(client: Client, node: string, id: number, scope = ""): Promise<void> {
  const [request, invokedAt] = [`/schemas/ids/${id}${scope && `?subject=${scope}`}`, client.world.now];
  const response = await send(client, node, "GET", request);
  if (response?.status === 200) {
    client.observe((invocation) => ({ ...invocation, kind: "schemaRead", scope, id, schema: response.body.schema }), invokedAt);
  } else if (response?.status === 404) {
    client.observe((invocation) => ({ ...invocation, kind: "schemaMissed", node, request, withDeleted: true, scope, id }), invokedAt);
  }
}

async function produce(client: Client, node: string, id: number): Promise<void> {
  const { context, world, io } = client;
  const invokedAt = world.now;
  const record = { timestamp: io.clock.wall() - RECORD_AGE_MS, key: null, value: withSchemaId(id, Uint8Array.of(0)) };
  const topicData = [{ name: TOPIC, topicId: ZERO_UUID, partitionData: [{ index: 0, records: encodeBatch({ records: [record] }) }] }];
  const request = { acks: -1, timeoutMs: TIMEOUT_MS, topicData };
  const reply = await withConnection(client, node, PORT, (connection) => connection.call(Produce, PRODUCE_BY_NAME_MAX, request));
  if (reply === null) return;
  const error = errorName(reply.responses[0]!.partitionResponses[0]!.errorCode);
  context.count(`produce.${error}`);
  if (error === "NONE" && id === UNUSED_ID) world.fail(`schema-check: ${node} accepted a record with id ${id}, which no schema has`);
  if (error !== "INVALID_RECORD") return;
  const event = { kind: "schemaMissed", node, request: "Produce", withDeleted: false, subject: TOPIC_SUBJECT, id } as const;
  client.observe((invocation) => ({ ...invocation, ...event }), invokedAt);
}
