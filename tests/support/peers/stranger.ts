/** A program that connects to the listener for other nodes over the simulated network, and sends any bytes. */
import type { Socket } from "../../../lib/io/mod.ts";
import { NO_SECURITY, type PeerSecurity } from "../../../lib/peers/authentication.ts";
import { Challenge, Hello, Proof } from "../../../lib/peers/messages.ts";
import { cutFrames, decodeResponse, encodeRequest, PEER_VERSIONS, type Uuid, Writer, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { type Cluster, PORT, uuidOf } from "./cluster.ts";

export const withSecrets = (...secrets: readonly string[]): PeerSecurity => ({
  ...NO_SECURITY,
  secrets,
  provesSecret: true,
  requiresSecret: true,
});

const HEADER = { apiVersion: 0, correlationId: 0, clientId: null };

export const challengeFrame = (nodeId: number, nonce: Uuid): Uint8Array =>
  Buffer.concat(encodeRequest(Challenge, HEADER, { nodeId, nonce }, new Writer()));

export const proofFrame = (proofs: readonly Uint8Array[]): Uint8Array =>
  Buffer.concat(encodeRequest(Proof, HEADER, { proofs: proofs.map((code) => ({ code })) }, new Writer()));

/** Returns a handshake that node 1 accepts from an authenticated node. */
export function helloFrame(nodeId: number, incarnationId = uuidOf(99)): Uint8Array {
  const introduction = { clusterId: uuidOf(77), nodeId, incarnationId, voters: [1, 2, 3], ...PEER_VERSIONS, roundTripMaxMs: 2_000 };
  const hello = { ...introduction, purpose: "raft", receiverId: 1, directoryId: ZERO_UUID, recoveredSequence: 0 };
  return Buffer.concat(encodeRequest(Hello, HEADER, hello, new Writer()));
}

export class Stranger {
  isClosed = false;
  readonly #cluster: Cluster;
  #socket!: Socket;
  #received: Uint8Array = new Uint8Array(0);

  /** Connects to node 1. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    const machine = cluster.machine(900 + cluster.strangers++);
    const { net, deadlines } = machine.start();
    void net.dial({ host: "node1", port: PORT }, (socket) => {
      this.#socket = socket;
      return {
        onData: (chunk) => void (this.#received = Buffer.concat([this.#received, chunk])),
        onDrain() {},
        onClose: () => void (this.isClosed = true),
      };
    }, deadlines.in("dial", 1_000));
    cluster.run(10);
  }

  /** Sends the bytes, and returns the frames that arrive in response. */
  send(bytes: Uint8Array): readonly Uint8Array[] {
    this.#received = new Uint8Array(0);
    for (let sent = 0; sent < bytes.length && !this.isClosed; this.#cluster.run(10)) {
      sent += Math.max(0, this.#socket.write(bytes.subarray(sent)));
    }
    return cutFrames(this.#received, 1 << 20, 4).frames;
  }

  challenge(nodeId: number, nonce: Uuid) {
    return decodeResponse(Challenge, 0, 0, this.send(challengeFrame(nodeId, nonce))[0]!);
  }
  prove(proofs: readonly Uint8Array[]): Uint8Array | null {
    return decodeResponse(Proof, 0, 0, this.send(proofFrame(proofs))[0]!).proof;
  }
  hello(nodeId: number, incarnationId?: Uuid) {
    return decodeResponse(Hello, 0, 0, this.send(helloFrame(nodeId, incarnationId))[0]!);
  }
}
