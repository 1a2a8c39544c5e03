/** Planted bugs that lose no data, but let clients wait for as long as a node has failed. */
import type { PlantedBug } from "./types.ts";

const suite = "failover";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "the controller never fences a broker that is silent",
    suite,
    file: "lib/controller/brokers/broker_sessions.ts",
    line: "Math.max(answeredSentAt + silenceMs, this.#sessions.get(id)!.startedAt + sessionMs);",
    wrong: "Infinity;",
    seedsMax: 20,
  },
  {
    name: "a leader that reaches no follower keeps its partitions",
    suite,
    file: "lib/replication/leader/resignations.ts",
    line: "      partition.resign();\n",
    wrong: "",
    seedsMax: 150,
  },
  {
    name: "a node that loses large packets gets its partitions back",
    suite,
    file: "lib/replication/leader/sender.ts",
    line: "this.cannotLead = cannotLead;",
    wrong: "",
    seedsMax: 150,
  },
  {
    name: "a broker with a stalled disk keeps its partitions",
    suite,
    file: "lib/node/cluster.ts",
    line: "membership.setDisk(!isResponding ? ",
    wrong: "membership.setDisk(isResponding && !isResponding ? ",
    seedsMax: 100,
  },
  {
    name: "a broker with a full disk keeps all partitions if one of them needs it",
    suite,
    file: "lib/state/metadata/partitions/full_disk.ts",
    line:
      "hasPartitionsToHandOver(image: MetadataImage, id: NodeId, rules: MetadataRules): boolean {\n  return image.topics.values().some(",
    wrong:
      "hasPartitionsToHandOver(image: MetadataImage, id: NodeId, rules: MetadataRules): boolean {\n  return image.topics.values().every(",
    seedsMax: 100,
  },
  {
    name: "nodes exit when all disks stall together",
    suite,
    file: "lib/node/cluster.ts",
    line: 'storage.extendDeadlines(stalls.state === "waiting")',
    wrong: "storage.extendDeadlines(false)",
    seedsMax: 100,
  },
  {
    name: "leases are too short for a slow network",
    suite,
    file: "lib/controller/settings.ts",
    line: "return leaseMs + roundTrips.lowestLimitMs - BASE_ROUND_TRIP_MAX_MS;",
    wrong: "return leaseMs;",
    seedsMax: 100,
  },
  {
    name: "a follower that its leader cannot reach stays in sync",
    suite,
    file: "lib/replication/leader/slow_follower_check.ts",
    line: "      this.#isUnreachable = true;\n",
    wrong: "",
    seedsMax: 100,
  },
  {
    name: "forwarded requests keep waiting on a node that refuses clients",
    suite,
    file: "lib/broker/connections/listener.ts",
    line: "    this.onRefusal(why);\n",
    wrong: "",
    script: "tests/sim/scripts/failover/forwarded_produce_at_a_stalled_disk.json",
  },
  {
    name: "a node keeps the clients of a load balancer although it is cut off from their leader",
    suite,
    file: "lib/broker/forwarding/part_runner.ts",
    line: "this.leaders.cutOffNodeFor(request, this.#split)",
    wrong: "null",
    seedsMax: 500,
  },
];
