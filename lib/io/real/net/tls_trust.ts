/** Decides whether the certificate of the other end is trusted. Corrects the runtime where it chooses issuers by name (decision 78). */
import { X509Certificate } from "node:crypto";
import type { Socket as NetSocket } from "node:net";
import { type DetailedPeerCertificate, type SecureContext, type Server, TLSSocket } from "node:tls";
import { CHAIN_LENGTH_MAX, hasIssuerCycle, type Role, verifyChain, withSameNames } from "../../tls/verify.ts";
import { isVersion3 } from "../../tls/subject.ts";
import type { TlsCredentials } from "../../tls/types.ts";
import { realClock } from "../clock.ts";
import { deno, isBun } from "../runtime.ts";

export const NOT_SIGNED = "the other end's certificate is not signed by a trusted authority";
export const VERSION_1 = "Deno cannot verify certificates of X.509 version 1. Sign the request again with " +
  '"openssl req -x509 -in OLD.csr -CA ca.crt -CAkey ca.key -days 365 -addext basicConstraints=CA:false -out new.crt"';

/** Returns whether the runtime must finish a handshake although it refuses the certificate. Deno tries all authorities by itself. */
export const needsOwnCheck = ({ trusted }: TlsCredentials): boolean => deno === undefined && withSameNames(trusted).length > 0;

/** Parts of the sockets and servers of Node.js that its type declarations lack. */
type NodeSocket = {
  readonly ssl: { onerror(error: Error): void; verifyError(): NodeJS.ErrnoException | null };
  _releaseControl(): void;
};
export type NodeServer = { readonly _sharedCreds: SecureContext };

/** The internal part of Deno's sockets that returns the certificates as the other end has sent them. */
type DenoHandle = { getPeerCertificateChain?(): { readonly certificates: readonly Uint8Array[] } | null };
const denoHandleOf = (socket: TLSSocket) => deno && (socket as unknown as { readonly _handle?: DenoHandle })._handle;

/**
 * Keeps a handshake alive after OpenSSL has tried the wrong authority. Node.js leaves that error in OpenSSL's queue, and reports it if the
 * next message has not arrived yet. The certificate stays unauthorized, and OpenSSL never finishes a handshake that has really failed.
 */
export function ignoreWrongAuthority(socket: TLSSocket): void {
  const handle = (socket as unknown as NodeSocket).ssl;
  const { onerror } = handle;
  handle.onerror = (error) => {
    if (error.message.includes("SSL routines")) onerror.call(handle, error);
  };
  socket.prependOnceListener("secure", () => handle.onerror = onerror);
}

/**
 * Makes the socket return the other end's certificate without its issuers, unless they are needed and safe to read. Node.js and Deno follow
 * issuers through the trust store, and never stop if two authorities have signed each other. Their clients do so after each handshake.
 * `getPeerX509Certificate` is no alternative: in Node.js it leaks the memory of each issuer, and in Deno it returns only one issuer.
 */
export function avoidIssuerCycle(socket: TLSSocket, credentials: TlsCredentials): void {
  if (isBun || (needsOwnCheck(credentials) && !hasIssuerCycle(credentials.trusted))) return;
  // Deno must never pass a part of the chain to `verdictOnDeno`.
  if (deno !== undefined && denoHandleOf(socket)?.getPeerCertificateChain === undefined) return;
  Object.assign(socket, { getPeerCertificate: socket.getPeerCertificate.bind(socket, false) });
}

/** Starts a handshake as a server of Node.js does. That server reveals its socket too late for `ignoreWrongAuthority`. */
export function acceptOnNode(server: Server, tcp: NetSocket, credentials: TlsCredentials): void {
  const secureContext = (server as unknown as NodeServer)._sharedCreds;
  const socket = new TLSSocket(tcp, { isServer: true, secureContext, requestCert: true, rejectUnauthorized: false });
  const inner = socket as unknown as NodeSocket;
  inner._releaseControl(); // Makes the socket emit its errors.
  ignoreWrongAuthority(socket);
  avoidIssuerCycle(socket, credentials);
  socket.on("error", (error) => server.emit("tlsClientError", error, socket)).once("secure", () => {
    const error = inner.ssl.verifyError();
    server.emit("secureConnection", Object.assign(socket, { authorized: error === null, authorizationError: error?.code }));
  });
}

/**
 * Returns true if the certificate is trusted, false if the runtime's reason to refuse it applies, and otherwise another reason. Does not
 * check the host name.
 * @param role of the other end, which must have sent a certificate.
 */
export function verdictOf(socket: TLSSocket, credentials: TlsCredentials, role: Role): boolean | string {
  if (socket.authorized) return deno === undefined || role === "client" || verdictOnDeno(chainOf(socket), credentials);
  return needsOwnCheck(credentials) && verifyChain(chainOf(socket), withSameNames(credentials.trusted), role, realClock.wall());
}

/** If a server sends a certificate of version 1, Deno compares only names. If that is the server's own, Deno does not check its key. */
function verdictOnDeno(chain: readonly Uint8Array[], { trusted }: TlsCredentials): true | string {
  if (chain.length === 0) return NOT_SIGNED;
  if (chain.length <= CHAIN_LENGTH_MAX && chain.every(isVersion3)) return true;
  if (!isVersion3(chain[0]!)) return VERSION_1;
  const authorities = trusted.map((pem) => new X509Certificate(pem));
  return verifyChain(chain, authorities, "server", realClock.wall()) || NOT_SIGNED;
}

/** Returns at most one certificate above the limit. Bun and Node.js link them by name, and may add some from the trust store. */
function chainOf(socket: TLSSocket): readonly Uint8Array[] {
  const sent = denoHandleOf(socket)?.getPeerCertificateChain?.();
  if (sent !== undefined) return (sent?.certificates ?? []).slice(0, CHAIN_LENGTH_MAX + 1).map((der) => Buffer.from(der));
  const chain: DetailedPeerCertificate[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  for (; next?.raw !== undefined && !chain.includes(next) && chain.length <= CHAIN_LENGTH_MAX; next = next.issuerCertificate) {
    chain.push(next);
  }
  return chain.map(({ raw }) => raw);
}
