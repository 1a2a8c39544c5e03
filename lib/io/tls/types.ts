/** TLS as the other modules see it: where keys come from, the options of both ends, and the result of a handshake. */

/** A file, or the content itself. The format is detected by content: PEM, PKCS#12 or JKS. */
export type KeySource = { readonly path: string } | { readonly content: string | Uint8Array };

export interface TlsSources {
  /** Together, these contain one private key and its certificate chain. Empty for a client without a certificate. */
  readonly keyStore: readonly KeySource[];
  readonly keyStorePassword?: string;
  /** Default: `keyStorePassword`. */
  readonly keyPassword?: string;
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
}

export interface TlsClient extends Omit<TlsServer, "clientAuth"> {
  /** `host`: the certificate must be trusted and name the host. `chain`: it must be trusted. `none`: any certificate is accepted. */
  readonly verify: "host" | "chain" | "none";
  /** Name to send and to verify. Default: the host of the address. */
  readonly serverName?: string;
}

export interface TlsSession {
  /** The other end's certificate. Null if it has sent none, or one that is not trusted. */
  readonly peer: { readonly subject: string; readonly altNames: readonly string[] } | null;
  /** Returns bytes that are equal at both ends and differ behind a relay that ends TLS (channel binding). */
  binding(): Uint8Array;
}
