/** Converts client properties, with the names of Java's client or of librdkafka, to the options of the bundled client. */
import type { KeyInput, SaslOptions, SslOptions } from "../../client/mod.ts";
import { suggestion } from "../../base/mod.ts";
import { InvalidJaas, type JaasModule, parseJaasConfig } from "../../protocol/mod.ts";
import type { PropertyOptions } from "./context.ts";
import { CommandFailed, ExitCode } from "./exit.ts";

/** The properties for each value. The first one that is set applies. */
const NAMES = {
  clientId: ["client.id"],
  protocol: ["security.protocol"],
  caFile: ["ssl.truststore.location", "ssl.ca.location"],
  ca: ["ssl.truststore.certificates", "ssl.ca.pem"],
  caPassword: ["ssl.truststore.password"],
  certFile: ["ssl.certificate.location"],
  cert: ["ssl.keystore.certificate.chain", "ssl.certificate.pem"],
  keyFile: ["ssl.keystore.location", "ssl.key.location"],
  key: ["ssl.keystore.key", "ssl.key.pem"],
  keyPassword: ["ssl.key.password"],
  keyStorePassword: ["ssl.keystore.password"],
  identification: ["ssl.endpoint.identification.algorithm"],
  verification: ["enable.ssl.certificate.verification"],
  versions: ["ssl.enabled.protocols"],
  newestVersion: ["ssl.protocol"],
  ciphers: ["ssl.cipher.suites"],
  mechanism: ["sasl.mechanism", "sasl.mechanisms"],
  jaas: ["sasl.jaas.config"],
  handler: ["sasl.login.callback.handler.class"],
  username: ["sasl.username"],
  password: ["sasl.password"],
  token: ["sasl.oauthbearer.token"],
  tokenUrl: ["sasl.oauthbearer.token.endpoint.url"],
  oauthClientId: ["sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"],
  clientSecret: ["sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"],
  scope: ["sasl.oauthbearer.scope"],
  extensions: ["sasl.oauthbearer.extensions"],
  addresses: ["bootstrap.servers", "metadata.broker.list", "admin.url", "schema.registry.url"],
  // Stores are detected by content, and the other properties show where tokens come from.
  unneeded: ["ssl.keystore.type", "ssl.truststore.type", "sasl.oauthbearer.method"],
  // A broker setting without effect on clients. The client file in Kafka's Docker examples has it.
  ofBrokers: ["ssl.client.auth"],
} as const;
const KNOWN: readonly string[] = Object.values(NAMES).flat();

type Get = (value: keyof typeof NAMES) => string | undefined;

/** Returns the content of a file, or a password that the properties lack. */
export interface Lookups {
  readText(path: string): Promise<string>;
  password(user: string): Promise<string | null>;
}

export const isSecret = (name: string): boolean => /(?:password|secret|\.token|jaas\.config|keystore\.key|key\.pem|user\.info)$/.test(name);

/**
 * Ignores properties that do not concern security, such as `acks`, because the file may belong to an application.
 * @param required names that must not be ignored.
 * @throws {CommandFailed}
 */
export async function clientOptionsOf(
  properties: ReadonlyMap<string, string>,
  required: Iterable<string>,
  lookups: Lookups,
): Promise<PropertyOptions> {
  const security = [...properties.keys()].filter((name) => /^(?:ssl|sasl|security)\./.test(name));
  const unknown = [...required, ...security].find((name) => !KNOWN.includes(name));
  if (unknown !== undefined) refuse(`"${unknown}" is not supported${suggestion(unknown, KNOWN) || ": remove it"}`);
  const get: Get = (value) => NAMES[value].map((name) => properties.get(name)).find((text) => text !== undefined);
  // Kafka's clients would ignore these properties, and connect without TLS.
  if (security.length > 0 && get("protocol") === undefined) refuse(`"${security[0]}" needs "security.protocol", for example SASL_SSL`);
  const protocol = (get("protocol") ?? "PLAINTEXT").toUpperCase();
  if (!/^(?:SASL_)?(?:PLAINTEXT|SSL)$/.test(protocol)) {
    refuse(`"security.protocol" is "${protocol}": accepted are PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL`);
  }
  return withoutEmpty<PropertyOptions>({
    clientId: get("clientId"),
    ssl: protocol.endsWith("SSL") ? sslOf(get) : undefined,
    sasl: protocol.startsWith("SASL") ? await saslOf(get, lookups) : undefined,
  });
}

/** Returns the login for a schema registry that has its own users. The names are those of Confluent's serializers. */
export function registryLoginOf(properties: ReadonlyMap<string, string>): SaslOptions | undefined {
  const text = properties.get("basic.auth.user.info") ?? properties.get("schema.registry.basic.auth.user.info");
  if (!text) return undefined;
  const [username = "", password = ""] = text.split(/:(.*)/s);
  return { mechanism: "PLAIN", username, password };
}

function sslOf(get: Get): SslOptions {
  const input = (name: "ca" | "cert" | "key"): KeyInput | undefined => {
    const [text, path] = [get(name), get(`${name}File`)];
    if (text && path) refuse(`choose one of "${NAMES[name][0]}" and "${NAMES[`${name}File`][0]}"`);
    // librdkafka's value "probe" stands for the public authorities.
    return text || (path && path !== "probe" ? { path } : undefined);
  };
  const identification = (get("identification") ?? "https").toLowerCase();
  if (!["https", "none", ""].includes(identification)) refuse(`"${NAMES.identification}" must be https, none or empty`);
  const newest = get("newestVersion");
  const versions = (listOf(get("versions")) ?? ["TLSv1.2", "TLSv1.3"])
    .filter((version) => version === "TLSv1.2" || (version === "TLSv1.3" && newest !== "TLSv1.2"));
  if (versions.length === 0) refuse(`"${NAMES.versions}" must contain TLSv1.2 or TLSv1.3`);
  return withoutEmpty<SslOptions>({
    ca: input("ca"),
    caPassword: get("caPassword"),
    cert: input("cert"),
    key: input("key"),
    keyPassword: get("keyPassword"),
    keyStorePassword: get("keyStorePassword"),
    verify: get("verification") === "false" ? "none" : identification === "https" ? "host" : "chain",
    versions: versions as SslOptions["versions"],
    ciphers: listOf(get("ciphers")),
  });
}

async function saslOf(get: Get, lookups: Lookups): Promise<SaslOptions> {
  const jaas = jaasOf(get("jaas"));
  const mechanism = (get("mechanism") ?? refuse(`"sasl.mechanism" is missing: add it, for example SCRAM-SHA-512`)).toUpperCase();
  if (!/^$|^org\.apache\.kafka\..*\.OAuthBearerLoginCallbackHandler$/.test(get("handler") ?? "")) {
    refuse(`"${NAMES.handler}" names a Java class, which cannot run here. For tokens, set "${NAMES.tokenUrl}"`);
  }
  if (mechanism === "OAUTHBEARER") return bearerOf(get, jaas, lookups);
  if (!/^(?:PLAIN|SCRAM-SHA-(?:256|512))$/.test(mechanism)) {
    refuse(`"sasl.mechanism" is "${mechanism}": accepted are PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER. Kerberos is not supported`);
  }
  if (jaas.get("tokenauth") === "true") refuse("delegation tokens are not supported");
  const username = get("username") || jaas.get("username") || refuse(`the user is missing: set "sasl.username" or "sasl.jaas.config"`);
  // The password in the file belongs to the user in the file.
  const stored = get("password") || (username === jaas.get("username") ? jaas.get("password") : undefined);
  const password = stored || await lookups.password(username) ||
    refuse(`the password of "${username}" is missing: set "sasl.password" in the file, or BARNABAS_PASSWORD`);
  return { mechanism, username, password } as SaslOptions;
}

function bearerOf(get: Get, jaas: JaasModule["options"], lookups: Lookups): SaslOptions {
  const extensions = Object.fromEntries([
    ...[...jaas].flatMap(([key, value]) => key.startsWith("extension_") ? [[key.slice("extension_".length), value]] : []),
    ...(listOf(get("extensions")) ?? []).map((pair) => pair.split(/=(.*)/s, 2)),
  ]);
  const common = { mechanism: "OAUTHBEARER", extensions } as const;
  const token = get("token");
  if (token) return { ...common, token };
  const tokenUrl = get("tokenUrl") || refuse(`OAUTHBEARER needs "${NAMES.tokenUrl}" or "${NAMES.token}"`);
  // As in Java, a file URL names a file with the token.
  const path = /^file:(?:\/\/)?(.+)/.exec(tokenUrl)?.[1];
  if (path !== undefined) return { ...common, token: async () => (await lookups.readText(path)).trim() };
  const scope = get("scope") || jaas.get("scope");
  return {
    ...common,
    tokenUrl,
    clientId: get("oauthClientId") || jaas.get("clientId") || refuse(`"${NAMES.oauthClientId[1]}" is missing`),
    clientSecret: get("clientSecret") || jaas.get("clientSecret") || refuse(`"${NAMES.clientSecret[1]}" is missing`),
    ...(scope && { scope }),
  };
}

function jaasOf(text: string | undefined): JaasModule["options"] {
  try {
    const [first, another] = parseJaasConfig(text ?? "");
    if (another !== undefined) refuse(`"sasl.jaas.config" has more than one login module`);
    return first?.options ?? new Map();
  } catch (error) {
    if (error instanceof InvalidJaas) refuse(`"sasl.jaas.config" is malformed: ${error.message}`);
    throw error;
  }
}

const listOf = (text: string | undefined): readonly string[] | undefined => text ? text.split(",").map((one) => one.trim()) : undefined;

function withoutEmpty<T>(values: { readonly [Name in keyof T]: T[Name] | undefined }): T {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined && value !== "")) as T;
}

function refuse(why: string): never {
  throw new CommandFailed(`Cannot use the client properties: ${why}`, ExitCode.config);
}
