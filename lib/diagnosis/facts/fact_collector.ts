/**
 * Collects the facts of this node and of all others, and answers the same question of other nodes. Exists from the first moment of the
 * start, because a node that cannot start needs a diagnosis most.
 */
import type { FactExchange } from "../../controller/mod.ts";
import { type Io, stopIfBroken } from "../../io/mod.ts";
import { VERSION } from "../../version.ts";
import type { AnyRules } from "../findings/cluster.ts";
import { BrokerFactsReader, type BrokerParts } from "./broker_facts.ts";
import { type ClusterFacts, type NodeFacts, RESTORING } from "./facts.ts";

/** The connections of a node to the rest of its cluster. */
export interface OtherNodes {
  readonly commands: { readonly facts: FactExchange };
  readonly raft: { problemOf(node: number): string | null };
  readonly network: { withoutLargePackets(): readonly number[] };
  /** Returns why the node is still starting. */
  waitsFor(): string;
}

/** Time limit for the answer of another node. That node may wait half a second for its disk. */
const ANSWER_MS = 2_000;

export class FactCollector {
  readonly io: Io;
  readonly rules: readonly AnyRules[];
  readonly #settings: { readonly nodeId: number };
  /** Why the start waits before the node has opened its data, or null. */
  startProblem: string | null = null;
  /** Whether the start waits for the restore of the cluster. */
  isRestoring = false;
  #others: OtherNodes | null = null;
  #broker: BrokerFactsReader | null = null;

  /** @param settings the id changes if the node gets one from its cluster. */
  constructor(io: Io, settings: { readonly nodeId: number }, rules: readonly AnyRules[] = []) {
    this.rules = rules;
    this.io = io;
    this.#settings = settings;
  }

  get nodeId(): number {
    return this.#settings.nodeId;
  }

  /** Includes the other nodes from now on. */
  connect(others: OtherNodes): void {
    this.#others = others;
    others.commands.facts.serve(async () => ({ version: VERSION, json: JSON.stringify(await this.#own()) }));
  }

  /** Includes the facts of the broker from now on. Call this when the node has started. */
  started(parts: BrokerParts): void {
    this.#broker = new BrokerFactsReader(parts);
  }

  /** Returns why the node is still starting. */
  waitsFor(): string {
    if (this.isRestoring) return RESTORING;
    return this.#others?.waitsFor() ?? this.startProblem ?? "it is recovering its data";
  }

  async collect(): Promise<ClusterFacts> {
    const { nodeId } = this.#settings;
    const own = this.#own().then((facts) => ({ kind: "answered", id: nodeId, facts, clockAheadMs: { min: 0, max: 0 } } as const));
    const nodes = await Promise.all([own, ...this.#others?.commands.facts.others.map((id) => this.#ask(id)) ?? []]);
    return { nodeId, nodes: nodes.sort((a, b) => a.id - b.id) };
  }

  async #own(): Promise<NodeFacts> {
    const read = await this.#broker?.read().then((broker) => ({ broker }), (error: unknown) => {
      stopIfBroken(this.io, error);
      return { broker: null, failure: String(error) };
    });
    const unreachable = this.#others?.commands.facts.others.flatMap((node) => {
      const cause = this.#others!.raft.problemOf(node);
      return cause === null ? [] : [{ node, cause }];
    });
    const withoutLargePackets = this.#others?.network.withoutLargePackets() ?? [];
    const waitsFor = read === undefined ? this.waitsFor() : null;
    return { wallMs: this.io.clock.wall(), unreachable: unreachable ?? [], withoutLargePackets, waitsFor, broker: null, ...read };
  }

  async #ask(id: number): Promise<ClusterFacts["nodes"][number]> {
    const { clock, deadlines } = this.io;
    const askedMs = clock.wall();
    const answer = await this.#others!.commands.facts.ask(id, deadlines.in("diagnosis.ask", ANSWER_MS));
    if ("failure" in answer) return { kind: "silent", id, cause: answer.failure };
    if (answer.version !== VERSION) return { kind: "other version", id, version: answer.version };
    const facts = JSON.parse(answer.json) as NodeFacts;
    return { kind: "answered", id, facts, clockAheadMs: { min: facts.wallMs - clock.wall(), max: facts.wallMs - askedMs } };
  }
}
