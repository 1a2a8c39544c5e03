/** A node in simulations of Raft: the real Raft code with a simple replicated state (`ledger.ts`) and a simple log store (`disk.ts`). */
import { RaftDriver, type RaftHost } from "../../controller/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import { type Entry, Raft, type SnapshotMeta } from "../../raft/mod.ts";
import { Machine } from "../machine.ts";
import type { EndKind, World } from "../world.ts";
import { ModelDisk } from "./disk.ts";
import type { Knobs } from "./knobs.ts";
import { chained, commandOf, decodeState, EMPTY_CHAIN, encodeState } from "./ledger.ts";
import type { ClusterContext, Member, ProposalOutcome, StateMachineFactory } from "./member.ts";
import type { RaftNetwork } from "./network.ts";
import type { Oracles } from "./oracles.ts";

export const LEDGER: StateMachineFactory = () => ({
  member: (id, context) => new LedgerMember(id, context),
  stateOf: (_, data) => decodeState(data),
});

class LedgerMember implements Member, RaftHost {
  readonly id: NodeId;
  readonly machine: Machine;
  readonly disk: ModelDisk;
  readonly #world: World;
  readonly #knobs: Knobs;
  readonly #voters: readonly NodeId[];
  readonly #network: RaftNetwork;
  readonly #oracles: Oracles;
  #driver: RaftDriver | null = null;
  #applied = 0;
  #chain = EMPTY_CHAIN;
  #pending: { readonly index: number; readonly data: Uint8Array; readonly onOutcome: (outcome: ProposalOutcome) => void }[] = [];

  constructor(id: NodeId, { world, voters, knobs, network, oracles }: ClusterContext) {
    this.id = id;
    this.#world = world;
    this.#knobs = knobs;
    this.#voters = voters;
    this.#network = network;
    this.#oracles = oracles;
    this.disk = new ModelDisk(world, id, oracles, knobs.world);
    this.machine = new Machine(world, `node${id}`, this.disk, network.net);
    network.addNode(id, this.machine, () => oracles.checkCore(this));
  }

  get clock(): { mono(): number } {
    return this.machine.clock;
  }
  get core(): Raft | null {
    return this.machine.process === null ? null : this.#driver?.raft ?? null;
  }
  get isLearner(): boolean {
    return this.disk.isLearner;
  }
  get applied(): number {
    return this.#applied;
  }
  get state(): number {
    return this.#chain;
  }

  start(): void {
    const io = this.machine.start();
    const store = this.disk.open(this.machine.process!, this.machine.clock);
    const { snapshot } = store.recovered;
    this.#oracles.checkRecovered(this.disk);
    this.#restore(snapshot === null ? null : snapshot.data);
    const election = io.random("election");
    const raft = new Raft({
      id: this.id,
      voters: this.#voters,
      recovered: store.recovered,
      settings: this.#knobs.raft,
      learnerId: 1 + Math.floor(io.random("learner").float() * 2 ** 52),
      random: () => election.float(),
    });
    const peers = this.#network.attach(this.id, io, (message) => this.#oracles.checkMessage(this, message));
    this.#driver = new RaftDriver(io, this.#knobs.driver, raft, store, peers, this);
    this.#driver.start();
  }

  end(kind: EndKind): void {
    this.machine.end(kind);
    this.#completeAllAsUnknown();
  }

  propose(id: number, onOutcome: (outcome: ProposalOutcome) => void): void {
    const data = commandOf(id, this.#knobs.world.padding);
    const index = this.#driver!.propose(data);
    this.#pending.push({ index, data, onOutcome });
  }

  // `RaftDriver` calls the following methods.

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#oracles.checkApplied(this, entry, this.#applied);
      this.#applied = entry.index;
      this.#chain = chained(this.#chain, entry);
      this.#oracles.checkState(this.id, entry.index, this.#chain);
      const first = this.#pending[0];
      if (first !== undefined && first.index === entry.index) {
        this.#pending.shift();
        first.onOutcome(first.data === entry.data ? "committed" : "unknown");
      }
    }
  }

  install(meta: SnapshotMeta, data: Uint8Array): void {
    if (meta.index <= this.#applied) this.#world.fail(`Node ${this.id} installs snapshot ${meta.index} over entry ${this.#applied}`);
    if (this.disk.snapshotIndex < meta.index) this.#world.fail(`Node ${this.id} installs snapshot ${meta.index} before it is stored`);
    this.#restore(data);
  }

  roleChanged(): void {
    this.#oracles.checkRole(this);
    if (this.core!.role !== "leader") this.#completeAllAsUnknown();
  }

  takeSnapshot(): Uint8Array {
    return encodeState(this.#applied, this.#chain);
  }

  failed(error: Error): void {
    this.#completeAllAsUnknown();
    const isOfDisk = error.name === "IoFailed" || error.name === "DeadlineExceeded";
    if (!isOfDisk) this.#world.fail(`Node ${this.id} gave up: ${error.stack ?? error.message}`);
  }

  #restore(data: Uint8Array | null): void {
    const { index, state } = data === null ? { index: 0, state: EMPTY_CHAIN } : decodeState(data);
    this.#applied = index;
    this.#chain = state;
    this.#oracles.checkState(this.id, index, state);
  }

  #completeAllAsUnknown(): void {
    const pending = this.#pending;
    this.#pending = [];
    for (const { onOutcome } of pending) onOutcome("unknown");
  }
}
