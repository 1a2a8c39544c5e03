/** The findings about full, slow and failed disks, and about damaged records. */
import { sizeText } from "../../base/mod.ts";
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import { allowLossCommand, isProtectedTopic } from "../../state/mod.ts";
import type { PartitionProblem, Sample } from "../facts/facts.ts";
import { type Finding, type Fix, fix, sampleText } from "./finding.ts";
import { type Broker, type Cluster, isInCluster, reasonOf, type Rules } from "./cluster.ts";

/** Median duration of a group commit from which a disk counts as slow. Even a spinning disk needs only a tenth of this. */
const SLOW_COMMIT_MS = 250;
/** Free fraction of a disk below which it is nearly full. */
const FREE_FRACTION_MIN = 0.15;
/** Free space that is enough on any disk, as long as the partitions could also double in size. */
const AMPLE_BYTES = 10 * 2 ** 30;

export const diskRules: Rules = { ofBroker: [diskState, diskLimits, damage] };

export const checkDisk = (id: number): Fix => fix(`Look for errors of the disk on the machine of node ${id}`, "dmesg");

const freeSpace = ({ bucket }: Broker): readonly Fix[] => [
  fix("Enlarge the disk, or delete files of other programs. Never remove files from the data directory"),
  fix("Or find the largest topics", "barnabas cluster log-dirs --replicas"),
  ...bucket?.state === "copying"
    ? [
      fix(
        "Let their old records leave the disks. They stay readable from the bucket",
        "barnabas config set topic/TOPIC remote.storage.enable=true",
      ),
    ]
    : [],
  fix(
    `${bucket?.state === "copying" ? "Or" : "Then"} keep their records for a shorter time. This deletes older records`,
    "barnabas config set topic/TOPIC retention.ms=3600000",
  ),
  fix("Or delete all their records now. The space is free a minute later", "barnabas topic delete-records TOPIC --before latest"),
];

const spaceText = ({ disk }: Broker): string =>
  disk === null ? "" : `: ${sizeText(disk.usableBytes)} of ${sizeText(disk.totalBytes)} are free`;

function* diskState(broker: Broker, cluster: Cluster): Iterable<Finding> {
  const { id, snapshotFailure } = broker;
  const about = { severity: "error", nodes: [id] } as const;
  const takeOver = isInCluster(cluster) ? ". Other nodes take over its partitions if they can" : "";
  const failure = reasonOf(broker, "storage_failed");
  if (failure !== undefined) {
    const fixes = [checkDisk(id), fix("Then start the node again")];
    yield { id: "disk-failed", ...about, problem: `Node ${id}: ${failure}`, impact: `The node stores nothing and exits${takeOver}`, fixes };
  }
  if (reasonOf(broker, "storage_stalled") !== undefined) {
    const impact = `The node acknowledges no records, and may exit after "wal.sync.exit.ms"${takeOver}`;
    yield { id: "disk-stalled", ...about, problem: `The disk of node ${id} does not complete a write`, impact, fixes: [checkDisk(id)] };
  }
  if (reasonOf(broker, "storage_full") !== undefined) {
    const impact = `The node rejects new records with KAFKA_STORAGE_ERROR until it has space again${takeOver}`;
    yield { id: "disk-full", ...about, problem: `The disk of node ${id} is full${spaceText(broker)}`, impact, fixes: freeSpace(broker) };
  }
  if (snapshotFailure !== null) {
    yield {
      id: "snapshot-failed",
      severity: "warning",
      nodes: [id],
      problem: `Node ${id} cannot store a snapshot of the metadata: ${snapshotFailure}`,
      impact: "Nothing is lost, but the metadata log grows, and the next start takes longer",
      fixes: [checkDisk(id)],
    };
  }
}

/** Finds disks that still work, but are close to their limits. */
function* diskLimits(broker: Broker): Iterable<Finding> {
  const { id, disk, logBytes, recentCommitMs, unready } = broker;
  if (unready.some(({ code }) => code.startsWith("storage_"))) return;
  if (disk !== null && disk.usableBytes < Math.min(disk.totalBytes * FREE_FRACTION_MIN, Math.max(AMPLE_BYTES, logBytes))) {
    yield {
      id: "disk-nearly-full",
      severity: "warning",
      nodes: [id],
      problem: `The disk of node ${id} is nearly full${spaceText(broker)}`,
      impact: "When the disk is full, the node rejects new records",
      fixes: freeSpace(broker),
    };
  }
  if (recentCommitMs >= SLOW_COMMIT_MS) {
    yield {
      id: "disk-slow",
      severity: "warning",
      nodes: [id],
      problem: `The disk of node ${id} is slow: a write takes ${Math.round(recentCommitMs)} ms`,
      impact: "Producers wait for this disk, with acks=all also if the node is only a follower",
      fixes: [fix("Check whether other programs use the disk, or whether it has reached a limit of its provider"), checkDisk(id)],
    };
  }
}

function problemsText({ count, examples }: Sample<PartitionProblem>): string {
  return `${sampleText({ count, examples: examples.map(({ partition }) => partition) }, "partition")}: ${examples[0]!.cause}`;
}

function* damagedRecords({ id, lostRecords, unrepairedRecords }: Broker, cluster: Cluster): Iterable<Finding> {
  const about = { id: "records-damaged", nodes: [id] } as const;
  if (lostRecords.count > 0) {
    // Records of protected topics cannot be skipped or deleted.
    const skippable = lostRecords.examples.find(({ partition }) => !isProtectedTopic(partition.split(":")[0]!));
    yield {
      ...about,
      severity: "error",
      problem: `Node ${id} has damaged records without an intact copy in ${problemsText(lostRecords)}`,
      impact: "Consumers get CORRUPT_MESSAGE for these records, and do not skip them by themselves" +
        (isInCluster(cluster) ? ". New replicas cannot copy past them" : ""),
      fixes: [
        ...isInCluster(cluster) ? [] : [fix("Stop the broker, restore the damaged file from a backup, and start it again")],
        ...skippable === undefined ? [checkDisk(id)] : [
          fix("Move the consumers to the OFFSET after the damage"),
          fix(
            "Or delete the damaged records. This also deletes all intact records before them",
            `barnabas topic delete-records ${skippable.partition} --before OFFSET`,
          ),
        ],
      ],
    };
  }
  if (unrepairedRecords.count > 0) {
    yield {
      ...about,
      severity: "warning",
      problem: `Node ${id} cannot repair damaged records yet in ${problemsText(unrepairedRecords)}`,
      impact: "These records have one copy fewer, and consumers wait for them while this node leads the partition",
      fixes: [fix(`Start all nodes: the repair continues by itself. The log of node ${id} names what it waits for`)],
    };
  }
}

/** Returns the steps that delete a topic. */
function deletion(topic: string, action: string): readonly Fix[] {
  const [allow, remove] = [allowLossCommand(topic), `barnabas topic delete ${topic}`];
  return allow === null ? [fix(action, remove)] : [fix(`${action}. First accept this loss`, allow), fix("Then delete the topic", remove)];
}

function* damage(broker: Broker, cluster: Cluster): Iterable<Finding> {
  const { id, offlineReplicas, unloadableGroups, unloadableTransactions } = broker;
  yield* damagedRecords(broker, cluster);
  const restore = isInCluster(cluster)
    ? fix(`Start all nodes, so that damaged records can be restored. If node ${id} cannot use a file, remove the cause and restart it`)
    : fix("Stop the broker, restore the damaged files from a backup, and start it again");
  const about = { severity: "error", nodes: [id] } as const;
  if (offlineReplicas.count > 0) {
    const [topic] = offlineReplicas.examples[0]!.partition.split(":");
    const giveUp = deletion(topic!, "Without a backup, delete the topic. This deletes the records of all its partitions");
    yield {
      id: "replicas-offline",
      ...about,
      problem: `Node ${id} has missing or damaged files in ${problemsText(offlineReplicas)}`,
      impact: isInCluster(cluster)
        ? "Clients can use these partitions only if another replica is in sync"
        : "Clients cannot use these partitions",
      fixes: isInCluster(cluster) ? [restore] : [restore, ...giveUp],
    };
  }
  if (unloadableGroups.count > 0) {
    yield {
      id: "groups-not-loaded",
      ...about,
      problem: `Node ${id} cannot load the consumer groups of ${problemsText(unloadableGroups)}`,
      impact: "These groups get COORDINATOR_NOT_AVAILABLE, and no groups can be listed",
      fixes: [restore, ...deletion(OFFSETS_TOPIC, "As a last resort, delete the committed offsets of all groups")],
    };
  }
  if (unloadableTransactions.count > 0) {
    yield {
      id: "transactions-not-loaded",
      ...about,
      problem: `Node ${id} cannot load the transactions of ${problemsText(unloadableTransactions)}`,
      impact: "Their producers get COORDINATOR_NOT_AVAILABLE, and their open transactions block consumers with read_committed",
      fixes: [
        restore,
        ...deletion(TRANSACTIONS_TOPIC, "As a last resort, delete the state of all transactions. Open ones then hang"),
      ],
    };
  }
}
