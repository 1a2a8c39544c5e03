/** Describes the copies of records that moves delete without a replacement. */
import { type MetadataImage, targetReplicas } from "../../../state/mod.ts";
import { counted, someOf } from "./words.ts";

interface WantedMove {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[] | null;
}

/** Returns null unless a move leaves its partition with fewer replicas. Even an empty partition loses the protection of later records. */
export function lossOfMoves({ topics }: MetadataImage, moves: readonly WantedMove[]): string | null {
  const shrinking = moves.flatMap(({ topic, partition, replicas }) => {
    const current = topics.get(topic)?.partitions[partition];
    if (current === undefined || replicas === null) return [];
    const countBefore = targetReplicas(current).length;
    if (replicas.length >= countBefore) return [];
    const dropped = current.replicas.filter((node) => !replicas.includes(node));
    const nodes = `${dropped.length === 1 ? "node" : "nodes"} ${dropped.join(", ")}`;
    const text = `"${topic}-${partition}" keeps ${replicas.length} of ${countBefore} replicas and is deleted on ${nodes}`;
    return [{ text, keepsOne: replicas.length === 1 }];
  });
  if (shrinking.length === 0) return null;
  const risk = shrinking.some(({ keepsOne }) => keepsOne) ? " With one replica, the loss of one disk loses all records." : "";
  return `Deletes replicas of ${counted(shrinking.length, "partition")}: ${someOf(shrinking.map(({ text }) => text), "; ")}.${risk}`;
}
