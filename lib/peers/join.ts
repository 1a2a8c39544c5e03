/**
 * The first contact with a cluster (decision 55). A node that knows only an address authenticates there, sends `Join` instead of the
 * handshake, and closes the connection after the response.
 */
import { type Address, type Deadline, DeadlineExceeded, type Io, IoFailed, type Socket } from "../io/mod.ts";
import { ApiVersions, decodeResponse, encodeRequest, type Infer, RESPONSE_BYTES_MIN, Writer } from "../protocol/mod.ts";
import { certificateProblem, newNonce, type PeerSecurity, Proofs, WRONG_SECRET } from "./authentication.ts";
import { FramedSocket, type FrameHandler } from "./framed_socket.ts";
import { Challenge, Join, type PeerApi, Proof } from "./messages.ts";
import { whyUnreachable } from "./unreachable.ts";

export type JoinRequest = Infer<typeof Join.request>;
export type JoinResponse = Infer<typeof Join.response> & { readonly problem: null };

/** A response with only these fields refuses a request. */
export type JoinProblem = Pick<JoinResponse, "isFinal"> & { readonly problem: string };

/** Size of a response with the longest list of nodes. */
const RESPONSE_BYTES_MAX = 1024 * 1024;

const USE_PEER_PORT = 'Use the address at which that node listens for other nodes, usually port 9093. A single node needs "--peer-listen"';

/** Sends a request to the node at `address`. A result with a `problem` says what to do. The outcome is unknown unless it is final. */
export async function requestJoin(
  io: Io,
  security: PeerSecurity,
  address: Address,
  request: JoinRequest,
  deadline: Deadline,
): Promise<JoinResponse | JoinProblem> {
  const exchange = new Exchange(io, deadline);
  try {
    const { tls } = await exchange.open(address, security);
    const problem = certificateProblem(security, "the node", address.host, tls);
    if (problem !== null) return { problem, isFinal: true };
    if (security.provesSecret) {
      const own = { nodeId: request.nodeId, nonce: newNonce(io.random("peer nonce")) };
      const proofs = new Proofs(security.secrets, own, await exchange.request(Challenge, own), tls);
      const { proof } = await exchange.request(Proof, { proofs: proofs.ofDialer().map((code) => ({ code })) });
      if (proof === null || !proofs.isOfListener(proof)) return { problem: WRONG_SECRET, isFinal: true };
    }
    return await exchange.request(Join, request) as JoinResponse | JoinProblem;
  } catch (error) {
    if (error instanceof IoFailed || error instanceof DeadlineExceeded) return { problem: whyUnreachable(error), isFinal: false };
    if (!(error instanceof ConnectionEnded)) throw error;
    if (error.hasInvalidData) return { problem: `it uses another protocol, such as HTTP or TLS. ${USE_PEER_PORT}`, isFinal: true };
    if (await isForKafkaClients(io, security, address, deadline)) {
      return { problem: `it is for Kafka clients. ${USE_PEER_PORT}`, isFinal: true };
    }
    const causes = "That node may be stopping, have other TLS settings or need an upgrade: see its log. Or the address is not for nodes";
    const hint = security.dial === undefined ? ". This node has no TLS: if the cluster is secured, add --secrets" : "";
    return { problem: `${error.message}. ${causes}${hint}`, isFinal: false };
  } finally {
    exchange.close();
  }
}

async function isForKafkaClients(io: Io, security: PeerSecurity, address: Address, deadline: Deadline): Promise<boolean> {
  const exchange = new Exchange(io, deadline);
  try {
    await exchange.open(address, security);
    await exchange.request(ApiVersions, {});
    return true;
  } catch (error) {
    if (error instanceof IoFailed || error instanceof DeadlineExceeded || error instanceof ConnectionEnded) return false;
    throw error;
  } finally {
    exchange.close();
  }
}

class ConnectionEnded extends Error {
  constructor(why: string, readonly hasInvalidData: boolean) {
    super(why);
  }
}

/** A connection with one request at a time, all in version 0. It closes at the deadline. */
class Exchange implements FrameHandler {
  readonly #io: Io;
  readonly #deadline: Deadline;
  #socket: FramedSocket | null = null;
  #pending: { receive(frame: Uint8Array): void; reject(error: Error): void } | null = null;
  #end: ConnectionEnded | null = null;

  constructor(io: Io, deadline: Deadline) {
    this.#io = io;
    this.#deadline = deadline;
  }

  async open(address: Address, { dial }: PeerSecurity): Promise<FramedSocket> {
    const frames = { bytesMin: RESPONSE_BYTES_MIN, bytesMax: RESPONSE_BYTES_MAX };
    const wrap = (socket: Socket) => this.#socket = new FramedSocket(this.#io, socket, frames, this);
    await this.#io.net.dial(address, wrap, this.#deadline, dial);
    if (this.#end !== null) throw this.#end;
    this.#socket!.closeAfter(Math.max(0, this.#deadline.at - this.#io.clock.mono()), "there is no response");
    return this.#socket!;
  }

  /** @throws {ConnectionEnded} */
  request<Draft, Response>(api: PeerApi<Draft, Response>, draft: Draft): Promise<Response> {
    return new Promise((resolve, reject) => {
      if (this.#end !== null) return reject(this.#end);
      this.#pending = { receive: (frame) => resolve(decodeResponse(api, 0, 0, frame)), reject };
      this.#socket!.write(encodeRequest(api, { apiVersion: 0, correlationId: 0, clientId: null }, draft, new Writer(1024)));
    });
  }

  close(): void {
    this.#socket?.close("the exchange is complete");
  }

  onFrame(frame: Uint8Array): void {
    this.#pending?.receive(frame.slice());
  }

  onWritable(): void {}

  onClose(why: string): void {
    this.#end = new ConnectionEnded(why, this.#socket?.hasInvalidData === true);
    this.#pending?.reject(this.#end);
  }
}
