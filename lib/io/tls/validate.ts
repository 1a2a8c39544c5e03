/** Turns the content of key stores into credentials. Refuses anything with which handshakes would fail later. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { InvalidCredentials } from "../errors.ts";
import { deno, isBun, runtimeName } from "../real/runtime.ts";
import { chainOf, dateProblem, expiryOf } from "./chain.ts";
import { childrenOf, elementAt, oidOf } from "./der.ts";
import { JKS_MAGIC, readJks } from "./jks.ts";
import { readPem } from "./pem.ts";
import { RSA_PSS } from "./verify.ts";
import type { StoreEntries, StoreFile, TlsCredentials, TlsSources } from "./types.ts";

const ISSUED_DAYS = 90;
/** An issued certificate is replaced long before the doctor would warn of its expiry. */
const RENEW_AFTER_MS = 30 * 86_400_000;
const JCEKS_MAGIC = 0xcececece;
/** Types of keys that the runtime cannot use for TLS. Deno would load them, and then fail every handshake. */
const UNUSABLE_KEYS: Readonly<Record<string, string>> = isBun || deno !== undefined ? { [RSA_PSS]: "RSA-PSS", "1.3.101.113": "Ed448" } : {};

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
  let unusable: string | undefined;
  try {
    if (typeof key === "string") return createPrivateKey(key);
    unusable = UNUSABLE_KEYS[oidOf(childrenOf(childrenOf(elementAt(key))[1]!)[0]!)];
    if (unusable === undefined) return createPrivateKey({ key: Buffer.from(key), format: "der", type: "pkcs8" });
  } catch {
    throw new Error("the private key is damaged, or its password is wrong");
  }
  throw new Error(
    `${runtimeName} cannot use an ${unusable} key for TLS, and its certificate fits no other type of key. Create an RSA key with ` +
      `"openssl req -newkey rsa:2048 -nodes -keyout new.key -out new.csr", and have your authority sign new.csr`,
  );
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
