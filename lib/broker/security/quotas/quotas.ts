/**
 * Counts what clients use of their quotas on this node, with one token bucket per quota and group of clients.
 * Source: KIP-13, KIP-55, KIP-124, KIP-599.
 */
import type { BrokerSettings } from "../../../config/mod.ts";
import type { Controller } from "../../../controller/types.ts";
import type { Clock } from "../../../io/mod.ts";
import { entityKey, QUOTA_KEYS, type QuotaEntity, type QuotaKey } from "../../../state/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";

/** Clients choose their ids, so their number needs a limit. Above it, the bucket that was used least recently is dropped. */
const BUCKETS_MAX = 20_000;
/** Client ids that are equal up to this length share a bucket. */
const CLIENT_ID_CHARACTERS_MAX = 256;
const LOG_EVERY_MS = 10_000;
const USER_PREFIX = "User:";

const log = logOf("broker");

export interface Client {
  readonly principal: string;
  readonly clientId?: string | null;
}

/** The quota that applies to a client. */
export interface Limit {
  readonly key: QuotaKey;
  /** Bytes, partitions, or milliseconds of request time. */
  readonly perSecond: number;
  /** Names the clients that share the quota. */
  readonly group: string;
}

export type Limits = Readonly<Partial<Record<QuotaKey, Limit>>>;

interface Bucket {
  readonly perSecond: number;
  /** Negative if the clients have used more than their quota. */
  tokens: number;
  at: number;
}

export class Quotas {
  /** Number of requests that have exceeded each quota. */
  readonly exceeded = new Map(QUOTA_KEYS.map((key) => [key, 0]));
  readonly #clock: Clock;
  readonly #controller: Pick<Controller, "image">;
  readonly #settings: BrokerSettings;
  /** Ordered by last use, oldest first. */
  readonly #buckets = new Map<string, Bucket>();
  #loggedAt = -Infinity;

  constructor(clock: Clock, controller: Pick<Controller, "image">, settings: BrokerSettings) {
    this.#clock = clock;
    this.#controller = controller;
    this.#settings = settings;
  }

  /** False while the cluster has no quota at all. */
  get isUsed(): boolean {
    return this.#controller.image.access.quotas.size > 0;
  }

  /** Changes whenever `limitsOf` may return something else. */
  get revision(): number {
    return this.#controller.image.access.revision;
  }

  /** Returns the most specific value of each quota. Nodes and the program that embeds a broker have no quotas. */
  limitsOf({ principal, clientId }: Client): Limits {
    const limits: Partial<Record<QuotaKey, Limit>> = {};
    if (!this.isUsed || !principal.startsWith(USER_PREFIX)) return limits;
    const id = clientId ?? "";
    for (const entity of entitiesOf(principal.slice(USER_PREFIX.length), id)) {
      const values = this.#controller.image.access.quotas.get(entityKey(entity))?.values;
      if (values === undefined) continue;
      // A default is not shared: each user or client id gets the full quota.
      const group = entityKey({
        ...("user" in entity && { user: principal.slice(USER_PREFIX.length) }),
        ...("clientId" in entity && { clientId: id.slice(0, CLIENT_ID_CHARACTERS_MAX) }),
      });
      for (const key of QUOTA_KEYS) {
        const value = values[key];
        if (value !== undefined) limits[key] ??= { key, group, perSecond: key === "request_percentage" ? value * 10 : value };
      }
    }
    return limits;
  }

  perWindow({ perSecond }: Limit): number {
    return perSecond * this.#settings.quotaWindowSizeSeconds;
  }

  /** Returns how much the clients may use at once. Negative while they are over their quota. */
  available(limit: Limit): number {
    return this.#refilled(limit).tokens;
  }

  /** Counts `amount` as used. Returns the milliseconds until the clients are within their quota again, or 0. */
  charge(limit: Limit, amount: number): number {
    const bucket = this.#refilled(limit);
    bucket.tokens -= amount;
    if (bucket.tokens >= 0) return 0;
    // As in Kafka, request time delays by one window at most, so that heartbeats still arrive in time.
    if (limit.key === "request_percentage") bucket.tokens = Math.max(bucket.tokens, -this.perWindow(limit));
    const delayMs = -bucket.tokens / limit.perSecond * 1000;
    if (amount > 0) this.#report(limit, delayMs, bucket.at);
    return delayMs;
  }

  /** Returns the bucket with the tokens that it has now. A changed quota starts with a full bucket. */
  #refilled(limit: Limit): Bucket {
    const { key, group, perSecond } = limit;
    const name = `${key} ${group}`;
    const now = this.#clock.mono();
    const capacity = this.perWindow(limit) * this.#settings.quotaWindowNum;
    const known = this.#buckets.get(name);
    const bucket = known?.perSecond === perSecond ? known : { perSecond, tokens: capacity, at: now };
    bucket.tokens = Math.min(capacity, bucket.tokens + (now - bucket.at) / 1000 * perSecond);
    bucket.at = now;
    this.#buckets.delete(name);
    this.#buckets.set(name, bucket);
    if (this.#buckets.size > BUCKETS_MAX) this.#buckets.delete(this.#buckets.keys().next().value!);
    return bucket;
  }

  #report({ key, group }: Limit, delayMs: number, now: number): void {
    this.exceeded.set(key, this.exceeded.get(key)! + 1);
    if (now - this.#loggedAt < LOG_EVERY_MS) return;
    this.#loggedAt = now;
    log("info", "Throttled clients that exceed their quota", { quota: key, ...JSON.parse(group), delayMs: Math.ceil(delayMs) });
  }
}

/** Returns the entities whose quotas can apply to a client, in Kafka's order of precedence. */
function entitiesOf(name: string, id: string): readonly QuotaEntity[] {
  const ids = [{ clientId: id }, { clientId: null }];
  return [...[name, null].flatMap((user) => [...ids.map((ofId) => ({ user, ...ofId })), { user }]), ...ids];
}
