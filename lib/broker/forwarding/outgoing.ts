/** Forwards client requests to other nodes, using one connection per node. */
import type { OutgoingConnection, PeerNetwork } from "../../peers/mod.ts";
import type { Controller } from "../../controller/types.ts";
import { type BufferRef, Closed, type Deadline, type Io, IoFailed } from "../../io/mod.ts";
import {
  type AnyApi,
  decodeResponse,
  encodeRequest,
  FRAME_PREFIX_BYTES,
  JoinGroup,
  type Message,
  type NodeId,
  SyncGroup,
  Writer,
} from "../../protocol/mod.ts";
import { type ConnectionInfo, NO_REPLY } from "../call.ts";
import { Forward, Proceed, PURPOSE, Release, sizeProblem } from "./messages.ts";

/** The fields of `RequestContext` that are needed to forward a request. */
export interface ForwardedBy {
  readonly connection: Pick<ConnectionInfo, "id" | "listener" | "onlyBroker" | "remote" | "principal" | "groups">;
  readonly clientId: string | null;
  readonly apiVersion: number;
  readonly deadline: Deadline;
  readonly services: { readonly io: Io; readonly controller: Pick<Controller, "image"> };
  holdUntilSent(bufferRef: BufferRef): void;
  closeConnection(why: string): void;
}

/** The part of a client request that one node is executing. That node may be local or remote. */
export interface RunningPart {
  /** The node's response. Rejects if none arrives, in which case the request may or may not have been executed. */
  readonly response: Promise<unknown>;
  /** Makes a delayed fetch stop waiting for records and respond immediately. */
  proceed(): void;
}

const ID_MAX = 0x7fffffff;
/** API keys of requests that block until other group members act. If one is still waiting when this node stops, it fails. */
const GROUP_WAITS: ReadonlySet<number> = new Set([JoinGroup.key, SyncGroup.key]);

export class OutgoingRequests {
  readonly #network: PeerNetwork;
  readonly #connections: ReadonlyMap<NodeId, OutgoingConnection>;
  readonly #writer = new Writer();
  /**
   * One callback per waiting forwarded request, called at shutdown. It makes a Fetch respond at once, and a JoinGroup or SyncGroup fail.
   */
  readonly #pending = new Set<() => void>();
  readonly #messageBytesMax: number;
  #nextId = 0;

  /** Sets up a connection to each other node. Call this before `network.start`. */
  constructor(network: PeerNetwork) {
    this.#network = network;
    this.#messageBytesMax = network.context.settings.messageBytesMax;
    this.#connections = network.perNode((node) => network.connectTo(node, PURPOSE));
  }

  canReach(node: NodeId): boolean {
    return this.#connections.get(node)?.isOpen === true;
  }

  /** Returns the newest version of an API that this node and all reachable nodes serve, or -1 if one of them lacks the API. */
  commonVersion(apiKey: number, ownVersion: number): number {
    const versions = [...this.#connections.keys()].filter((node) => this.canReach(node)).map((node) => {
      const apis = this.#network.context.identity.introductionOf(node)?.apis ?? [];
      return apis.find(({ key }) => key === apiKey)?.maxVersion ?? -1;
    });
    return Math.min(ownVersion, ...versions);
  }

  /** See `PeerNetwork.isCutOff`. This can be true while `canReach` is, because an unused connection notices a cut late. */
  isCutOff(node: NodeId): boolean {
    return this.#network.isCutOff(node);
  }

  /** Forwards a request to `node`. Requests to the same node arrive in order. The caller must check `canReach` first. */
  send(node: NodeId, api: AnyApi, request: unknown, context: ForwardedBy): RunningPart {
    const { apiVersion, clientId, connection: { id: connectionId, listener, onlyBroker, remote }, deadline, services: { io, controller } } =
      context;
    const connection = this.#connections.get(node)!;
    const id = this.#nextId = this.#nextId === ID_MAX ? 0 : this.#nextId + 1;
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const draft = {
      id,
      connection: connectionId,
      listener,
      isForwardingListener: onlyBroker !== null,
      host: remote.host,
      port: remote.port,
      principal: context.connection.principal,
      groups: context.connection.groups,
      metadataIndex: controller.image.index,
      budgetMs: Math.max(0, Math.floor(deadline.at - io.clock.mono())),
      request: encodeRequest(api, { apiVersion, correlationId: 0, clientId }, request, this.#writer),
    };
    const tooLarge = sizeProblem("request", draft.request, this.#messageBytesMax);
    if (tooLarge !== null) {
      context.closeConnection(tooLarge);
      return { response: Promise.resolve(NO_REPLY), proceed() {} };
    }
    const signal = (message: Message<unknown, { readonly id: number }>): void => {
      // The connection can be lost after the response, too. The other node then releases the memory by itself.
      if (connection.isOpen) connection.send(this.#frameOf(message, connection.version, id));
    };
    const proceed = (): void => {
      if (this.#pending.has(end)) signal(Proceed);
    };
    const end = GROUP_WAITS.has(api.key) ? () => reject(new Closed("forwarding")) : proceed;
    this.#pending.add(end);
    connection.request(Forward, draft, ({ response, isCounted, problem }) => {
      this.#pending.delete(end);
      if (isCounted) context.holdUntilSent(onRelease(() => signal(Release)));
      if (problem !== null) context.closeConnection(problem);
      try {
        resolve(response === null ? NO_REPLY : decodeResponse(api, apiVersion, 0, response.subarray(FRAME_PREFIX_BYTES)));
      } catch (error) {
        // The connection no longer counts this request as pending, so it would not report it as lost.
        reject(error);
      }
    }, () => {
      this.#pending.delete(end);
      reject(new IoFailed("forward a request to", `node ${node}`, "ECONNRESET"));
    });
    return { response: promise, proceed };
  }

  /**
   * Ends the forwarded requests that are still waiting: Fetch responds at once, JoinGroup and SyncGroup fail. Called when this node stops.
   */
  release(): void {
    for (const end of this.#pending) end();
  }

  #frameOf(message: Message<unknown, { readonly id: number }>, version: number, id: number): Uint8Array {
    const api = { key: message.apiKey!, flexibleSince: message.flexibleSince, request: message };
    return encodeRequest(api, { apiVersion: version, correlationId: 0, clientId: null }, { id }, this.#writer)[0]!;
  }
}

/** Returns a reference counter that starts at 1 and calls `released` when it reaches 0. */
export function onRelease(released: () => void): BufferRef {
  let count = 1;
  return {
    retain: () => void count++,
    release: () => {
      if (--count === 0) released();
    },
  };
}
