/** Public types of the client's options `ssl` and `sasl`. */

/** PEM text, the bytes of a file, or a file. PEM, PKCS#12 and JKS are detected by content. Changed files apply to new connections. */
export type KeyInput = string | Uint8Array | { readonly path: string };

export interface SslOptions {
  /** Certificates of the trusted authorities. Default: the public authorities. */
  readonly ca?: KeyInput | readonly KeyInput[];
  /** Password of `ca`, if that is a trust store. */
  readonly caPassword?: string;
  /** The client's certificate chain, for mutual TLS. Not needed if `key` contains it. */
  readonly cert?: KeyInput;
  /** The client's private key, or a key store with the key and its certificate. */
  readonly key?: KeyInput;
  /** Password of an encrypted key. Default: `keyStorePassword`. */
  readonly keyPassword?: string;
  readonly keyStorePassword?: string;
  /**
   * What the broker's certificate must prove. `host` (default): it is trusted and names the host. `chain`: it is trusted. `none`: nothing,
   * so an attacker on the network can pose as the broker.
   */
  readonly verify?: "host" | "chain" | "none";
  /** Name to send and to verify. Default: the host of each broker's address. */
  readonly serverName?: string;
  readonly versions?: readonly ("TLSv1.2" | "TLSv1.3")[];
  /** Names as in Java or OpenSSL. */
  readonly ciphers?: readonly string[];
}

type AnyCase<Name extends string> = Name | Lowercase<Name>;

export interface PasswordLogin {
  readonly mechanism: AnyCase<"PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512">;
  readonly username: string;
  readonly password: string;
}

interface BearerLogin {
  readonly mechanism: AnyCase<"OAUTHBEARER">;
  /** Further values for the broker (KIP-342). */
  readonly extensions?: Readonly<Record<string, string>>;
}

export interface TokenLogin extends BearerLogin {
  /** The token, or a function that returns a valid one. The function is called for each login. If it throws, the login is retried. */
  readonly token: string | (() => string | Promise<string>);
}

/** Gets tokens from an identity provider, with the client credentials grant of OAuth 2. */
export interface ClientCredentialsLogin extends BearerLogin {
  readonly tokenUrl: string;
  readonly clientId: string;
  readonly clientSecret: string;
  readonly scope?: string;
}

export type SaslOptions = PasswordLogin | TokenLogin | ClientCredentialsLogin;
