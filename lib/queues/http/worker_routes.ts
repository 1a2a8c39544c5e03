/** The operations of a worker: receive records of a queue, and acknowledge them. They keep no state, and run on any node. */
import { z } from "@hono/zod-openapi";
import { type Call, clientOf, type Outcome } from "../../broker/mod.ts";
import { SchemaDecoder } from "../../registry/records/mod.ts";
import { problemOf } from "../../http/mod.ts";
import {
  type Api,
  count,
  field,
  groupId,
  kafkaProblem,
  offset,
  onGroup,
  orNull,
  partitionIndex,
  ProblemBody,
  Refused,
  text,
  topicName,
  topicNamed,
} from "../../http/api/mod.ts";
import { decodedBytesOf, READ_PARAMS, RECORD_FIELDS, recordJson, sizeOf } from "../../search/records/mod.ts";
import type { QueueServices } from "../services.ts";
import { acknowledgeEach, checkSharesAreOn, Member, partitionsOf, RECORD_BYTES, type Taken } from "./member.ts";
import { deliveryOf, receiptOf } from "./receipt.ts";

const tag = "queues";
const WAIT_MS_MAX = 20_000;
/** Part of the request's time that it may wait. The rest is for reading. */
const WAIT_FRACTION = 3 / 4;
const EXAMPLE_RECEIPT = "q1Sh8FZDQ0eWn0mJzXw2vA.0.1042.5f0cQm1kTn2aZ8bXk9LwYg.7f1c8f3a";

const Receive = z.strictObject({
  topics: field(z.array(topicName).min(1).max(100), "Topics to receive from", ["orders"]),
  maxRecords: field(z.int().min(1).max(100).default(1), "Maximum number of records", 10),
  waitMs: field(z.int().min(0).max(WAIT_MS_MAX).default(WAIT_MS_MAX), "Time to wait for a record. At most 3/4 of `timeoutMs`", 0),
  keyFormat: READ_PARAMS.keyFormat,
  valueFormat: READ_PARAMS.valueFormat,
}).openapi("Receive");

const DELIVERY_FIELDS = {
  receipt: text("Opaque name of this delivery, for the acknowledgement", EXAMPLE_RECEIPT),
  topic: topicName,
  partition: partitionIndex,
  offset: offset("Offset of the record"),
  deliveryCount: count("1 for the first delivery", 1),
};

const ReceivedRecords = z.object({
  records: field(z.array(z.object({ ...DELIVERY_FIELDS, ...RECORD_FIELDS })), "Whole records. Empty if none has arrived in time", []),
  unreadable: field(
    z.array(z.object({ ...DELIVERY_FIELDS, problem: text("Why the record cannot be decoded", "The batch has an unknown codec") })),
    "Records that are locked too, but cannot be shown. Without an acknowledgement, they count as failed deliveries",
    [],
  ),
  lockMs: count("Time after which a record without an acknowledgement is delivered again", 30000),
}).openapi("ReceivedRecords");

const Acknowledge = z.strictObject({
  receipts: field(z.array(z.string().max(200)).min(1).max(1_000), "Receipts of received records", [EXAMPLE_RECEIPT]),
  action: field(
    z.enum(["accept", "release", "reject", "renew"]).default("accept"),
    "`accept`: done. `release`: deliver it again. `reject`: never again, but write a dead letter if the queue has these. `renew`: restart the lock",
    "accept",
  ),
}).openapi("Acknowledge");

const Acknowledged = z.object({
  results: field(
    z.array(z.object({ problem: orNull(ProblemBody, "Null on success. Status 409: the lock has ended. 503 and 504: repeat the request") })),
    "One row for each receipt, in the order of the request",
    [],
  ),
}).openapi("Acknowledged");

export function workerRoutes(api: Api, services: QueueServices): void {
  receiveRoute(api, services);
  acknowledgeRoute(api, services);
}

function receiveRoute(api: Api, services: QueueServices): void {
  const polls = new LongPolls();
  api.add({
    method: "post",
    path: "/v1/queues/{group}/receive",
    id: "receiveRecords",
    tag,
    summary: "Receive records of a queue",
    description: "Locks records for the caller, and waits for the first one. Creates the share group if necessary, which then starts " +
      "where its `share.auto.offset.reset` says. A response has up to 2 MiB of records.",
    params: { group: groupId },
    body: Receive,
    access: [onGroup("read"), { operation: "read", type: "topic", namesIn: ({ body }) => body.topics, isInBody: true }],
    audited: () => null,
    answer: ReceivedRecords,
    answers: { 200: "The records, or none" },
    problems: [404, 429, 507],
  }, async ({ params: { group }, body, caller, deadline, connection }) => {
    checkSharesAreOn(services);
    const call = { caller, deadline };
    const partitions = [...new Set(body.topics)].flatMap((name) => partitionsOf(topicNamed(name, services)));
    const member = new Member(services, group, call, connection?.closed);
    const take = (waitMs: number) =>
      member.take({ partitions, maxRecords: body.maxRecords, waitMs }, (taken) => shown(services, group, taken, body, call));
    const leftMs = () => deadline.at - services.io.clock.mono();
    try {
      // The first attempt reports a wrong request at once, and needs no place among the long polls.
      let answer = await take(0).catch((error) => {
        if (body.waitMs > 0 && error instanceof Refused && error.problem.status === 503) return null;
        throw error;
      });
      if (answer === null && body.waitMs > 0) {
        const waitMs = Math.min(body.waitMs, Math.floor(leftMs() * WAIT_FRACTION));
        answer = await polls.run(clientOf(caller), connection?.countMax ?? 0, () => take(waitMs));
      }
      if (connection?.closed.aborted || leftMs() <= 0) await member.releaseAll();
      return { status: 200, body: { records: [], unreadable: [], ...answer, lockMs: services.shares.configOf(group).lockMs } };
    } catch (error) {
      await member.releaseAll();
      throw error;
    }
  });
}

async function shown(services: QueueServices, group: string, taken: readonly Taken[], formats: z.output<typeof Receive>, call: Call) {
  const decoders = new Map(formats.topics.map((topic) => [topic, SchemaDecoder.of(services, topic, call)]));
  const [records, unreadable] = [[], []] as [
    z.input<typeof ReceivedRecords>["records"],
    z.input<typeof ReceivedRecords>["unreadable"],
  ];
  let decodedBytes = 0;
  for (const one of taken) {
    const { topic, partition, offset, deliveryCount, record } = one;
    const delivery = { receipt: receiptOf(group, one), topic, partition, offset, deliveryCount };
    // The JSON of a larger record would exceed the reserved memory many times.
    if (typeof record === "string" || sizeOf(record) > RECORD_BYTES) {
      unreadable.push({ ...delivery, problem: typeof record === "string" ? record : "The record has more than 2 MiB: use a Kafka client" });
      continue;
    }
    // A schema can turn a few bytes into much JSON.
    const json = recordJson(record, formats, Infinity, decodedBytes < RECORD_BYTES ? await decoders.get(topic)?.decode(record) : {});
    decodedBytes += decodedBytesOf(json);
    records.push({ ...delivery, ...json });
  }
  return { records, unreadable };
}

/** Keeps the waiting requests below half of the listener's connections. One client can get half of those that the others leave. */
export class LongPolls {
  readonly #byClient = new Map<string, number>();
  #count = 0;

  async run<T>(client: string, connectionsMax: number, poll: () => Promise<T>): Promise<T> {
    const own = this.#byClient.get(client) ?? 0;
    if (own >= connectionsMax / 2 - this.#count) {
      const detail = `There is no record, and ${this.#count} requests already wait at this node, ${own} of them yours`;
      throw new Refused(problemOf("too-many-polls", `${detail}: retry in a moment, or ask another node`));
    }
    this.#add(client, 1);
    try {
      return await poll();
    } finally {
      this.#add(client, -1);
    }
  }

  #add(client: string, change: number): void {
    this.#count += change;
    const own = (this.#byClient.get(client) ?? 0) + change;
    if (own === 0) this.#byClient.delete(client);
    else this.#byClient.set(client, own);
  }
}

function acknowledgeRoute(api: Api, services: QueueServices): void {
  const topicsOf = (group: string, receipts: readonly string[]) => [
    ...new Set(receipts.flatMap((receipt) => {
      const delivery = deliveryOf(group, receipt);
      return (delivery && services.controller.image.topicById(delivery.topicId)?.name) ?? [];
    })),
  ];
  api.add({
    method: "post",
    path: "/v1/queues/{group}/acknowledge",
    id: "acknowledgeRecords",
    tag,
    summary: "Acknowledge records of a queue",
    description: "Responds when the acknowledgements are durable. If all of them fail for the same reason, that is the response. " +
      "As in Kafka, an acknowledgement succeeds without effect if its record and all earlier ones are finished.",
    params: { group: groupId },
    body: Acknowledge,
    access: [onGroup("read"), {
      operation: "read",
      type: "topic",
      namesIn: ({ params, body }) => topicsOf(params.group, body.receipts),
      isInBody: true,
    }],
    audited: () => null,
    answer: Acknowledged,
    answers: { 200: "All records are acknowledged", 207: "Some acknowledgements have failed; see their rows" },
    problems: [404, 507],
  }, async ({ params: { group }, body, caller, deadline }) => {
    checkSharesAreOn(services);
    const deliveries = body.receipts.map((receipt) => deliveryOf(group, receipt));
    const valid = deliveries.filter((delivery) => delivery !== null);
    const outcomes = (await acknowledgeEach(services, group, valid, body.action, { caller, deadline })).values();
    const foreign: Outcome = {
      error: "INVALID_REQUEST",
      message: `This is no receipt of queue "${group}": send it as you have received it`,
    };
    const rows = deliveries.map((delivery) => delivery === null ? foreign : outcomes.next().value!);
    const first = rows[0]!;
    if (first.error !== "NONE" && rows.every(({ error }) => error === first.error)) throw new Refused(first.error, first.message);
    const results = rows.map(({ error, message }) => ({ problem: error === "NONE" ? null : kafkaProblem(error, message) }));
    return { status: results.some(({ problem }) => problem !== null) ? 207 : 200, body: { results } };
  });
}
