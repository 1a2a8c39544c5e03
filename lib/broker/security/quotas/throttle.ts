/**
 * Applies the quotas to the requests of one connection. As in Kafka (KIP-219), a client that exceeds a quota gets its response at once,
 * with the time for which it must pause. The broker starts no further request of the connection during that time.
 */
import type { Clock } from "../../../io/mod.ts";
import {
  ApiVersions,
  CreatePartitions,
  CreateTopics,
  DeleteTopics,
  Fetch,
  type FetchRequest,
  type FetchResponse,
  Produce,
  type ProduceRequest,
  SaslAuthenticate,
  SaslHandshake,
  ShareFetch,
} from "../../../protocol/mod.ts";
import type { QuotaKey } from "../../../state/mod.ts";
import { byteLengthOf } from "../../fetch/fetch_read.ts";
import type { Client, Limit, Limits, Quotas } from "./quotas.ts";

const THROTTLE_TIME_MS_MAX = 0x7fffffff;

/** The quota of each API that has one besides `request_percentage`. */
const QUOTA_OF_API: ReadonlyMap<number, QuotaKey> = new Map([
  [Produce.key, "producer_byte_rate"],
  [Fetch.key, "consumer_byte_rate"],
  [ShareFetch.key, "consumer_byte_rate"],
  [CreateTopics.key, "controller_mutation_rate"],
  [CreatePartitions.key, "controller_mutation_rate"],
  [DeleteTopics.key, "controller_mutation_rate"],
]);
/** Before a login, all clients have the same principal. If these requests counted, one client could delay the logins of all others. */
const EXEMPT_APIS: ReadonlySet<number> = new Set([ApiVersions.key, SaslHandshake.key, SaslAuthenticate.key]);

export class Throttle {
  readonly #quotas: Quotas;
  readonly #clock: Clock;
  readonly #client: Client;
  #known: Client & { readonly revision: number; readonly limits: Limits } | null = null;
  #pausedUntil = 0;
  /** Quotas that this connection has used. */
  readonly #used = new Set<QuotaKey>();

  /** @param client its fields may change between requests. */
  constructor(quotas: Quotas, clock: Clock, client: Client) {
    this.#quotas = quotas;
    this.#clock = clock;
    this.#client = client;
  }

  get isOn(): boolean {
    return this.#quotas.isUsed;
  }

  /**
   * Returns the milliseconds until a request may start. The first Produce or Fetch of a connection also waits for what other connections
   * have used too much, so that a client cannot escape its quota by reconnecting.
   */
  waitMs(apiKey: number): number {
    const limit = this.#limitOf(apiKey);
    if (limit !== undefined && limit.key !== "controller_mutation_rate" && !this.#used.has(limit.key)) this.#charge(limit, 0);
    return Math.max(0, this.#pausedUntil - this.#clock.mono());
  }

  /** Counts the records of a Produce request. Returns the request to execute, which is a smaller one for a Fetch. */
  begin(apiKey: number, request: unknown): unknown {
    const limit = this.#limitOf(apiKey);
    if (limit?.key === "producer_byte_rate") this.#charge(limit, producedBytes(request as ProduceRequest));
    if (limit?.key !== "consumer_byte_rate") return request;
    // The sizes of ShareFetch have the same names and places as those of Fetch.
    const fetch = request as FetchRequest;
    return { ...fetch, maxBytes: Math.min(fetch.maxBytes, Math.ceil(this.#quotas.perWindow(limit))) };
  }

  /** Counts the records of a Fetch response. Returns the response with the time for which the client must pause. */
  end<Response>(apiKey: number, response: Response): Response {
    const limit = this.#limitOf(apiKey);
    if (limit?.key === "consumer_byte_rate") this.#charge(limit, fetchedBytes(response as FetchResponse));
    // `topic_changes.ts` has counted the partitions.
    if (limit?.key === "controller_mutation_rate") this.#charge(limit, 0);
    const throttleTimeMs = Math.min(THROTTLE_TIME_MS_MAX, Math.ceil(this.#pausedUntil - this.#clock.mono()));
    return throttleTimeMs > 0 ? { ...response, throttleTimeMs } : response;
  }

  /** Counts the time since `startedAt` as request time. */
  worked(apiKey: number, startedAt: number): void {
    if (!EXEMPT_APIS.has(apiKey)) this.#charge(this.#limits.request_percentage, this.#clock.mono() - startedAt);
  }

  #limitOf(apiKey: number): Limit | undefined {
    const limits = this.#limits;
    const key = QUOTA_OF_API.get(apiKey);
    return key && limits[key];
  }

  get #limits(): Limits {
    const { principal, clientId = null } = this.#client;
    const { revision } = this.#quotas;
    const known = this.#known;
    if (known?.revision === revision && known.principal === principal && known.clientId === clientId) return known.limits;
    // A raised quota must end the pause. With an unchanged quota, `waitMs` starts the pause again.
    if (known?.revision !== revision) this.#pausedUntil = 0;
    this.#used.clear();
    this.#known = { principal, clientId, revision, limits: this.#quotas.limitsOf(this.#client) };
    return this.#known.limits;
  }

  #charge(limit: Limit | undefined, amount: number): void {
    if (limit === undefined) return;
    this.#used.add(limit.key);
    const delayMs = this.#quotas.charge(limit, amount);
    if (delayMs > 0) this.#pausedUntil = Math.max(this.#pausedUntil, this.#clock.mono() + delayMs);
  }
}

function producedBytes({ topicData }: ProduceRequest): number {
  let bytes = 0;
  for (const { partitionData } of topicData) for (const { records } of partitionData) bytes += byteLengthOf(records);
  return bytes;
}

function fetchedBytes({ responses }: FetchResponse): number {
  let bytes = 0;
  for (const { partitions } of responses) for (const { records } of partitions) bytes += byteLengthOf(records);
  return bytes;
}
