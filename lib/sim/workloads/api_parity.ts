/**
 * A workload that checks that the Kafka protocol and the HTTP API agree on topics, committed offsets and log start offsets. A change
 * confirmed by one API must be visible through the other. Also checks that HTTP idempotency keys prevent duplicate execution.
 */
import { type AdminApi, type Cluster, KafkaError, openAdmin, openCluster } from "../../client/mod.ts";
import { ApiVersions } from "../../protocol/mod.ts";
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { ADMIN_RECORDERS } from "./admin_recorders.ts";
import { type Client, runClient } from "./client.ts";
import { HttpAdmin } from "./http_admin.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, paceMs, patientOptions, restartKnobs } from "./knobs.ts";
import { fetchOnce, produceOnce } from "./plain_requests.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { readAllRecords } from "./reading.ts";
import { GROUP_RECORDERS, recordedCluster } from "./recorded_cluster.ts";
import { createTopic, partitionsOf } from "./set_up.ts";
import type { Workload } from "./types.ts";
import { WireConnection } from "./wire.ts";

/** Name of this workload in plans. Do not change it: saved scripts contain it, and it seeds the random numbers of a run. */
const KIND = "doors";
/** Topic on which this workload commits offsets. Record deletion is tested on a separate topic, `TRUNCATED`. */
const TOPIC = "doors";
const TRUNCATED = "doors-cut";
/** Name prefix of filler topics, which exist only to make topic listings longer. */
const UNUSED = "doors-other";
const GROUP = "doors-group";
const RECORDERS = new Map([...ADMIN_RECORDERS, ...GROUP_RECORDERS]);

export const apiParity: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(20, 80));
    return {
      kind: KIND,
      clients: 1 + draws.below(3),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0.2),
        httpShare: draws.between(0.3, 0.9),
        partitions: 1 + draws.below(2),
        others: draws.below(4),
        pauseMs: paceMs(draws, operations, 800),
      },
    };
  },

  async run(context) {
    const partitions = knob(context, "partitions");
    await runClient(context, "doors-maker", async (client) => {
      await createTopic(client, TOPIC, partitions);
      await createTopic(client, TRUNCATED, partitions);
      for (let at = 1; at <= (context.plan.knobs["others"] ?? 0); at++) await createTopic(client, `${UNUSED}${at}`, 1);
    });
    await runClients(context, "doors-client", (client, budget) => new ParityClient(client).run(budget));
  },

  finish: (context, reader) =>
    runClient(context, `doors-${reader}`, async (client) => {
      const partitions = partitionsOf(TOPIC, knob(context, "partitions"));
      await readAllRecords(client, [...partitions, ...partitionsOf(TRUNCATED, partitions.length)], reader);
      const admin = openAdmin(client.io, patientOptions(context), recordedCluster(client, openCluster(client.io, patientOptions(context))));
      await client.retryUntilOk(() => admin.listGroupOffsets(GROUP, partitions));
      await admin.close();
      const http = new HttpAdmin(client);
      await http.showOffsets(GROUP, TOPIC, partitions.length);
      await http.showTopic(TOPIC);
    }),

  oracles: namedOracles([...RECORD_ORACLES, "read-of-deleted", "committed-offsets", "topic-lists"]),
};

/** Probability that the client verifies a successful change by reading it back immediately. */
const CHECK_CHANCE = 0.5;

/** Swallows a `KafkaError`, which is expected while faults are active. Rethrows any other error. */
function mayFail(error: unknown): null {
  if (error instanceof KafkaError) return null;
  throw error;
}

class ParityClient {
  readonly #client: Client;
  readonly #http: HttpAdmin;
  readonly #cluster: Cluster;
  readonly #admin: AdminApi;

  constructor(client: Client) {
    const { io, context } = client;
    this.#client = client;
    this.#http = new HttpAdmin(client);
    this.#cluster = openCluster(io, clientOptions(context));
    this.#admin = openAdmin(io, clientOptions(context), recordedCluster(client, openCluster(io, clientOptions(context)), RECORDERS));
  }

  async run(budget: Budget): Promise<void> {
    const { context, draws } = this.#client;
    while (budget.left > 0) {
      budget.left--;
      const partition = draws.below(knob(context, "partitions"));
      if (draws.chance(knob(context, "httpShare"))) await this.#overHttp(partition);
      else await this.#overKafka(partition).catch(mayFail);
      await this.#client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
    }
    await this.#admin.close();
    await this.#cluster.close();
  }

  async #overHttp(partition: number): Promise<unknown> {
    const { draws, context } = this.#client;
    const http = this.#http;
    switch (draws.below(8)) {
      case 0:
        return await http.showTopic(draws.pick([TOPIC, TRUNCATED]));
      case 1:
        return await http.listTopics();
      case 2:
        return await this.#deleteRecords(partition, (before) => http.deleteRecords(TRUNCATED, partition, before));
      case 3:
        return await this.#commit(partition, (offset) => http.resetOffset(GROUP, TOPIC, partition, offset));
      case 4:
        return await http.showOffsets(GROUP, TOPIC, knob(context, "partitions"));
      case 5:
        return draws.chance(0.3) ? await http.deleteGroup(GROUP) : await this.#repeatRequest(partition);
      default:
        return await http.produce(draws.pick([TOPIC, TRUNCATED]), partition);
    }
  }

  async #overKafka(partition: number): Promise<unknown> {
    const { draws } = this.#client;
    const admin = this.#admin;
    switch (draws.below(6)) {
      case 0:
        return await fetchOnce(this.#client, this.#cluster, TRUNCATED, partition, draws.below(10));
      case 1:
        return await this.#deleteRecords(partition, (offset) => admin.deleteRecords([{ topic: TRUNCATED, partition, offset }]));
      case 2:
        return await this.#commit(partition, (offset) => admin.alterGroupOffsets(GROUP, [{ topic: TOPIC, partition, offset }]));
      case 3:
        return await admin.listGroupOffsets(GROUP, [{ topic: TOPIC, partition }]);
      case 4:
        return draws.chance(0.3) ? await admin.deleteGroups([GROUP]) : null;
      default:
        return await produceOnce(this.#client, this.#cluster, draws.pick([TOPIC, TRUNCATED]), partition);
    }
  }

  /** Deletes the records below a random offset. Sometimes then fetches at or just below that offset, to check the deletion. */
  async #deleteRecords(partition: number, deleteBefore: (offset: number) => Promise<unknown>): Promise<void> {
    const end = await this.#endOf(TRUNCATED, partition);
    if (end === null) return;
    const { draws } = this.#client;
    const offset = draws.below(end + 1);
    await deleteBefore(offset);
    if (draws.chance(CHECK_CHANCE)) {
      await fetchOnce(this.#client, this.#cluster, TRUNCATED, partition, Math.max(0, offset - draws.below(2)));
    }
  }

  async #commit(partition: number, commit: (offset: number) => Promise<unknown>): Promise<void> {
    const end = await this.#endOf(TOPIC, partition);
    if (end === null) return;
    const { draws, context } = this.#client;
    await commit(draws.below(end + 1));
    if (!draws.chance(CHECK_CHANCE)) return;
    if (draws.chance(0.5)) await this.#http.showOffsets(GROUP, TOPIC, knob(context, "partitions"));
    else await this.#admin.listGroupOffsets(GROUP, [{ topic: TOPIC, partition }]).catch(mayFail);
  }

  /** Returns the end offset of a partition, or null if the request failed. Randomly uses Kafka's protocol or the HTTP API. */
  async #endOf(topic: string, partition: number): Promise<number | null> {
    if (this.#client.draws.chance(0.5)) return (await this.#http.showTopic(topic))?.[partition] ?? null;
    const rows = await this.#admin.listOffsets([{ topic, partition, position: "latest" }]).catch(mayFail);
    const row = rows?.[0];
    return row?.ok === true ? row.value : null;
  }

  /**
   * Sends an HTTP produce request twice with the same idempotency key, and checks that the broker replays its first response. Skips the
   * check if the broker may have restarted in between, because it caches responses only in memory.
   */
  async #repeatRequest(partition: number): Promise<void> {
    const restartDetector = await this.#openRestartDetector();
    const key = this.#http.client.newKey();
    const { operation, result: { outcome, response } } = await this.#http.produce(TOPIC, partition, key);
    const repeated = outcome === "ok" ? await this.#http.client.send(operation, key) : null;
    const isSameNode = restartDetector !== null && await isAlive(restartDetector);
    restartDetector?.close();
    if (!isSameNode || repeated === null || repeated === "refused") return;
    this.#client.world.coveragePoint("sim.doors.asked_twice");
    if (repeated.isReplayed && JSON.stringify(repeated.body) === JSON.stringify(response!.body)) return;
    this.#client.world.fail(
      `idempotency: the request with the key ${key} got status ${response!.status}, and ${repeated.status} when repeated`,
    );
  }

  /**
   * Opens a connection for detecting a broker restart: as long as it stays open, the broker has not restarted. Returns null if the broker
   * is unavailable.
   */
  async #openRestartDetector(): Promise<WireConnection | null> {
    const [host, port] = this.#client.context.bootstrap[0]!.split(":");
    const name = `${this.#client.name}-witness`;
    const timeoutMs = knob(this.#client.context, "connectTimeoutMs");
    const restartDetector = await WireConnection.open(this.#client, { host: host!, port: Number(port) }, name, timeoutMs);
    return restartDetector !== null && await isAlive(restartDetector) ? restartDetector : null;
  }
}

async function isAlive(connection: WireConnection): Promise<boolean> {
  return await connection.call(ApiVersions, 0, { clientSoftwareName: "", clientSoftwareVersion: "" }) !== null;
}
