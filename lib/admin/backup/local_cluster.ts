/**
 * Lets the client's code run inside a node, in the name of a caller of the HTTP API. Requests go to the handlers without a socket. The node
 * appears as the only broker, and forwards what other nodes must execute.
 */
import { type Caller, kafkaErrorOf, type Readiness, type Services } from "../../broker/mod.ts";
import { type CallOptions, clientSettings, type Cluster, KafkaError, retry, type TopicView } from "../../client/mod.ts";
import { InvariantBroken } from "../../io/mod.ts";
import { type AnyApi, decode, encode, type Message, Reader, Writer } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";

/** @param signal ends all requests that have not begun. They also end when the node stops. */
export function localCluster(services: Services, readiness: Pick<Readiness, "phase">, caller: Caller, signal: AbortSignal): Cluster {
  const { io, nodeId, controller, authorizer } = services;
  const options = clientSettings({ bootstrapServers: "localhost:1", requestTimeoutMs: services.settings.requestTimeoutMs });
  const pause = (ms: number) => new Promise<void>((resolve) => io.timers.after(ms, resolve));
  const clock = { mono: () => io.clock.mono(), random: () => io.random("client").float(), pause };
  const isVisible = (name: string) => authorizer.allowsQuietly(caller, "describe", "topic", name);
  const viewOf = (name: string): TopicView | KafkaError => {
    const topic = controller.image.topics.get(name);
    if (!isVisible(name)) return new KafkaError("TOPIC_AUTHORIZATION_FAILED", `Cannot describe topic "${name}"`);
    return topic === undefined ? new KafkaError("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${name}"`) : topicView(topic);
  };
  const nothing = () => Promise.resolve();
  const unused = (): never => {
    throw new InvariantBroken("only admin clients run inside a node");
  };
  return {
    options,
    connectionFailures: 0,
    async call(_target, api, draft, callOptions) {
      signal.throwIfAborted();
      if (readiness.phase === "draining") throw new KafkaError("BROKER_NOT_AVAILABLE", "The node is stopping", { retriable: false });
      return await execute(services, caller, api as AnyApi, draft, callOptions);
    },
    versionOf: (_target, { maxVersion }) => Promise.resolve(maxVersion),
    nodes: () => Promise.resolve([{ id: nodeId, host: "", port: 0, rack: null }]),
    clusterId: () => Promise.resolve(controller.image.clusterId),
    topics: (names) => Promise.resolve(new Map(names.map((name) => [name, viewOf(name)]))),
    allTopics: () => Promise.resolve([...controller.image.topics.values()].filter(({ name }) => isVisible(name)).map(topicView)),
    coordinator: (type, key, deadline) =>
      // The lookup creates the coordinators' topic if it is missing.
      (type === "group" ? services.groups : services.transactions).locate(key, deadline).then(() => nodeId),
    retry: (deadline, attempt) => retry(clock, options, deadline, attempt),
    forgetTopic() {},
    forgetNodes() {},
    forgetCoordinator() {},
    hintLeader: unused,
    sendWithoutReply: unused,
    featureLevel: unused,
    connect: nothing,
    close: nothing,
    [Symbol.asyncDispose]: nothing,
  };
}

const topicView = ({ name, topicId, internal, partitions }: TopicImage): TopicView => ({ name, topicId, isInternal: internal, partitions });

async function execute(services: Services, caller: Caller, api: AnyApi, draft: unknown, { deadline, maxVersion }: CallOptions) {
  const version = Math.min(api.maxVersion, maxVersion ?? Infinity);
  // Encoding fills in the default values, and copies the records of a response out of the log's buffers.
  const transferred = (message: Message<unknown, unknown>, value: unknown) => {
    const writer = new Writer(1_024);
    encode(message, version, value, writer);
    return decode(message, version, new Reader(writer.finishJoined()));
  };
  try {
    const request = transferred(api.request, draft);
    return await services.execute(api, version, request, { caller, deadline }, (response) => transferred(api.response, response) as never);
  } catch (cause) {
    throw new KafkaError(kafkaErrorOf(cause), cause instanceof Error ? cause.message : String(cause), { cause });
  }
}
