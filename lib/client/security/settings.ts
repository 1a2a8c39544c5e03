/** Validates the options `ssl` and `sasl`. A misspelled option is an error, because ignoring it could weaken the connection. */
import type { KeySource, TlsClient, TlsSources } from "../../io/mod.ts";
import { SASL_MECHANISMS, type SaslMechanism } from "../../protocol/mod.ts";
import { expectKnown, rejectOptions } from "../options.ts";
import type { KeyInput, SaslOptions, SslOptions } from "./types.ts";

export type TlsSettings = Omit<TlsClient, "credentials"> & { readonly sources: TlsSources };
export type SaslSettings = SaslOptions & { readonly mechanism: SaslMechanism };

const SSL_NAMES = [
  "ca",
  "caPassword",
  "cert",
  "key",
  "keyPassword",
  "keyStorePassword",
  "verify",
  "serverName",
  "versions",
  "ciphers",
] satisfies (keyof SslOptions)[];

/** Returns null without TLS. @throws {KafkaError} `INVALID_CONFIG` */
export function tlsSettings(given: boolean | SslOptions | undefined): TlsSettings | null {
  if (given === undefined || given === false) return null;
  const ssl = given === true ? {} : given;
  if (typeof ssl !== "object" || ssl === null) rejectOptions(`"ssl" is neither a boolean nor an object`);
  expectKnown(ssl, SSL_NAMES, "ssl.");
  const { ca, caPassword, cert, key, keyPassword, keyStorePassword, verify = "host", serverName, versions, ciphers } = ssl;
  if (!["host", "chain", "none"].includes(verify)) rejectOptions(`"ssl.verify" is ${JSON.stringify(verify)}, expected host, chain or none`);
  if (versions !== undefined && !(Array.isArray(versions) && versions.every((one) => /^TLSv1\.[23]$/.test(one)))) {
    rejectOptions(`"ssl.versions" is ${JSON.stringify(versions)}, expected a list with TLSv1.2, TLSv1.3 or both`);
  }
  if (Array.isArray(ca) && ca.length === 0) rejectOptions(`"ssl.ca" is empty. Leave it out to trust the public authorities`);
  const sources: TlsSources = {
    keyStore: [...sourcesOf("cert", cert), ...sourcesOf("key", key)],
    trustStore: sourcesOf("ca", ca),
    ...(keyPassword !== undefined && { keyPassword }),
    ...(keyStorePassword !== undefined && { keyStorePassword }),
    ...(caPassword !== undefined && { trustStorePassword: caPassword }),
  };
  return { sources, verify, ...(serverName !== undefined && { serverName }), ...(versions && { versions }), ...(ciphers && { ciphers }) };
}

function sourcesOf(name: keyof SslOptions, inputs: KeyInput | readonly KeyInput[] | undefined): readonly KeySource[] {
  return [inputs ?? []].flat().map((input) => {
    if (input instanceof Uint8Array || (typeof input === "string" && input.includes("-----BEGIN "))) return { content: input };
    if (typeof input === "object" && typeof input?.path === "string") return { path: input.path };
    return rejectOptions(`"ssl.${name}" is neither PEM text nor bytes. For a file, write { path: "…" }`);
  });
}

/** Returns null without a login. @throws {KafkaError} `INVALID_CONFIG` */
export function saslSettings(sasl: SaslOptions | undefined): SaslSettings | null {
  if (sasl === undefined) return null;
  const given = String(sasl?.mechanism).toUpperCase();
  const mechanism = SASL_MECHANISMS.find((name) => name === given);
  if (mechanism === undefined) {
    const problem = given === "GSSAPI" ? "Kerberos, which is not supported" : JSON.stringify(sasl?.mechanism);
    rejectOptions(`"sasl.mechanism" is ${problem}, expected one of ${SASL_MECHANISMS.join(", ")}`);
  }
  const [required, optional] = mechanism !== "OAUTHBEARER"
    ? [["username", "password"], []]
    : "tokenUrl" in sasl
    ? [["tokenUrl", "clientId", "clientSecret"], ["scope", "extensions"]]
    : [["token"], ["extensions"]];
  expectKnown(sasl, ["mechanism", ...required, ...optional], "sasl.");
  for (const name of required) {
    const value: unknown = sasl[name as keyof SaslOptions];
    const isValid = typeof value === "string" ? value !== "" : name === "token" && typeof value === "function";
    if (!isValid) rejectOptions(`"sasl.${name}" is missing or empty, and ${mechanism} needs it`);
  }
  if ("tokenUrl" in sasl && !(/^https?:[^@]*$/.test(sasl.tokenUrl) && URL.canParse(sasl.tokenUrl))) {
    rejectOptions(`"sasl.tokenUrl" is not an HTTP or HTTPS URL without a user`);
  }
  return { ...sasl, mechanism } as SaslSettings;
}
