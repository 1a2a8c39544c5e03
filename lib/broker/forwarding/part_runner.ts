/** Executes a client's request on several nodes: sends each node its part of the request, and merges the responses. */
import { type BufferRef, IoFailed } from "../../io/mod.ts";
import type { AnyApi, KafkaErrorName, NodeId } from "../../protocol/mod.ts";
import { isBehindLoadBalancer } from "../metadata/endpoints.ts";
import { apiFamilyOf, kafkaErrorOf } from "../error_mapping.ts";
import { type AnyHandler, type ConnectionInfo, NO_REPLY, type RequestContext } from "../handler.ts";
import type { Services } from "../services.ts";
import type { UnansweredAppends } from "../produce/unanswered_appends.ts";
import type { OutgoingRequests, RunningPart } from "./outgoing.ts";
import type { AnyMessage, Leaders, Split } from "./split.ts";

/** Builds a response that reports `error` for every item in `request`. */
type Refuse = (request: AnyMessage, error: KafkaErrorName, message: string) => AnyMessage;

/** Called for each part of a request when the part has started on its node. */
type OnPart = (node: NodeId, part: AnyMessage, response: Promise<unknown>) => void;

export class PartRunner {
  readonly #split: Split;
  readonly leaders: Leaders;
  readonly refuse: Refuse = (...args) => this.#handler.refuse(...args);
  readonly #handler: AnyHandler;
  readonly #outgoing: OutgoingRequests;

  constructor(handler: AnyHandler, split: Split, leaders: Leaders, outgoing: OutgoingRequests) {
    this.#handler = handler;
    this.#split = split;
    this.leaders = leaders;
    this.#outgoing = outgoing;
  }

  /**
   * Splits the request by leader, runs each part on its node, and merges the responses. All parts are sent before this method returns, so a
   * later request cannot overtake them.
   */
  run(request: AnyMessage, context: RequestContext, onPart?: OnPart): AnyMessage | Promise<AnyMessage> {
    const parts = this.partsOf(request, context);
    if (parts === null) return NO_REPLY;
    const [only] = parts.keys();
    const isLocal = parts.size === 1 && only === this.leaders.own;
    if (only === undefined || isLocal && onPart === undefined) return this.#handler.handle(request, context);
    // Keep the memory of the request reserved until the response, so that this node's memory limit includes requests that wait on other
    // nodes.
    const held = this.#handler.appendsRecords === true ? context.bufferRef : null;
    held?.retain();
    const running = this.start(parts, context);
    if (onPart !== undefined) [...parts].forEach(([node, part], at) => onPart(node, part, running[at]!.response));
    return this.join(running).finally(() => held?.release());
  }

  /**
   * Splits the request by leader. If this node cannot get it to the leaders, and a load balancer can give the client another node, closes
   * the client's connection instead and returns null.
   */
  partsOf(request: AnyMessage, context: RequestContext): ReadonlyMap<NodeId, AnyMessage> | null {
    const { controller, io } = context.services;
    const problem = this.#problemOf(request, context.services);
    if (problem === null || !isBehindLoadBalancer(controller.image, context.connection)) return this.#split.split(request, this.leaders);
    io.coveragePoint("forwarding.client_sent_elsewhere");
    context.closeConnection(problem);
    return null;
  }

  #problemOf(request: AnyMessage, { storage, controller }: Services): string | null {
    // On a full disk, this node cannot store new metadata, and would send requests to former leaders.
    if (storage.health.state === "full" && !controller.readLease.isValid) {
      return "the disk is too full to store new metadata. Free some space";
    }
    const node = this.leaders.cutOffNodeFor(request, this.#split);
    return node === null ? null : `the client needs node ${node}, which this node cannot reach. Check the network between the two nodes`;
  }

  start(
    parts: ReadonlyMap<NodeId, AnyMessage>,
    context: RequestContext,
    refuse: Refuse = this.refuse,
  ): readonly RunningPart[] {
    // `Api` can only encode responses. Sending a request needs a type that can also encode requests.
    const api = this.#handler.api as AnyApi;
    return Array.from(parts, ([node, part]) => {
      const { response, proceed } = node === this.leaders.own ? this.#runHere(part, context) : this.#send(node, api, part, context);
      return {
        proceed,
        response: response.catch((error: unknown) => {
          const message = error instanceof Error ? error.message : String(error);
          if (part.acks !== 0) return refuse(part, kafkaErrorOf(error, apiFamilyOf(api.key)), message);
          // With acks=0, the client expects no response. It would mistake an error response for the response to another request.
          context.closeConnection(message);
          return NO_REPLY;
        }),
      };
    });
  }

  /** Waits for the responses to all parts and merges them. */
  async join(running: readonly RunningPart[]): Promise<AnyMessage> {
    const responses = await Promise.all(running.map(({ response }) => response));
    if (responses.includes(NO_REPLY)) return NO_REPLY;
    return responses.length === 1 ? responses[0] : this.#split.merge(responses);
  }

  #send(node: NodeId, api: AnyApi, part: AnyMessage, context: RequestContext): RunningPart {
    if (this.#outgoing.canReach(node)) return this.#outgoing.send(node, api, part, context);
    return { response: Promise.reject(new IoFailed("forward a request to", `node ${node}`, "ENOTCONN")), proceed() {} };
  }

  #runHere(part: AnyMessage, context: RequestContext): RunningPart {
    const own = new PartContext(context);
    const run = async (): Promise<unknown> => await this.#handler.handle(part, own);
    return { response: run(), proceed: () => own.proceed() };
  }
}

/** Request context for the local part of a request that was split across nodes. */
class PartContext implements RequestContext {
  readonly connection: ConnectionInfo;
  readonly clientId: string | null;
  readonly apiVersion: number;
  readonly deadline: RequestContext["deadline"];
  readonly bufferRef: BufferRef;
  readonly services: Services;
  readonly unansweredAppends: UnansweredAppends;
  readonly #whole: RequestContext;
  readonly #waiting = new Set<() => void>();
  #isUrgent = false;

  constructor(whole: RequestContext) {
    this.connection = whole.connection;
    this.clientId = whole.clientId;
    this.apiVersion = whole.apiVersion;
    this.deadline = whole.deadline;
    this.bufferRef = whole.bufferRef;
    this.services = whole.services;
    this.unansweredAppends = whole.unansweredAppends;
    this.#whole = whole;
  }

  get isGone(): boolean {
    return this.#whole.isGone;
  }

  holdUntilSent(bufferRef: BufferRef): void {
    this.#whole.holdUntilSent(bufferRef);
  }

  /**
   * Registers a callback that makes a delayed fetch respond early. The callback runs when another node has answered its part of the fetch,
   * or when the client disconnects.
   */
  whenInterrupted(fire: () => void): { cancel(): void } {
    if (this.#isUrgent) fire();
    else this.#waiting.add(fire);
    return { cancel: () => void this.#waiting.delete(fire) };
  }

  closeConnection(why: string): void {
    this.#whole.closeConnection(why);
  }

  proceed(): void {
    this.#isUrgent = true;
    for (const fire of this.#waiting) fire();
    this.#waiting.clear();
  }
}
