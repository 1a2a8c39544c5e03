/** Finds placements and settings in the metadata that do no harm now, but will at the next failure, move or mistake. Pure. */
import { ALLOW_LOSS_CONFIG } from "../../protocol/mod.ts";
import { allowsLoss, type MetadataImage, newReplicas, ONLY_REPLICA, targetReplicas, type TopicImage } from "../../state/mod.ts";
import { type MetadataFacts, NAMES_MAX, type Sample, type Throttle } from "./facts.ts";

const THROTTLED_RATES = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const THROTTLED_FOLLOWERS = "follower.replication.throttled.replicas";
const THROTTLED_REPLICAS = ["leader.replication.throttled.replicas", THROTTLED_FOLLOWERS];
const REPLICAS_WANTED = 3;

const namesOf = <T>(all: readonly T[]): Sample<T> => ({ count: all.length, examples: all.slice(0, NAMES_MAX) });

export function settingFacts(image: MetadataImage): Pick<MetadataFacts, "singleReplica" | "oldThrottles" | "unprotectedTopics"> {
  const topics = [...image.topics.values()];
  return {
    singleReplica: singleReplica(image, topics),
    oldThrottles: oldThrottles(image, topics),
    unprotectedTopics: topics.filter(allowsLoss).map(({ name }) => name),
  };
}

/** Leaves out internal topics, which get their replicas by themselves, and topics that have one replica on purpose. */
function singleReplica({ brokers, leaving }: MetadataImage, topics: readonly TopicImage[]): MetadataFacts["singleReplica"] {
  const brokerCount = [...brokers.keys()].filter((id) => !leaving.has(id)).length;
  const replicaCounts = ({ partitions }: TopicImage) => partitions.map((partition) => targetReplicas(partition).length);
  const needsReplicas = ({ internal, configs }: TopicImage) => !internal && configs.get(ALLOW_LOSS_CONFIG)?.trim() !== ONLY_REPLICA;
  const found = brokerCount < 2 ? [] : topics.filter((topic) => needsReplicas(topic) && replicaCounts(topic).includes(1));
  // The suggested number must not take replicas from other partitions of these topics.
  const wanted = found.flatMap(replicaCounts).reduce((most, count) => Math.max(most, count), REPLICAS_WANTED);
  return { ...namesOf(found.map(({ name }) => name)), replicasWanted: Math.min(wanted, brokerCount) };
}

/** Returns the throttles that belong to no running move. `kafka-reassign-partitions` removes its throttles only with `--verify`. */
function oldThrottles(image: MetadataImage, topics: readonly TopicImage[]): Sample<Throttle> {
  const inUse = new Set(topics.filter(throttlesRunningMove));
  const throttle = (resource: string, configs: ReadonlyMap<string, string>, names: readonly string[]): Throttle[] => {
    const settings = names.filter((name) => (configs.get(name) ?? "").trim() !== "");
    return settings.length === 0 ? [] : [{ resource, settings }];
  };
  const brokers = inUse.size > 0 ? [] : ["", ...[...image.brokers.keys()].sort((a, b) => a - b).map(String)];
  return namesOf([
    ...brokers.flatMap((id) => throttle(id === "" ? "broker" : `broker/${id}`, image.configs("broker", id), THROTTLED_RATES)),
    ...topics.flatMap((topic) => inUse.has(topic) ? [] : throttle(`topic/${topic.name}`, topic.configs, THROTTLED_REPLICAS)),
  ]);
}

/** Returns whether a topic lists a replica that a running move adds. Moves of the balancer do not change this list. */
function throttlesRunningMove({ configs, partitions }: TopicImage): boolean {
  const listed = configs.get(THROTTLED_FOLLOWERS)?.split(",").map((entry) => entry.trim());
  if (listed === undefined) return false;
  const entries = new Set(listed);
  return partitions.some((one) => newReplicas(one).some((id) => entries.has("*") || entries.has(`${one.partition}:${id}`)));
}
