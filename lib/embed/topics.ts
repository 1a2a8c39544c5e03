/** Creates, finds and deletes topics of an embedded broker, through the same controller commands as client requests. */
import type { BootTopic } from "../node/mod.ts";
import type { TopicImage } from "../state/metadata/image.ts";
import { RequestRefused } from "./errors.ts";
import { type Nodes, type TimedCall, topicIn } from "./nodes.ts";

export interface FixtureTopic {
  /** Number of partitions. Default: `num.partitions`. */
  readonly partitions?: number;
  /** Number of replicas, at most the number of nodes. Default: `default.replication.factor`, which is 3 with three nodes. */
  readonly replicationFactor?: number;
  readonly configs?: Readonly<Record<string, string>>;
}

/** A topic that exists from the start. */
export type StartTopic = string | FixtureTopic & { readonly name: string };

/** @internal */
export function bootTopic(topic: StartTopic): BootTopic {
  const { name, partitions = -1, replicationFactor = -1, configs = {} } = typeof topic === "string" ? { name: topic } : topic;
  return { name, partitions, replicationFactor, configs: new Map(Object.entries(configs)) };
}

/** @internal @throws {RequestRefused} for example if the topic already exists. */
export async function createTopic(nodes: Nodes, name: string, topic: FixtureTopic, call: TimedCall): Promise<TopicImage> {
  const configs = Object.entries(topic.configs ?? {}).map(([name, value]) => ({ name, value }));
  const wanted = { name, partitions: topic.partitions ?? -1, replicationFactor: topic.replicationFactor ?? -1, assignments: [], configs };
  const [row] = await nodes.write("controller", call, ({ controller }) => controller.createTopics([wanted], false, call.deadline));
  if (!row!.ok) throw new RequestRefused(row!.error, row!.message ?? `Cannot create "${name}": ${row!.error}`);
  return row!.value;
}

/** @internal @throws {RequestRefused} for example if the topic does not exist. */
export async function deleteTopic(nodes: Nodes, name: string, call: TimedCall): Promise<void> {
  const [row] = await nodes.write("controller", call, ({ controller }) => controller.deleteTopics([{ name }], call.deadline));
  if (!row!.ok) throw new RequestRefused(row!.error, row!.message ?? `Cannot delete "${name}": ${row!.error}`);
}

/** @internal Returns the topic. Creates the topic if it is missing and `auto.create.topics.enable` is on. @throws {RequestRefused} */
export async function topicOf(nodes: Nodes, name: string, call: TimedCall): Promise<TopicImage> {
  const latest = () => nodes.retry(call, () => nodes.latest());
  const { controller: { image }, services } = await latest();
  if (image.topics.has(name) || !services.settings.autoCreateTopicsEnable) return topicIn(image, name);
  try {
    return await createTopic(nodes, name, {}, call);
  } catch (error) {
    if (error instanceof RequestRefused && error.error === "TOPIC_ALREADY_EXISTS") return topicIn((await latest()).controller.image, name);
    throw error;
  }
}
