/**
 * The parameters for simulations of Raft and of the cluster metadata. By default, they have the values of a real broker with a fast disk
 * and a reliable network.
 */
import { defaultRaftDriverSettings, type RaftDriverSettings } from "../../controller/mod.ts";
import { defaultPeerSettings, type PeerSettings } from "../../peers/mod.ts";
import { defaultRaftSettings, type RaftSettings } from "../../raft/mod.ts";

const WORLD = {
  /** Mean duration of a disk write. */
  writeMs: 1,
  /** Share of disk writes that take twenty times as long. */
  writeTail: 0,
  /** Mean delay of a message. */
  delayMs: 1,
  /** Share of messages that take up to `strayMs` longer. */
  stray: 0,
  strayMs: 1_000,
  /** Share of messages that are lost. */
  loss: 0,
  /** Share of messages that arrive twice. */
  duplicates: 0,
  /** 1 if a message may overtake earlier ones, otherwise 0. */
  reorder: 0,
  /** Number of additional bytes in each proposal. */
  padding: 0,
  /** Id of the only node that gets faults, or 0 if any node may. If set, the run checks that the healthy nodes keep their leader. */
  flap: 0,
  /**
   * Selects the Raft log store in simulations of the cluster metadata: 1 for the real storage on a simulated disk, 0 for the much faster
   * `ModelDisk`.
   */
  realStore: 0,
  /**
   * Selects the state machine in simulations of Raft over TCP:
   * - 0: a simple counter and hash (`ledger.ts`).
   * - 1: the cluster metadata, which has larger snapshots.
   */
  metadata: 0,
};

export interface Knobs {
  readonly world: Readonly<typeof WORLD>;
  readonly raft: RaftSettings;
  readonly driver: RaftDriverSettings;
  readonly peers: PeerSettings;
}

export function knobsOf(given: Readonly<Record<string, number>>): Knobs {
  const known = { ...WORLD, ...defaultRaftSettings, ...defaultRaftDriverSettings, ...defaultPeerSettings };
  const all = { ...known, ...given };
  return { world: all, raft: all, driver: all, peers: all };
}
