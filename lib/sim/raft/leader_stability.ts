/**
 * Checks that a single faulty node cannot depose a healthy leader (Raft thesis, section 9.6).
 *
 * A pre-vote protects only a leader that the voters know. If a majority grants a pre-vote for the next term before the first message of the
 * new leader arrives, the next election is correct and deposes that leader.
 */
import type { Message } from "../../raft/mod.ts";
import type { World } from "../world.ts";

export class LeaderStability {
  readonly #world: World;
  readonly #flappingNode: number;
  /** The latest healthy node that has won an election, or null if there is none yet. */
  #leader: { readonly id: number; readonly term: number } | null = null;
  /** For each node: the latest term in which it has sent or accepted an append. */
  readonly #appendTerms: number[] = [];
  /** Nodes that granted a pre-vote before they knew a leader of the previous term. The key is `term * 16 + candidate id`. */
  readonly #earlyGrants = new Map<number, Set<number>>();
  /** The latest term whose election was started with a majority of such pre-votes. */
  #earlyElectionTerm = 0;

  /** @param flappingNode id of the only node with faults. */
  constructor(world: World, flappingNode: number) {
    this.#world = world;
    this.#flappingNode = flappingNode;
  }

  /** Records a message that a node has sent. */
  sent(message: Message, majority: number): void {
    const { kind, from, to, term } = message;
    const knowsLeader = (this.#appendTerms[from] ?? 0) >= term - 1;
    if (kind === "append" || kind === "appendReply" && message.success) this.#appendTerms[from] = term;
    else if (kind === "preVoteReply" && message.granted && !knowsLeader) {
      const key = term * 16 + to;
      this.#earlyGrants.set(key, (this.#earlyGrants.get(key) ?? new Set<number>()).add(from));
    } else if (kind === "vote" && (from === this.#flappingNode || !knowsLeader)) {
      const grants = 1 + (this.#earlyGrants.get(term * 16 + from)?.size ?? 0);
      if (grants >= majority) this.#earlyElectionTerm = Math.max(this.#earlyElectionTerm, term);
    }
  }

  /** Checks that the winner of an election does not replace a healthy leader, unless an early election has deposed that leader. */
  checkElected(id: number, term: number): void {
    if (id === this.#flappingNode) return;
    if (this.#leader !== null && this.#earlyElectionTerm <= this.#leader.term) {
      this.#world.fail(`Node ${this.#flappingNode} alone flaps, and leader ${this.#leader.id} was deposed`);
    }
    this.#leader = { id, term };
  }
}
