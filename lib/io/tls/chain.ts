/** Selects the certificates of a key store that are sent with its key. Issuers are chosen by signature, because names repeat. */
import type { KeyObject, X509Certificate } from "node:crypto";
import { subjectOf } from "./subject.ts";

/** Time by which the clock of a certificate's issuer may be ahead. */
const CLOCK_SKEW_MS = 300_000;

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
  for (const certificate of chain) {
    const problem = dateProblem(certificate, nowMs);
    if (problem !== null) throw new Error(problem);
    const issuers = issuersOf(certificate, certificates).filter(({ raw }) => !chain.some((one) => one.raw.equals(raw)));
    // A store can hold several generations of an issuer. The one that is valid for the longest time is used.
    const others = issuers.filter((one) => !issuersOf(one, certificates).includes(one)).sort((a, b) => expiryOf(b) - expiryOf(a));
    const next = (issuers.some(isValid) ? others.filter(isValid) : others)[0];
    if (next === undefined) break;
    if (expiryOf(next) < nowMs) {
      // An expired cross-certificate is harmless, and looks the same as an expired intermediate certificate.
      return { chain, warning: `${dateProblem(next, nowMs)}, and is not sent. The other end must trust this authority directly` };
    }
    chain.push(next);
  }
  return { chain, warning: null };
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

export const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** Returns null if the certificate is valid at this time. */
export function dateProblem(certificate: X509Certificate, nowMs: number, skewMs = CLOCK_SKEW_MS): string | null {
  const [from, to] = [Date.parse(certificate.validFrom), expiryOf(certificate)];
  if (from <= nowMs + skewMs && nowMs <= to) return null;
  const problem = to < nowMs ? `expired at ${new Date(to).toISOString()}` : `is not valid before ${new Date(from).toISOString()}`;
  return `the certificate "${subjectOf(certificate.raw)}" ${problem}`;
}
