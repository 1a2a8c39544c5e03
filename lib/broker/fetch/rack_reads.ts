/**
 * Lets consumers read from an in-sync replica in their rack (KIP-392, decision 60). The leader sends a consumer to that follower, and the
 * follower sends the consumer back whenever it cannot serve it. Only a leader reports OFFSET_OUT_OF_RANGE or a diverging epoch.
 */
import { ZERO_UUID } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import type { ConnectionInfo, RequestContext } from "../handler.ts";
import { errorRow, type FetchCandidate, type FetchRow } from "./fetch_read.ts";
import type { FetchTarget } from "./fetch_session.ts";

/** Shortest time between two redirects of one connection for one partition. A consumer that returns sooner reads from the leader. */
const REDIRECT_INTERVAL_MS = 30_000;

/** The latest redirect to a follower, by connection and partition. The entries end with the connection or the partition. */
const redirects = new WeakMap<ConnectionInfo, WeakMap<Partition, { readonly at: number; readonly fetchOffset: number }>>();

/** Handles the rack of one fetch request. */
export class RackReads {
  readonly #rack: string;
  readonly #context: RequestContext;
  /** Whether this node is in the consumer's rack. */
  readonly #isNear: boolean;

  private constructor(rack: string, context: RequestContext) {
    this.#rack = rack;
    this.#context = context;
    this.#isNear = rack === context.services.settings.brokerRack;
  }

  /** Returns null if the fetch has no rack, or if its client cannot choose a node. */
  static of(rack: string, context: RequestContext): RackReads | null {
    const { isForwarded, onlyBroker } = context.connection;
    return rack === "" || isForwarded || onlyBroker !== null ? null : new RackReads(rack, context);
  }

  /** Separates the partitions that this node reads from those for which it names a follower. */
  route(all: readonly FetchCandidate[]): { readonly candidates: readonly FetchCandidate[]; readonly redirected: readonly FetchRow[] } {
    if (this.#isNear) return { candidates: allowingFollowers(all), redirected: [] };
    const { settings } = this.#context.services;
    if (settings.replicaSelectorClass === "") return { candidates: all, redirected: [] };
    const redirected: FetchRow[] = [];
    const candidates = all.filter((candidate) => {
      const follower = this.#redirect(candidate);
      if (follower !== undefined) redirected.push(redirectRow(candidate.target, follower));
      return follower === undefined;
    });
    return { candidates, redirected };
  }

  /** Replaces each result that only the leader may give with a redirect to the leader. */
  sendBack(rows: readonly FetchRow[]): readonly FetchRow[] {
    if (!this.#isNear) return rows;
    const { controller: { image }, nodeId, io } = this.#context.services;
    return rows.map((row) => {
      const { topic: name, topicId, partition, currentLeaderEpoch } = row.target;
      const state = (topicId === ZERO_UUID ? image.topics.get(name) : image.topicById(topicId))?.partitions[partition];
      const isFromLeader = row.led?.partition.isLeader ?? state?.leader === nodeId;
      if (isFromLeader) return row;
      if (row.error === null && !row.diverging) {
        if (row.byteLength > 0) io.coveragePoint("fetch.follower_read");
        return row;
      }
      if (state === undefined || row.error === "FENCED_LEADER_EPOCH" || row.error === "UNKNOWN_LEADER_EPOCH") return row;
      // With another leader than the consumer expects, an error makes it refresh its metadata.
      const knowsLeader = state.leader >= 0 && state.leader !== nodeId &&
        (currentLeaderEpoch < 0 || currentLeaderEpoch === state.leaderEpoch);
      return knowsLeader ? redirectRow(row.target, state.leader) : errorRow(row.target, "NOT_LEADER_OR_FOLLOWER");
    });
  }

  /** Chooses the follower that the consumer should read from, and remembers the redirect. Returns undefined if the leader serves it. */
  #redirect({ target: { fetchOffset, currentLeaderEpoch }, partition }: FetchCandidate): number | undefined {
    if (partition.checkEpoch(currentLeaderEpoch) !== null) return undefined;
    if (fetchOffset < partition.logStartOffset || fetchOffset > partition.highWatermark) return undefined;
    const { connection, services: { controller: { image }, io } } = this.#context;
    const near = partition.followersWith(fetchOffset).filter((id) => {
      const broker = image.brokers.get(id);
      return broker?.rack === this.#rack && broker.endpoints.some(({ listener }) => listener === connection.listener);
    });
    if (near.length === 0) return undefined;
    if (!redirects.has(connection)) redirects.set(connection, new WeakMap());
    const known = redirects.get(connection)!;
    const last = known.get(partition);
    const at = io.clock.mono();
    // The follower has sent the consumer back, or the consumer cannot reach it. It must make progress before the next attempt.
    if (last !== undefined && (at - last.at < REDIRECT_INTERVAL_MS || last.fetchOffset === fetchOffset)) return undefined;
    known.set(partition, { at, fetchOffset });
    return near[partition.partition % near.length];
  }
}

/** Lets the in-sync followers among the candidates serve the fetch, and tells them that a consumer reads. */
export function allowingFollowers(candidates: readonly FetchCandidate[]): readonly FetchCandidate[] {
  for (const { partition } of candidates) if (!partition.isLeader) partition.consumerFetched();
  return candidates.map((candidate) => ({ ...candidate, allowsFollower: true }));
}

const redirectRow = (target: FetchTarget, node: number): FetchRow => ({ ...errorRow(target, "NONE"), error: null, preferredReplica: node });
