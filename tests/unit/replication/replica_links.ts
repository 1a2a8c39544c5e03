/** Connections between replicas in one process. The test decides when each request and each response arrives, and which connections fail. */
import { type IncomingConnection, type PeerNetwork, type PurposeHandler, RoundTrips } from "../../../lib/peers/mod.ts";
import { type BufferRef, type Io, releaseAll, unpooled } from "../../../lib/io/mod.ts";
import {
  type Draft,
  encodeRequest,
  type NodeId,
  PEER_VERSIONS,
  readClientId,
  Reader,
  readRequestPrefix,
  Writer,
} from "../../../lib/protocol/mod.ts";
import type { Replicate } from "../../../lib/replication/messages.ts";

type Response = Draft<typeof Replicate.response>;
interface Owner {
  onOpen(): void;
  onClose(byPeer: boolean): void;
}

/** A connection from one replica to another. Requests arrive in order, responses in any order. */
export class Link {
  readonly to: NodeId;
  readonly #owner: Owner;
  /** Null while the connection is closed. */
  #open: { readonly requests: (() => void)[]; readonly responses: (() => void)[] } | null = null;

  constructor(to: NodeId, owner: Owner) {
    this.to = to;
    this.#owner = owner;
  }

  get isOpen(): boolean {
    return this.#open !== null;
  }
  get isWritable(): boolean {
    return this.isOpen;
  }
  get pendingRequests(): number {
    return this.#open?.requests.length ?? 0;
  }
  get pendingResponses(): number {
    return this.#open?.responses.length ?? 0;
  }

  open(receiver: PurposeHandler): void {
    this.#open = { requests: [], responses: [] };
    this.#receiver = receiver;
    this.#owner.onOpen();
  }
  #receiver: PurposeHandler | null = null;

  /** Loses all requests and responses that have not arrived. */
  close(): void {
    if (this.#open === null) return;
    this.#open = null;
    this.#owner.onClose(true);
  }

  request(
    api: typeof Replicate,
    draft: Draft<typeof Replicate.request>,
    onResponse: (response: Response) => void,
    _onLost?: () => void,
    bufferRefs: readonly BufferRef[] = [],
  ): void {
    const open = this.#open!;
    const chunks = encodeRequest(api, { apiVersion: PEER_VERSIONS.maxVersion, correlationId: 7, clientId: null }, draft, new Writer(1024));
    const reader = new Reader(Buffer.concat(chunks).subarray(4));
    releaseAll(bufferRefs);
    const prefix = readRequestPrefix(reader);
    readClientId(reader, true);
    const connection = {
      respond: (_api: unknown, _id: number, response: Response) => void open.responses.push(() => onResponse(response)),
    } as unknown as IncomingConnection;
    open.requests.push(() => this.#receiver!.onRequest(connection, prefix, reader, unpooled));
  }

  deliverRequest(): void {
    this.#open?.requests.shift()?.();
  }
  deliverResponse(at: number): void {
    const responses = this.#open?.responses ?? [];
    if (responses.length > 0) responses.splice(at % responses.length, 1)[0]!();
  }
}

/** The connections of one replica, for the modules that expect a `PeerNetwork`. */
export class Links {
  readonly context: { readonly io: Io; readonly roundTrips: RoundTrips };
  readonly others: readonly NodeId[];
  readonly links: Link[] = [];
  handler: PurposeHandler | null = null;

  constructor(io: Io, others: readonly NodeId[]) {
    this.context = { io, roundTrips: new RoundTrips() };
    this.others = others;
  }

  get network(): PeerNetwork {
    return this as unknown as PeerNetwork;
  }
  isProbing(): boolean {
    return false;
  }
  handle(_purpose: string, handler: PurposeHandler): void {
    this.handler = handler;
  }
  perNode<Value>(create: (node: NodeId) => Value): ReadonlyMap<NodeId, Value> {
    return new Map(this.others.map((node) => [node, create(node)]));
  }
  connectTo(id: NodeId, _purpose: string, owner: Owner): Link {
    const link = new Link(id, owner);
    this.links.push(link);
    return link;
  }
}
