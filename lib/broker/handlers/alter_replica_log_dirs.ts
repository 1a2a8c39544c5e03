/**
 * AlterReplicaLogDirs, versions 1-2 (KIP-113). A node has only one data directory. Moving a partition to this directory succeeds without a
 * change. For any other directory, the error is LOG_DIR_NOT_FOUND.
 */
import {
  AlterReplicaLogDirs,
  type AlterReplicaLogDirsRequest,
  type AlterReplicaLogDirsResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler } from "../handler.ts";
import { missingPartition } from "../operations/led_partition.ts";

export const alterReplicaLogDirs = handler<AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse>({
  api: AlterReplicaLogDirs,
  access: onCluster("alter"),

  async handle(request, { services, deadline }) {
    const { path: dataDirectory } = await services.storage.usage(deadline);
    return rows(request, (path, topic, partition) => {
      if (path !== dataDirectory) return "LOG_DIR_NOT_FOUND";
      if (services.partitions.byName(topic, partition) !== null) return "NONE";
      return missingPartition(services, topic, partition) === "UNKNOWN_TOPIC_OR_PARTITION"
        ? "UNKNOWN_TOPIC_OR_PARTITION"
        : "REPLICA_NOT_AVAILABLE";
    });
  },

  refuse: (request, error) => rows(request, () => error),
});

function rows(
  { dirs }: AlterReplicaLogDirsRequest,
  errorOf: (path: string, topic: string, partition: number) => KafkaErrorName,
): AlterReplicaLogDirsResponse {
  return {
    results: dirs.flatMap(({ path, topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode: errorCode(errorOf(path, name, partitionIndex)) })),
      }))
    ),
  };
}
