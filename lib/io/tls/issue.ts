/** Creates a private certificate authority and its certificates (RFC 5280). `node-forge` encodes them, and `node:crypto` signs them. */
import { createHash, createPrivateKey, generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import forge from "node-forge";
import { childrenOf, elementAt } from "./der.ts";
import { extensionsOf } from "./subject.ts";
import type { TlsCredentials } from "./types.ts";

type Identity = NonNullable<TlsCredentials["identity"]>;
type Asn1 = forge.asn1.Asn1;

export interface CertificateRequest {
  /** The common name. */
  readonly subject: string;
  /** Host names and IP addresses. */
  readonly altNames: readonly string[];
  readonly days: number;
}

const DAY_MS = 86_400_000;
const AUTHORITY_DAYS = 3_650;
const [COMMON_NAME, KEY_ID, ECDSA_WITH_SHA256] = ["2.5.4.3", "2.5.29.14", "1.2.840.10045.4.3.2"];

export function createAuthority(name: string, nowMs: number): Identity {
  return create({ subject: name, altNames: [], days: AUTHORITY_DAYS }, null, nowMs, [
    { name: "basicConstraints", critical: true, cA: true, pathLenConstraint: 0 },
    { name: "keyUsage", critical: true, keyCertSign: true, cRLSign: true },
  ]);
}

/** Returns a certificate for servers and clients, with a new key. @throws {Error} if `authority` cannot issue certificates. */
export function issueCertificate(authority: Identity, request: CertificateRequest, nowMs: number): Identity {
  const certificate = new X509Certificate(authority.certificate);
  const key = createPrivateKey(authority.key);
  if (!certificate.ca || key.asymmetricKeyType !== "ec") throw new Error("it must contain a certificate authority with an EC key");
  const fields = childrenOf(childrenOf(elementAt(certificate.raw))[0]!);
  const keyId = extensionsOf(certificate.raw).find(({ oid }) => oid === KEY_ID);
  const altNames = request.altNames.map((name) => isIP(name) === 0 ? { type: 2, value: name } : { type: 7, ip: name });
  return create(request, { name: decoded(fields[5]!.encoded), key }, nowMs, [
    { name: "basicConstraints", critical: true, cA: false },
    { name: "keyUsage", critical: true, digitalSignature: true },
    { name: "extKeyUsage", serverAuth: true, clientAuth: true },
    { name: "subjectAltName", altNames },
    // Python 3.13 refuses certificates without this extension.
    ...keyId === undefined ? [] : [{ name: "authorityKeyIdentifier", keyIdentifier: binary(elementAt(keyId.value).content) }],
  ]);
}

/** @param issuer null for a self-signed certificate. */
function create(
  { subject, days }: CertificateRequest,
  issuer: { readonly name: Asn1; readonly key: KeyObject } | null,
  nowMs: number,
  extensions: readonly object[],
): Identity {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const publicBytes = publicKey.export({ format: "der", type: "spki" });
  const name = sequence(value(Type.SET, [sequence(oid(COMMON_NAME), value(Type.UTF8, binary(Buffer.from(subject))))]));
  const algorithm = sequence(oid(ECDSA_WITH_SHA256));
  const keyId = value(Type.OCTETSTRING, binary(createHash("sha256").update(publicBytes).digest().subarray(0, 20)));
  // The certificate class of `node-forge` supports only RSA keys, so it only encodes the extensions.
  const encoder = forge.pki.createCertificate();
  encoder.setExtensions([...extensions, { id: KEY_ID, value: keyId }]);
  const content = sequence(
    explicit(0, value(Type.INTEGER, "\x02")),
    value(Type.INTEGER, `\x01${binary(randomBytes(16))}`),
    algorithm,
    issuer?.name ?? name,
    // The certificate starts a day early, for clients whose clocks are behind.
    sequence(time(nowMs - DAY_MS), time(nowMs + days * DAY_MS)),
    name,
    decoded(publicBytes),
    explicit(3, sequence(...encoder.extensions.map(extensionOf))),
  );
  const signature = sign("sha256", encoded(content), issuer?.key ?? privateKey);
  const body = binary(encoded(sequence(content, algorithm, value(Type.BITSTRING, `\x00${binary(signature)}`))));
  const certificate = forge.pem.encode({ type: "CERTIFICATE", body }).replaceAll("\r", "");
  return { certificate, key: String(privateKey.export({ format: "pem", type: "pkcs8" })) };
}

const { asn1 } = forge;
const { Class, Type } = asn1;
/** The type declarations of `node-forge` lack this function. */
const extensionOf = (forge.pki as unknown as { certificateExtensionToAsn1(extension: object): Asn1 }).certificateExtensionToAsn1;

/** `node-forge` keeps bytes in strings. */
const binary = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const decoded = (bytes: Uint8Array): Asn1 => asn1.fromDer(binary(bytes));
const encoded = (element: Asn1): Buffer => Buffer.from(asn1.toDer(element).getBytes(), "latin1");

const value = (type: forge.asn1.Type, content: string | Asn1[]): Asn1 =>
  asn1.create(Class.UNIVERSAL, type, Array.isArray(content), content);
const sequence = (...elements: Asn1[]): Asn1 => value(Type.SEQUENCE, elements);
const explicit = (tag: number, element: Asn1): Asn1 => asn1.create(Class.CONTEXT_SPECIFIC, tag, true, [element]);
const oid = (dotted: string): Asn1 => value(Type.OID, asn1.oidToDer(dotted).getBytes());

function time(ms: number): Asn1 {
  const digits = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, "");
  return digits < "2050" ? value(Type.UTCTIME, digits.slice(2)) : value(Type.GENERALIZEDTIME, digits);
}
