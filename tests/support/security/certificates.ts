/** Authorities and certificates for tests. They are created at run time, so they never expire. Unlike real ones, they can be invalid. */
import { generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
import type { TlsCredentials } from "../../../lib/io/mod.ts";

const DAY_MS = 86_400_000;

const SIGNATURES = { sha1: "2a8648ce3d0401", sha256: "2a8648ce3d040302" };
type KeyPair = { readonly publicKey: KeyObject; readonly privateKey: KeyObject };

export interface TestCertificate {
  /** In PEM format. */
  readonly certificate: string;
  readonly key: string;
}

export interface CertificateOptions {
  /** Host names and IPv4 addresses. Default: localhost and 127.0.0.1. */
  readonly altNames?: readonly string[];
  /** Days from now. Default: from -2 to 30. */
  readonly fromDays?: number;
  readonly days?: number;
  /** Values in hexadecimal by OID in hexadecimal. They replace the usual extensions, and null removes one. A `!` marks it as critical. */
  readonly extensions?: Readonly<Record<string, string | null>>;
  /** Version 1 has no extensions. */
  readonly isVersion1?: boolean;
  readonly hash?: keyof typeof SIGNATURES;
  /** Default: a new key of the curve P-256. */
  readonly keys?: KeyPair;
}

/** An attribute of a subject: OID in hexadecimal, value, and the tag of the value. Default: UTF8String. */
export type Attribute = readonly [oid: string, value: string | Uint8Array, tag?: number];
/** A common name, or the parts of a subject in the order of the certificate. */
export type Subject = string | readonly (readonly Attribute[])[];
export const [CN, O, OU] = ["550403", "55040a", "55040b"];

export class TestAuthority implements TestCertificate {
  readonly certificate: string;
  readonly key: string;
  readonly #name: string;
  readonly keys: KeyPair;

  /** @param parent makes this an intermediate authority. */
  constructor(name = "Test CA", parent?: TestAuthority, options: CertificateOptions = {}) {
    this.#name = name;
    this.keys = options.keys ?? newKeys();
    this.certificate = (parent ?? this).#sign(name, this.keys.publicKey, options, { "551d13": "30030101ff", "551d0f": "03020106" });
    this.key = pemOf(this.keys.privateKey);
  }

  /** Returns a certificate for servers and clients. */
  issue(subject: Subject, options: CertificateOptions = {}): TestCertificate {
    const { publicKey, privateKey } = options.keys ?? newKeys();
    const names = (options.altNames ?? ["localhost", "127.0.0.1"]).map((name) =>
      /^[\d.]+$/.test(name) ? der(0x87, Buffer.from(name.split(".").map(Number))) : der(0x82, Buffer.from(name))
    );
    return {
      certificate: this.#sign(subject, publicKey, options, { "551d11": der(0x30, ...names).toString("hex") }),
      key: pemOf(privateKey),
    };
  }

  /** Returns credentials that trust this authority. Without a subject, they have no certificate. */
  credentials(subject?: Subject, options?: CertificateOptions): TlsCredentials {
    return { identity: subject === undefined ? null : this.issue(subject, options), trusted: [this.certificate] };
  }

  #sign(subject: Subject, key: KeyObject, options: CertificateOptions, usual: Readonly<Record<string, string>>): string {
    const { fromDays = -2, days = 30, hash = "sha256", isVersion1 = false } = options;
    const extensions = Object.entries({ ...usual, ...options.extensions }).flatMap(([oid, value]) =>
      value === null ? [] : [extension(oid, value)]
    );
    const algorithm = der(0x30, der(6, hex(SIGNATURES[hash])));
    const time = (day: number) => der(0x17, Buffer.from(new Date(Date.now() + day * DAY_MS).toISOString().replace(/^..|[-:T]|\.\d+/g, "")));
    const content = der(
      0x30,
      ...isVersion1 ? [] : [der(0xa0, der(2, hex("02")))],
      ...[der(2, hex("01"), randomBytes(8)), algorithm, encodeName(this.#name)],
      ...[der(0x30, time(fromDays), time(days)), encodeName(subject), key.export({ format: "der", type: "spki" })],
      ...isVersion1 ? [] : [der(0xa3, der(0x30, ...extensions))],
    );
    const signed = der(0x30, content, algorithm, der(3, hex("00"), sign(hash, content, this.keys.privateKey)));
    return `-----BEGIN CERTIFICATE-----\n${signed.toString("base64").replace(/.{1,64}/g, "$&\n")}-----END CERTIFICATE-----\n`;
  }
}

export function encodeName(subject: Subject): Buffer {
  const attribute = ([oid, value, tag = 12]: Attribute) => der(0x30, der(6, hex(oid)), der(tag, Buffer.from(value)));
  const parts = typeof subject === "string" ? [[[CN, subject] as const]] : subject;
  return der(0x30, ...parts.map((part) => der(0x31, ...part.map(attribute))));
}

export const derOf = (pem: string): Buffer => Buffer.from(pem.replace(/-----[^-]+-----/g, ""), "base64");

const newKeys = () => generateKeyPairSync("ec", { namedCurve: "P-256" });
const pemOf = (key: KeyObject): string => String(key.export({ format: "pem", type: "pkcs8" }));
const hex = (text: string): Buffer => Buffer.from(text, "hex");
export const extension = (oid: string, value: string): Buffer =>
  der(0x30, der(6, hex(oid)), ...value.startsWith("!") ? [der(1, hex("ff"))] : [], der(4, hex(value.replace("!", ""))));

export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const prefix = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...prefix]), content]);
}
