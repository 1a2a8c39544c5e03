/**
 * Deterministic simulation of Barnabas. A whole broker, or a part of it, runs in one process with simulated clocks, disks and networks that
 * fail. Virtual time makes 20 simulated seconds pass in milliseconds, and a seed reproduces every run event by event.
 *
 * How a run works:
 * 1. The *seed* determines the *plan* (`plan.ts`): settings (*knobs*), *workloads* and *faults* with their times.
 * 2. The *world* (`world.ts`) runs the plan. It keeps the virtual clock and a queue of events, and runs one event after the other.
 * 3. Each simulated *machine* (`machine.ts`) has a clock, a disk and a network address. It gives the broker an `Io`, the interface through
 *    which the broker reaches the outside world, so the code of the broker runs unchanged.
 * 4. Fault injection: processes are killed, machines lose power, disks and networks fail. At the *horizon*, a time in the plan, all faults
 *    end.
 * 5. The clients of the workloads record a *history* (`history.ts`): when they invoked each operation, when it completed, and with which
 *    outcome.
 * 6. *Oracles* check rules that must always be true, some during the run and some on the history. The first *violation* ends the run.
 * 7. The runner (`runner.ts`) repeats this for many seeds. The shrinker (`shrink.ts`) reduces a failing plan to its essential parts, which
 *    are saved as a *script* (`script.ts`).
 *
 * There are eight kinds of simulation (*suites*). Each runs another part of Barnabas:
 *
 * | folder     | contents |
 * |------------|----------|
 * | `raft`     | suite: the Raft code with three or five nodes, on simulated disks |
 * | `peers`    | suite: the same with the real connections between nodes, on simulated TCP |
 * | `metadata` | suite: the cluster metadata on top of Raft |
 * | `storage`  | suite: partition logs and write-ahead log of one node, compared with the expected content |
 * | `broker`   | suite: a complete node with clients on other machines |
 * | `cluster`  | suites `cluster` (complete nodes with the same clients), `failover` (one node fails), `unclean` (elections lose records) and `access` (users and ACLs) |
 * | `bucket`   | suite: a cluster that copies itself to a simulated object store, and is restored from it |
 * | `workloads`, `oracles` | clients and invariants of the suites broker, cluster, failover and unclean |
 * | `disk`, `net` | simulated disk with a page cache, simulated TCP network |
 *
 * docs/internals/simulator.md describes the command line and how to add faults, workloads and oracles.
 */
export { Draws } from "./random.ts";
export { type ScheduledEvent, Violation, World } from "./world.ts";
export { type Exit, Machine } from "./machine.ts";
export { formatRecordId, type SimDisk } from "./disk/types.ts";
export { PageCacheDisk, type PageCacheDiskOptions } from "./disk/disk.ts";
export type { SimNet } from "./net/types.ts";
export { SimStore } from "./bucket/store.ts";
export type * from "./plan.ts";
export * from "./history.ts";
export { Network } from "./net/network.ts";
export { NETWORK_DEFAULTS, type NetworkOptions } from "./net/options.ts";
export type * from "./workloads/types.ts";
export { SUITES } from "./suites.ts";
export { type Failure, needsTwoRuns, NO_MONITOR, type RunMonitor, runPlan, runSeeds, type SeedsOptions, Tally } from "./runner.ts";
export { formatScript, parseScript, type Script, ScriptRefused } from "./script.ts";
export { shrink, type Shrunk, violationKey } from "./shrink.ts";
export { findUnknownNames } from "./unknown_names.ts";
