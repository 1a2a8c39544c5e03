/**
 * Sends this node's own Kafka requests, such as WriteTxnMarkers, to other nodes. Shares the connections that carry forwarded client
 * requests.
 */
import type { Controller } from "../../controller/types.ts";
import { type Deadline, type Io, IoFailed } from "../../io/mod.ts";
import type { AnyApi, Api, ApiVersionsResponse, NodeId } from "../../protocol/mod.ts";
import { type Caller, NODE_CALLER } from "../call.ts";
import { OWN_CONNECTION_ID } from "./messages.ts";
import type { ForwardedBy, OutgoingRequests } from "./outgoing.ts";
import { splitOf } from "./split.ts";

export class NodeRequests {
  readonly #services: { readonly io: Io; readonly controller: Pick<Controller, "image"> };
  readonly #outgoing: OutgoingRequests;

  constructor(services: { readonly io: Io; readonly controller: Pick<Controller, "image"> }, outgoing: OutgoingRequests) {
    this.#services = services;
    this.#outgoing = outgoing;
  }

  canReach(node: NodeId): boolean {
    return this.#outgoing.canReach(node);
  }

  /** Reduces a list of APIs to the versions that this node can forward to every other node (decision 79). */
  forwardable(apis: ApiVersionsResponse["apiKeys"]): ApiVersionsResponse["apiKeys"] {
    return apis
      .map((api) => splitOf(api.apiKey) === null ? api : { ...api, maxVersion: this.#outgoing.commonVersion(api.apiKey, api.maxVersion) })
      .filter(({ minVersion, maxVersion }) => minVersion <= maxVersion);
  }

  /**
   * Sends a request and waits for the response.
   * @param client for whom the request waits or returns records. Its interruption ends the wait on the other node.
   * @throws {IoFailed} if the node cannot be reached, or refuses requests. @throws {DeadlineExceeded}
   */
  async send<Request, Response>(
    node: NodeId,
    api: Api<Request, Response>,
    apiVersion: number,
    request: Request,
    deadline: Deadline,
    { principal, groups, remote }: Caller = NODE_CALLER,
    client?: Pick<ForwardedBy, "holdUntilSent"> & { whenInterrupted(fire: () => void): { cancel(): void } },
  ): Promise<Response> {
    if (!this.#outgoing.canReach(node)) throw new IoFailed(`send ${api.name} to`, `node ${node}`, "ENOTCONN");
    const { promise: problem, reject } = Promise.withResolvers<never>();
    let isAwaited = true;
    const context: ForwardedBy = {
      apiVersion,
      clientId: null,
      connection: { id: OWN_CONNECTION_ID, listener: "", onlyBroker: null, principal, groups, remote },
      deadline,
      services: this.#services,
      holdUntilSent: (bufferRef) => client !== undefined && isAwaited ? client.holdUntilSent(bufferRef) : bufferRef.release(),
      closeConnection: (why) => reject(new IoFailed(`execute ${api.name} on`, `node ${node} (${why})`, "ECONNRESET")),
    };
    // `Api` can only encode responses. Sending a request needs a type that can also encode requests.
    const { response, proceed } = this.#outgoing.send(node, api as unknown as AnyApi, request, context);
    const interruption = client?.whenInterrupted(proceed);
    try {
      return await this.#services.io.deadlines.guard(deadline, `node ${node}`, Promise.race([response, problem])) as Response;
    } finally {
      isAwaited = false;
      interruption?.cancel();
    }
  }
}
