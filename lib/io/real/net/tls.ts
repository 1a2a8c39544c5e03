/**
 * TLS handshakes through `node:tls`, on connections of `node:net`. One implementation serves Bun, Node.js and Deno. Loaded on first use.
 * Source: decision 45.
 */
import { createHash, X509Certificate } from "node:crypto";
import type { Socket as NetSocket } from "node:net";
import { checkServerIdentity, connect, createServer, type PeerCertificate, type Server, type TLSSocket } from "node:tls";
import { InvalidCredentials } from "../../errors.ts";
import { altNamesOf, subjectOf } from "../../tls/subject.ts";
import type { TlsClient, TlsCredentials, TlsServer, TlsSession } from "../../tls/types.ts";
import { realClock, realTimers } from "../clock.ts";
import { deno, isBun, isNode } from "../runtime.ts";
import { isIpAddress, type Secured } from "./tcp.ts";
import { contextOptions } from "./tls_options.ts";
import {
  acceptOnNode,
  avoidIssuerCycle,
  ignoreWrongAuthority,
  needsOwnCheck,
  type NodeServer,
  NOT_SIGNED,
  verdictOf,
  VERSION_1,
} from "./tls_trust.ts";

/** Time from the accept to the end of the handshake. */
const HANDSHAKE_MS = 10_000;
/** A handshake takes 2 to 13 ms of the event loop. Without a limit, a burst would delay heartbeats until the node is fenced. */
export const HANDSHAKES_PER_TURN = 8;
/** Maximum number of client certificates that may resume a session on Deno. The least recently used one is forgotten first. */
const VERIFIED_MAX = 10_000;
const CERTIFICATE_REQUIRED = "a client certificate is required";
const HANDSHAKE_RECORD = 22;
const RECORD_HEADER_BYTES = 5;
const MESSAGE_HEADER_BYTES = 4;
/** Limits for a ClientHello. Clients send one record of about 2 KiB. */
const HELLO_BYTES_MAX = 32 * 1024;
const HELLO_RECORDS_MAX = 64;

/** Receives the connection after the handshake, or the reason of the failure. Null means that the client left without sending anything. */
type Done = (result: Secured | string | null) => void;

/** Returns the response to a client whose first bytes are not TLS, or null. */
export type PlaintextAnswer = (start: Buffer) => string | null;

/** Runs the server's side of the handshakes of one listener. The listener limits their number. */
export class TlsAcceptor {
  readonly #options: TlsServer;
  readonly #handshakeMs: number;
  readonly #answerPlaintext: PlaintextAnswer | undefined;
  #current: { readonly credentials: TlsCredentials; readonly server: Server };
  readonly #unfinished = new Map<NetSocket, Done>();
  /** Connections whose ClientHello has arrived, oldest first. */
  readonly #waiting = new Set<NetSocket>();
  #isTurnScheduled = false;
  /**
   * Hashes of the client certificates that passed a full handshake. Deno cannot turn resumption off, shares its tickets between all
   * listeners, and reports every resumed session as authorized.
   */
  readonly #verified = new Set<string>();

  /** @throws {InvalidCredentials} */
  constructor(options: TlsServer, handshakeMs = HANDSHAKE_MS, answerPlaintext?: PlaintextAnswer) {
    this.#answerPlaintext = answerPlaintext;
    this.#options = options;
    this.#handshakeMs = handshakeMs;
    this.#current = this.#serverFor(options.credentials);
  }

  /** Calls `done` exactly once. Closes the connection if the handshake fails. */
  accept(tcp: NetSocket, done: Done): void {
    const timer = realTimers.after(
      this.#handshakeMs,
      () => this.#finish(tcp, `the handshake did not finish within ${this.#handshakeMs} ms`),
    );
    this.#unfinished.set(tcp, (result) => {
      timer.cancel();
      done(result);
    });
    tcp.allowHalfOpen = false; // Otherwise a client that leaves during the handshake is noticed only at the deadline.
    let hello = Buffer.alloc(0);
    const onLeft = () =>
      this.#finish(tcp, hello.length === 0 ? null : "the client closed the connection. It may not trust the certificate");
    // Waits for the whole ClientHello, so that the expensive step of the handshake happens in the turn that starts it.
    const onData = (chunk: Buffer) => {
      hello = Buffer.concat([hello, chunk]);
      if (hello[0] !== HANDSHAKE_RECORD && this.#options.allowsPlaintext) {
        this.#finish(tcp, { stream: tcp.off("data", onData), reasonOf, setReading() {} });
        return void tcp.unshift(hello);
      }
      if (hello[0] !== HANDSHAKE_RECORD) return this.#refusePlaintext(tcp.off("data", onData), hello);
      const state = helloState(hello);
      if (state === "tooLarge") return this.#finish(tcp, "the client's first TLS message is too large, or has too many fragments");
      if (state === "incomplete") return;
      tcp.off("data", onData).pause().unshift(hello);
      this.#waiting.add(tcp);
      this.#scheduleTurn();
    };
    // An error of the TLS layer follows the close event, and has the better reason.
    tcp.on("data", onData).on("error", onLeft).on("end", onLeft).on("close", () => realTimers.soon(onLeft));
  }

  /** Until the response is sent, the connection counts as an unfinished handshake, and has its deadline. */
  #refusePlaintext(tcp: NetSocket, start: Buffer): void {
    const close = () =>
      this.#finish(tcp, "the client does not use TLS. Set its security.protocol to SSL or SASL_SSL, or use https:// for HTTP");
    const response = this.#answerPlaintext?.(start) ?? null;
    if (response === null) close();
    else tcp.write(response, close);
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled || this.#waiting.size === 0) return;
    this.#isTurnScheduled = true;
    realTimers.soon(() => {
      this.#isTurnScheduled = false;
      for (const tcp of this.#waiting.values().take(HANDSHAKES_PER_TURN).toArray()) {
        this.#waiting.delete(tcp);
        if (!tcp.destroyed) this.#start(tcp);
      }
      this.#scheduleTurn();
    });
  }

  #start(tcp: NetSocket): void {
    const { credentials, clientAuth } = this.#options;
    if (credentials !== this.#current.credentials) {
      if (this.#current.credentials.trusted.some((one) => !credentials.trusted.includes(one))) this.#verified.clear();
      this.#current = this.#serverFor(credentials);
    }
    if (!isBun && clientAuth !== "none" && needsOwnCheck(credentials)) acceptOnNode(this.#current.server, tcp, credentials);
    else this.#current.server.emit("connection", tcp);
  }

  /** Returns a server that never listens: it is given the connections. */
  #serverFor(credentials: TlsCredentials) {
    const { clientAuth } = this.#options;
    if (credentials.identity === null) throw new InvalidCredentials("Cannot serve TLS without a key store");
    // Without trusted certificates, the runtimes would accept those of all public authorities.
    if (clientAuth !== "none" && credentials.trusted.length === 0) {
      throw new InvalidCredentials("Cannot verify the certificates of clients without a trust store");
    }
    const own = new X509Certificate(credentials.identity.certificate).raw;
    const server = createServer({
      ...contextOptions(this.#options),
      requestCert: clientAuth !== "none",
      rejectUnauthorized: clientAuth === "required" && !needsOwnCheck(credentials),
    });
    // The server of Node.js does not pass the option `allowPartialTrustChain` on. Before 20.18, a trust store must contain the root.
    if (isNode) (server as unknown as NodeServer)._sharedCreds.context.setAllowPartialTrustChain?.();
    server.on("tlsClientError", (error, socket) => this.#finish(tcpOf(socket), reasonOf(socket.authorizationError ?? error)));
    server.on("secureConnection", (socket) => {
      const tcp = tcpOf(socket);
      tcp.allowHalfOpen = socket.allowHalfOpen = true;
      socket.on("error", (error) => this.#finish(tcp, reasonOf(error)));
      const certificate = clientAuth === "none" ? null : this.#trustedCertificate(socket, credentials);
      const isUntrusted = typeof certificate === "string";
      const refusal = clientAuth === "required" && isUntrusted ? certificate : null;
      if (refusal !== null || !this.#unfinished.has(tcp)) {
        socket.destroy();
        return this.#finish(tcp, refusal);
      }
      this.#finish(tcp, secured(socket, tcp, isUntrusted ? null : certificate, own));
    });
    return { credentials, server };
  }

  /** Returns the client's certificate, or the reason why it is not trusted. */
  #trustedCertificate(socket: TLSSocket, credentials: TlsCredentials): Uint8Array | string {
    const { raw, valid_to: validTo } = socket.getPeerCertificate() ?? {};
    if (raw === undefined) return CERTIFICATE_REQUIRED;
    const verdict = verdictOf(socket, credentials, "client");
    if (verdict !== true) return verdict || reasonOf(socket.authorizationError);
    if (deno === undefined) return raw;
    const hash = sha256(raw).toString("base64");
    const isKnown = this.#verified.delete(hash);
    if (socket.isSessionReused() && !(isKnown && Date.parse(validTo) >= realClock.wall())) return "the client has no trusted certificate";
    if (isKnown || credentials === this.#current.credentials) this.#verified.add(hash);
    if (this.#verified.size > VERIFIED_MAX) this.#verified.delete(this.#verified.values().next().value!);
    return raw;
  }

  #finish(tcp: NetSocket, result: Parameters<Done>[0]): void {
    const done = this.#unfinished.get(tcp);
    this.#unfinished.delete(tcp);
    this.#waiting.delete(tcp);
    done?.(result);
    if (done !== undefined && (result === null || typeof result === "string")) tcp.destroy();
  }
}

/** Finds out whether the first bytes of a connection contain the whole ClientHello, which may span several records. */
function helloState(received: Buffer): "complete" | "incomplete" | "tooLarge" {
  const header: number[] = [];
  let messageBytes = 0;
  for (let at = 0, records = 0; records < HELLO_RECORDS_MAX; records++) {
    const start = at + RECORD_HEADER_BYTES;
    if (received.length < start) return "incomplete";
    at = start + received.readUInt16BE(at + 3);
    if (at > HELLO_BYTES_MAX) break;
    if (received.length < at) return "incomplete";
    header.push(...received.subarray(start, Math.min(at, start + MESSAGE_HEADER_BYTES - header.length)));
    messageBytes += at - start;
    if (messageBytes >= MESSAGE_HEADER_BYTES + header.slice(1).reduce((length, byte) => length * 256 + byte, 0)) return "complete";
  }
  return "tooLarge";
}

/** Runs the client's side of a handshake. Rejects with an error whose message is the reason. The caller closes `tcp` in that case. */
export function connectTls(tcp: NetSocket, host: string, options: TlsClient): Promise<Secured> {
  const { verify, credentials, serverName = host } = options;
  const hostError = (certificate: PeerCertificate) => verify === "host" ? checkServerIdentity(serverName, certificate) : undefined;
  return new Promise((resolve, reject) => {
    const socket = connect({
      ...contextOptions(options),
      socket: tcp,
      host: serverName,
      ...isIpAddress(serverName) ? {} : { servername: serverName },
      rejectUnauthorized: verify !== "none" && !needsOwnCheck(credentials),
      checkServerIdentity: (_host, certificate) => hostError(certificate),
    });
    if (!isBun && needsOwnCheck(credentials)) ignoreWrongAuthority(socket);
    avoidIssuerCycle(socket, credentials);
    const closed = "the server closed the connection during the TLS handshake. Check that this port uses TLS";
    socket.on("error", (error: NodeJS.ErrnoException) => reject(new Error(error.code === "ECONNRESET" ? closed : reasonOf(error))));
    socket.once("close", () => reject(new Error(closed)));
    socket.once("secureConnect", () => {
      const certificate = socket.getPeerCertificate();
      if (certificate?.raw === undefined) return reject(new Error("the server has sent no certificate"));
      const verdict = verdictOf(socket, credentials, "server");
      const error = verdict === true ? hostError(certificate) : verdict === false ? socket.authorizationError : new Error(verdict);
      if (verdict === true && error === undefined) resolve(secured(socket, tcp, certificate.raw, certificate.raw));
      else if (verify === "none") resolve(secured(socket, tcp, null, certificate.raw));
      else reject(new Error(reasonOf(error!)));
    });
  });
}

/** All three runtimes have this property, but none documents it. */
const tcpOf = (socket: TLSSocket): NetSocket => (socket as unknown as { readonly _parent: NetSocket })._parent;

const sha256 = (bytes: Uint8Array): Buffer => createHash("sha256").update(bytes).digest();

function secured(stream: TLSSocket, tcp: NetSocket, trusted: Uint8Array | null, ofServer: Uint8Array): Secured {
  const session: TlsSession = { peer: trusted === null ? null : namesOf(trusted), binding: () => new Uint8Array(sha256(ofServer)) };
  // Deno keeps reading while a TLS socket is paused, and buffers any amount.
  const handle = deno === undefined ? null : (tcp as unknown as { readonly _handle: { readStart(): void; readStop(): void } })._handle;
  return { stream, session, reasonOf, setReading: (isReading) => isReading ? handle?.readStart() : handle?.readStop() };
}

/** Returns null for a certificate that the runtime accepts although it is not in DER format. Such a certificate has no certain name. */
function namesOf(certificate: Uint8Array): TlsSession["peer"] {
  try {
    return { subject: subjectOf(certificate), altNames: altNamesOf(certificate) };
  } catch {
    return null;
  }
}

const EXPLANATIONS: readonly (readonly [RegExp, string])[] = [
  [/CERTIFICATE_REQUIRED|DID_NOT_RETURN_A_CERT|CertificateRequired|sent no certificates/, CERTIFICATE_REQUIRED],
  [/ALERT_(?:UNKNOWN_CA|BAD_CERT|CERTIFICATE_UNKNOWN)/, "the other end does not accept our certificate"],
  [
    /UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED|SIGNATURE_FAILURE/,
    deno === undefined ? NOT_SIGNED : `${NOT_SIGNED}, or has version 1. ${VERSION_1}`,
  ],
  // In TLS 1.3, OpenSSL sends its alert unencrypted.
  [/BAD_PACKET_LENGTH|BAD_DECRYPT|BAD_RECORD_MAC/, "a record cannot be decrypted. The other end may not trust our certificate"],
  [/ECONNRESET/, "the other end closed the connection. It may not trust our certificate"],
  [/CERT_HAS_EXPIRED/, "the other end's certificate has expired"],
  [/PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL|NO_SHARED_CIPHER/, "the two ends have no TLS version or cipher suite in common"],
];

/** @param error is a string if the verification of a certificate has failed. */
function reasonOf(error: NodeJS.ErrnoException & { readonly reason?: string } | string): string {
  const [code, text] = typeof error === "string" ? [error, "the certificate is refused"] : [error.code, error.reason ?? error.message];
  const explanation = EXPLANATIONS.find(([pattern]) => pattern.test(`${code} ${text}`))?.[1] ?? text.trim();
  return code === undefined ? explanation : `${explanation} (${code})`;
}
