/**
 * Changes the voters on the Raft leader, on request and as `voter_plan.ts` decides. Needs no timer: the leader's heartbeats drive it, and a
 * node without followers has nothing to change.
 */
import { invariant } from "../../base/mod.ts";
import { type Deadline, type Io, Overloaded } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { Raft } from "../../raft/mod.ts";
import {
  done,
  type MetadataCommand,
  type MetadataImage,
  QUORUM_SIZE_CONFIG,
  type Refusal,
  refusalOfVoterChange,
  refused,
  type Result,
} from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { Proposals } from "../commands/proposals.ts";
import { NotController } from "../errors.ts";
import type { ControllerSettings } from "../settings.ts";
import type { Peers, RaftDriver } from "./raft_driver.ts";
import { keepsLiveMajority, nextVoterChange, type QuorumNode, type VoterChange } from "./voter_plan.ts";

type ChangeVoter = Extract<MetadataCommand, { readonly kind: "changeVoter" }>;

export interface VoterChangesOptions {
  readonly io: Io;
  readonly settings: ControllerSettings;
  readonly driver: RaftDriver;
  readonly proposals: Proposals;
  readonly peers: Peers | null;
}

/** Time between two looks at all nodes. */
const CHECK_MS = 250;
/** Time for which a request waits for nodes that are not live. A new leader has not heard from all of them yet. */
const LIVE_WAIT_MS = 1_000;
/** Maximum number of pending requests. Further ones fail with `Overloaded`. */
const REQUESTS_MAX = 16;

const log = logOf("controller");

export class VoterChanges {
  readonly #options: VoterChangesOptions;
  readonly #raft: Raft;
  /** One callback for each waiting request. They run after each Raft step. */
  readonly #waiting = new Set<() => void>();
  #requests = 0;
  /** The result of the latest check for each node, and the first check that had this result. */
  #seen = new Map<NodeId, { readonly isLive: boolean; readonly since: number }>();
  #checkedAt = -Infinity;
  /** Commit index at the latest check, and at the one before. A node keeps up if it has the entries up to the older index. */
  #commits: readonly [older: number, latest: number] = [0, 0];
  /** The term to which the three fields above belong. */
  #term = 0;

  constructor(options: VoterChangesOptions) {
    this.#options = options;
    this.#raft = options.driver.raft;
  }

  /** Continues waiting requests, and makes the next automatic change. Call this after each Raft step, and when the driver has stopped. */
  stepped(): void {
    for (const check of this.#waiting) check();
    const image = this.#options.proposals.speculative;
    if (image === null || !this.#raft.mayChangeVoters) return;
    const now = this.#options.io.clock.mono();
    const { id: leader, term, commit } = this.#raft;
    if (term === this.#term && now < this.#checkedAt + CHECK_MS) return;
    if (term !== this.#term) this.#seen.clear();
    this.#commits = [term === this.#term ? this.#commits[1] : commit, commit];
    this.#term = term;
    this.#checkedAt = now;
    const nodes = this.#nodes(image, now);
    this.#seen = new Map(nodes.map(({ id, isLive, unchangedMs }) => [id, { isLive, since: now - unchangedMs }]));
    if (this.#requests > 0) return;
    const { voters: founders, quorum } = this.#options.settings;
    // The settings of this node do not show a pending change by hand yet.
    const text = image.configs("broker", "").get(QUORUM_SIZE_CONFIG) ?? quorum.size;
    const size = text === "auto" || text === "manual" ? text : Number(text);
    const change = nextVoterChange({ leader, nodes, founders, size, deadAfterMs: quorum.replaceAfterMs });
    if (change !== null) this.#append(change);
  }

  /**
   * Makes a change that a user has requested, and waits until it is committed. This also ends the automatic changes, which would undo it.
   * @throws {NotController}
   * @throws {Overloaded}
   * @throws {DeadlineExceeded} The outcome is then unknown.
   */
  async request(command: ChangeVoter, deadline: Deadline): Promise<readonly [Result<null>]> {
    if (this.#requests >= REQUESTS_MAX) throw new Overloaded("changes of the voters", REQUESTS_MAX);
    this.#requests++;
    try {
      return await this.#request(command, deadline);
    } finally {
      this.#requests--;
    }
  }

  async #request(command: ChangeVoter, deadline: Deadline): Promise<readonly [Result<null>]> {
    const { io: { clock }, driver, proposals } = this.#options;
    const raft = this.#raft;
    const { term } = raft;
    const waitsUntil = clock.mono() + LIVE_WAIT_MS;
    const isDeposed = (): boolean => !driver.running || raft.role !== "leader" || raft.term !== term;
    const invalid = () => refusalOfVoterChange(proposals.speculative!, raft.voters, command);
    const isDone = (): boolean => raft.voters.includes(command.id) === command.isVoter;
    const mayDecide = (): boolean => {
      if (isDeposed()) return true;
      if (!raft.mayChangeVoters) return false;
      if (isDone() || invalid() !== null) return true;
      return clock.mono() >= waitsUntil || this.#unsafe(command) === null;
    };
    while (driver.stepping || !mayDecide()) await (driver.stepping ? null : this.#until(mayDecide, deadline));
    if (isDeposed()) throw new NotController(raft.leader, false);
    // The state machine answers an invalid request and a repeated one, because its reply waits for the pending entries.
    if (isDone() || invalid() !== null) return await proposals.propose(command, deadline);
    const unsafe = this.#unsafe(command);
    if (unsafe !== null) return [command.isRetry ? refused("REQUEST_TIMED_OUT", unsafe.message) : unsafe];

    // Nothing is awaited from the checks to the append.
    const { lastIndex } = raft;
    const stored = proposals.propose(command, deadline);
    if (raft.lastIndex === lastIndex) return await stored; // The proposal has failed.
    this.#append({ ...command, cause: "a user has requested it" });
    const index = raft.lastIndex;
    // A leader that has removed itself resigns when the change is committed, and keeps its term until the next message.
    const isCommitted = (): boolean => raft.term === term && raft.commit >= index;
    let hasCommitted = false;
    const committed = this.#until(() => (hasCommitted ||= isCommitted()) || isDeposed(), deadline);
    await Promise.all([stored, committed]);
    if (!hasCommitted) throw new NotController(raft.leader, true);
    return [done(null)];
  }

  /** Returns a refusal if the change could stop the cluster, or null. */
  #unsafe(change: ChangeVoter): Refusal | null {
    const nodes = this.#nodes(this.#options.proposals.speculative!, this.#options.io.clock.mono());
    const down = nodes.filter(({ id, isVoter, isLive }) => !isLive && (id === change.id ? change.isVoter : isVoter)).map(({ id }) => id);
    // A node whose join is not committed yet is missing in `nodes`. As a voter, it could block the commit of its own join.
    if (change.isVoter && !nodes.some(({ id, isLive }) => id === change.id && isLive)) {
      return refused("REQUEST_TIMED_OUT", `Cannot add voter ${change.id}: it is down, or has not caught up with the metadata yet`);
    }
    if (keepsLiveMajority(nodes, change)) return null;
    const why = `too few of the voters would be running. Start or remove node ${down.join(" and node ")} first`;
    return refused("INVALID_REQUEST", `Cannot ${change.isVoter ? "add" : "remove"} voter ${change.id}: ${why}`);
  }

  #append({ id, isVoter, cause }: VoterChange): void {
    const { io, driver } = this.#options;
    const { voters: before, mayChangeVoters } = this.#raft;
    invariant(mayChangeVoters && before.includes(id) !== isVoter, "the voters change by one node at a time");
    const voters = isVoter ? [...before, id] : before.filter((voter) => voter !== id);
    log("info", isVoter ? "Adding a voter" : "Removing a voter", { voter: id, cause, voters });
    io.coveragePoint(isVoter ? "raft.voter_added" : "raft.voter_removed");
    driver.submit({ kind: "changeVoters", voters, now: io.clock.mono() });
  }

  /** Returns the voters, and the observers that may vote. */
  #nodes({ nodes, brokers, leaving }: MetadataImage, now: number): readonly QuorumNode[] {
    const { id: own, voters, followers } = this.#raft.status;
    // Without a list of nodes, all nodes are founders. They are observers only after a rescue (decision 36).
    const mayVote = (id: NodeId): boolean => voters.includes(id) || nodes.size === 0 || nodes.get(id)?.mayVote === true;
    return [own, ...followers.map(({ id }) => id)].filter(mayVote).map((id) => {
      const isLive = id === own || this.#isLive(id, now);
      const seen = this.#seen.get(id);
      const broker = brokers.get(id);
      return {
        id,
        isVoter: voters.includes(id),
        isLeaving: leaving.has(id),
        rack: broker?.rack ?? null,
        isLive,
        unchangedMs: seen?.isLive === isLive ? now - seen.since : 0,
        isServing: broker?.fenced === false || nodes.get(id)?.isBroker === false,
      };
    });
  }

  /** A node whose disk is stalled still responds, but falls behind. */
  #isLive(id: NodeId, now: number): boolean {
    const { settings, peers } = this.#options;
    const { learnerId, match, replyReceivedAt } = this.#raft.follower(id)!;
    const responds = now - replyReceivedAt < settings.raft.electionMinMs && (peers?.downSince(id) ?? null) === null;
    return responds && learnerId === 0 && match >= this.#commits[0];
  }

  #until(isOver: () => boolean, deadline: Deadline): Promise<void> {
    let check = (): void => {};
    const waiting = this.#options.io.deadlines.call<void>(deadline, "voters", (resolver) => {
      check = () => void (isOver() && this.#waiting.delete(check) && resolver.resolve());
      this.#waiting.add(check);
      check();
    });
    return waiting.finally(() => this.#waiting.delete(check));
  }
}
