/** TLS between two nodes, with real sockets and the settings of a node. */
import { afterEach, expect, test } from "bun:test";
import { arePeersAuthenticated, loadSettings, NodeSettings, STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { RaftPeers, randomUuid, sameVoters } from "../../../lib/controller/mod.ts";
import { type Address, IoFailed, type Socket, type TlsCredentials } from "../../../lib/io/mod.ts";
import { NodeTls } from "../../../lib/node/tls.ts";
import { WRONG_SECRET } from "../../../lib/peers/authentication.ts";
import { FramedSocket } from "../../../lib/peers/framed_socket.ts";
import { PeerNetwork } from "../../../lib/peers/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { TestAuthority, type TestCertificate } from "../../support/security/certificates.ts";
import { atEnd, closeAll, io, LOOPBACK, soon } from "../../support/security/tls_setup.ts";

afterEach(closeAll);

type Settings = Readonly<Record<string, string>>;
const ca = new TestAuthority();
const SECRET = { "cluster.secret": "the secret of the cluster" };
const CLUSTER = { "node.id": "1", "controller.quorum.voters": "1@a:9093,2@b:9093" };

const tlsWith = ({ key, certificate }: TestCertificate): Settings => ({
  "listener.security.protocol.map": "CONTROLLER:SSL",
  "ssl.keystore.key": key,
  "ssl.keystore.certificate.chain": certificate,
  "ssl.truststore.certificates": ca.certificate,
});
const mutualWith = (certificate: TestCertificate): Settings => ({ ...tlsWith(certificate), "ssl.client.auth": "required" });
const [TLS, MUTUAL] = [tlsWith(ca.issue("node")), mutualWith(ca.issue("node"))];

const load = (settings: Settings) => loadSettings({ flags: new Map(Object.entries({ ...CLUSTER, ...settings })) });

async function networkOf(id: number, settings: Settings, other: Address): Promise<PeerNetwork> {
  const { given, errors } = load(settings);
  expect(errors).toEqual([]);
  const tls = new NodeTls(io, new NodeSettings(given));
  await tls.load([], soon());
  const local = { nodeId: nodeId(id), incarnationId: randomUuid(io), clusterId: () => null, voters: sameVoters([nodeId(1), nodeId(2)]) };
  const timeouts = { connectMs: 30_000, helloMs: 30_000, backoffMinMs: 60_000, backoffMaxMs: 60_000 };
  const network = new PeerNetwork(io, { ...local, security: tls.ofPeers() }, [{ id: nodeId(3 - id), address: other }], timeouts);
  atEnd(() => network.close());
  return network;
}

/** Lets node 1 connect to node 2. Returns the problem that node 1 reports, or else whether the connection has TLS. */
async function outcomeOf(dialer: Settings, listener: Settings, through = (address: Address) => Promise.resolve(address)): Promise<string> {
  const second = await networkOf(2, listener, { host: "127.0.0.1", port: 1 });
  let accepted = "";
  second.handle("raft", { onOpen: ({ socket }) => void (accepted = socket.tls ? "TLS" : "plaintext"), onRequest() {}, onClose() {} });
  const first = new RaftPeers(await networkOf(1, dialer, await through(await second.start(LOOPBACK))));
  let isReportedDown = false;
  first.onPeerDown(() => isReportedDown = true);
  first.network.connect();
  const problem = () => first.problemOf(nodeId(2));
  while (problem() === null) await new Promise((resolve) => setImmediate(resolve));
  expect([isReportedDown, first.mayRun(nodeId(2))]).toEqual([false, true]);
  return accepted || problem()!;
}

const stage = (name: string): Settings => ({ ...MUTUAL, "peer.tls.stage": name });
const NOT_OF_NODE = "does not have the node's host from the list of nodes";
const CLIENT = ca.issue("127.0.0.1", { altNames: ["client.example"] });
const NO_HOSTS = { ...SECRET, ...tlsWith(CLIENT), "ssl.endpoint.identification.algorithm": "" };
const BETWEEN_BROKERS = { ...TLS, "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,IN:SSL", "inter.broker.listener.name": "IN" };

/** As in Apache Kafka's example of a cluster with SASL. */
const jaasWith = (password: string): Settings => ({
  "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,IN:SASL_PLAINTEXT",
  "inter.broker.listener.name": "IN",
  "sasl.jaas.sections": `KafkaServer { PlainLoginModule required username="admin" password="${password}" user_admin="${password}"; };`,
});
const JAAS = jaasWith("pw");
const ACLS = { "authorizer.class.name": STANDARD_AUTHORIZER };

const successor = new TestAuthority();
const rotating = (issuer: TestAuthority): Settings => ({
  ...mutualWith(issuer.issue("node")),
  "ssl.truststore.certificates": ca.certificate + successor.certificate,
});

const PAIRS: readonly (readonly [what: string, dialer: Settings, listener: Settings, outcome: RegExp | string])[] = [
  ["an authority and its successor with the same name", rotating(ca), rotating(successor), /^TLS$/],
  ["a successor and its authority with the same name", rotating(successor), rotating(ca), /^TLS$/],
  ["a secret", { ...TLS, ...SECRET }, { ...TLS, ...SECRET }, /^TLS$/],
  ["mutual TLS", MUTUAL, MUTUAL, /^TLS$/],
  ["a secret and certificates without hosts", NO_HOSTS, NO_HOSTS, /^TLS$/],
  ["TLS only on Kafka's listener between brokers", BETWEEN_BROKERS, BETWEEN_BROKERS, /^TLS$/],
  ["the same JAAS password", JAAS, { ...JAAS, ...ACLS, "super.users": "User:admin" }, /^plaintext$/],
  ["another JAAS password", JAAS, jaasWith("other"), WRONG_SECRET],
  ["the JAAS password instead of the secret", JAAS, { ...JAAS, ...SECRET }, WRONG_SECRET],
  ["no TLS and the stage accept", {}, stage("accept"), /^plaintext$/],
  ["the stage accept and no TLS", stage("accept"), {}, /^plaintext$/],
  ["the stages use and accept", stage("use"), stage("accept"), /^TLS$/],
  ["NATS 2026-16: a client's certificate of the same authority", mutualWith(CLIENT), MUTUAL, NOT_OF_NODE],
  ["a node's certificate instead of the secret", MUTUAL, { ...MUTUAL, ...SECRET }, "has not proved"],
  ["a listener of another authority", MUTUAL, mutualWith(new TestAuthority("other").issue("node")), "not signed by a trusted authority"],
  ["a dialer of another authority", mutualWith(new TestAuthority("other").issue("node")), MUTUAL, "certificate"],
  ["a dialer without TLS", {}, MUTUAL, "may require TLS"],
  ["a listener without TLS", MUTUAL, {}, "TLS has failed"],
];
for (const [what, dialer, listener, outcome] of PAIRS) {
  test(`a connection between nodes with ${what}`, async () => {
    expect(await outcomeOf(dialer, listener)).toMatch(outcome instanceof RegExp ? outcome : new RegExp(outcome));
  });
}

test("a node refuses a listener whose certificate has the host only as its common name", async () => {
  const listener = mutualWith(ca.issue("localhost", { altNames: ["10.0.0.1"] }));
  expect(await outcomeOf(MUTUAL, listener, ({ port }) => Promise.resolve({ host: "localhost", port }))).toMatch(
    /certificate of node 2|TLS has failed/,
  );
});

/** Starts a proxy that ends TLS and passes all bytes on through a second TLS connection. */
const relayWith = (credentials: TlsCredentials) => async (target: Address): Promise<Address> => {
  const pipeTo = (other: Promise<Socket> | Socket) => ({
    onData(chunk: Uint8Array) {
      const copy = chunk.slice();
      void Promise.resolve(other).then((socket) => socket.write(copy));
    },
    onDrain() {},
    onClose: () => void Promise.resolve(other).then((socket) => socket.destroy()),
  });
  const accept = (socket: Socket) => pipeTo(io.net.dial(target, () => pipeTo(socket), soon(), { credentials, verify: "host" }));
  const listener = await io.net.listen(LOOPBACK, accept, soon(), { credentials, clientAuth: "none" });
  atEnd(() => listener.close());
  return listener.address;
};

test("a relay with a trusted certificate cannot pass on the proofs of the secret", async () => {
  expect(await outcomeOf(TLS, TLS, relayWith(ca.credentials("relay")))).toBe("TLS");
  expect(await outcomeOf({ ...TLS, ...SECRET }, { ...TLS, ...SECRET }, relayWith(ca.credentials("relay")))).toContain(WRONG_SECRET);
});

test("an error of TLS on an open connection does not count as a close by the other node", () => {
  const isByPeer = (code: string) => {
    let result = null as boolean | null;
    const handler = { onFrame() {}, onWritable() {}, onClose: (_: string, byPeer: boolean) => void (result = byPeer) };
    new FramedSocket(io, {} as Socket, { bytesMin: 1, bytesMax: 1 }, handler).onClose(new IoFailed("read from", "node", code));
    return result;
  };
  expect([isByPeer("ETLS"), isByPeer("ECONNRESET")]).toEqual([false, true]);
});

test("arePeersAuthenticated() is true only if neither a stranger nor a client can act as a node", () => {
  const isAuthenticated = (settings: Settings) => arePeersAuthenticated(new NodeSettings(load(settings).given));
  const closed = [SECRET, MUTUAL, { ...SECRET, ...stage("accept") }, { ...MUTUAL, ...SECRET, "peer.secret.stage": "accept" }];
  const open = [{}, TLS, JAAS, stage("use"), { ...SECRET, "peer.secret.stage": "use" }, { ...MUTUAL, "ssl.client.auth": "requested" }, {
    ...MUTUAL,
    "ssl.endpoint.identification.algorithm": "",
  }, { ...MUTUAL, "listener.name.controller.ssl.client.auth": "none" }];
  expect(closed.map(isAuthenticated)).toEqual(closed.map(() => true));
  expect(open.map(isAuthenticated)).toEqual(open.map(() => false));
});

test("a node refuses a JAAS password that would give a client more rights, and warns if a client could act as a node", () => {
  for (const settings of [{ ...JAAS, ...ACLS }, jaasWith("${password}"), { ...JAAS, "sasl.jaas.sections": "" }]) {
    expect(load(settings).errors).toEqual([expect.stringContaining('Give all nodes the same "cluster.secret"')]);
  }
  const isWarned = (settings: Settings) => load(settings).warnings.some((warning) => warning.includes("could act as a node"));
  expect([JAAS, TLS, ACLS, {}, MUTUAL, { ...ACLS, ...SECRET }].map(isWarned)).toEqual([true, true, true, false, false, false]);
});

test("a node refuses a weak or incomplete secret, and does not quote it", () => {
  for (const name of ["cluster.secret", "cluster.secret.previous"]) {
    const { errors } = load({ [name]: "hunter2" });
    expect(errors).toEqual([expect.stringContaining(`Cannot use "${name}"`)]);
    expect(errors[0]).not.toContain("hunter2");
  }
});
