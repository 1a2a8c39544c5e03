/** Collects the sizes of all partitions and the free space of all brokers. */
import type { Deadline, Io } from "../../io/mod.ts";
import type { DescribeLogDirsResponse, NodeId } from "../../protocol/mod.ts";
import type { BalanceInput, DiskUsage, MetadataImage } from "../../state/mod.ts";

/** Returns the data directory of a broker with all its replicas, or null if the broker does not answer. */
export type DescribeDisk = (id: NodeId, deadline: Deadline) => Promise<DescribeLogDirsResponse["results"][number] | null>;

export interface ClusterUsage extends Pick<BalanceInput, "sizes"> {
  readonly disks: ReadonlyMap<NodeId, DiskUsage & { readonly logBytes: number }>;
}

const ANSWER_MS = 3_000;

export async function clusterUsage(io: Io, { brokers }: MetadataImage, describeDisk: DescribeDisk): Promise<ClusterUsage> {
  const disks = new Map<NodeId, DiskUsage & { logBytes: number }>();
  const sizes = new Map<string, number[]>();
  const deadline = io.deadlines.in("describe disks", ANSWER_MS);
  await Promise.all(
    [...brokers.values()].filter(({ fenced }) => !fenced).map(async ({ id }) => {
      const disk = await describeDisk(id, deadline);
      if (disk === null) return;
      let logBytes = 0;
      for (const { name, partitions } of disk.topics) {
        const largest = sizes.get(name) ?? [];
        sizes.set(name, largest);
        for (const { partitionIndex, partitionSize } of partitions) {
          largest[partitionIndex] = Math.max(largest[partitionIndex] ?? 0, Number(partitionSize));
          logBytes += Number(partitionSize);
        }
      }
      disks.set(id, { totalBytes: Number(disk.totalBytes), freeBytes: Number(disk.usableBytes), logBytes });
    }),
  );
  return { disks, sizes };
}
