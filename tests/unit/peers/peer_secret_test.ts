/** The cluster secret, over the simulated network. */
import { expect, spyOn, test } from "bun:test";
import crypto from "node:crypto";
import { certificateProblem, NO_SECURITY, type PeerSecurity, Proofs, WRONG_SECRET } from "../../../lib/peers/authentication.ts";
import { Challenge, Hello, Proof } from "../../../lib/peers/messages.ts";
import { encodeResponse, nodeId, PEER_VERSIONS, Writer } from "../../../lib/protocol/mod.ts";
import { Cluster, heartbeat, PORT, uuidOf } from "../../support/peers/cluster.ts";
import { challengeFrame, proofFrame, Stranger, withSecrets } from "../../support/peers/stranger.ts";

const [OLD, NEW] = ["the old secret of the cluster", "the new secret of the cluster"];
const DIALER = { nodeId: 2, nonce: uuidOf(1) };
const ACCEPT = { ...withSecrets(NEW), provesSecret: false, requiresSecret: false };
const USE = { ...withSecrets(NEW), requiresSecret: false };
const NO_PROOF = "has not proved that it knows the cluster's secret";

const PAIRS: readonly (readonly [what: string, first: PeerSecurity, second: PeerSecurity, problem: string | null])[] = [
  ["the same secret", withSecrets(NEW), withSecrets(NEW), null],
  ["the first step of a rotation", withSecrets(NEW, OLD), withSecrets(OLD), null],
  ["the second step of a rotation", withSecrets(NEW), withSecrets(NEW, OLD), null],
  ["no secret and the stage accept", NO_SECURITY, ACCEPT, null],
  ["the stages accept and use", ACCEPT, USE, null],
  ["the stages use and require", USE, withSecrets(NEW), null],
  ["different secrets", withSecrets(NEW), withSecrets(OLD), WRONG_SECRET],
  ["a secret that the other node lacks", withSecrets(NEW), NO_SECURITY, WRONG_SECRET],
  ["no secret for a node that requires one", NO_SECURITY, withSecrets(NEW), NO_PROOF],
  ["the stages accept and require", ACCEPT, withSecrets(NEW), NO_PROOF],
];
for (const [what, one, other, problem] of PAIRS) {
  test(`two nodes ${problem === null ? "connect" : "explain why they cannot connect"} with ${what}`, () => {
    using cluster = new Cluster();
    const [first, second] = [cluster.start(1, { security: one }), cluster.start(2, { security: other })];
    cluster.run(5_000);
    first.peers.send(heartbeat(1, 2, 1));
    cluster.run(100);
    expect(first.peers.problemOf(nodeId(2))).toEqual(problem === null ? null : expect.stringContaining(problem));
    expect(second.received).toHaveLength(problem === null ? 1 : 0);
    // A failed authentication is no evidence that the other node has ended.
    expect([first.down, second.down, first.peers.mayRun(nodeId(2))]).toEqual([[], [], true]);
    expect(JSON.stringify(cluster.log)).not.toContain("secret of the cluster");
  });
}

/** Returns a request with an empty body. */
function frameOf(apiKey: number, version: number): Uint8Array {
  const frame = Buffer.from([0, 0, 0, 12, 0, 0, 0, version, 0, 0, 0, 0, 255, 255, 0, 0]);
  frame.writeInt16BE(apiKey, 4);
  return frame;
}

test("NATS 2026-16: no message between nodes is answered before the authentication, during it, or after it has failed", () => {
  using cluster = new Cluster();
  const node = cluster.start(1, { security: withSecrets(NEW) });
  cluster.run(1);
  for (let steps = 0; steps < 4; steps++) {
    for (let apiKey = 10_000; apiKey < 10_060; apiKey++) {
      const stranger = new Stranger(cluster);
      if (steps > 0) stranger.challenge(2, DIALER.nonce);
      if (steps > 1) expect(stranger.prove([])).toBeNull();
      if (steps > 2) expect(stranger.hello(2).problem).toContain(NO_PROOF);
      expect([apiKey, stranger.send(frameOf(apiKey, PEER_VERSIONS.maxVersion)), stranger.isClosed]).toEqual([apiKey, [], true]);
    }
  }
  expect(node.received).toEqual([]);
});

test("NATS 2026-16: a handshake without a proof replaces no connection, sets no cluster id, and reveals nothing", () => {
  using cluster = new Cluster();
  const [first, second] = [1, 2].map((id) => cluster.start(id, { security: withSecrets(NEW) }));
  cluster.run(1_000);
  const { identity, roundTrips } = first!.peers.network.context;
  const state = () => [second!.peers.stats()[0]!.connectionsCreated, identity.introduce(), JSON.stringify(roundTrips), first!.down];
  const before = state();
  const { incarnationId } = second!.peers.network.context.identity.introduce();
  for (const isChallenged of [false, true]) {
    const stranger = new Stranger(cluster);
    if (isChallenged) stranger.challenge(2, DIALER.nonce);
    expect(stranger.hello(2, incarnationId)).toMatchObject({ problem: expect.stringContaining(NO_PROOF), nodeId: -1, voters: [] });
  }
  cluster.run(5_000);
  expect(state()).toEqual(before);
});

test("a proof is valid once, for one node id, and a connection has one attempt", () => {
  using cluster = new Cluster();
  cluster.start(1, { security: withSecrets(NEW) });
  cluster.run(1);
  const begin = () => {
    const stranger = new Stranger(cluster);
    return { stranger, proofs: new Proofs([NEW], DIALER, stranger.challenge(2, DIALER.nonce), undefined).ofDialer() };
  };
  const [right, otherId, replay, retry, restart, many] = [begin(), begin(), begin(), begin(), begin(), begin()];
  expect(right.stranger.prove(right.proofs)).not.toBeNull();
  expect(right.stranger.hello(2).problem).toBeNull();
  expect(otherId.stranger.prove(otherId.proofs)).not.toBeNull();
  expect(otherId.stranger.hello(3).problem).toContain(NO_PROOF);
  expect(replay.stranger.prove(right.proofs)).toBeNull();
  expect(retry.stranger.prove([new Uint8Array(32)])).toBeNull();
  expect([retry.stranger.send(proofFrame(retry.proofs)), retry.stranger.isClosed]).toEqual([[], true]);
  expect([restart.stranger.send(challengeFrame(2, DIALER.nonce)), restart.stranger.isClosed]).toEqual([[], true]);
  expect(many.stranger.prove([...many.proofs, ...many.proofs, ...many.proofs])).toBeNull();
});

test("a node sends no handshake to a listener that returns the node's own proof", () => {
  using cluster = new Cluster();
  const { net, deadlines } = cluster.machine(2).start();
  const keys = new Set<number>();
  void net.listen({ host: "node2", port: PORT }, (socket) => {
    let received = Buffer.alloc(0);
    const onData = (chunk: Uint8Array) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < 4 || received.length < 4 + received.readInt32BE(0)) return;
      const [key, correlationId, proof] = [received.readInt16BE(4), received.readInt32BE(8), received.subarray(-34, -2)];
      received = Buffer.alloc(0);
      keys.add(key);
      const writer = new Writer();
      const response = key === Challenge.key
        ? encodeResponse(Challenge, 0, correlationId, DIALER, writer)
        : encodeResponse(Proof, 0, correlationId, { proof }, writer);
      socket.write(Buffer.concat(response));
    };
    return { onData, onDrain() {}, onClose() {} };
  }, deadlines.in("listen", 1_000));
  const node = cluster.start(1, { security: withSecrets(NEW) });
  cluster.run(1_000);
  expect([keys.has(Proof.key), keys.has(Hello.key)]).toEqual([true, false]);
  expect(node.peers.problemOf(nodeId(2))).toContain(WRONG_SECRET);
});

test("CVE-2021-38153: both ends compare proofs with timingSafeEqual", () => {
  const proofs = new Proofs([NEW], DIALER, { nodeId: 1, nonce: uuidOf(2) }, undefined);
  const answer = proofs.answer(proofs.ofDialer())!;
  expect(proofs.isOfListener(answer)).toBe(true);
  using _ = spyOn(crypto, "timingSafeEqual").mockReturnValue(false);
  expect([proofs.answer(proofs.ofDialer()), proofs.isOfListener(answer)]).toEqual([null, false]);
});

test("certificateProblem() accepts only a subject alternative name that matches the host", () => {
  const matches = (host: string | undefined, ...altNames: string[]) => {
    const tls = { peer: { subject: `CN=${host}`, altNames }, binding: () => new Uint8Array(0) };
    return certificateProblem({ ...NO_SECURITY, checksCertificates: true }, "node 2", host, tls) === null;
  };
  const accepted = [["Node.Example.", "node.example"], ["a.b.example", "*.b.example"], ["10.0.0.1", "10.0.0.1"], ["fd00:0::01", "fd00::1"]];
  const refused = [["a.example", "b.example"], ["a.b.example", "*.example"], ["node", "*"], ["10.0.0.1", "*.0.0.1"], ["::1", "::2"]];
  expect(accepted.filter(([host, name]) => !matches(host, "other", name!))).toEqual([]);
  expect(refused.filter(([host, name]) => matches(host, name!))).toEqual([]);
  expect([matches("node"), matches(undefined, "node")]).toEqual([false, false]);
});
