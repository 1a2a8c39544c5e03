/**
 * Verifies a chain where the runtime does not choose issuers by signature (RFC 5280, section 6). Without key identifiers, OpenSSL and
 * BoringSSL try only one of the authorities with the same name. Refuses all rules that it does not implement. Source: decision 78.
 */
import { X509Certificate } from "node:crypto";
import { dateProblem, isSignedBy, mayBeSignedBy } from "./chain.ts";
import { childrenOf, type Element, elementAt, firstBitsOf, integerOf, oidOf, tagPathsOf } from "./der.ts";
import { type Extension, extensionsOf, hasReadableNames, subjectOf, versionOf } from "./subject.ts";

/** Number of certificates of the other end that are read. */
export const CHAIN_LENGTH_MAX = 6;

const [KEY_USAGE, BASIC_CONSTRAINTS, EXTENDED_USAGE, NETSCAPE_TYPE] = ["2.5.29.15", "2.5.29.19", "2.5.29.37", "2.16.840.1.113730.1.1"];
/** Extensions that may be critical. Alternative names and policies do not restrict a chain by themselves. */
const UNDERSTOOD = [KEY_USAGE, BASIC_CONSTRAINTS, EXTENDED_USAGE, NETSCAPE_TYPE, "2.5.29.17", "2.5.29.32"];
/** Extensions that OpenSSL or BoringSSL follow even if they are not critical: constraints of names, policies, addresses and proxies. */
const CONSTRAINTS = ["2.5.29.30", "2.5.29.36", "1.3.6.1.5.5.7.1.7", "1.3.6.1.5.5.7.1.8", "1.3.6.1.5.5.7.1.14"];
/** The tags in extensions that OpenSSL decodes, and BoringSSL does not. The second lists where revocations are published. */
const TAG_PATHS: Readonly<Record<string, RegExp>> = {
  [NETSCAPE_TYPE]: /^03$/,
  "2.5.29.31": /^30 30 (?:a0 a0 (?:8[1267]|a4 .+)|a0 a1 .+|81|a2 .+)$/,
};
/** The extended key usage of each role, and the bits of which the key usage and Netscape's type need one. */
const ROLES = {
  client: { purpose: "1.3.6.1.5.5.7.3.2", usage: 0x80, netscapeType: 0x80 },
  server: { purpose: "1.3.6.1.5.5.7.3.1", usage: 0xa0, netscapeType: 0x40 },
};
const SIGNS_CERTIFICATES = 0x04;
/** RSA and ECDSA with SHA-256, SHA-384 or SHA-512, and Ed25519. Also these hashes alone, for the parameters of RSA-PSS. */
const STRONG_SIGNATURE =
  /^(?:1\.2\.840\.113549\.1\.1\.1[123]|1\.2\.840\.10045\.4\.3\.[234]|1\.3\.101\.112|2\.16\.840\.1\.101\.3\.4\.2\.[123])$/;
const RSA_PSS = "1.2.840.113549.1.1.10";
export const CURVES = ["prime256v1", "secp384r1", "secp521r1"];
const RSA_BITS_MIN = 2048;
const TAGS = { boolean: 1, integer: 2, pssHash: 0xa0 };

export type Role = keyof typeof ROLES;

const cache = new WeakMap<readonly string[], readonly X509Certificate[]>();
const cycles = new WeakMap<readonly string[], boolean>();

/** As in OpenSSL, case and spaces do not count in a name. */
const comparable = (name = ""): string => name.toLowerCase().replaceAll(" ", "");

/** Returns the trusted certificates whose name occurs more than once. */
export function withSameNames(trusted: readonly string[]): readonly X509Certificate[] {
  if (!cache.has(trusted)) {
    const all = [...new Set(trusted)].map((pem) => new X509Certificate(pem));
    const byName = Map.groupBy(all, ({ subject }) => comparable(subject));
    cache.set(trusted, [...byName.values()].filter((group) => group.length > 1).flat());
  }
  return cache.get(trusted)!;
}

/** Returns whether a search for issuers among the trusted certificates can return to an earlier one before it reaches a root. */
export function hasIssuerCycle(trusted: readonly string[]): boolean {
  if (!cycles.has(trusted)) {
    const left = new Set([...new Set(trusted)].map((pem) => new X509Certificate(pem)).filter((one) => !one.checkIssued(one)));
    // The search also finds an issuer whose key usage `checkIssued` refuses.
    const mayIssue = (issuer: X509Certificate, one: X509Certificate) =>
      issuer !== one && (comparable(issuer.subject) === comparable(one.issuer) || one.checkIssued(issuer));
    for (let before = Infinity; left.size < before;) {
      before = left.size;
      for (const one of left) if (![...left].some((issuer) => mayIssue(issuer, one))) left.delete(one);
    }
    cycles.set(trusted, left.size > 0);
  }
  return cycles.get(trusted)!;
}

/**
 * Returns true if the chain is valid, false if none of the authorities has signed it, and otherwise the reason why it is invalid.
 * @param sent in DER format. Each certificate is followed by its issuer.
 */
export function verifyChain(
  sent: readonly Uint8Array[],
  authorities: readonly X509Certificate[],
  role: Role,
  nowMs: number,
): boolean | string {
  try {
    const chain = sent.slice(0, CHAIN_LENGTH_MAX).map((der) => new X509Certificate(der));
    const problems = authorities.flatMap((authority) => {
      const path = pathTo(authority, chain);
      return path === null ? [] : [path.map((one, depth) => problemOf(one, depth, path.length, role, nowMs)).find(Boolean)];
    });
    return problems.includes(undefined) || (problems[0] ?? false);
  } catch (error) {
    return `a certificate cannot be read: ${(error as Error).message}`;
  }
}

/**
 * Returns the start of the chain and the authority, if each is signed by the next. Verifies the authority's signature first, so that a
 * stranger cannot choose a key that is expensive to use.
 */
function pathTo(authority: X509Certificate, chain: readonly X509Certificate[]): readonly X509Certificate[] | null {
  if (chain[0]?.raw.equals(authority.raw)) return [authority];
  const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate) =>
    certificate.checkIssued(issuer) && isSignedBy(certificate, issuer);
  const last = chain.findIndex((certificate) => isIssuedBy(certificate, authority));
  for (let at = last; at > 0; at--) if (!isIssuedBy(chain[at - 1]!, chain[at]!)) return null;
  return last === -1 ? null : [...chain.slice(0, last + 1), authority];
}

/** @param depth 0 for the certificate of the other end, 1 for its issuer, and so on. */
function problemOf(certificate: X509Certificate, depth: number, pathLength: number, role: Role, nowMs: number): string | undefined {
  const extensions = extensionsOf(certificate.raw);
  const valueOf = (oid: string) => extensions.filter((one) => one.oid === oid).map(({ value }) => elementAt(value))[0];
  const allows = (oid: string, bits: number) => valueOf(oid) === undefined || (firstBitsOf(valueOf(oid)!) & bits) !== 0;
  const { purpose, usage, netscapeType } = ROLES[role];
  const [purposes, constraints] = [EXTENDED_USAGE, BASIC_CONSTRAINTS].map(valueOf).map((value) => value && childrenOf(value));
  const unknown = extensions.find(({ oid, isCritical }) => isCritical ? !UNDERSTOOD.includes(oid) : CONSTRAINTS.includes(oid));
  const isTrusted = depth === pathLength - 1;
  // A root of version 1 has no extensions that could mark it as an authority.
  const isOldRoot = isTrusted && versionOf(certificate.raw) === 1 && isSelfSigned(certificate);
  const isAuthority = isOldRoot || (constraints?.[0]?.tag === TAGS.boolean && integerOf(constraints[0]) !== 0);
  const intermediatesMax = constraints?.filter(({ tag }) => tag === TAGS.integer).map(integerOf)[0] ?? Infinity;
  const rules: readonly (readonly [isMet: boolean, problem: string])[] = [
    [new Set(extensions.map(({ oid }) => oid)).size === extensions.length, "has an extension twice"],
    [hasReadableNames(certificate.raw), "has a malformed name"],
    [extensions.every(isWellFormed), "has a malformed extension"],
    [unknown === undefined, `has the extension ${unknown?.oid}, which is not supported for authorities with the same name`],
    [hasStrongKey(certificate), "has a weak key"],
    [isTrusted || hasStrongSignature(certificate), "has a weak signature"],
    [purposes?.map(oidOf).includes(purpose) ?? true, `is not for a TLS ${role}`],
    [(allows(NETSCAPE_TYPE, netscapeType) && allows(KEY_USAGE, usage)) || depth > 0, `is not for a TLS ${role}`],
    [depth === 0 || (isAuthority && allows(KEY_USAGE, SIGNS_CERTIFICATES)), "is not an authority"],
    [depth - 1 <= intermediatesMax, "does not allow so many intermediate authorities"],
  ];
  const broken = rules.find(([isMet]) => !isMet);
  return dateProblem(certificate, nowMs, 0) ?? (broken && `the certificate "${subjectOf(certificate.raw)}" ${broken[1]}`);
}

const isSelfSigned = (one: X509Certificate): boolean => one.subject === one.issuer && mayBeSignedBy(one, one);

function isWellFormed({ oid, value }: Extension): boolean {
  return !(oid in TAG_PATHS) || tagPathsOf(elementAt(value)).every((path) => TAG_PATHS[oid]!.test(path));
}

function hasStrongKey({ publicKey: { asymmetricKeyType: type, asymmetricKeyDetails: details } }: X509Certificate): boolean {
  if (type === "rsa" || type === "rsa-pss") return (details?.modulusLength ?? 0) >= RSA_BITS_MIN;
  return type === "ed25519" || CURVES.includes(details?.namedCurve ?? "");
}

function hasStrongSignature({ raw }: X509Certificate): boolean {
  const [oid, parameters] = childrenOf(childrenOf(elementAt(raw))[1]!) as [Element, Element];
  if (oidOf(oid) !== RSA_PSS) return STRONG_SIGNATURE.test(oidOf(oid));
  // The default hash is SHA-1.
  const hash = childrenOf(parameters).find(({ tag }) => tag === TAGS.pssHash);
  return hash !== undefined && STRONG_SIGNATURE.test(oidOf(childrenOf(elementAt(hash.content))[0]!));
}
