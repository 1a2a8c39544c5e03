/**
 * Damages the segments and indexes of running nodes, and checks that the cluster repairs them. Any number of replicas may be damaged, but
 * one copy of each committed record stays intact. No client may then get wrong records or a fatal error.
 */
import type { RunningNode } from "../../node/mod.ts";
import { baseOffsetOf, BATCH_HEADER_BYTES, crc32c, hasValidCrc, lastOffsetOf, wholeBatchAt } from "../../protocol/mod.ts";
import type { NodeStorage } from "../../storage/mod.ts";
import type { PageCacheDisk } from "../disk/disk.ts";
import type { SimFile } from "../disk/file.ts";
import type { Draws } from "../random.ts";
import type { World } from "../world.ts";

/** A running node with its disk. */
export interface NodeWithDisk {
  readonly node: RunningNode;
  readonly disk: PageCacheDisk;
}

type Log = NonNullable<ReturnType<NodeStorage["log"]>>;
type Segment = Log["segments"][number];

/** Offsets of one replica that are damaged, or that must stay intact. */
interface Claim {
  readonly node: number;
  readonly partition: string;
  readonly from: number;
  readonly end: number;
  readonly isDamaged: boolean;
}

const KINDS = ["value", "value", "header", "header", "index", "short", "missing"] as const;
/** The base offset comes first in a batch. In a log with gaps, a small change of it cannot be detected. */
const BASE_OFFSET_BYTES = 8;
const OFFSET_ENTRY_BYTES = 8;

const logsOf = ({ node }: NodeWithDisk): readonly Log[] => [...(node.services.storage as NodeStorage).logs()];

export class FileDamage {
  readonly #world: World;
  readonly #claims: Claim[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Damages a random file of `victim`. Does nothing if this could destroy the last copy of a committed record. */
  apply(victim: NodeWithDisk, all: readonly NodeWithDisk[]): void {
    const draws = this.#world.draws("damage");
    const targets = logsOf(victim).flatMap((log) => log.segments.filter(({ written }) => written > 0).map((segment) => ({ log, segment })));
    if (targets.length === 0) return;
    const { log, segment } = draws.pick(targets);
    const kind = draws.pick(KINDS);
    const path = log.store.path(segment, kind === "index" ? draws.pick([".index", ".timeindex", ".txnindex"]) : ".log");
    const file = fileAt(victim.disk, path);
    if (file === null || file.size === 0) return;
    if (kind === "index") changeByte(victim.disk, file, path, draws.below(file.size), draws);
    else {
      const batches = intactBatches(file, segment.written).filter(({ baseOffset }) => baseOffset >= log.logStartOffset);
      if (batches.length === 0) return;
      const { position, size, baseOffset, nextOffset } = draws.pick(batches);
      // After other damage than in a value, the next intact batch may be unknown, even among those that are appended later.
      const end = kind === "value" ? nextOffset : segment === log.segments.at(-1) ? Infinity : log.boundsOf(segment).end;
      if (!this.#claim(victim, all, log, kind === "missing" ? segment.base : baseOffset, end)) return;
      const first = log.isCompacted ? BASE_OFFSET_BYTES : 0;
      const at = position + (kind === "header" ? first + draws.below(BATCH_HEADER_BYTES - first) : size - 1 - draws.below(size / 8 | 0));
      if (kind === "missing") victim.disk.tree.removeFile(path);
      else if (kind === "short") victim.disk.truncate(file, position + draws.below(size));
      else changeByte(victim.disk, file, path, at, draws);
    }
    this.#world.coveragePoint(`sim.damage.${kind}`);
    this.#world.trace.note(this.#world.now, `damage: ${kind} in "${path}" on node ${victim.node.services.nodeId}`);
  }

  /** Reserves the offsets for damage on `victim`, and as an intact copy on another node. Returns false if no node qualifies. */
  #claim(victim: NodeWithDisk, all: readonly NodeWithDisk[], log: Log, from: number, end: number): boolean {
    // Compaction merges segments, and its repair may need the beginning of the log.
    const range = { partition: `${log.topicId}-${log.partition}`, ...log.isCompacted ? { from: 0, end: Infinity } : { from, end } };
    const has = (node: number, isDamaged: boolean) =>
      this.#claims.some((claim) =>
        claim.node === node && claim.isDamaged === isDamaged && claim.partition === range.partition && claim.from < range.end &&
        range.from < claim.end
      );
    const replicas = all.flatMap(({ node: { services: { nodeId, storage } } }) => {
      const copy = storage.log(log.topicId, log.partition);
      return copy === null ? [] : [{ nodeId, highWatermark: copy.highWatermark }];
    });
    const committedEnd = Math.min(range.end, Math.max(...replicas.map(({ highWatermark }) => highWatermark)));
    const node = victim.node.services.nodeId;
    const keeper = replicas.find(({ nodeId, highWatermark }) => nodeId !== node && highWatermark >= committedEnd && !has(nodeId, true));
    if (keeper === undefined || has(node, false)) return false;
    this.#claims.push({ ...range, node, isDamaged: true }, { ...range, node: keeper.nodeId, isDamaged: false });
    return true;
  }
}

/** Returns a description of damage that is left on a node, or null. Reads the simulated disk directly, so that it starts no repair. */
export function damageLeft(at: NodeWithDisk): string | null {
  const { nodeId, storage } = at.node.services;
  const [known] = storage.damage.current;
  if (known !== undefined) return `node ${nodeId} has not repaired ${JSON.stringify(known)}`;
  for (const log of logsOf(at)) {
    // Deleted records are not repaired. The comparison of the replicas reads the rest of their segment.
    const segment = log.segments.find((segment) => segment.written > 0 && segment.base >= log.logStartOffset && !isWhole(at, log, segment));
    if (segment !== undefined) return `node ${nodeId} has not found the damage in "${log.store.path(segment, ".*")}"`;
  }
  return null;
}

function isWhole({ disk }: NodeWithDisk, log: Log, segment: Segment): boolean {
  const last = intactBatches(fileAt(disk, log.store.path(segment, ".log")), segment.written).at(-1);
  const { offsetCount, offsetsCrc } = segment.index;
  const offsets = contentOf(fileAt(disk, log.store.path(segment, ".index")), offsetCount * OFFSET_ENTRY_BYTES);
  return last !== undefined && last.position + last.size === segment.written && crc32c(offsets) === offsetsCrc;
}

function fileAt(disk: PageCacheDisk, path: string): SimFile | null {
  const slash = path.lastIndexOf("/");
  const file = disk.tree.find(path.slice(0, slash))?.entries.get(path.slice(slash + 1));
  return file?.kind === "file" ? file : null;
}

function contentOf(file: SimFile | null, bytesMax: number): Uint8Array {
  const bytes = new Uint8Array(bytesMax);
  return bytes.subarray(0, file?.read(bytes, 0) ?? 0);
}

/** Returns the batches up to the first one with a wrong checksum. */
function intactBatches(file: SimFile | null, bytesMax: number) {
  const bytes = contentOf(file, bytesMax);
  const batches = [];
  for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0 && hasValidCrc(bytes, at); at += size) {
    batches.push({ position: at, size, baseOffset: baseOffsetOf(bytes, at), nextOffset: lastOffsetOf(bytes, at) + 1 });
  }
  return batches;
}

function changeByte(disk: PageCacheDisk, file: SimFile, path: string, position: number, draws: Draws): void {
  const byte = new Uint8Array(1);
  file.read(byte, position);
  byte[0]! ^= 1 << draws.below(8);
  disk.write(file, [byte], position, path);
}
