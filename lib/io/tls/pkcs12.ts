/**
 * Reads PKCS#12 stores (RFC 7292) and encrypted PKCS#8 keys. node-forge decodes them. Its own reader of stores is not used, because it
 * supports only RSA and one password.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import forge from "node-forge";
import { elementAt } from "./der.ts";
import { decrypt } from "./encryption.ts";
import type { StoreEntries } from "./types.ts";

type Node = forge.asn1.Asn1;

const OIDS = {
  data: "1.2.840.113549.1.7.1",
  keyBag: "1.2.840.113549.1.12.10.1.1",
  encryptedKeyBag: "1.2.840.113549.1.12.10.1.2",
  certificateBag: "1.2.840.113549.1.12.10.1.3",
  localKeyId: "1.2.840.113549.1.9.21",
  trustedByJava: "2.16.840.1.113894.746875.1.1",
};
const MAC_HASHES: Readonly<Record<string, "sha1" | "sha256" | "sha384" | "sha512">> = {
  "1.3.14.3.2.26": "sha1",
  "2.16.840.1.101.3.4.2.1": "sha256",
  "2.16.840.1.101.3.4.2.2": "sha384",
  "2.16.840.1.101.3.4.2.3": "sha512",
};
/** Deriving the key of the checksum blocks the event loop. keytool uses 10,000 iterations, and up to Java 11 it used 100,000. */
const MAC_ITERATIONS_MAX = 200_000;
const MAC_KEY_ID = 3;
const DAMAGED = "the content is damaged, or is not PKCS#12";

/** The type declarations of node-forge lack these options. Bytes are strings with one character per byte. */
const { fromDer } = forge.asn1 as unknown as { fromDer(bytes: string, options: { decodeBitStrings: boolean }): Node };

export function readPkcs12(file: Buffer, password: string): StoreEntries {
  const [, safe, mac] = childrenOf(decode(file.toString("latin1")));
  const content = octetsOf(child(safe, 1, 0));
  if (mac !== undefined) verifyMac(mac, content, password);
  const bags = childrenOf(decode(content)).flatMap((part) => {
    const body = child(part, 1, 0);
    const isPlain = oidOf(child(part, 0)) === OIDS.data;
    return childrenOf(decode(isPlain ? octetsOf(body) : decrypted(child(body, 1, 1), child(body, 1, 2), password)));
  });
  const ofType = (oid: string) => bags.filter((bag) => oidOf(child(bag, 0)) === oid);
  const encoded = (bag: Node) => bytesOf(forge.asn1.toDer(child(bag, 1, 0)).getBytes());
  const keys = [
    ...ofType(OIDS.keyBag).map((bag) => () => encoded(bag)),
    ...ofType(OIDS.encryptedKeyBag).map((bag) => (keyPassword = password) => decryptKey(encoded(bag), keyPassword)),
  ];
  // As in Java, the issuers of a key's certificate are not trusted just because they are in the store.
  const isTrusted = (bag: Node) =>
    keys.length === 0 ||
    childrenOf(bag).slice(2).flatMap(childrenOf).some((one) => [OIDS.trustedByJava, OIDS.localKeyId].includes(oidOf(child(one, 0))));
  const certificate = (bag: Node) => bytesOf(octetsOf(child(bag, 1, 0, 1, 0)));
  const certificates = ofType(OIDS.certificateBag);
  return { keys, certificates: certificates.map(certificate), trusted: certificates.filter(isTrusted).map(certificate) };
}

/** Decrypts an EncryptedPrivateKeyInfo. */
export function decryptKey(der: Buffer, password: string | undefined): Uint8Array {
  if (password === undefined) throw new Error("the private key is encrypted, and no password is set");
  const info = decode(der.toString("latin1"));
  return bytesOf(decrypted(child(info, 0), child(info, 1), password));
}

function decrypted(algorithm: Node, data: Node, password: string): string {
  return decrypt(elementAt(bytesOf(forge.asn1.toDer(algorithm).getBytes())), octetsOf(data), password);
}

function verifyMac(mac: Node, content: string, password: string): void {
  const hash = MAC_HASHES[oidOf(child(mac, 0, 0, 0))];
  if (hash === undefined) throw new Error("the algorithm of its checksum is not supported. Export it with openssl pkcs12 -macalg sha256");
  const count = childrenOf(mac)[2];
  const iterations = count === undefined ? 1 : forge.asn1.derToInteger(octetsOf(count));
  if (iterations > MAC_ITERATIONS_MAX) throw new Error(`its checksum has ${iterations} iterations, and the limit is ${MAC_ITERATIONS_MAX}`);
  const digest = forge.md[hash].create();
  const salt = forge.util.createBuffer(octetsOf(child(mac, 1)));
  const key = forge.pkcs12.generateKey(password, salt, MAC_KEY_ID, iterations, digest.digestLength, digest);
  const actual = createHmac(hash, bytesOf(key.getBytes())).update(bytesOf(content)).digest();
  const expected = bytesOf(octetsOf(child(mac, 0, 1)));
  if (actual.length !== expected.length || !timingSafeEqual(actual, expected)) {
    throw new Error(password === "" ? "it needs a password" : "the password is wrong, or the file is damaged");
  }
}

function decode(bytes: string): Node {
  try {
    return fromDer(bytes, { decodeBitStrings: false });
  } catch {
    throw new Error(DAMAGED);
  }
}

function childrenOf(node: Node | undefined): readonly Node[] {
  if (!Array.isArray(node?.value)) throw new Error(DAMAGED);
  return node.value;
}

/** Returns the descendant that the indexes lead to. */
function child(node: Node | undefined, ...indexes: readonly number[]): Node {
  const found = indexes.reduce((parent, index) => childrenOf(parent)[index], node);
  if (found === undefined) throw new Error(DAMAGED);
  return found;
}

/** Some writers split long strings into parts. */
const octetsOf = ({ value }: Node): string => typeof value === "string" ? value : value.map(octetsOf).join("");
const oidOf = (node: Node): string => forge.asn1.derToOid(octetsOf(node));
const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");
