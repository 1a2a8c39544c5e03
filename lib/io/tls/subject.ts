/**
 * The names and extensions in a certificate. The subject has the form of Java's `X500Principal.getName()` (RFC 2253), because Kafka's ACLs and mapping
 * rules refer to that text. The runtimes' own texts differ from it and from each other.
 */
import { childrenOf, type Element, elementAt, integerOf, oidOf, tagPathsOf } from "./der.ts";

/** Java writes all other attributes, such as the email address, as OID=#HEX. */
const KEYWORDS: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.9": "STREET",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.1": "UID",
  "0.9.2342.19200300.100.1.25": "DC",
};
/** Encodings of the string types by tag: UTF8String, PrintableString, T61String, IA5String, GeneralString, BMPString. */
const ENCODINGS: Readonly<Record<number, "utf8" | "latin1" | "utf16le">> = {
  12: "utf8",
  19: "latin1",
  20: "latin1",
  22: "latin1",
  27: "latin1",
  30: "utf16le",
};
const TAGS = { version: 0xa0, extensions: 0xa3, dnsName: 0x82, uri: 0x86, ipAddress: 0x87 };
const ALT_NAMES_OID = "2.5.29.17";

const fieldsOf = (certificate: Uint8Array): readonly Element[] =>
  childrenOf(childrenOf(elementAt(certificate))[0]!).filter(({ tag }) => tag !== TAGS.version);

/** @param certificate in DER format. */
export function subjectOf(certificate: Uint8Array): string {
  return childrenOf(fieldsOf(certificate)[4]!).reverse().map((part) => childrenOf(part).map(attributeText).join("+")).join(",");
}

/** Returns whether the names of the issuer and the subject contain only the types of values that OpenSSL reads. */
export function hasReadableNames(certificate: Uint8Array): boolean {
  const [, , issuer, , subject] = fieldsOf(certificate);
  return [issuer!, subject!].flatMap(tagPathsOf).every((path) => /^30(?: 31 30 (?:0[36c]|1[2346ce]|30.*))?$/.test(path));
}

function attributeText(attribute: Element): string {
  const [type, value] = childrenOf(attribute) as [Element, Element];
  const keyword = KEYWORDS[oidOf(type)];
  const text = keyword === undefined ? null : textOf(value);
  if (text === null) return `${keyword ?? oidOf(type)}=#${Buffer.from(value.encoded).toString("hex")}`;
  const escaped = text.replace(/[,=+<>#;"\\]/g, "\\$&").replaceAll("\0", "\\00");
  return `${keyword}=${escaped.replace(/^[ \r]+|(?<![ \r])[ \r]+$/g, (spaces) => spaces.replace(/[ \r]/g, "\\$&"))}`;
}

/** Returns null unless the value is valid text. Replacement characters would give different subjects the same name. */
function textOf({ tag, content }: Element): string | null {
  const encoding = ENCODINGS[tag];
  if (encoding === undefined || (encoding === "utf16le" && content.length % 2 === 1)) return null;
  const bytes = encoding === "utf16le" ? Buffer.from(content).swap16() : Buffer.from(content);
  const text = bytes.toString(encoding);
  return text.isWellFormed() && Buffer.from(text, encoding).equals(bytes) ? text : null;
}

export interface Extension {
  readonly oid: string;
  readonly isCritical: boolean;
  /** In DER format. */
  readonly value: Uint8Array;
}

export function extensionsOf(certificate: Uint8Array): readonly Extension[] {
  const extensions = fieldsOf(certificate).find(({ tag }) => tag === TAGS.extensions);
  return (extensions === undefined ? [] : childrenOf(elementAt(extensions.content))).map(childrenOf).map((parts) => ({
    oid: oidOf(parts[0]!),
    isCritical: parts.length > 2 && integerOf(parts[1]!) !== 0,
    value: parts.at(-1)!.content,
  }));
}

/** Without extensions, `openssl x509 -req` writes version 1 before OpenSSL 3.2. Returns null if the bytes are not in DER format. */
export function versionOf(certificate: Uint8Array): number | null {
  try {
    const { tag, content } = elementAt(elementAt(elementAt(certificate).content).content);
    return tag === TAGS.version ? integerOf(elementAt(content)) + 1 : 1;
  } catch {
    return null;
  }
}

export const isVersion3 = (certificate: Uint8Array): boolean => versionOf(certificate) === 3;

/** Returns the host names, URIs and IP addresses of the subjectAltName extension, without a prefix for their type. */
export function altNamesOf(certificate: Uint8Array): readonly string[] {
  const names = extensionsOf(certificate).find(({ oid }) => oid === ALT_NAMES_OID);
  return (names === undefined ? [] : childrenOf(elementAt(names.value))).flatMap(({ tag, content }) => {
    const bytes = Buffer.from(content);
    if (tag === TAGS.dnsName || tag === TAGS.uri) return [bytes.toString("latin1")];
    if (tag !== TAGS.ipAddress) return [];
    if (bytes.length === 4) return [bytes.join(".")];
    return bytes.length === 16 ? [new URL(`http://[${bytes.toString("hex").match(/..../g)!.join(":")}]`).hostname.slice(1, -1)] : [];
  });
}
