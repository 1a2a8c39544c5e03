/** Describes chains of certificates as readable values, generates valid and invalid ones, and encodes them (RFC 5280). */
import { generateKeyPairSync, type KeyObject, sign } from "node:crypto";
import { once } from "../../../lib/base/mod.ts";
import type { Draws } from "../../../lib/sim/random.ts";
import { der, encodeName, extension } from "../../support/security/certificates.ts";
import { mutate } from "./mutate.ts";

/** The time at which all chains are checked. */
export const NOW_MS = Date.UTC(2030, 0, 1);

export interface Certificate {
  name: string;
  issuer: string;
  /** A type of `KEY_TYPES`, a space, and a number that tells keys of that type apart. */
  key: string;
  signer: string;
  /** Pairs of a name of `EXTENSIONS` and a value in hexadecimal. A `!` marks it as critical. */
  extensions: [string, string][];
  /** Default: SHA-256. */
  hash?: string;
  /** Default: 3. */
  version?: number;
  notBefore?: string;
  notAfter?: string;
  /** The number of a bit that is flipped before the issuer signs the certificate. */
  flipBefore?: number;
  flipAfter?: number;
}

export interface Chain {
  readonly trusted: Certificate[];
  readonly sent: Certificate[];
}

const KEY_TYPES: Readonly<Record<string, () => { readonly publicKey: KeyObject; readonly privateKey: KeyObject }>> = {
  p256: () => generateKeyPairSync("ec", { namedCurve: "P-256" }),
  p384: () => generateKeyPairSync("ec", { namedCurve: "P-384" }),
  p224: () => generateKeyPairSync("ec", { namedCurve: "secp224r1" }),
  ed25519: () => generateKeyPairSync("ed25519"),
  rsa1024: () => rsa(1024),
  rsa2048: () => rsa(2048),
};
const rsa = (modulusLength: number) => generateKeyPairSync("rsa", { modulusLength });
const KEY_COUNT = 10;
const KEYS = new Map(
  Object.entries(KEY_TYPES).flatMap(([type, create]) => Array.from({ length: KEY_COUNT }, (_, at) => [`${type} ${at}`, once(create)])),
);

/** The content of the algorithm identifier, by type of key and hash. */
const ALGORITHMS: Readonly<Record<string, string>> = {
  "ec sha1": "06072a8648ce3d0401",
  "ec sha224": "06082a8648ce3d040301",
  "ec sha256": "06082a8648ce3d040302",
  "ec sha512": "06082a8648ce3d040304",
  "rsa sha1": "06092a864886f70d0101050500",
  "rsa sha224": "06092a864886f70d01010e0500",
  "rsa sha256": "06092a864886f70d01010b0500",
  "rsa sha512": "06092a864886f70d01010d0500",
  "ed25519": "06032b6570",
};

const [SERVER, CLIENT, ANY_PURPOSE] = ["06082b06010505070301", "06082b06010505070302", "0604551d2500"];
const LENGTH_WITHOUT_AUTHORITY = "3003020100";
/** The OID of each extension, and some of its values. */
const EXTENSIONS: Readonly<Record<string, readonly [oid: string, ...values: string[]]>> = {
  basicConstraints: [
    "551d13",
    "3000",
    "3003010100",
    LENGTH_WITHOUT_AUTHORITY,
    "30030101ff",
    ...["00", "01", "02", "ff"].map((n) => `30060101ff0201${n}`),
  ],
  keyUsage: ["551d0f", "03020780", "03020520", "03020308", "03020204", "03020106", "03020186", "03020704", "030100", "0303070080"],
  extendedKeyUsage: ["551d25", `300a${SERVER}`, `300a${CLIENT}`, `3014${SERVER}${CLIENT}`, `3006${ANY_PURPOSE}`, "3000"],
  netscapeType: ["6086480186f8420101", "03020780", "03020640", "030206c0", "03020204", "03020001", "030207c0"],
  altNames: ["551d11", "3003820161", "3003820162", "300687047f000001", "3000"],
  nameConstraints: ["551d1e", "3007a0053003820161", "3007a1053003820161"],
  policies: ["551d20", "300830060604551d2000", "3006300406022a03"],
  policyConstraints: ["551d24", "3003800100"],
  inhibitAnyPolicy: ["551d36", "020100"],
  keyId: ["551d0e", "040101", "040102"],
  issuerKeyId: ["551d23", "3003800101", "3003800102", "3003820101", "3003820102"],
  crlPoints: ["551d1f", "30093007a005a003860161", "30023000"],
  addresses: ["2b06010505070107", "30083006040200010500"],
  proxy: ["2b0601050507010e", "300c300a06082b06010505071501"],
  unknown: ["2a03", "0500"],
};

const MALFORMED_TIMES = ["4001010000Z", "200101000000+0100", "400101000000+0100", "20400101000000.5Z", "400231000000Z", "400101000060Z"];
/** `NOW_MS` itself is left out, because versions of OpenSSL disagree about the last second of a certificate. */
const TIMES = [
  ...["291231235959Z", "300101000001Z", "491231235959Z", "500101000000Z", "20200101000000Z", "99991231235959Z"],
  ...["00010101000000Z", "00400101000000Z", ...MALFORMED_TIMES],
];

/** Starts with a valid chain, and changes it in a few places. */
export function someChain(draws: Draws): Chain {
  const path: Certificate[] = [];
  const length = draws.pick([1, 2, 2, 2, 3, 3, 3, 3, 4, 4, 7, 8]);
  for (let at = 0; at < length; at++) {
    const type = draws.chance(0.85) ? "p256" : draws.pick(Object.keys(KEY_TYPES));
    const [name, key] = [`Level ${at}`, `${type} ${type === "rsa2048" ? at % 2 : at}`];
    // Some authorities allow just enough intermediate ones, or one too few.
    const intermediatesMax = length - 2 - at - draws.below(2);
    const hasLimit = intermediatesMax >= 0 && intermediatesMax <= 2 && draws.chance(0.2);
    const constraints = hasLimit ? `!30060101ff02010${intermediatesMax}` : "!30030101ff";
    const extensions: Certificate["extensions"] = at === length - 1 ? [] : [["basicConstraints", constraints]];
    path.unshift({ name, key, issuer: path[0]?.name ?? name, signer: path[0]?.key ?? key, extensions });
  }
  for (let count = draws.pick([0, 1, 1, 1, 2, 2, 4]); count > 0; count--) change(draws.pick(path), draws.pick(path), draws);
  const root = path.at(-1)!;
  const trusted = [draws.chance(0.9) ? root : draws.pick(path)];
  if (draws.chance(0.2)) trusted.splice(draws.below(2), 0, { ...root, key: "p256 9", signer: "p256 9" });
  const sent = length > 1 && draws.chance(0.7) ? path.slice(0, -1) : [...path];
  // Repeats, replaces or moves a certificate.
  if (draws.chance(0.15)) sent.splice(draws.below(sent.length + 1), draws.below(2), draws.pick(path));
  return { trusted, sent };
}

function change(certificate: Certificate, other: Certificate, draws: Draws): void {
  if (draws.chance(0.6)) return changeExtension(certificate, draws);
  const changes: readonly Partial<Certificate>[] = [
    { hash: draws.pick(["sha1", "sha224", "sha512"]) },
    { version: draws.pick([1, 2, 4]) },
    { version: draws.pick([1, 2]), extensions: [] },
    { extensions: [] },
    { notBefore: draws.pick(TIMES) },
    { notAfter: draws.pick(TIMES) },
    { flipBefore: draws.below(1e4) },
    { flipBefore: draws.below(1e4) },
    { flipAfter: draws.below(1e4) },
    { signer: draws.pick([other.key, "p256 9"]) },
    { issuer: draws.pick([other.name, certificate.issuer.toUpperCase(), ` ${certificate.issuer}`]) },
    // Can close a loop.
    { issuer: other.name, signer: other.key },
  ];
  Object.assign(certificate, draws.pick(changes));
}

function changeExtension(certificate: Certificate, draws: Draws): void {
  const names = Object.keys(EXTENSIONS);
  const name = draws.pick(draws.chance(0.5) ? names.slice(0, 3) : names);
  const valid = draws.pick(EXTENSIONS[name]!.slice(1));
  const value = draws.chance(0.3) ? mutate(Uint8Array.fromHex(valid), draws, 1).toHex() : valid;
  const others = certificate.extensions.filter(([existing]) => existing !== name || draws.chance(0.1));
  certificate.extensions = [...others, [name, `${draws.chance(0.3) ? "!" : ""}${value}`]];
}

/** Returns whether the certificate may break the rules of DER or RFC 5280. */
export function mayBeMalformed({ extensions, version = 3, flipBefore, flipAfter, notBefore = "", notAfter = "" }: Certificate): boolean {
  const isValid = (name: string, value: string) => EXTENSIONS[name]!.includes(value) && value !== LENGTH_WITHOUT_AUTHORITY;
  const hasOddValue = extensions.some(([name, value]) => !isValid(name, value.replace("!", "")));
  const hasOddVersion = version > 3 || (version < 3 && extensions.length > 0);
  const hasOddTime = [notBefore, notAfter].some((time) => MALFORMED_TIMES.includes(time));
  return hasOddValue || hasOddVersion || hasOddTime || (flipBefore ?? flipAfter) !== undefined;
}

export function encode(certificate: Certificate): Uint8Array {
  const { version = 3, hash = "sha256", notBefore = "200101000000Z", notAfter = "400101000000Z" } = certificate;
  const { privateKey } = KEYS.get(certificate.signer)!();
  const hasOwnHash = privateKey.asymmetricKeyType === "ed25519";
  const algorithm = der(0x30, Uint8Array.fromHex(ALGORITHMS[hasOwnHash ? "ed25519" : `${privateKey.asymmetricKeyType} ${hash}`]!));
  const time = (text: string) => der(/^\d{14}/.test(text) ? 0x18 : 0x17, Buffer.from(text));
  const extensions = certificate.extensions.map(([name, value]) => extension(EXTENSIONS[name]![0], value));
  const fields = [
    ...version === 1 ? [] : [der(0xa0, der(2, Uint8Array.of(version - 1)))],
    der(2, Uint8Array.of(1)),
    algorithm,
    encodeName(certificate.issuer),
    der(0x30, time(notBefore), time(notAfter)),
    encodeName(certificate.name),
    KEYS.get(certificate.key)!().publicKey.export({ format: "der", type: "spki" }),
    ...extensions.length === 0 ? [] : [der(0xa3, der(0x30, ...extensions))],
  ];
  const content = flipped(der(0x30, ...fields), certificate.flipBefore);
  const signature = sign(hasOwnHash ? null : hash, content, privateKey);
  return flipped(der(0x30, content, algorithm, der(3, Uint8Array.of(0), signature)), certificate.flipAfter);
}

function flipped(bytes: Uint8Array, bit: number | undefined): Uint8Array {
  if (bit !== undefined) bytes[(bit >> 3) % bytes.length]! ^= 1 << bit % 8;
  return bytes;
}
