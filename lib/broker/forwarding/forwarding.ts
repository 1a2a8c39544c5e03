/**
 * Lets a client use the whole cluster through one node. On the listeners in `forwarding.listeners`, this node appears as the only broker.
 * It executes requests for its own partitions and groups itself, and forwards all others to their leaders
 * (docs/decisions/23_forwarding.md).
 */
import { Fetch, type NodeId, nodeId, OFFSETS_TOPIC, Produce, TRANSACTIONS_TOPIC, ZERO_UUID } from "../../protocol/mod.ts";
import { isBehindLoadBalancer } from "../metadata/endpoints.ts";
import { type AnyHandler, NO_REPLY, type RequestContext } from "../handler.ts";
import type { Services } from "../services.ts";
import { forwardFetch } from "./fetch.ts";
import type { OutgoingRequests } from "./outgoing.ts";
import { PartRunner } from "./part_runner.ts";
import { forwardProduce } from "./produce.ts";
import { type AnyMessage, type Leaders, type Split, splitOf, type TopicKey } from "./split.ts";

export class Forwarding {
  /**
   * If true, requests are forwarded on all listeners, not only on `forwarding.listeners`. Set during shutdown, so that connected clients
   * keep working after leadership has moved to other nodes.
   */
  isForAll = false;
  readonly #services: Services;
  readonly #leaders: CurrentLeaders;
  readonly #outgoing: OutgoingRequests;

  constructor(services: Services, outgoing: OutgoingRequests) {
    this.#services = services;
    this.#leaders = new CurrentLeaders(services, outgoing);
    this.#outgoing = outgoing;
  }

  /** Returns the handlers with forwarding added. Handlers of APIs that any node can execute stay unchanged. */
  wrap(handlers: readonly AnyHandler[]): readonly AnyHandler[] {
    return handlers.map((handler) => {
      if (handler.partitionsOf !== undefined) return this.#sendingElsewhere(handler);
      const split = splitOf(handler.api.key);
      if (split === null) return handler;
      const runner = new PartRunner(handler, split, this.#leaders, this.#outgoing);
      const forward: AnyHandler["handle"] = handler.api.key === Fetch.key
        ? (request, context) => forwardFetch(request, context, runner)
        : handler.api.key === Produce.key
        ? (request, context) => forwardProduce(request, context, runner)
        : (request, context) => runner.run(request, context);
      return {
        ...handler,
        handle: (request, context) => this.#isForwarding(context, split) ? forward(request, context) : handler.handle(request, context),
      };
    });
  }

  /**
   * Returns the active nodes that this node is cut off from, if a load balancer can send the clients of one of `listeners` elsewhere.
   */
  cutOffNodes(listeners: readonly string[]): readonly NodeId[] {
    const { controller: { image }, nodeId: onlyBroker } = this.#services;
    return listeners.some((listener) => isBehindLoadBalancer(image, { listener, onlyBroker })) ? this.#leaders.cutOffNodes() : [];
  }

  /** Wraps a handler that asks the leaders itself. Like Fetch, it closes the connection if only another node can reach one of them. */
  #sendingElsewhere(handler: AnyHandler): AnyHandler {
    const split = (request: AnyMessage, leaders: Leaders) => {
      const ids = handler.partitionsOf!(request, this.#services);
      return new Map(ids.map(({ topicId, partition }) => [leaders.ofTopic({ name: "", topicId })(partition), request]));
    };
    const runner = new PartRunner(handler, { split, merge: ([response]) => response }, this.#leaders, this.#outgoing);
    return {
      ...handler,
      handle: (request, context) =>
        context.connection.onlyBroker !== null && runner.partsOf(request, context) === null ? NO_REPLY : handler.handle(request, context),
    };
  }

  /**
   * Returns whether to forward requests of this connection. A request that another node has forwarded to this one is never forwarded again.
   */
  #isForwarding({ connection: { onlyBroker, isForwarded, isInProcess } }: RequestContext, { needsForwardingListener }: Split): boolean {
    return (onlyBroker !== null || isInProcess === true || this.isForAll && needsForwardingListener !== true) && !isForwarded;
  }
}

/**
 * Looks up partition leaders and coordinators in the local metadata. Falls back to the local node if none is reachable, so that the client
 * gets the usual retriable error.
 */
class CurrentLeaders implements Leaders {
  readonly own: NodeId;
  readonly #services: Services;
  readonly #outgoing: OutgoingRequests;
  readonly #fallsBack: boolean;

  /** @param fallsBack if false, the lookups also return unreachable nodes. */
  constructor(services: Services, outgoing: OutgoingRequests, fallsBack = true) {
    this.own = services.nodeId;
    this.#services = services;
    this.#outgoing = outgoing;
    this.#fallsBack = fallsBack;
  }

  ofTopic({ name, topicId }: TopicKey): (partition: number) => NodeId {
    const { image } = this.#services.controller;
    const topic = topicId === ZERO_UUID ? image.topics.get(name) : image.topicById(topicId);
    return (partition) => this.#reachable(topic?.partitions[partition]?.leader ?? -1);
  }

  ofBroker(name: string): NodeId {
    return this.#reachable(/^\d{1,9}$/.test(name) ? Number(name) : -1);
  }

  ofGroup(groupId: string): NodeId {
    return this.#leaderOf(OFFSETS_TOPIC, this.#services.groups.partitionFor(groupId));
  }

  ofTransaction(transactionalId: string): NodeId {
    return this.#leaderOf(TRANSACTIONS_TOPIC, this.#services.transactions.partitionFor(transactionalId));
  }

  #leaderOf(topic: string, partition: number): NodeId {
    return this.#reachable(this.#services.controller.image.topics.get(topic)?.partitions[partition]?.leader ?? -1);
  }

  all(): readonly NodeId[] {
    const brokers = [...this.#services.controller.image.brokers.values()];
    // A fenced broker coordinates no groups, and may still be starting. An unreachable one counts until it is fenced.
    return brokers.filter(({ id, fenced }) => id === this.own || !fenced).map(({ id }) => id);
  }

  cutOffNodeFor(request: AnyMessage, split: Split): NodeId | null {
    const cutOff = this.cutOffNodes();
    if (cutOff.length === 0) return null;
    const parts = split.split(request, new CurrentLeaders(this.#services, this.#outgoing, false));
    return cutOff.find((node) => parts.has(node)) ?? null;
  }

  /** Returns the nodes that are not fenced, but that this node is cut off from. */
  cutOffNodes(): readonly NodeId[] {
    const nodes = this.all().filter((node) => this.#outgoing.isCutOff(node));
    // The controller is about to fence such nodes. So at least one node keeps its clients.
    return nodes.length > 0 && this.#services.controller.quorum().leader === this.own ? [] : nodes;
  }

  #reachable(leader: number): NodeId {
    return leader >= 0 && (!this.#fallsBack || this.#outgoing.canReach(nodeId(leader))) ? nodeId(leader) : this.own;
  }
}
