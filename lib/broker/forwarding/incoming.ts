/**
 * Executes the requests that other nodes forward to this one. The router treats them like requests of this node's own clients, but never
 * forwards them again.
 */
import type { IncomingConnection, PeerNetwork, PurposeHandler } from "../../peers/mod.ts";
import { type BufferRef, type Piece, unpooled } from "../../io/mod.ts";
import { decode, DecodeError, FRAME_PREFIX_BYTES, type Infer, type Reader, type RequestPrefix } from "../../protocol/mod.ts";
import { type ConnectionInfo, NO_ADDRESS } from "../call.ts";
import type { KafkaServer } from "../connections/listener.ts";
import type { PeerEvent } from "../connections/client_log.ts";
import type { ReplySlot } from "../connections/reply_writer.ts";
import type { Origin } from "../router.ts";
import { UnansweredAppends } from "../produce/unanswered_appends.ts";
import { type DeferredConnection, RecentLoad, takeLightestFirst } from "../connections/recent_load.ts";
import { ClientQueue, type SharedLink } from "./client_queue.ts";
import { EarlyRequests } from "./early_requests.ts";
import { Forward, OWN_CONNECTION_ID, Proceed, PURPOSE, Release, sizeProblem } from "./messages.ts";

/** No further request of another node starts while it has more unsent responses than this. A small request can have a large response. */
const UNSENT_BYTES_MAX = 16 * 1024 * 1024;
/** Maximum number of clients of another node whose load is remembered. The oldest one is forgotten first. */
const LOADS_MAX = 4_096;

interface Client {
  readonly info: ConnectionInfo;
  requests: number;
  queue?: ClientQueue;
}

type ForwardRequest = Infer<typeof Forward.request>;

export class IncomingRequests implements PurposeHandler {
  readonly #senders = new Map<IncomingConnection, Sender>();
  readonly #messageBytesMax: number;
  #server: KafkaServer | null = null;

  /** Registers the handler for forwarded requests. Call this before `network.start`. */
  constructor(network: PeerNetwork) {
    this.#messageBytesMax = network.context.settings.messageBytesMax;
    network.handle(PURPOSE, this);
  }

  /** Starts executing forwarded requests with the router of `server`. Requests that arrive before this call are refused. */
  serve(server: KafkaServer): void {
    this.#server = server;
    server.onRefusal = (why) => {
      for (const { requests } of this.#senders.values()) for (const request of requests.values()) request.refuseClient(why);
    };
  }

  onOpen(connection: IncomingConnection): void {
    this.#senders.set(connection, new Sender(connection, this.#messageBytesMax));
  }

  onRequest(connection: IncomingConnection, { apiKey, apiVersion, correlationId }: RequestPrefix, body: Reader): void {
    const sender = this.#senders.get(connection)!;
    switch (apiKey) {
      case Forward.key:
        return sender.execute(decode(Forward.request, apiVersion, body), correlationId, this.#server);
      case Proceed.apiKey:
        return sender.requests.get(decode(Proceed, apiVersion, body).id)?.proceed();
      case Release.apiKey:
        return sender.requests.get(decode(Release, apiVersion, body).id)?.release();
      default:
        throw new DecodeError("request header", "apiKey", `${apiKey} is unknown`, 0);
    }
  }

  onWritable(connection: IncomingConnection): void {
    this.#senders.get(connection)?.onWritable();
  }

  onClose(connection: IncomingConnection): void {
    this.#senders.get(connection)?.close();
    this.#senders.delete(connection);
  }
}

/** A connection from another node, with the requests that have arrived on it. */
class Sender implements SharedLink {
  hasUnseenWork = false;
  readonly connection: IncomingConnection;
  readonly messageBytesMax: number;
  /** Forwarded requests by id. A request stays here until it has been answered and the memory of its response has been released. */
  readonly requests = new Map<number, ForwardedRequest>();
  /**
   * Clients with requests in progress, by connection id. All requests of a client must share one `info` object, because fetch memory is
   * tracked per `info` object.
   */
  readonly clients = new Map<number, Client>();
  /** The load of the latest clients, by connection id. It must outlast their requests. */
  readonly #loads = new Map<number, RecentLoad>();
  /** Clients that wait until the responses are sent. */
  readonly #blocked = new Set<DeferredConnection>();
  readonly #early = new EarlyRequests();

  constructor(connection: IncomingConnection, messageBytesMax: number) {
    this.connection = connection;
    this.messageBytesMax = messageBytesMax;
  }

  execute(request: ForwardRequest, correlationId: number, server: KafkaServer | null): void {
    if (server === null) {
      const problem = "the leader of a partition is still starting";
      return this.connection.respond(Forward, correlationId, { response: null, isCounted: false, problem });
    }
    const frame: Piece = { ...unpooled, bytes: request.request.subarray(FRAME_PREFIX_BYTES), whenFreed() {} };
    const forwarded = new ForwardedRequest(this, request, correlationId);
    if (server.refusal !== null) forwarded.refuseClient(server.refusal);
    if (forwarded.isClosed) return;
    const queue = forwarded.client.queue ??= new ClientQueue(server, this, this.#loadOf(request.connection));
    this.#early.add(request.metadataIndex, server.router.services, () => queue.add(frame, forwarded));
  }

  #loadOf(connection: number): RecentLoad {
    const load = this.#loads.get(connection) ?? new RecentLoad();
    if (connection !== OWN_CONNECTION_ID) this.#loads.set(connection, load);
    if (this.#loads.size > LOADS_MAX) this.#loads.delete(this.#loads.keys().next().value!);
    return load;
  }

  mustWait(client: DeferredConnection): boolean {
    const isFull = this.#blocked.size > 0 || this.connection.unsentBytes > UNSENT_BYTES_MAX;
    if (isFull) this.#blocked.add(client);
    return isFull;
  }

  onWritable(): void {
    for (const client of takeLightestFirst(this.#blocked)) client.onNextTurn();
  }

  close(): void {
    this.#early.close();
    for (const request of [...this.requests.values()]) request.lost();
  }
}

class ForwardedRequest implements Origin {
  readonly client: Client;
  readonly info: ConnectionInfo;
  readonly replies = { unanswered: 0, open: (): ReplySlot => this.#open() };
  readonly unansweredAppends = new UnansweredAppends(() => this.#open());
  readonly throttle = null;
  latestApiKey = -1;
  isClosed = false;
  readonly budgetMs: number;
  readonly #sender: Sender;
  readonly #id: number;
  /** Key in `Sender.clients`. */
  readonly #clientKey: number;
  readonly #correlationId: number;
  readonly #waiting = new Set<() => void>();
  /** Whether the node that forwarded the request needs the response at once. A delayed fetch then no longer waits for records. */
  #isUrgent = false;
  #response: Uint8Array[] | null = null;
  #bufferRefs: readonly BufferRef[] = [];
  #problem: string | null = null;
  #hasResponded = false;

  constructor(sender: Sender, request: ForwardRequest, correlationId: number) {
    const { id, connection, listener, isForwardingListener, host, port, principal, groups, budgetMs } = request;
    this.#sender = sender;
    this.#id = id;
    // Requests without a connection have different callers, so they must not share their `info`.
    this.#clientKey = connection === OWN_CONNECTION_ID ? -1 - id : connection;
    this.#correlationId = correlationId;
    this.budgetMs = budgetMs;
    let client = sender.clients.get(this.#clientKey);
    if (client === undefined) {
      const info: ConnectionInfo = {
        id: connection,
        listener,
        onlyBroker: isForwardingListener ? sender.connection.nodeId : null,
        isForwarded: true,
        remote: { host, port },
        local: NO_ADDRESS,
        principal,
        groups,
        clientSoftwareName: "",
        clientSoftwareVersion: "",
        clientId: null,
      };
      sender.clients.set(this.#clientKey, client = { info, requests: 0 });
    }
    // The client may have logged in again while an earlier request is in progress.
    client.info.groups = groups;
    client.requests++;
    this.client = client;
    this.info = client.info;
    sender.requests.set(id, this);
  }

  whenClosed(fire: () => void): { cancel(): void } {
    if (this.isClosed || this.#isUrgent) fire();
    else this.#waiting.add(fire);
    return { cancel: () => void this.#waiting.delete(fire) };
  }

  /** Reports the problem to the node that forwarded the request. That node then closes the client's connection. */
  abort(_event: PeerEvent, why: string): void {
    this.#problem ??= why;
    // Usually the response is sent when the last reply slot is settled. If the router could not read the request, there is no slot.
    if (this.replies.unanswered === 0) this.#respond();
  }

  proceed(): void {
    this.#isUrgent = true;
    for (const fire of this.#waiting) fire();
    this.#waiting.clear();
  }

  /**
   * Abandons a client's request and makes the sender disconnect the client, as `KafkaServer.refuseClients` does for this node's own clients.
   * Otherwise the request would delay the client's responses from all other nodes.
   */
  refuseClient(why: string): void {
    if (this.#hasResponded || this.info.id === OWN_CONNECTION_ID) return;
    this.#sender.connection.respond(Forward, this.#correlationId, { response: null, isCounted: false, problem: why });
    this.lost();
  }

  /** Called when the connection to the sender is lost. The response can no longer be sent. */
  lost(): void {
    this.isClosed = true;
    this.proceed();
    this.release();
  }

  /** Removes the request and frees its response's memory. Called once the response has been delivered or can no longer be delivered. */
  release(): void {
    for (const bufferRef of this.#bufferRefs) bufferRef.release();
    this.#bufferRefs = [];
    if (!this.#sender.requests.delete(this.#id)) return;
    if (--this.client.requests > 0) return;
    this.#sender.clients.delete(this.#clientKey);
    this.client.queue?.close();
  }

  /**
   * Registers a pending reply. The response to the forwarded request is held back until all pending replies are complete.
   *
   * Usually there is just one. Produce with acks=0 registers a second, empty reply that completes when its records are readable.
   */
  #open(): ReplySlot {
    this.replies.unanswered++;
    return {
      answer: (chunks, bufferRefs) => {
        this.#response = [...chunks];
        this.#problem ??= sizeProblem("response", chunks, this.#sender.messageBytesMax);
        this.#bufferRefs = bufferRefs;
        this.#settled();
      },
      skip: () => this.#settled(),
      holds() {},
    };
  }

  #settled(): void {
    if (--this.replies.unanswered === 0) this.#respond();
  }

  #respond(): void {
    // A handler can continue after the router has answered for it at the deadline.
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    const isCounted = this.#bufferRefs.length > 0;
    if (!this.isClosed) {
      const response = this.#problem === null ? this.#response : null;
      this.#sender.connection.respond(Forward, this.#correlationId, { response, isCounted, problem: this.#problem });
    }
    if (!isCounted || this.isClosed) this.release();
  }
}
