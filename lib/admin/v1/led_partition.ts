/** Looks up a partition for operations that must run on its leader. */
import type { Services } from "../../broker/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { ledHere, type PartitionName } from "../leaders.ts";
import { Refused } from "./status.ts";
import { topicNamed } from "./topic_schemas.ts";

/** Returns a partition that this node leads. @throws {Refused} with 421 if another node is the leader, and 503 if there is none. */
export function led(services: Services, name: PartitionName): Partition {
  topicNamed(name.topic, services);
  const partition = ledHere(services, name);
  if (!partition.ok) throw new Refused(partition.error, partition.message);
  return partition.value;
}
