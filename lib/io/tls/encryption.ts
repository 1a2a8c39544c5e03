/**
 * Decrypts keys and certificates that are protected by a password: PBES2 and PBES1 (RFC 8018), and the schemes of PKCS#12 (RFC 7292,
 * appendix C). node-forge has the old block ciphers that the runtimes lack.
 */
import { createHash, pbkdf2Sync } from "node:crypto";
import forge from "node-forge";
import { childrenOf, type Element, integerOf, oidOf } from "./der.ts";

/** Deriving a key blocks the event loop. */
const ITERATIONS_MAX = 1_000_000;
const [PBES2, PBKDF2, MD5_WITH_DES] = ["1.2.840.113549.1.5.13", "1.2.840.113549.1.5.12", "1.2.840.113549.1.5.3"];
const [KEY_ID, IV_ID] = [1, 2];
const SEQUENCE = 0x30;

/** Keys and data are strings with one character per byte, as in node-forge. */
interface Cipher {
  readonly keyBytes: number;
  decrypt(key: string, iv: string, data: string): string;
}

const cbc = (name: forge.cipher.Algorithm, keyBytes: number): Cipher => ({
  keyBytes,
  decrypt(key, iv, data) {
    // Triple DES with two keys uses the first one again as the third.
    const cipher = forge.cipher.createDecipher(name, name === "3DES-CBC" ? (key + key).slice(0, 24) : key);
    cipher.start({ iv });
    return outputOf(cipher, data);
  },
});
const rc2 = (keyBytes: number): Cipher => ({
  keyBytes,
  decrypt(key, iv, data) {
    const cipher = forge.rc2.createDecryptionCipher(key, keyBytes * 8);
    cipher.start(iv);
    return outputOf(cipher, data);
  },
});
const rc4 = (keyBytes: number): Cipher => ({ keyBytes, decrypt: (key, _iv, data) => decryptRc4(key, data) });
const DES = cbc("DES-CBC", 8);

const PKCS12_CIPHERS: Readonly<Record<string, Cipher>> = {
  "1.2.840.113549.1.12.1.1": rc4(16),
  "1.2.840.113549.1.12.1.2": rc4(5),
  "1.2.840.113549.1.12.1.3": cbc("3DES-CBC", 24),
  "1.2.840.113549.1.12.1.4": cbc("3DES-CBC", 16),
  "1.2.840.113549.1.12.1.5": rc2(16),
  "1.2.840.113549.1.12.1.6": rc2(5),
};
const PBES2_CIPHERS: Readonly<Record<string, Cipher>> = {
  "1.3.14.3.2.7": DES,
  "1.2.840.113549.3.7": cbc("3DES-CBC", 24),
  "2.16.840.1.101.3.4.1.2": cbc("AES-CBC", 16),
  "2.16.840.1.101.3.4.1.22": cbc("AES-CBC", 24),
  "2.16.840.1.101.3.4.1.42": cbc("AES-CBC", 32),
};
const PBKDF2_HASHES: Readonly<Record<string, string>> = {
  "1.2.840.113549.2.7": "sha1",
  "1.2.840.113549.2.8": "sha224",
  "1.2.840.113549.2.9": "sha256",
  "1.2.840.113549.2.10": "sha384",
  "1.2.840.113549.2.11": "sha512",
  "1.2.840.113549.2.12": "sha512-224",
  "1.2.840.113549.2.13": "sha512-256",
};

/** @param algorithm an AlgorithmIdentifier. */
export function decrypt(algorithm: Element, data: string, password: string): string {
  const [oid, parameters] = partsOf(algorithm);
  if (oid === PBES2) return decryptPbes2(parameters, data, password);
  if (oid === MD5_WITH_DES) {
    const { salt, iterations } = derivationOf(parameters);
    let hash = Buffer.concat([Buffer.from(password), salt]);
    for (let round = 0; round < iterations; round++) hash = createHash("md5").update(hash).digest();
    return DES.decrypt(binary(hash.subarray(0, 8)), binary(hash.subarray(8)), data);
  }
  const cipher = PKCS12_CIPHERS[oid] ?? unsupported(oid);
  const { salt, iterations } = derivationOf(parameters);
  const derive = (id: number, bytes: number) =>
    forge.pkcs12.generateKey(password, forge.util.createBuffer(binary(salt)), id, iterations, bytes, forge.md.sha1.create()).getBytes();
  return cipher.decrypt(derive(KEY_ID, cipher.keyBytes), derive(IV_ID, 8), data);
}

function decryptPbes2(parameters: Element, data: string, password: string): string {
  const [derivation, encryption] = childrenOf(parameters);
  const [[derivationOid, options], [cipherOid, iv]] = [partsOf(derivation), partsOf(encryption)];
  if (derivationOid !== PBKDF2) unsupported(derivationOid);
  const cipher = PBES2_CIPHERS[cipherOid] ?? unsupported(cipherOid);
  const hashOid = childrenOf(options).slice(2).filter(({ tag }) => tag === SEQUENCE).flatMap(childrenOf).map(oidOf)[0];
  const hash = hashOid === undefined ? "sha1" : PBKDF2_HASHES[hashOid] ?? unsupported(hashOid);
  const { salt, iterations } = derivationOf(options);
  return cipher.decrypt(binary(pbkdf2Sync(password, salt, iterations, cipher.keyBytes, hash)), binary(iv.content), data);
}

function partsOf(algorithm: Element | undefined): readonly [oid: string, parameters: Element] {
  const [oid, parameters] = algorithm === undefined ? [] : childrenOf(algorithm);
  if (oid === undefined || parameters === undefined) throw new Error("the parameters of its encryption are damaged");
  return [oidOf(oid), parameters];
}

function derivationOf(parameters: Element) {
  const [salt, count] = childrenOf(parameters);
  if (salt === undefined || count === undefined) throw new Error("the parameters of its encryption are damaged");
  const iterations = integerOf(count);
  if (iterations > ITERATIONS_MAX) throw new Error(`its encryption has ${iterations} iterations, and the limit is ${ITERATIONS_MAX}`);
  return { salt: salt.content, iterations };
}

function unsupported(oid: string): never {
  throw new Error(
    `its encryption (${oid}) is not supported. Convert a PEM key with "openssl pkey -provider default -provider legacy -aes256 -in OLD ` +
      `-out new.key", or a PKCS#12 store with "openssl pkcs12 -legacy -in OLD -out new.pem"`,
  );
}

function outputOf(cipher: Pick<forge.cipher.BlockCipher, "update" | "finish" | "output">, data: string): string {
  cipher.update(forge.util.createBuffer(data));
  if (!cipher.finish()) throw new Error("the password is wrong");
  return cipher.output.getBytes();
}

/** node-forge, Node.js and Deno have no RC4. A wrong password gives random bytes, which the caller cannot decode. */
function decryptRc4(key: string, data: string): string {
  const state = Uint8Array.from({ length: 256 }, (_, at) => at);
  const swap = (i: number, j: number) => [state[i], state[j]] = [state[j]!, state[i]!];
  for (let i = 0, j = 0; i < 256; i++) swap(i, j = (j + state[i]! + key.charCodeAt(i % key.length)) & 255);
  const bytes = Buffer.from(data, "latin1");
  for (let at = 0, j = 0; at < bytes.length; at++) {
    const i = (at + 1) & 255;
    swap(i, j = (j + state[i]!) & 255);
    bytes[at]! ^= state[(state[i]! + state[j]!) & 255]!;
  }
  return binary(bytes);
}

const binary = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
