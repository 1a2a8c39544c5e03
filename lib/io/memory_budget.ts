/**
 * Divides the memory of a node into one budget for each kind of work that callers can cause (docs/decisions/73_memory_budget.md). A full
 * budget slows down only its own kind of work. The rest of the memory is for the runtime, storage, metadata and garbage.
 */
import type { Deadlines } from "./deadline.ts";
import { MemoryPool } from "./memory_pool.ts";

const MIB = 1024 * 1024;

/** Each budget is a fraction of the node's memory, up to a size beyond which more memory does not help. */
const BUDGETS = {
  /** Received bytes, requests in progress and unsent responses of Kafka connections. Connections without a login count too. */
  connections: { fraction: 3 / 16, bytesMax: 4096 * MIB },
  /** Fetched records that wait for their sockets. Clients that hold none may get half as much again. */
  fetches: { fraction: 1 / 16, bytesMax: 64 * MIB },
  /** For each HTTP listener: unread requests and responses. The connections themselves may use the same amount again. */
  httpConnections: { fraction: 1 / 32, bytesMax: 128 * MIB },
  /** Bodies of HTTP requests, and the values that are parsed from them. */
  httpBodies: { fraction: 3 / 64, bytesMax: 128 * MIB },
  /** Records that HTTP requests read, search or tail. */
  searches: { fraction: 1 / 16, bytesMax: 128 * MIB },
  /** Batches in which ListOffsets searches for a timestamp. */
  timestampSearches: { fraction: 3 / 64, bytesMax: 384 * MIB },
  /** Registered schemas, and the caches of parsed ones. */
  registry: { fraction: 1 / 16, bytesMax: 256 * MIB },
  /** Unfinished records of share groups. Their sessions may use a quarter of this again. */
  shareGroups: { fraction: 1 / 32, bytesMax: 256 * MIB },
  /** Objects on their way to or from the bucket. */
  bucket: { fraction: 1 / 16, bytesMax: 64 * MIB },
  /** Records of tiered topics that were downloaded for readers, and their indexes. */
  history: { fraction: 1 / 16, bytesMax: 256 * MIB },
} as const;

export type MemoryUse = keyof typeof BUDGETS;

/** Returns the size in bytes of one budget of a node that has `limitBytes` of memory, which may be Infinity. */
export function budgetBytes(use: MemoryUse, limitBytes: number): number {
  const { fraction, bytesMax } = BUDGETS[use];
  return Math.min(bytesMax, Math.floor(limitBytes * fraction));
}

/** Returns what one search by timestamp may decompress. Every producer can write a batch of a few KB that grows to this size. */
export const timestampSearchBytes = (limitBytes: number): number => Math.floor(budgetBytes("timestampSearches", limitBytes) / 3);

export class MemoryBudget {
  /** All memory that the node may use. Infinity if it is unknown. */
  readonly limitBytes: number;
  // Each of two budgets has two pools. A request may wait for the second while it holds a part of the first, but never the other way round.
  /** Large bodies, until they are complete. */
  readonly arrivingBodies: MemoryPool;
  /** Complete bodies and their parsed values. */
  readonly httpBodies: MemoryPool;
  /** Matches that a search collects from all leaders. */
  readonly searchResults: MemoryPool;
  /** Batches that this node reads and decompresses. */
  readonly searches: MemoryPool;
  readonly timestampSearches: MemoryPool;

  constructor(limitBytes: number, deadlines: Deadlines) {
    this.limitBytes = limitBytes;
    const pool = (use: MemoryUse, fraction: number) => new MemoryPool(Math.floor(this.budgetOf(use) * fraction), deadlines);
    this.arrivingBodies = pool("httpBodies", 1 / 3);
    this.httpBodies = pool("httpBodies", 2 / 3);
    this.searchResults = pool("searches", 1 / 3);
    this.searches = pool("searches", 2 / 3);
    this.timestampSearches = pool("timestampSearches", 1);
  }

  /** Returns the size of a budget in bytes. */
  budgetOf(use: MemoryUse): number {
    return budgetBytes(use, this.limitBytes);
  }
}
