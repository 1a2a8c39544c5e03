/** Turns the content of key stores into credentials. Refuses anything with which handshakes would fail later. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { InvalidCredentials } from "../errors.ts";
import { isNode, runtimeName } from "../real/runtime.ts";
import { chainOf, dateProblem, expiryOf } from "./chain.ts";
import { childrenOf, type Element, elementAt, oidOf } from "./der.ts";
import { JKS_MAGIC, readJks } from "./jks.ts";
import { readPem } from "./pem.ts";
import { CURVES } from "./verify.ts";
import type { StoreEntries, StoreFile, TlsCredentials, TlsSources } from "./types.ts";

const ISSUED_DAYS = 90;
/** An issued certificate is replaced long before the doctor would warn of its expiry. */
const RENEW_AFTER_MS = 30 * 86_400_000;
const JCEKS_MAGIC = 0xcececece;
const TAGS = { oid: 6, sequence: 0x30, curve: 0xa0 };
const [RSA, EC, DSA] = ["1.2.840.113549.1.1.1", "1.2.840.10045.2.1", "1.2.840.10040.4.1"];
/** The algorithms and curves that every runtime reads: RSA, Ed25519, P-256, P-384 and P-521. */
const COMMON_KEYS = [RSA, "1.3.101.112", "1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];
/** Names for error messages. */
const KEY_NAMES: Readonly<Record<string, string>> = {
  [DSA]: "a DSA key",
  "1.2.840.113549.1.1.10": "an RSA-PSS key",
  "1.3.101.113": "an Ed448 key",
};

interface Validated {
  readonly credentials: TlsCredentials;
  readonly expiresAt: number;
  readonly renewAt: number;
  readonly warning: string | null;
}

/** @throws {InvalidCredentials} */
export async function credentialsOf(
  keyStore: readonly StoreFile[],
  trustStore: readonly StoreFile[],
  { keyStorePassword, keyPassword = keyStorePassword, trustStorePassword, issuedNames }: TlsSources,
  nowMs: number,
): Promise<Validated> {
  const own = keyStore.length === 0 ? null : await naming(keyStore, async () => {
    const stores = await Promise.all(keyStore.map(({ bytes }) => entriesOf(bytes, keyStorePassword)));
    const keys = stores.flatMap(({ keys }) => keys);
    if (keys.length !== 1) throw new Error(`it must contain one private key, but contains ${keys.length}`);
    const certificates = stores.flatMap(({ certificates }) => certificates.map(parsed));
    const stored = identityOf(privateKeyOf(await keys[0]!(keyPassword)), certificates, nowMs);
    if (issuedNames === undefined) return usable(stored);
    const request = { subject: "Barnabas node", altNames: issuedNames, days: ISSUED_DAYS };
    const { certificate, key } = (await import("./issue.ts")).issueCertificate(stored.identity, request, nowMs);
    const issued = identityOf(privateKeyOf(key), [new X509Certificate(certificate), ...certificates], nowMs);
    return usable({ ...issued, expiresAt: Math.min(issued.expiresAt, stored.expiresAt) });
  });
  const trusted = (await Promise.all(trustStore.map((file) =>
    naming([file], async () => {
      const certificates = (await entriesOf(file.bytes, trustStorePassword)).trusted.map(parsed);
      if (certificates.length === 0) throw new Error("it contains no certificate");
      if (certificates.every((certificate) => expiryOf(certificate) < nowMs)) throw new Error(dateProblem(certificates[0]!, nowMs)!);
      return certificates;
    })
  ))).flat();
  return {
    credentials: { identity: own?.identity ?? null, trusted: trusted.map(String) },
    warning: own?.warning ?? null,
    renewAt: issuedNames === undefined ? Infinity : nowMs + RENEW_AFTER_MS,
    expiresAt: Math.min(own?.expiresAt ?? Infinity, trusted.length === 0 ? Infinity : Math.max(...trusted.map(expiryOf))),
  };
}

/** Adds the names of the files to any error of `load`. */
function naming<T>(files: readonly StoreFile[], load: () => Promise<T>): Promise<T> {
  return load().catch((error: Error) => {
    throw new InvalidCredentials(`Cannot use ${[...new Set(files.map(({ name }) => name))].join(" and ")}: ${error.message}`);
  });
}

/** Detects the format by content, because Java writes PKCS#12 also into files named `.jks`. */
async function entriesOf(content: Uint8Array, password: string | undefined): Promise<StoreEntries> {
  const bytes = Buffer.from(content);
  const magic = bytes.length < 4 ? 0 : bytes.readUInt32BE(0);
  if (magic === JKS_MAGIC) return readJks(bytes, password);
  if (magic === JCEKS_MAGIC) throw new Error("JCEKS is not supported. Convert it with keytool -importkeystore -deststoretype PKCS12");
  if (bytes.includes("-----BEGIN ")) return readPem(bytes.toString("latin1"));
  if (bytes[0] === 0x30) return (await import("./pkcs12.ts")).readPkcs12(bytes, password ?? "");
  throw new Error(bytes.length === 0 ? "it is empty" : "the format is not PEM, PKCS#12 or JKS");
}

function privateKeyOf(key: Uint8Array | string): KeyObject {
  let type: string | undefined;
  try {
    type = keyTypeOf(key);
    const read = createPrivateKey(typeof key === "string" ? key : { key: Buffer.from(key), format: "der", type: "pkcs8" });
    if (isForTls(read)) return read;
  } catch {
    if (type === undefined || COMMON_KEYS.includes(type)) throw new Error("the private key is damaged, or its password is wrong");
  }
  throw new Error(
    `${runtimeName} cannot use ${KEY_NAMES[type] ?? `a key with the algorithm or curve ${type}`} for TLS, and its certificate fits no ` +
      `other type of key. Create an RSA key with "openssl req -newkey rsa:2048 -nodes -keyout new.key -out new.csr", and have your ` +
      "authority sign new.csr",
  );
}

/** Node.js and Deno would load other keys too, and then fail the handshakes. */
function isForTls({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): boolean {
  if (type === "ec") return CURVES.includes(details?.namedCurve ?? "");
  return type === "rsa" || type === "ed25519" || (isNode && type !== "dsa");
}

/**
 * Returns the OID of the key's curve, or else of its algorithm.
 * @param key in PKCS#8, or in OpenSSL's older PEM format.
 * @throws {Error} if the key does not have the structure of its format.
 */
function keyTypeOf(key: Uint8Array | string): string {
  const fields = childrenOf(elementAt(typeof key === "string" ? Buffer.from(key.replace(/-----[^-]+-----/g, ""), "base64") : key));
  const curveOf = (parameters?: Element) => parameters?.tag === TAGS.oid ? oidOf(parameters) : EC;
  if (typeof key === "string") {
    if (key.includes("BEGIN EC ")) return curveOf(fields.filter(({ tag }) => tag === TAGS.curve).flatMap(childrenOf)[0]);
    return key.includes("BEGIN DSA ") ? DSA : RSA;
  }
  const [algorithm, parameters] = fields[1]?.tag === TAGS.sequence ? childrenOf(fields[1]) : [];
  if (algorithm?.tag !== TAGS.oid) throw new Error("the key has no algorithm");
  return oidOf(algorithm) === EC ? curveOf(parameters) : oidOf(algorithm);
}

function parsed(der: Uint8Array): X509Certificate {
  try {
    return new X509Certificate(Buffer.from(der));
  } catch {
    throw new Error("a certificate is damaged");
  }
}

function identityOf(key: KeyObject, certificates: readonly X509Certificate[], nowMs: number) {
  if (certificates.length === 0) throw new Error("it contains a private key, but no certificate");
  const { chain, warning } = chainOf(key, certificates, nowMs);
  const identity = { certificate: chain.map(String).join(""), key: String(key.export({ format: "pem", type: "pkcs8" })) };
  return { identity, warning, expiresAt: Math.min(...chain.map(expiryOf)) };
}

/** Returns its argument. @throws {Error} if the runtime cannot use the key for TLS. */
function usable(own: ReturnType<typeof identityOf>) {
  createSecureContext({ cert: own.identity.certificate, key: own.identity.key });
  return own;
}
