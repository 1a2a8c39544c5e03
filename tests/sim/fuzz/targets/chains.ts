/**
 * Fuzzes our own check of certificate chains against `openssl verify`. It must never accept a chain that OpenSSL refuses, and may refuse
 * more only for the reasons in `STRICTER`.
 */
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CHAIN_LENGTH_MAX, type Role, verifyChain } from "../../../../lib/io/tls/verify.ts";
import { type Certificate, type Chain, encode, mayBeMalformed, NOW_MS, someChain } from "../certificates.ts";
import { type Input, must, type Target } from "../target.ts";

let folder = "";

export const chains: Target = {
  name: "chains",
  inputsInTest: 150,
  ...Bun.which("openssl") === null && { skipReason: "openssl is not installed" },
  generate: (draws) => inputOf({ role: draws.pick(["client", "server"]) }, someChain(draws)),
  check,
  smaller,
  open: async () => void (folder = mkdtempSync(join(tmpdir(), "barnabas-chains-"))),
  close: async () => rmSync(folder, { recursive: true }),
};

const inputOf = (about: Input["about"], chain: Chain): Input => ({ about, bytes: Buffer.from(JSON.stringify(chain)) });
const chainOf = ({ bytes }: Input): Chain => JSON.parse(Buffer.from(bytes).toString());

interface Stricter {
  readonly reason: string;
  /** Matches our verdict. `false` means that no authority has signed the chain. */
  readonly verdict: RegExp;
  applies(all: readonly Certificate[], chain: Chain): boolean;
}

const has = (...names: string[]) => (all: readonly Certificate[]) =>
  all.some(({ extensions }) => extensions.some(([name]) => names.includes(name)));

const STRICTER: readonly Stricter[] = [
  {
    reason: "The length limits the work that a stranger can cause",
    verdict: /^false$/,
    applies: (_, { sent }) => sent.length > CHAIN_LENGTH_MAX,
  },
  {
    reason: "Each certificate must be followed by its issuer, so that no search is needed",
    verdict: /^false$/,
    applies: (_, { sent }) => sent.slice(1).some(({ name, key }, at) => name !== sent[at]!.issuer || key !== sent[at]!.signer),
  },
  {
    reason: "Rules that are not implemented are refused",
    verdict: /which is not supported/,
    applies: has("nameConstraints", "policyConstraints", "inhibitAnyPolicy", "crlPoints", "addresses", "proxy"),
  },
  {
    reason: "Only the curves and hashes of TLS 1.3 are accepted",
    verdict: /weak/,
    applies: (all) => all.some(({ key, hash }) => key.startsWith("p224") || hash === "sha224"),
  },
  {
    reason: "A key that can only agree on secrets cannot sign a handshake",
    verdict: /is not for a TLS/,
    applies: (_, { sent }) => sent[0]!.extensions.some(([name, value]) => name === "keyUsage" && value.endsWith("03020308")),
  },
  {
    reason: "A root of version 3 needs the CA flag (RFC 5280, section 4.2.1.9). OpenSSL also accepts a key usage or Netscape's type",
    verdict: /is not an authority/,
    applies: (_, { trusted }) => trusted.some((root) => !has("basicConstraints")([root]) && has("keyUsage", "netscapeType")([root])),
  },
  {
    reason: "A root of version 1 must have signed itself, with exactly its own name",
    verdict: /is not an authority/,
    applies: (_, { trusted }) => trusted.some((root) => root.version === 1 && (root.signer !== root.key || root.issuer !== root.name)),
  },
  {
    reason: "OpenSSL tolerates some malformed certificates",
    verdict: /^false$|cannot be read|malformed|has the extension|is not for a TLS/,
    applies: (all) => all.some(mayBeMalformed),
  },
  {
    reason: "OpenSSL ignores the extensions of a certificate that is trusted itself, if one of them is invalid",
    verdict: /extension|is not for a TLS/,
    applies: (_, { sent, trusted }) => sent[0]!.extensions.length > 0 && trusted.some((one) => Bun.deepEquals(one, sent[0])),
  },
];

function check(input: Input): void {
  const chain = chainOf(input);
  const role = input.about["role"] as Role;
  // ECDSA gives another signature each time, but a certificate that occurs twice must have the same bytes.
  const encoded = new Map([...chain.sent, ...chain.trusted].map((one) => [JSON.stringify(one), encode(one)]));
  const bytesOf = (certificate: Certificate) => encoded.get(JSON.stringify(certificate))!;
  const sent = chain.sent.map(bytesOf);
  const authorities = chain.trusted.map(bytesOf).flatMap(loaded);

  const verdict = verifyChain(sent, authorities, role, NOW_MS);
  // OpenSSL tries only one of several authorities with the same name. A certificate that is trusted itself needs no issuers.
  const refusals = authorities.map(({ raw }) => refusalOfOpenssl(raw.equals(sent[0]!) ? [raw] : sent, raw, role));
  const isValid = refusals.includes(null);
  if (verdict === true) return must(isValid, `Accepted, but OpenSSL says: ${refusals.join(", ")}`);
  const isIntended = ({ verdict: pattern, applies }: Stricter) =>
    pattern.test(`${verdict}`) && applies([...chain.sent, ...chain.trusted], chain);
  must(!isValid || STRICTER.some(isIntended), `Only we refuse: ${verdict}`);
}

/** Leaves out a certificate with which no node would start. */
function loaded(bytes: Uint8Array): X509Certificate[] {
  try {
    return [new X509Certificate(bytes)];
  } catch {
    return [];
  }
}

/** Returns null if OpenSSL accepts the chain. Security level 2 asks for 112 bits, and any trusted certificate can end the chain. */
function refusalOfOpenssl(sent: readonly Uint8Array[], authority: Uint8Array, role: Role): string | null {
  const file = (name: string, certificates: readonly Uint8Array[]) => {
    writeFileSync(join(folder, name), certificates.map(pemOf).join(""));
    return name;
  };
  const rules = ["-purpose", `ssl${role}`, "-auth_level", "2", "-partial_chain", "-attime", `${NOW_MS / 1000}`];
  const issuers = sent.length > 1 ? ["-untrusted", file("issuers.pem", sent.slice(1))] : [];
  const files = ["-trusted", file("trusted.pem", [authority]), ...issuers, file("leaf.pem", sent.slice(0, 1))];
  const { success, stderr } = Bun.spawnSync(["openssl", "verify", ...rules, ...files], { cwd: folder });
  return success ? null : /lookup: (.*)/.exec(`${stderr}`)?.[1] ?? `${stderr}`;
}

const pemOf = (bytes: Uint8Array): string =>
  `-----BEGIN CERTIFICATE-----\n${bytes.toBase64().replace(/.{1,64}/g, "$&\n")}-----END CERTIFICATE-----\n`;

/** Leaves out one certificate, or one extension or optional field in all certificates that have it. */
function* smaller(input: Input): Iterable<Input> {
  const { sent, trusted } = chainOf(input);
  for (let at = 1; at < sent.length; at++) yield inputOf(input.about, { trusted, sent: sent.toSpliced(at, 1) });
  if (trusted.length > 1) yield* trusted.map((one) => inputOf(input.about, { trusted: [one], sent }));
  const text = Buffer.from(input.bytes).toString();
  for (const [part] of text.matchAll(/,"(?:hash|version|not\w+|flip\w+)":[^,}]+|,\["\w+","!?\w*"\]|(?<=\[)\["\w+","!?\w*"\],?/g)) {
    yield { about: input.about, bytes: Buffer.from(text.replaceAll(part, "")) };
  }
}
