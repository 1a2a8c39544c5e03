/** Planted bugs in the work of several nodes: replication, leadership, fencing and forwarded commands. */
import type { PlantedBug } from "./types.ts";

const tier = "cluster";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "the leader acknowledges records before its followers have them",
    tier,
    file: "lib/replication/in_sync.ts",
    line: "  for (const followerEnd of state.followerEnds) if (followerEnd < end) end = followerEnd;\n",
    wrong: "",
    seedsMax: 50,
  },
  {
    name: "a follower confirms records before they are on its disk",
    tier,
    file: "lib/replication/replica_receiver.ts",
    line: "        partition!.whenCopied(copied.endOffset, item.logStartOffset, (error) => {",
    wrong: "        partition!.whenCopied(0, item.logStartOffset, (error) => {",
  },
  {
    name: "a broker without all committed records becomes leader",
    tier,
    file: "lib/state/metadata/leadership.ts",
    line: "?? replicas.find((id) => elr.includes(id) && isActive(id));",
    wrong: "?? replicas.find((id) => isActive(id));",
  },
  {
    name: "a broker that has restarted continues to lead in the same epoch",
    tier,
    file: "lib/state/metadata/decide_brokers.ts",
    line: "    else if (next.replicas.length > 1 && next.leader === broker.id) next = electLeader(next, isOther, minInSync);\n",
    wrong: "",
  },
  {
    name: "an interrupted command is never repeated on the new controller",
    tier,
    file: "lib/controller/command_router.ts",
    line: "error.outcomeUnknown) attempt = { ...command, isRetry: true };",
    wrong: "error.outcomeUnknown) throw error;",
  },
  {
    name: "records are committed with fewer replicas than min.insync.replicas",
    tier,
    file: "lib/replication/in_sync.ts",
    line: "  return inSyncCount >= effectiveMinInsync(minInsyncReplicas, replicaCount);",
    wrong: "  return inSyncCount > 0 || minInsyncReplicas > replicaCount;",
  },
  {
    name: "a fenced broker stays in sync",
    tier,
    file: "lib/state/metadata/decide_brokers.ts",
    line: "    return electLeader(shrinkInSync(partition, (id) => fenced.has(id), minInSync), isLeft, minInSync);",
    wrong: "    return electLeader(partition, isLeft, minInSync);",
  },
  {
    name: "committed offsets have a single copy",
    tier,
    file: "lib/state/metadata/decide_topics.ts",
    line: "Math.min(wanted, Math.max(1, state.brokers.size))",
    wrong: "1",
  },
  {
    name: "a follower of an empty partition never becomes in sync again",
    tier,
    file: "lib/replication/follower_sender.ts",
    line: "    if (known?.leaderEpoch === partition.leaderEpoch) return this.#add(known);",
    wrong: "    if (known?.leaderEpoch === partition.leaderEpoch) return;",
  },
  {
    name: "a broker answers consumers while it asks to be replaced",
    tier,
    file: "lib/controller/read_lease.ts",
    line: "return this.#suspensions === 0 && ",
    wrong: "return ",
    script: "tests/sim/scripts/cluster/stop_without_answers.json",
  },
  {
    name: "a broker that has lost its disk stays in sync",
    tier,
    file: "lib/state/metadata/decide_brokers.ts",
    line: "const hasLostData = before !== ZERO_UUID && before !== directoryId;",
    wrong: "const hasLostData = before === directoryId && before !== directoryId;",
    seedsMax: 1_300,
  },
  {
    name: "a fenced producer gets the epoch of an older client",
    tier,
    file: "lib/state/transactions/transitions.ts",
    line: "hasNewEpochs && current.version >= 2 && ",
    wrong: "hasNewEpochs && ",
    script: "tests/sim/scripts/cluster/mixed_transaction_protocols.json",
  },
];
