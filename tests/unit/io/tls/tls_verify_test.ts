/** The rules of the check that replaces the runtime's for authorities with the same name (decision 78). */
import { expect, test } from "bun:test";
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { CHAIN_LENGTH_MAX, hasIssuerCycle, type Role, verifyChain, withSameNames } from "../../../../lib/io/tls/verify.ts";
import { type CertificateOptions, derOf, TestAuthority, type TestCertificate } from "../../../support/security/certificates.ts";

const [KEY_USAGE, BASIC_CONSTRAINTS, NAME_CONSTRAINTS, EXTENDED_USAGE] = ["551d0f", "551d13", "551d1e", "551d25"];
const ONLY_SERVERS = { extensions: { [EXTENDED_USAGE]: "300a06082b06010505070301" } };
const pathLength = (limit: number) => ({ extensions: { [BASIC_CONSTRAINTS]: `30060101ff02010${limit}` } });

function verify(chain: readonly TestCertificate[], trusted: readonly TestCertificate[], role: Role = "client"): string {
  const authorities = [new TestAuthority(), ...trusted].map(({ certificate }) => new X509Certificate(certificate));
  return String(verifyChain(chain.map(({ certificate }) => derOf(certificate)), authorities, role, Date.now()));
}

/** Verifies a chain of three certificates with these options. */
function verifyWith(options: Partial<Record<"root" | "intermediate" | "leaf", CertificateOptions>>, role?: Role): string {
  const root = new TestAuthority("Test CA", undefined, options.root);
  const intermediate = new TestAuthority("Intermediate", root, options.intermediate);
  return verify([intermediate.issue("leaf", options.leaf), intermediate], [root], role);
}

test("verifyChain() accepts valid chains", () => {
  expect(verifyWith({})).toBe("true");
  expect(verifyWith({ root: pathLength(1), intermediate: pathLength(0) })).toBe("true");
  expect(verifyWith({ root: { isVersion1: true, hash: "sha1" }, leaf: { isVersion1: true } })).toBe("true");
  expect(verifyWith({ intermediate: ONLY_SERVERS, leaf: ONLY_SERVERS }, "server")).toBe("true");
  expect(verifyWith({ leaf: { extensions: { [KEY_USAGE]: "!03020780", "2a03": "0500" } } })).toBe("true");
});

test("verifyChain() applies dates, purposes and unknown extensions to each certificate of the path", () => {
  const cases: readonly (readonly [CertificateOptions, RegExp])[] = [
    [{ days: -1 }, /expired at/],
    [{ fromDays: 0.001 }, /is not valid before/],
    [ONLY_SERVERS, /is not for a TLS client/],
    [{ extensions: { "2a03": "!0500" } }, /has the extension 1\.2\.3,/],
    [{ extensions: { [NAME_CONSTRAINTS]: "3007a0053003820161" } }, /has the extension 2\.5\.29\.30,/],
  ];
  for (const place of ["root", "intermediate", "leaf"]) {
    for (const [options, reason] of cases) expect(verifyWith({ [place]: options })).toMatch(reason);
  }
});

test("verifyChain() refuses issuers that may not issue", () => {
  for (const place of ["root", "intermediate"]) {
    for (const value of [null, "3000", "3003010100"]) {
      expect(verifyWith({ [place]: { extensions: { [BASIC_CONSTRAINTS]: value } } })).toMatch(/is not an authority/);
    }
    expect(verifyWith({ [place]: { extensions: { [KEY_USAGE]: "03020780" } } })).toMatch(/is not an authority|false/);
  }
  expect(verifyWith({ intermediate: { isVersion1: true } })).toMatch(/is not an authority/);
  expect(verifyWith({ root: pathLength(0) })).toMatch(/does not allow so many/);
});

test("verifyChain() refuses weak keys, weak signatures and keys for other uses", () => {
  expect(verifyWith({ leaf: { keys: generateKeyPairSync("rsa", { modulusLength: 1024 }) } })).toMatch(/weak key/);
  for (const place of ["intermediate", "leaf"]) expect(verifyWith({ [place]: { hash: "sha1" } })).toMatch(/weak signature|false/);
  expect(verifyWith({ leaf: { extensions: { [KEY_USAGE]: "03020520" } } })).toMatch(/is not for a TLS client/);
  expect(verifyWith({ leaf: { extensions: { "6086480186f8420101": "03020640" } } })).toMatch(/is not for a TLS client/);
});

test("verifyChain() needs every signature", () => {
  const [root, forger] = [new TestAuthority(), new TestAuthority()];
  const [genuine, forged] = [new TestAuthority("Intermediate", root), new TestAuthority("Intermediate", forger)];
  for (const issuers of [[], [genuine], [genuine, root], [forged, root], [forged, genuine], [forged, forger]]) {
    expect(verify([forged.issue("mallory"), ...issuers], [root])).toBe("false");
  }
  expect(verify([], [root])).toBe("false");
});

test("verifyChain() accepts a certificate that is trusted itself, and the valid generation of a renewed root", () => {
  const [root, pinned] = [new TestAuthority(), new TestAuthority().issue("alice")];
  expect(verify([pinned], [pinned])).toBe("true");
  expect(verify([root.issue("alice")], [new TestAuthority("Test CA", undefined, { keys: root.keys, days: -1 }), root])).toBe("true");
});

test("verifyChain() reads a limited number of certificates", () => {
  const issuers = [new TestAuthority()];
  while (issuers.length <= CHAIN_LENGTH_MAX) issuers.unshift(new TestAuthority(`Level ${issuers.length}`, issuers[0]));
  expect(verify([issuers[1]!.issue("alice"), ...issuers.slice(1)], issuers.slice(-1))).toBe("true");
  expect(verify([issuers[0]!.issue("alice"), ...issuers], issuers.slice(-1))).toBe("false");
});

test("hasIssuerCycle() finds cycles of any length, and ignores roots and chains", () => {
  const signed = (name: string, issuer: string) => new TestAuthority(name, new TestAuthority(issuer)).certificate;
  const chain = [signed("C", "B"), signed("B", "A"), signed("A", "A"), signed("A", "A")];
  expect(hasIssuerCycle(chain)).toBe(false);
  expect(hasIssuerCycle([...chain, signed("A", "B")])).toBe(true);
  expect(hasIssuerCycle([...chain, signed("a", "c")])).toBe(true);
});

test("withSameNames() returns only different certificates with the same name", () => {
  const [first, second, other] = ["Test CA", "test  ca", "Other"].map((name) => new TestAuthority(name).certificate);
  expect(withSameNames([first!, other!, other!, second!]).map(({ raw }) => raw.toBase64()))
    .toEqual([first!, second!].map((pem) => derOf(pem).toBase64()));
});
