/**
 * Planted bugs test the simulator: each one is applied to a copy of the source, and the simulator must find it. Each suite has a list of them: `raft.ts`,
 * `peers.ts`, `metadata.ts`, `storage.ts`, `broker.ts`, `cluster.ts`, `failover.ts`, `unclean.ts` and `access.ts`. `transactions.ts` is for the suites broker and cluster.
 * `run.ts` measures how many seeds each bug takes.
 */
import type { SuiteName } from "../../../lib/sim/mod.ts";

export interface PlantedBug {
  /** Short description, unique over all suites. */
  readonly name: string;
  /** The simulator that must find it. */
  readonly suite: SuiteName;
  /** Path from the root of the project, for example `lib/storage/wal/wal.ts`. */
  readonly file: string;
  /** Correct source text, which must occur exactly once in the file. May be a part of a line or several lines. */
  readonly line: string;
  /** The faulty replacement. */
  readonly wrong: string;
  /** Further replacements, for a bug that has an effect only if several places are wrong. */
  readonly also?: readonly { readonly file: string; readonly line: string; readonly wrong: string }[];
  /**
   * Maximum number of seeds of a hunt. If none finds the bug, `npm run sim:night` fails. Default: 1,000. Use about eight times the mean in
   * `docs/internals/planted-bugs.md`. `.ci/run` hunts the first bug of each suite with at most 50.
   */
  readonly seedsMax?: number;
  /** A saved script (tests/sim/scripts/…) that finds the bug. It replaces the seeds. */
  readonly script?: string;
}
