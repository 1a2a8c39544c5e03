/** Fuzzes the listener for other nodes before the authentication. Without the secret, no input may open a connection or stop the node. */
import { Proofs } from "../../../../lib/peers/authentication.ts";
import { encodeRaft } from "../../../../lib/controller/quorum/raft_codec.ts";
import { FRAME_PREFIX_BYTES, PEER_VERSIONS, Writer } from "../../../../lib/protocol/mod.ts";
import type { Draws } from "../../../../lib/sim/random.ts";
import { Cluster, uuidOf } from "../../../support/peers/cluster.ts";
import { challengeFrame, helloFrame, proofFrame, Stranger, withSecrets } from "../../../support/peers/stranger.ts";
import { mutate } from "../mutate.ts";
import { type Input, must, type Target } from "../target.ts";
import { someMessage } from "./peers.ts";

const SECRET = "the secret of the cluster";
const DIALER = { nodeId: 2, nonce: uuidOf(1) };

export const peerHandshake: Target = { name: "peer_handshake", inputsInTest: 200, generate, check };

function generate(draws: Draws): Input {
  // Proofs with the right secret, as recorded on another connection.
  const recorded = new Proofs([SECRET], DIALER, { nodeId: 1, nonce: uuidOf(2) }, undefined).ofDialer();
  const proofs = draws.chance(0.3) ? recorded : Array.from({ length: draws.below(4) }, () => draws.bytes(draws.pick([0, 1, 32, 33])));
  const raft = encodeRaft(someMessage(draws), PEER_VERSIONS.maxVersion, new Writer());
  const steps = [challengeFrame(DIALER.nodeId, DIALER.nonce), proofFrame(proofs), helloFrame(DIALER.nodeId), raft];
  const frames = steps.filter(() => draws.chance(0.8)).map((step) => draws.chance(0.1) ? draws.pick(steps) : step);
  const bytes = Buffer.concat(frames.map((frame) => draws.chance(0.3) ? mutateBody(frame, draws) : frame));
  return { about: {}, bytes: draws.chance(0.1) ? mutate(bytes, draws) : bytes };
}

function mutateBody(frame: Uint8Array, draws: Draws): Uint8Array {
  const changed = Buffer.concat([new Uint8Array(FRAME_PREFIX_BYTES), mutate(frame.slice(FRAME_PREFIX_BYTES), draws)]);
  changed.writeInt32BE(changed.length - FRAME_PREFIX_BYTES);
  return changed;
}

function check({ bytes }: Input): void {
  using cluster = new Cluster();
  const node = cluster.start(1, { security: withSecrets(SECRET) });
  let opened = 0;
  node.peers.onPeerUp(() => opened++);
  cluster.run(1);
  const stranger = new Stranger(cluster);
  stranger.send(bytes);
  cluster.run(4_100, () => stranger.isClosed);
  must(node.machine.process !== null && stranger.isClosed, "The node has stopped, or has kept the connection");
  must(opened === 0 && node.received.length === 0, "The node has accepted a stranger");
  must(node.peers.network.context.identity.introduce().clusterId === null, "The node has adopted the cluster id of a stranger");
}
