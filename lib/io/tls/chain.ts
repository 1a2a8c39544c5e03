/** Selects the certificates of a key store that are sent with its key. Issuers are chosen by signature, because names repeat. */
import type { KeyObject, X509Certificate } from "node:crypto";
import { isNode } from "../real/runtime.ts";
import { childrenOf, elementAt, oidOf } from "./der.ts";
import { subjectOf } from "./subject.ts";

/** Time by which the clock of a certificate's issuer may be ahead. */
const CLOCK_SKEW_MS = 300_000;
/** The signatures that every runtime can verify, by the type of key that creates them: RSA and ECDSA with SHA-2, and Ed25519. */
const COMMON_SIGNATURES = { rsa: /^1\.2\.840\.113549\.1\.1\.1[123]$/, ec: /^1\.2\.840\.10045\.4\.3\.[234]$/, ed25519: /^1\.3\.101\.112$/ };

export interface Chain {
  /** Starts with the certificate of the key. Ends before the root certificate, which the other end must have anyway. */
  readonly chain: readonly X509Certificate[];
  readonly warning: string | null;
}

/** @throws {Error} if the key has no valid certificate, or an issuer is not valid yet. */
export function chainOf(key: KeyObject, certificates: readonly X509Certificate[], nowMs: number): Chain {
  const isValid = (certificate: X509Certificate) => dateProblem(certificate, nowMs) === null;
  // Deno would accept a key of another certificate, and then fail every handshake.
  const own = certificates.filter((certificate) => certificate.checkPrivateKey(key));
  const leaf = own.find(isValid) ?? own[0];
  if (leaf === undefined) throw new Error("the private key does not belong to the certificate");
  const chain = [leaf];
  let warning: string | null = null;
  for (const certificate of chain) {
    const problem = dateProblem(certificate, nowMs);
    if (problem !== null) throw new Error(problem);
    const issuers = issuersOf(certificate, certificates).filter(({ raw }) => !chain.some((one) => one.raw.equals(raw)));
    // A store can hold several generations of an issuer. The one that is valid for the longest time is used.
    const others = issuers.filter((one) => !isRoot(one, certificates)).sort((a, b) => expiryOf(b) - expiryOf(a));
    const next = (issuers.some(isValid) ? others.filter(isValid) : others)[0];
    if (next === undefined) break;
    if (expiryOf(next) < nowMs) {
      // An expired cross-certificate is harmless, and looks the same as an expired intermediate certificate.
      return { chain, warning: `${dateProblem(next, nowMs)}, and is not sent. The other end must trust this authority directly` };
    }
    if (!mayBeSignedBy(certificate, next)) {
      warning ??= `the certificate "${subjectOf(next.raw)}" has the name of the issuer of "${subjectOf(certificate.raw)}", ` +
        "but has not signed it. Replace it with the certificate of the authority that has";
    }
    chain.push(next);
  }
  return { chain, warning };
}

/** The name is not enough: an authority can sign a successor with the same name. */
const isRoot = (certificate: X509Certificate, all: readonly X509Certificate[]): boolean =>
  issuersOf(certificate, all).includes(certificate) && mayBeSignedBy(certificate, certificate);

/** Returns true also if the runtime does not support the issuer's key or the algorithm. */
export function mayBeSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  try {
    const algorithm = oidOf(childrenOf(childrenOf(elementAt(certificate.raw))[1]!)[0]!);
    const keyType = Object.entries(COMMON_SIGNATURES).find(([, pattern]) => pattern.test(algorithm))?.[0];
    if (keyType === undefined) return !isNode || certificate.verify(issuer.publicKey);
    return keyType === issuer.publicKey.asymmetricKeyType && certificate.verify(issuer.publicKey);
  } catch {
    return true;
  }
}

/** Uses the name if no signature matches, because Bun and Deno cannot verify all algorithms that the other end may know. */
function issuersOf(certificate: X509Certificate, all: readonly X509Certificate[]): readonly X509Certificate[] {
  const named = all.filter(({ subject }) => subject === certificate.issuer);
  const signers = named.filter((issuer) => isSignedBy(certificate, issuer));
  return signers.length > 0 ? signers : named;
}

/** Returns false also if the runtime does not support the issuer's key or the algorithm. */
export function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  try {
    return certificate.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

export const expiryOf = ({ validTo }: X509Certificate): number => timeOf(validTo);

/** Parses a time such as "Jan  1 00:00:00 2030 GMT". `Date` alone would read the year 40 as 2040. */
const timeOf = (text: string): number => new Date(text).setUTCFullYear(Number(/(\d+) GMT$/.exec(text)?.[1]));

/** Returns null if the certificate is valid at this time. */
export function dateProblem(certificate: X509Certificate, nowMs: number, skewMs = CLOCK_SKEW_MS): string | null {
  const [from, to] = [timeOf(certificate.validFrom), expiryOf(certificate)];
  if (from <= nowMs + skewMs && nowMs <= to) return null;
  const problem = to < nowMs ? `expired at ${new Date(to).toISOString()}` : `is not valid before ${new Date(from).toISOString()}`;
  return `the certificate "${subjectOf(certificate.raw)}" ${problem}`;
}
