/** TLS as the other modules see it: where keys come from, the options of both ends, and the result of a handshake. */
import type { Deadline } from "../deadline.ts";

/** A file, or the content itself. The format is detected by content: PEM, PKCS#12 or JKS. */
export type KeySource = { readonly path: string } | { readonly content: string | Uint8Array };

export interface TlsSources {
  /** Together, these contain one private key and its certificate chain. Empty for a client without a certificate. */
  readonly keyStore: readonly KeySource[];
  readonly keyStorePassword?: string;
  /** Default: `keyStorePassword`. */
  readonly keyPassword?: string;
  /** If present, the key store holds a certificate authority. The credentials get a certificate that it issues for these hosts. */
  readonly issuedNames?: readonly string[];
  /** Certificates of the trusted authorities. If empty, a client trusts the public ones, and a server none. */
  readonly trustStore: readonly KeySource[];
  readonly trustStorePassword?: string;
}

/** Validated keys and certificates in PEM format. */
export interface TlsCredentials {
  /** The certificate chain and its unencrypted key. */
  readonly identity: { readonly certificate: string; readonly key: string } | null;
  readonly trusted: readonly string[];
}

export interface TlsServer {
  /** Read for each new connection. After a reload it is another object. */
  readonly credentials: TlsCredentials;
  readonly clientAuth: "none" | "requested" | "required";
  readonly versions?: readonly ("TLSv1.2" | "TLSv1.3")[];
  /** Names as in Java or OpenSSL. Default: the suites with forward secrecy and authenticated encryption. */
  readonly ciphers?: readonly string[];
  /** Whether `listen` also accepts connections that do not begin with a TLS handshake. Their sockets have no `tls`. */
  readonly allowsPlaintext?: boolean;
  /** Called by `listenHttp` for each failed handshake. `listen` reports it to the socket's `onClose` instead. */
  readonly onFailure?: (remote: { readonly host: string; readonly port: number }, reason: string) => void;
}

export interface TlsClient extends Omit<TlsServer, "clientAuth" | "allowsPlaintext" | "onFailure"> {
  /** `host`: the certificate must be trusted and name the host. `chain`: it must be trusted. `none`: any certificate is accepted. */
  readonly verify: "host" | "chain" | "none";
  /** Name to send and to verify. Default: the host of the address. */
  readonly serverName?: string;
}

export interface TlsSession {
  /** The other end's certificate. Null if it has sent none, or one that is not trusted. `altNames` has no prefixes such as `DNS:`. */
  readonly peer: { readonly subject: string; readonly altNames: readonly string[] } | null;
  /**
   * Returns bytes that are equal at both ends and differ behind a relay that ends TLS (channel binding). They are the hash of the server's
   * certificate, as in RFC 5929, because Deno cannot export keys of a session. Connections to one server have the same bytes.
   */
  binding(): Uint8Array;
}

/** The parts of TLS that need the machine, apart from sockets. */
export interface TlsSupport {
  /** Reads a key store from the machine's file system. */
  readFile(path: string, deadline: Deadline): Promise<Uint8Array>;
  /** Checks the options as `listen` does. @throws {InvalidCredentials} if this runtime cannot follow them. */
  check(server: TlsServer): Promise<void>;
}

/** The content of a `KeySource`, with a name for error messages. */
export interface StoreFile {
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** The entries of a store in any format. Certificates are in DER format. */
export interface StoreEntries {
  /** Functions that decrypt a key. They return PKCS#8 in DER format, or PEM. */
  readonly keys: readonly ((password: string | undefined) => Uint8Array | string | Promise<Uint8Array>)[];
  /** Candidates for the chain of the key. */
  readonly certificates: readonly Uint8Array[];
  /** The certificates that count if this is a trust store. */
  readonly trusted: readonly Uint8Array[];
}
