/** Validates the options `ssl` and `sasl`. A misspelled option is an error, because ignoring it could weaken the connection. */
import type { KeySource, TlsClient, TlsSources } from "../../io/mod.ts";
import { SASL_MECHANISMS, type SaslMechanism } from "../../protocol/mod.ts";
import * as input from "../input/checks.ts";
import { SASL_ADVICE, SSL_ADVICE } from "../input/foreign_names.ts";
import { optionsError, rejectOptions } from "../options.ts";
import type { KeyInput, SaslOptions, SslOptions } from "./types.ts";

export type TlsSettings = Omit<TlsClient, "credentials"> & { readonly sources: TlsSources };
export type SaslSettings = SaslOptions & { readonly mechanism: SaslMechanism };

const { nonEmptyText, oneOf, optional, text } = input;

const KEY: input.Check<KeyInput> = (value, name) => {
  if (input.isBytes(value) || (typeof value === "string" && value.includes("-----BEGIN "))) return value;
  if (input.tagOf(value) === "Object") return input.object({ path: nonEmptyText })(value, name);
  return input.rejectType(name, value, `PEM text or bytes. For a file, write { path: "…" }`);
};

const SSL = input.object<SslOptions>({
  ca: optional((value, name) => input.isList(value) ? input.list(KEY)(value, name) : KEY(value, name)),
  caPassword: optional(text),
  cert: optional(KEY),
  key: optional(KEY),
  keyPassword: optional(text),
  keyStorePassword: optional(text),
  verify: optional(oneOf("host", "chain", "none")),
  serverName: optional(text),
  versions: optional(input.list(oneOf("TLSv1.2", "TLSv1.3"))),
  ciphers: optional(input.list(text)),
}, SSL_ADVICE);

const MECHANISM: input.Check<SaslMechanism> = (value, name) => {
  const given = text(value, name).toUpperCase();
  if (given === "GSSAPI") input.reject(name, `is Kerberos, which is not supported, expected one of ${SASL_MECHANISMS.join(", ")}`);
  return oneOf(...SASL_MECHANISMS)(given, name);
};

const TOKEN: input.Check<unknown> = (value, name) => typeof value === "function" ? value : nonEmptyText(value, name);

const TOKEN_URL: input.Check<string> = (value, name) => {
  const url = text(value, name);
  return /^https?:[^@]*$/.test(url) && URL.canParse(url) ? url : input.reject(name, "is not an HTTP or HTTPS URL without a user");
};

const SASL: input.Check<SaslSettings> = (value, name) => {
  const { mechanism } = input.objectWith({ mechanism: MECHANISM })(value, name);
  const extensions = optional(input.dictionary(text));
  const fields: input.Fields<Record<string, unknown>> = mechanism !== "OAUTHBEARER"
    ? { username: nonEmptyText, password: nonEmptyText }
    : "tokenUrl" in (value as object)
    ? { tokenUrl: TOKEN_URL, clientId: nonEmptyText, clientSecret: nonEmptyText, scope: optional(text), extensions }
    : { token: TOKEN, extensions };
  return input.object<object>({ mechanism: MECHANISM, ...fields }, SASL_ADVICE)(value, name) as SaslSettings;
};

/** Returns null without TLS. @throws {KafkaError} `INVALID_CONFIG` */
export function tlsSettings(given: boolean | SslOptions | undefined): TlsSettings | null {
  if (given === undefined || given === false) return null;
  if (typeof given !== "object" && given !== true) rejectOptions(`"ssl" is neither a boolean nor an object`);
  const ssl = given === true ? {} : input.check(given, SSL, "ssl", optionsError);
  const { ca, caPassword, cert, key, keyPassword, keyStorePassword, verify = "host", serverName, versions, ciphers } = ssl;
  if (Array.isArray(ca) && ca.length === 0) rejectOptions(`"ssl.ca" is empty. Leave it out to trust the public authorities`);
  const sources: TlsSources = {
    keyStore: [...sourcesOf(cert), ...sourcesOf(key)],
    trustStore: sourcesOf(ca),
    ...(keyPassword !== undefined && { keyPassword }),
    ...(keyStorePassword !== undefined && { keyStorePassword }),
    ...(caPassword !== undefined && { trustStorePassword: caPassword }),
  };
  return { sources, verify, ...(serverName !== undefined && { serverName }), ...(versions && { versions }), ...(ciphers && { ciphers }) };
}

function sourcesOf(keys: KeyInput | readonly KeyInput[] | undefined): readonly KeySource[] {
  return [keys ?? []].flat().map((key) => typeof key === "string" || input.isBytes(key) ? { content: key } : key);
}

/** Returns null without a login. @throws {KafkaError} `INVALID_CONFIG` */
export function saslSettings(sasl: SaslOptions | undefined): SaslSettings | null {
  return sasl === undefined ? null : input.check(sasl, SASL, "sasl", optionsError);
}
