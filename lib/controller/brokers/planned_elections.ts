/**
 * Elects preferred leaders without losing records that were acknowledged with `acks=1` (decision 69). The current leader of each partition
 * requests the election when its followers have these records. This file asks the leaders, and waits for the result in the metadata.
 */
import type { Deadline } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import { type Election, mayElectPreferred, type MetadataImage, type PartitionKey, preferredElectionResult } from "../../state/mod.ts";
import type { CommandRouter } from "../commands/command_router.ts";
import type { ElectionRequests } from "../commands/election_requests.ts";

export interface PlannedElectionsOptions {
  readonly commands: Pick<CommandRouter, "run" | "whenTrue">;
  readonly requests: Pick<ElectionRequests, "send">;
  readonly image: () => MetadataImage;
}

/** Interval at which the requests are repeated. A leader ignores a request while its metadata is older than that of the sender. */
const REPEAT_MS = 200;
/** Maximum number of partitions in the requests of one round. */
const PARTITIONS_MAX = 1_000;

/**
 * Returns one result for each partition. With null, elects wherever that is possible.
 * @throws {DeadlineExceeded} The elections may still happen.
 * @throws {NotController}
 */
export async function electPreferredLeaders(
  { commands, requests, image }: PlannedElectionsOptions,
  partitions: readonly PartitionKey[] | null,
  deadline: Deadline,
): Promise<readonly Election[]> {
  // The dry run also brings the metadata of this node up to date.
  const planned = await commands.run({ kind: "electLeaders", partitions, isUnclean: false }, deadline, true);
  const stateOf = ({ topic, partition }: PartitionKey) => image().topics.get(topic)?.partitions[partition];
  const isPending = (key: PartitionKey): boolean => {
    const state = stateOf(key);
    return state !== undefined && mayElectPreferred(state);
  };
  let pending: readonly PartitionKey[] = planned.filter(({ row }) => row.ok).filter(isPending);
  while (pending.length > 0) {
    const round = pending.slice(0, PARTITIONS_MAX);
    for (const [leader, keys] of Map.groupBy(round, (key) => stateOf(key)!.leader as NodeId)) {
      requests.send(leader, keys.map(({ topic, partition }) => ({ topicId: image().topics.get(topic)!.topicId, partition })));
    }
    await commands.whenTrue(() => !round.some(isPending), deadline, "leaders of the partitions", REPEAT_MS);
    pending = pending.filter(isPending);
  }
  return planned.map((election) => election.row.ok ? { ...election, row: preferredElectionResult(image(), election) } : election);
}
