/** Turns the content of key stores into credentials. Refuses anything with which handshakes would fail later. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { InvalidCredentials } from "../errors.ts";
import { JKS_MAGIC, readJks } from "./jks.ts";
import { readPem } from "./pem.ts";
import { subjectOf } from "./subject.ts";
import type { StoreEntries, StoreFile, TlsCredentials, TlsSources } from "./types.ts";

/** Time by which the clock of a certificate's issuer may be ahead. */
const CLOCK_SKEW_MS = 300_000;
const ISSUED_DAYS = 90;
/** An issued certificate is replaced long before the doctor would warn of its expiry. */
const RENEW_AFTER_MS = 30 * 86_400_000;
const JCEKS_MAGIC = 0xcececece;

/** @throws {InvalidCredentials} */
export async function credentialsOf(
  keyStore: readonly StoreFile[],
  trustStore: readonly StoreFile[],
  { keyStorePassword, keyPassword = keyStorePassword, trustStorePassword, issuedNames }: TlsSources,
  nowMs: number,
): Promise<{ readonly credentials: TlsCredentials; readonly expiresAt: number; readonly renewAt: number }> {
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
      if (certificates.every((certificate) => expiryOf(certificate) < nowMs)) checkDates(certificates[0]!, nowMs);
      return certificates;
    })
  ))).flat();
  return {
    credentials: { identity: own?.identity ?? null, trusted: trusted.map(String) },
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
  try {
    return createPrivateKey(typeof key === "string" ? key : { key: Buffer.from(key), format: "der", type: "pkcs8" });
  } catch {
    throw new Error("the private key is damaged, or its password is wrong");
  }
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
  // Deno would accept a key of another certificate, and then fail every handshake.
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined) throw new Error("the private key does not belong to the certificate");
  const chain = [leaf];
  // A store can hold several generations of an issuer. The one that is valid for the longest time is used.
  const others = certificates.filter(({ subject, issuer }) => subject !== issuer).sort((a, b) => expiryOf(b) - expiryOf(a));
  // The chain ends before the root certificate, which the other end must have anyway.
  for (const { issuer } of chain) {
    const next = others.find((other) => other.subject === issuer && !chain.includes(other));
    if (next !== undefined) chain.push(next);
  }
  for (const certificate of chain) checkDates(certificate, nowMs);
  const identity = { certificate: chain.map(String).join(""), key: String(key.export({ format: "pem", type: "pkcs8" })) };
  return { identity, expiresAt: Math.min(...chain.map(expiryOf)) };
}

/** Returns its argument. @throws {Error} if the runtime cannot use the key for TLS. */
function usable(own: ReturnType<typeof identityOf>) {
  createSecureContext({ cert: own.identity.certificate, key: own.identity.key });
  return own;
}

const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

function checkDates(certificate: X509Certificate, nowMs: number): void {
  const [from, to] = [Date.parse(certificate.validFrom), expiryOf(certificate)];
  if (from <= nowMs + CLOCK_SKEW_MS && nowMs <= to) return;
  const problem = to < nowMs ? `expired at ${new Date(to).toISOString()}` : `is not valid before ${new Date(from).toISOString()}`;
  throw new Error(`the certificate "${subjectOf(certificate.raw)}" ${problem}`);
}
