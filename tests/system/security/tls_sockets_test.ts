/** TLS of `Net`. Also runs in Node.js and Deno, whose `node:tls` differs in ways that matter for security. */
import { afterEach, expect, test } from "bun:test";
import { execFile } from "node:child_process";
import { createConnection, createServer, type Socket as NetSocket } from "node:net";
import { connect, type ConnectionOptions } from "node:tls";
import { promisify } from "node:util";
import { type Address, loadCredentials, nextTurn, type TlsClient, type TlsServer } from "../../../lib/io/mod.ts";
import { deno, isBun, isNode } from "../../../lib/io/real/runtime.ts";
import { bind } from "../../../lib/io/real/net/tcp_node.ts";
import { HANDSHAKES_PER_TURN, TlsAcceptor } from "../../../lib/io/real/net/tls.ts";
import { TestAuthority, type TestCertificate } from "../../support/security/certificates.ts";
import { atEnd, closeAll, dial, End, io, isServed, LOOPBACK, soon } from "../../support/security/tls_setup.ts";

afterEach(closeAll);

const ca = new TestAuthority();
const other = new TestAuthority("Other CA");
const anonymous: TlsClient = { credentials: ca.credentials(), verify: "host" };
const holding = (identity: TlsClient["credentials"]["identity"]): TlsClient => ({
  ...anonymous,
  credentials: { ...ca.credentials(), identity },
});
const VERSIONS = ["TLSv1.2", "TLSv1.3"] as const;

/** Starts a server that answers each chunk with the subject of the client. */
async function serve(options: Partial<TlsServer> = {}, isAnswering = true) {
  const tls = { credentials: ca.credentials("server"), clientAuth: "none" as const, ...options };
  const ends: End[] = [];
  const first = Promise.withResolvers<End>();
  const listener = await io.net.listen(
    LOOPBACK,
    (socket) => {
      const end = new End(socket);
      ends.push(end);
      first.resolve(end);
      const answer = () => void socket.write(Buffer.from(socket.tls!.peer?.subject ?? "anonymous"));
      return isAnswering ? { onData: answer, onDrain() {}, onClose: (error) => end.onClose(error) } : end;
    },
    soon(),
    tls,
  );
  atEnd(() => listener.close());
  return { address: listener.address, tls, ends, first: first.promise };
}

async function seenAs(address: Address, tls: TlsClient): Promise<string> {
  const end = await dial(address, tls);
  return await end.isAnswered() ? end.text : "refused";
}

test.each([...VERSIONS])("both ends see each other's names and the same binding with %s", async (version) => {
  const { address, first } = await serve({ clientAuth: "required", versions: [version] });
  const client = await dial({ ...address, host: "localhost" }, holding(ca.issue("alice", { altNames: ["node-1"] })));
  await client.isAnswered();
  const { socket } = await first;
  expect(socket.tls!.peer).toEqual({ subject: "CN=alice", altNames: ["node-1"] });
  expect(client.socket.tls!.peer).toEqual({ subject: "CN=server", altNames: ["localhost", "127.0.0.1"] });
  expect(client.socket.tls!.binding()).toEqual(socket.tls!.binding());
  expect(client.socket.local).toEqual(socket.remote);
  expect((await dial((await serve()).address, anonymous)).socket.tls!.binding()).not.toEqual(socket.tls!.binding());
});

test("a client verifies the chain and the host as far as it is told", async () => {
  const foreign = await serve({ credentials: other.credentials("server") });
  const misnamed = await serve({ credentials: ca.credentials("server", { altNames: ["elsewhere"] }) });
  await expect(dial(foreign.address, anonymous)).rejects.toThrow(/not signed by a trusted authority/);
  await expect(dial(foreign.address, { ...anonymous, verify: "chain" })).rejects.toThrow(/not signed by a trusted authority/);
  await expect(dial(misnamed.address, { verify: "chain", credentials: { identity: null, trusted: [] } })).rejects.toThrow(/not signed/);
  await expect(dial(misnamed.address, anonymous)).rejects.toThrow(/ERR_TLS_CERT_ALTNAME_INVALID/);
  expect((await dial(foreign.address, { ...anonymous, verify: "none" })).socket.tls!.peer).toBeNull();
  expect(await isServed(misnamed.address, { ...anonymous, verify: "chain" })).toBe(true);
  expect(await isServed(misnamed.address, { ...anonymous, serverName: "elsewhere" })).toBe(true);
});

const UNTRUSTED = [null, other.issue("mallory"), ca.issue("mallory", { days: -1 }), new TestAuthority().issue("mallory")];

test.each([...VERSIONS])("missing, foreign, expired and forged client certificates prove nothing with %s", async (version) => {
  const required = await serve({ clientAuth: "required", versions: [version] });
  const requested = await serve({ clientAuth: "requested", versions: [version] });
  for (const identity of UNTRUSTED) {
    expect(await isServed(required.address, holding(identity))).toBe(false);
    expect((await required.ends.at(-1)!.closed)?.message).toMatch(/certificate is required|not signed|expired|no trusted certificate/);
    expect(await seenAs(requested.address, holding(identity))).toBe("anonymous");
  }
  expect(await seenAs(requested.address, holding(ca.issue("alice")))).toBe("CN=alice");
});

test("a chain with an intermediate authority is accepted", async () => {
  const intermediate = new TestAuthority("Intermediate", ca);
  const { certificate, key } = intermediate.issue("alice");
  const { address } = await serve({ clientAuth: "required" });
  expect(await seenAs(address, holding({ certificate: certificate + intermediate.certificate, key }))).toBe("CN=alice");
  const narrow = await serve({ clientAuth: "required", credentials: { identity: ca.issue("s"), trusted: [intermediate.certificate] } });
  expect(await seenAs(narrow.address, holding({ certificate, key }))).toBe("CN=alice");
  expect(await isServed(narrow.address, holding(ca.issue("bob")))).toBe(false);
});

/** Two generations of an authority. The certificates of the tests have no key identifiers, so only the signature tells them apart. */
const twins = [ca, new TestAuthority()];
const bothTrusted = twins.map(({ certificate }) => certificate);
/** Deno reports the signature that does not match the other authority. */
const EXPIRED = deno === undefined ? /expired/ : /not signed/;
const chained = ({ certificate, key }: TestCertificate, ...issuers: readonly TestCertificate[]) => ({
  certificate: certificate + issuers.map((issuer) => issuer.certificate).join(""),
  key,
});

test.each([...VERSIONS])("a server accepts the clients of two authorities with the same name, and no others, with %s", async (version) => {
  const options = { credentials: { identity: ca.issue("s"), trusted: bothTrusted }, versions: [version] };
  const [required, requested] = [await serve({ ...options, clientAuth: "required" }), await serve({ ...options, clientAuth: "requested" })];
  for (const authority of twins) {
    const intermediate = new TestAuthority("Intermediate", authority);
    const identities = [authority.issue("alice"), chained(intermediate.issue("alice"), intermediate, authority)];
    if (deno === undefined) identities.push(authority.issue("alice", { isVersion1: true }));
    for (const identity of identities) {
      for (const { address } of [required, requested]) expect(await seenAs(address, holding(identity))).toBe("CN=alice");
    }
  }
  const forger = new TestAuthority();
  const refused = [
    [null, /certificate is required/],
    [forger.issue("mallory"), /not signed/],
    [forger.issue("mallory", { isVersion1: true }), /not signed/],
    [chained(forger.issue("mallory"), forger), /not signed|self-signed/],
    ...twins.map((authority) => [authority.issue("mallory", { days: -1 }), EXPIRED] as const),
  ] as const;
  for (const [identity, reason] of refused) {
    expect(await isServed(required.address, holding(identity))).toBe(false);
    expect((await required.ends.at(-1)!.closed)?.message).toMatch(reason);
    expect(await seenAs(requested.address, holding(identity))).toBe("anonymous");
  }
});

test.each([...VERSIONS])(
  "a client accepts the servers of two authorities with the same name, and checks the host, with %s",
  async (version) => {
    const client: TlsClient = { credentials: { identity: null, trusted: bothTrusted }, verify: "host", versions: [version] };
    for (const authority of twins) {
      const { address } = await serve({ credentials: authority.credentials("server") });
      expect((await dial(address, client)).socket.tls!.peer!.subject).toBe("CN=server");
      await expect(dial(address, { ...client, serverName: "elsewhere" })).rejects.toThrow(/ERR_TLS_CERT_ALTNAME_INVALID/);
      expect(await isServed(address, { ...client, serverName: "elsewhere", verify: "chain" })).toBe(true);
      await expect(dial((await serve({ credentials: authority.credentials("s", { days: -1 }) })).address, client)).rejects.toThrow(EXPIRED);
    }
    const { address } = await serve({ credentials: new TestAuthority().credentials("server") });
    for (const verify of ["host", "chain"] as const) await expect(dial(address, { ...client, verify })).rejects.toThrow(/not signed/);
    expect((await dial(address, { ...client, verify: "none" })).socket.tls!.peer).toBeNull();
  },
);

/** Returns the certificates in which two authorities sign each other. */
function crossSigned(first: TestAuthority, second: TestAuthority, names: readonly [string, string]): readonly string[] {
  const cross = [new TestAuthority(names[0], second, { keys: first.keys }), new TestAuthority(names[1], first, { keys: second.keys })];
  return cross.map(({ certificate }) => certificate);
}

/** Makes Node.js throw instead of following issuers for ever. In Deno, only the time limit of the test file ends such a search. */
function limitIssuerSearch(): void {
  if (!isNode) return;
  const issuers = new WeakMap<object, unknown>();
  let steps = 0;
  const set = function (this: object, value: unknown) {
    if (++steps > 200) throw new Error("the search for issuers does not end");
    issuers.set(this, value);
  };
  const get = function (this: object) {
    return issuers.get(this);
  };
  Object.defineProperty(Object.prototype, "issuerCertificate", { get, set, configurable: true });
  atEnd(() => Reflect.deleteProperty(Object.prototype, "issuerCertificate"));
}

test.each(["server", "client"])("a %s that trusts two authorities that have signed each other finishes its handshakes", async (role) => {
  limitIssuerSearch();
  const [left, right] = [new TestAuthority("Left"), new TestAuthority("Right")];
  const cycle = crossSigned(left, right, ["Left", "Right"]);
  for (const trusted of [cycle, [...cycle, left.certificate, right.certificate], [...cycle, ...bothTrusted]]) {
    const isAccepted = async (identity: TestCertificate) =>
      role === "server"
        ? isServed((await serve({ clientAuth: "required", credentials: { identity: ca.issue("s"), trusted } })).address, holding(identity))
        : isServed((await serve({ credentials: { identity, trusted: [] } })).address, {
          credentials: { identity: null, trusted },
          verify: "host",
        });
    expect(await isAccepted(new TestAuthority("Left").issue("mallory"))).toBe(false);
    const genuine = [left, right, ...twins.filter(({ certificate }) => trusted.includes(certificate))];
    for (const authority of genuine) expect(await isAccepted(authority.issue("alice"))).toBe(true);
  }
});

test("a new authority with an old name is accepted once it is in the trust store", async () => {
  limitIssuerSearch();
  const [old, renewed] = [new TestAuthority("Intermediate", ca), new TestAuthority("Intermediate", ca)];
  const cycle = crossSigned(new TestAuthority("Left"), new TestAuthority("Right"), ["Left", "Right"]);
  const cases = [
    [[ca.certificate, old.certificate], renewed],
    [[ca.certificate], new TestAuthority("Test CA", ca)],
    ...twins.map((twin) => [[...cycle, ...bothTrusted], new TestAuthority("Intermediate", twin)] as const),
  ] as const;
  for (const [before, added] of cases) {
    const { address } = await serve({
      clientAuth: "required",
      credentials: { identity: ca.issue("s"), trusted: [...before, added.certificate] },
    });
    expect(await seenAs(address, holding(chained(added.issue("alice"), added)))).toBe("CN=alice");
  }
});

test.each(["required", "requested"] as const)("a reload adds and removes an authority with the same name: %s", async (clientAuth) => {
  const credentials = ca.credentials("server");
  const { address, tls } = await serve({ clientAuth, credentials });
  const https = await io.net.listenHttp(LOOPBACK, (_, __, session) => new Response(`${session?.peer?.subject}.`), soon(), tls);
  atEnd(() => https.close());
  const isKnownToHttps = async (client: TlsClient) => {
    const end = await dial(https.address, client).catch(() => null);
    end?.socket.write(Buffer.from("GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
    return await end?.until(() => /(?:alice|undefined)\./.test(end.text)) === true && end!.text.includes("CN=alice.");
  };
  for (
    const trusted of [credentials.trusted, bothTrusted, [...bothTrusted.slice(1), new TestAuthority().certificate], bothTrusted.slice(1)]
  ) {
    tls.credentials = { ...credentials, trusted };
    for (const authority of twins) {
      const client = holding(authority.issue("alice"));
      const isKnown = await seenAs(address, client).catch(() => "refused") === "CN=alice";
      expect([isKnown, await isKnownToHttps(client)]).toEqual(Array(2).fill(trusted.includes(authority.certificate)));
    }
  }
});

test("authorities with the same name are accepted if the handshake arrives in small pieces", async () => {
  const relay = async (from: NetSocket, to: NetSocket) => {
    for await (const chunk of from) {
      for (let at = 0; at < chunk.length; at += 50) {
        to.setNoDelay().write(chunk.subarray(at, at + 50));
        for (let turn = 0; turn < 3; turn++) await nextTurn(io);
      }
    }
  };
  for (const authority of twins) {
    const credentials = { identity: authority.issue("node"), trusted: bothTrusted };
    const { address } = await serve({ clientAuth: "required", credentials });
    const slow = await tcpServer((client) => {
      const server = createConnection(address);
      const close = () => [client, server].forEach((socket) => socket.destroy());
      Promise.race([relay(client, server), relay(server, client)]).then(close, close);
    });
    expect(await seenAs(slow, { credentials, verify: "host" })).toBe("CN=node");
  }
});

test("a client refuses a forged chain with a certificate of version 1, and accepts a root of that version", async () => {
  const forger = new TestAuthority();
  const intermediate = new TestAuthority("Intermediate", forger, { isVersion1: true });
  for (const identity of [forger.issue("server", { isVersion1: true }), chained(intermediate.issue("server"), intermediate)]) {
    const { address } = await serve({ credentials: { identity, trusted: [] } });
    await expect(dial(address, { ...anonymous, verify: "chain" })).rejects.toThrow(/not signed|version 1|INVALID_CA|INVALID_PURPOSE/);
  }
  const root = new TestAuthority("Old root", undefined, { isVersion1: true });
  const { address } = await serve({ credentials: root.credentials("server") });
  expect(await isServed(address, { credentials: root.credentials(), verify: "host" })).toBe(true);
  const forged = await serve({ credentials: new TestAuthority("Old root").credentials("server") });
  expect(await isServed(forged.address, { credentials: root.credentials(), verify: "host" })).toBe(false);
});

test("listen() refuses options that would leave clients unverified", async () => {
  await expect(serve({ credentials: ca.credentials() })).rejects.toThrow(/without a key store/);
  await expect(serve({ clientAuth: "requested", credentials: { identity: ca.issue("s"), trusted: [] } })).rejects.toThrow(/trust store/);
});

test("new credentials apply to new connections, and open ones stay", async () => {
  const { address, tls } = await serve();
  const old = await dial(address, anonymous);
  tls.credentials = ca.credentials("renewed");
  expect((await dial(address, anonymous)).socket.tls!.peer!.subject).toBe("CN=renewed");
  expect(await old.isAnswered()).toBe(true);
});

/** Runs in Node.js, because the client of Deno cannot resume sessions, renegotiate or offer weak ciphers. Prints the server's reply. */
const NODE_CLIENT = `
const { session, renegotiates, ...options } = JSON.parse(process.argv[1]);
let ticket, reply = "refused";
const socket = require("node:tls").connect({ ...options, session: session && Buffer.from(session, "base64") }, () => {
  if (renegotiates) socket.renegotiate({}, (error) => error ? socket.destroy() : socket.write("ping"));
  else socket.write("ping");
});
socket.on("session", (bytes) => ticket = bytes.toString("base64")).on("error", () => socket.destroy());
socket.on("data", (bytes) => (reply = String(bytes), socket.destroy()));
socket.on("close", () => console.log(JSON.stringify({ reply, session: ticket })));`;

async function nodeClient(address: Address, options: object): Promise<{ readonly reply: string; readonly session?: string }> {
  const argument = JSON.stringify({ ...address, ca: ca.certificate, ...options });
  return JSON.parse((await promisify(execFile)("node", ["-e", NODE_CLIENT, argument], { timeout: 30_000 })).stdout);
}

test.each([...VERSIONS])("a resumed session proves no more than a full handshake with %s", async (maxVersion) => {
  const optionsOf = ({ certificate, key }: { certificate: string; key: string }) => ({ cert: certificate, key, maxVersion });
  const { address, tls } = await serve({ clientAuth: "requested" });
  const mallory = optionsOf(other.issue("mallory"));
  const { session } = await nodeClient(address, mallory);
  expect((await nodeClient(address, { ...mallory, session })).reply).toBe("anonymous");

  const alice = optionsOf(ca.issue("alice"));
  const resuming = { ...alice, session: (await nodeClient(address, alice)).session };
  expect((await nodeClient(address, resuming)).reply).toBe("CN=alice");
  tls.credentials = { ...tls.credentials, trusted: [other.certificate] };
  expect((await nodeClient(address, resuming)).reply).toBe("anonymous");
  const second = await serve({ clientAuth: "required", credentials: tls.credentials });
  expect((await nodeClient(second.address, resuming)).reply).toBe("refused");
});

test("old versions, CBC and renegotiation are refused by default", async () => {
  const { address } = await serve();
  const replyTo = async (options: object) => (await nodeClient(address, { maxVersion: "TLSv1.2", ...options })).reply;
  expect(await replyTo({})).toBe("anonymous");
  expect(await replyTo({ minVersion: "TLSv1", maxVersion: "TLSv1.1", ciphers: "ALL:@SECLEVEL=0" })).toBe("refused");
  expect(await replyTo({ ciphers: "ECDHE-ECDSA-AES128-SHA:ECDHE-ECDSA-AES128-SHA256" })).toBe("refused");
  expect(await replyTo({ renegotiates: true })).toBe("refused");
});

test("an RSA key is used only with forward secrecy by default", async () => {
  const keyStore = [{ path: `${import.meta.dir}/../../support/golden/tls/rsa-traditional.pem` }];
  const { address } = await serve({ credentials: await loadCredentials(io, { keyStore, trustStore: [] }, soon()) });
  const replyTo = async (ciphers: string) =>
    (await nodeClient(address, { maxVersion: "TLSv1.2", rejectUnauthorized: false, ciphers })).reply;
  expect(await replyTo("ECDHE-RSA-AES128-GCM-SHA256")).toBe("anonymous");
  expect(await replyTo("AES128-GCM-SHA256")).toBe("refused");
});

test("versions and cipher suites are followed, or refused where the runtime would ignore them", async () => {
  expect(await isServed((await serve({ versions: ["TLSv1.3"] })).address, { ...anonymous, versions: ["TLSv1.2"] })).toBe(false);
  await expect(serve({ ciphers: ["TLS_RSA_WITH_RC4_128_SHA"] })).rejects.toThrow(/unknown or insecure/);
  await expect(serve({ versions: [] })).rejects.toThrow(/none is available/);
  const modern = serve({ ciphers: ["TLS_AES_256_GCM_SHA384"] });
  if (isBun || deno !== undefined) await expect(modern).rejects.toThrow(/cannot turn off TLS_AES_128_GCM_SHA256/);
  else expect((await nodeClient((await modern).address, { ciphers: "TLS_AES_128_GCM_SHA256" })).reply).toBe("refused");

  const older = serve({ ciphers: ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "TLS_DHE_RSA_WITH_AES_128_GCM_SHA256"] });
  if (deno !== undefined) return await expect(older).rejects.toThrow(/cannot turn off/);
  const { address } = await older;
  expect(await isServed(address, { ...anonymous, ciphers: ["ECDHE-ECDSA-CHACHA20-POLY1305"] })).toBe(true);
  expect(await isServed(address, { ...anonymous, ciphers: ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"] })).toBe(false);
  expect(await isServed(address, { ...anonymous, versions: ["TLSv1.3"] })).toBe(false);
});

test.each(["client", "server"])("a paused %s stops the sender, and end() loses nothing", async (paused) => {
  const { address, first } = await serve({}, false);
  const ends = [await dial(address, anonymous), await first] as const;
  const [receiver, sender] = paused === "client" ? ends : [ends[1], ends[0]];
  receiver.socket.pause();
  const block = Uint8Array.from({ length: 251 * 4096 }, (_, at) => at % 251);
  const total = 40 * block.length;
  let sent = 0;
  const pump = () => {
    for (let taken = 1; taken > 0 && sent < total; sent += taken) taken = sender.socket.write(block.subarray(sent % block.length));
    if (sent === total) sender.socket.end();
  };
  (sender.onDrain = pump)();
  for (let before = -1; before !== sent;) {
    before = sent;
    for (let turn = 0; turn < 200; turn++) await nextTurn(io);
  }
  expect(sent).toBeLessThan(total);
  receiver.socket.resume();
  expect(await receiver.closed).toBeNull();
  expect(Buffer.concat(receiver.chunks).equals(Buffer.concat(Array(40).fill(block)))).toBe(true);
});

test("accept is called before the handshake, and a client without TLS gets a reason in the log", async () => {
  const { address, first } = await serve();
  const client = await dial(address);
  const end = await first;
  expect(end.socket.tls).toBeUndefined();
  expect(await client.isAnswered(new Uint8Array([0, 0, 0, 10]))).toBe(false);
  expect((await end.closed)?.message).toMatch(/the client does not use TLS/);
});

test("a connection that is closed before its handshake reports no error", async () => {
  const { address, first } = await serve();
  (await dial(address)).socket.end();
  expect(await (await first).closed).toBeNull();
  const closed = Promise.withResolvers<Error | null>();
  const refusing = await io.net.listen(
    LOOPBACK,
    (socket) => {
      socket.destroy();
      return { onData() {}, onDrain() {}, onClose: closed.resolve };
    },
    soon(),
    { credentials: ca.credentials("s"), clientAuth: "none" },
  );
  atEnd(() => refusing.close());
  await expect(dial(refusing.address, anonymous)).rejects.toThrow(/closed the connection during the TLS handshake|ECONNRESET/);
  expect(await closed.promise).toBeNull();
});

async function tcpServer(accept: (socket: NetSocket) => void): Promise<Address> {
  const server = createServer((socket) => {
    atEnd(() => socket.destroy());
    accept(socket.on("error", () => socket.destroy()));
  });
  atEnd(() => server.close());
  return await bind(server, LOOPBACK);
}

test("dial() closes the connection at its deadline if the server does not answer the handshake", async () => {
  const closed = Promise.withResolvers<void>();
  const address = await tcpServer((socket) => socket.resume().on("close", () => closed.resolve()));
  await expect(io.net.dial(address, (socket) => new End(socket), io.deadlines.in("dial", 300), anonymous)).rejects.toThrow(/Deadline/);
  await closed.promise;
});

test("an unfinished handshake ends at its deadline", async () => {
  const acceptor = new TlsAcceptor({ credentials: ca.credentials("s"), clientAuth: "none" }, 20);
  const result = Promise.withResolvers<unknown>();
  const client = await dial(await tcpServer((socket) => acceptor.accept(socket, result.resolve)));
  expect(await client.isAnswered(new Uint8Array([22, 3]))).toBe(false);
  expect(await result.promise).toMatch(/did not finish within 20 ms/);
});

async function clientHello(options: ConnectionOptions = {}): Promise<Buffer> {
  const hello = Promise.withResolvers<Buffer>();
  const address = await tcpServer((socket) => socket.once("data", hello.resolve));
  const client = connect({ ...address, ...options }).on("error", () => client.destroy());
  atEnd(() => client.destroy());
  return await hello.promise;
}

test("a burst of handshakes is spread over the turns of the event loop", async () => {
  const hello = await clientHello();
  const { address, tls } = await serve();
  const clients = await Promise.all(Array.from({ length: 5 * HANDSHAKES_PER_TURN }, () => dial(address)));
  // The listener reads the credentials once for each handshake that it starts.
  const { credentials } = tls;
  let [inTurn, most] = [0, 0];
  Object.defineProperty(tls, "credentials", {
    get() {
      if (inTurn === 0) queueMicrotask(() => inTurn = 0);
      most = Math.max(most, ++inTurn);
      return credentials;
    },
  });
  expect(await Promise.all(clients.map((client) => client.isAnswered(hello)))).not.toContain(false);
  expect(most).toBeLessThanOrEqual(HANDSHAKES_PER_TURN);
});

test("a handshake starts only when all fragments of the ClientHello have arrived", async () => {
  const message = (await clientHello()).subarray(5);
  const record = (bytes: Uint8Array) => Buffer.concat([Buffer.from([22, 3, 1, bytes.length >> 8, bytes.length & 255]), bytes]);
  const { address, tls } = await serve();
  // The listener reads the credentials once for each handshake that it starts.
  const { credentials } = tls;
  let started = 0;
  Object.defineProperty(tls, "credentials", { get: () => (started++, credentials) });
  const client = await dial(address);
  client.socket.write(Buffer.concat([record(message.subarray(0, 2)), record(message.subarray(2, 50))]));
  expect(await isServed(address, anonymous)).toBe(true);
  expect(started).toBe(1);
  expect(await client.isAnswered(record(message.subarray(50)))).toBe(true);
  expect(client.chunks[0]![0]).toBe(22);
  const tiny = Buffer.concat(Array.from(message, (byte) => record(Uint8Array.of(byte))));
  expect(await (await dial(address)).isAnswered(tiny)).toBe(false);
});

test("mutated handshakes are closed, and the listener keeps working", async () => {
  const hellos = [await clientHello(), await clientHello({ maxVersion: "TLSv1.2" })];
  const { address, ends } = await serve({ clientAuth: "requested" });
  let seed = 38;
  const below = (limit: number) => (seed = seed * 48_271 % 2_147_483_647) % limit;
  for (let round = 0; round < 150; round++) {
    const bytes = Buffer.concat([hellos[round % 2]!, Buffer.from(round % 3 === 0 ? [20 + below(4), 3, 3, 0, 2, below(256), 1] : [])]);
    for (let edits = below(4); edits > 0; edits--) bytes[below(round % 5 === 0 ? 50 : bytes.length)] = below(256);
    const socket = createConnection(address).on("error", () => socket.destroy()).resume();
    await new Promise((resolve) => socket.on("close", resolve).end(round % 7 === 0 ? bytes.subarray(0, below(bytes.length)) : bytes));
  }
  await Promise.all(ends.map(({ closed }) => closed));
  expect(ends.filter(({ socket }) => socket.tls !== undefined)).toEqual([]);
  expect(await isServed(address, anonymous)).toBe(true);
});

test.each(["HTTP", "HTTPS"])("listenHttp() closes the oldest connection above its limit: %s", async (protocol) => {
  const [server, client] = protocol === "HTTP" ? [] : [{ credentials: ca.credentials("s"), clientAuth: "none" } as const, anonymous];
  const listener = await io.net.listenHttp(LOOPBACK, () => new Response("done."), soon(), server, {
    connectionsMax: 2,
    bufferedBytesMax: 1e6,
  });
  atEnd(() => listener.close());
  const isAnswered = (end: End) => {
    const before = end.text.split("done.").length;
    end.socket.write(Buffer.from("GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
    return end.until(() => end.text.split("done.").length > before);
  };
  const ends = [await dial(listener.address)]; // Sends nothing.
  for (let round = 0; round < 4; round++) {
    ends.push(await dial(listener.address, client));
    expect(await isAnswered(ends.at(-1)!)).toBe(true);
  }
  for (const end of ends.slice(0, 3)) expect(await isAnswered(end)).toBe(false);
  for (const end of ends.slice(3)) expect(await isAnswered(end)).toBe(true);
});

test("listenHttp() closes a connection that pipelines requests with an unknown expectation, and starts none of them", async () => {
  let started = 0;
  const serve = () => new Promise<Response>(() => started++);
  const listener = await io.net.listenHttp(LOOPBACK, serve, soon(), { credentials: ca.credentials("s"), clientAuth: "none" });
  atEnd(() => listener.close());
  const end = await dial(listener.address, anonymous);
  end.socket.write(Buffer.from("GET / HTTP/1.1\r\nHost: a\r\nExpect: x\r\n\r\n".repeat(2_000)));
  await end.closed;
  expect([end.text.match(/HTTP\/1.1 \d+/g), started]).toEqual([["HTTP/1.1 417"], 0]);
});

test("listenHttp() passes the session, follows new credentials, reports failures and closes idle connections", async () => {
  const failure = Promise.withResolvers<string>();
  const tls = {
    credentials: ca.credentials("server"),
    clientAuth: "required" as const,
    onFailure: (_: Address, why: string) => failure.resolve(why),
  };
  const listener = await io.net.listenHttp(
    LOOPBACK,
    async (request, remote, session) => {
      return new Response(`${session?.peer?.subject} ${remote?.host} ${(await request.text()).length}.`);
    },
    soon(),
    tls,
  );
  atEnd(() => listener.close());
  const plain = await dial(listener.address);
  plain.socket.write(Buffer.from("GET / HTTP/1.1\r\nHost: [::1]:9644\r\n\r\n"));
  await plain.closed;
  expect(plain.text).toContain("307 Temporary Redirect\r\nlocation: https://[::1]:9644/\r\n");
  expect(await failure.promise).toMatch(/https:/);
  tls.credentials = ca.credentials("renewed");
  const client = await dial(listener.address, holding(ca.issue("alice")));
  expect(client.socket.tls!.peer!.subject).toBe("CN=renewed");
  for (const length of [200_000, 3]) {
    client.socket.write(Buffer.from(`POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n${"x".repeat(length)}`));
    expect(await client.until(() => client.text.includes(`CN=alice 127.0.0.1 ${length}.`))).toBe(true);
  }
  listener.close();
  await client.closed;
});
