/** Key stores, their reload, and the names of certificates. The files in tests/support/golden/tls come from OpenSSL, keytool and Apache Kafka. */
import { afterEach, expect, test } from "bun:test";
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nameMappingOf } from "../../../../lib/config/mod.ts";
import { MAPPING_RULES } from "../../../../lib/config/security/principal_rules.ts";
import { InvalidCredentials, loadCredentials, type TlsSources, watchCredentials } from "../../../../lib/io/mod.ts";
import { deno, isBun } from "../../../../lib/io/real/runtime.ts";
import { altNamesOf, subjectOf } from "../../../../lib/io/tls/subject.ts";
import { CN, derOf, O, OU, type Subject, TestAuthority } from "../../../support/security/certificates.ts";
import { atEnd, closeAll, io, soon, temporaryFolder } from "../../../support/security/tls_setup.ts";

afterEach(closeAll);

const golden = (name: string) => ({ path: join(import.meta.dir, "../../../support/golden/tls", name) });
const load = (sources: Partial<TlsSources>) => loadCredentials(io, { keyStore: [], trustStore: [], ...sources }, soon());
const inline = (...texts: (string | Uint8Array)[]) => texts.map((content) => ({ content }));
const subject = (pem: string) => subjectOf(derOf(pem));
const ca = new TestAuthority();

const FORMATS = ["traditional.pem", "aes.pem", "3des.pem", "openssl.p12", "legacy.p12", "keytool.p12", "keytool.jks"];

test.each(["rsa", "ec"])("every format gives the same %s key and certificate", async (kind) => {
  const all = await Promise.all(FORMATS.map((format) => load({ keyStore: [golden(`${kind}-${format}`)], keyStorePassword: "secret" })));
  expect(subject(all[0]!.identity!.certificate)).toBe(`CN=${kind}`);
  expect(altNamesOf(derOf(all[0]!.identity!.certificate))).toEqual(["localhost", "127.0.0.1", "::1"]);
  for (const one of all) expect(one.identity!.certificate).toBe(all[0]!.identity!.certificate);
});

test("passwords can be empty, have accents, and differ for the key", async () => {
  await load({ keyStore: [golden("ec-empty.p12")] });
  await load({ keyStore: [golden("ec-umlaut.p12")], keyStorePassword: "sécret" });
  const twoPasswords = { keyStore: [golden("ec-keypass.jks")], keyStorePassword: "secret" };
  await load({ ...twoPasswords, keyPassword: "other-secret" });
  await expect(load(twoPasswords)).rejects.toThrow(/password of the private key is wrong/);
  for (const format of FORMATS.slice(1)) {
    await expect(load({ keyStore: [golden(`ec-${format}`)], keyStorePassword: "hunter2" })).rejects.toThrow(/password is wrong/);
  }
});

test("keys in all encryptions of PKCS#5 and PKCS#12 that Java reads are decrypted", async () => {
  const { identity } = await load({ keyStore: [golden("ec-aes.pem")], keyPassword: "secret" });
  const keys = readFileSync(golden("ec-encryptions.pem").path, "utf8").split("# ").slice(1);
  expect(keys).toHaveLength(15);
  for (const keyStore of [...keys.map((key) => inline(key, identity!.certificate)), [golden("ec-rc4.p12")]]) {
    expect((await load({ keyStore, keyStorePassword: "secret" })).identity).toEqual(identity);
    await expect(load({ keyStore, keyStorePassword: "hunter2" })).rejects.toThrow(/password is wrong/);
  }
  await expect(load({ keyStore: [golden("ec-scrypt.pem")], keyPassword: "secret" })).rejects.toThrow(/not supported.*"openssl pkey /);
});

test("an RSA-PSS key is loaded in Node.js, and refused with the true reason elsewhere", async () => {
  const loading = load({ keyStore: [golden("pss.pem")] });
  if (isBun || deno !== undefined) await expect(loading).rejects.toThrow(/cannot use an RSA-PSS key.*"openssl req /);
  else expect(subject((await loading).identity!.certificate)).toBe("CN=pss");
});

test("secp256k1, brainpool and DSA keys are refused with the true reason and a command", async () => {
  const stores = readFileSync(golden("unusable.pem").path, "utf8").split("# ").slice(1);
  const names = ["curve 1.3.132.0.10", "curve 1.3.36.3.3.2.8.1.1.7", "a DSA key"].flatMap((name) => [name, name]);
  for (const [at, name] of names.entries()) {
    await expect(load({ keyStore: inline(stores[at]!) })).rejects.toThrow(new RegExp(`cannot use .*${name} for TLS.*"openssl req `));
  }
  const { certificate, key } = ca.issue("server");
  await expect(load({ keyStore: inline(certificate, key.replace(/\n.*\n(?=-----END)/, "\n")) })).rejects.toThrow(/key is damaged/);
});

/** Returns the chain that is sent for a key store with these certificates, the days until it expires, and the warning. */
async function sent(key: string, ...certificates: readonly { readonly certificate: string }[]) {
  const keyStore = inline(key, ...certificates.map(({ certificate }) => certificate));
  const { credentials, expiresAt, warning } = await watchCredentials(io, { keyStore, trustStore: [] }, soon(), () => {});
  return { chain: credentials.identity!.certificate, days: Math.round((expiresAt - Date.now()) / 86_400_000), warning };
}

test("the chain has the issuer that signed it, in its longest valid generation", async () => {
  const signer = new TestAuthority("Intermediate", ca, { days: 20 });
  const generations = [{ days: -1 }, { days: 10 }, { fromDays: 5, days: 90 }]
    .map((dates) => new TestAuthority("Intermediate", ca, { ...dates, keys: signer.keys }));
  const newer = new TestAuthority("Intermediate", ca, { days: 60 });
  const leaf = signer.issue("server");
  expect(await sent(leaf.key, leaf, newer, ...generations, signer, ca))
    .toEqual({ chain: leaf.certificate + signer.certificate, days: 20, warning: null });
  await expect(sent(leaf.key, leaf, generations[2]!)).rejects.toThrow(/"CN=Intermediate" is not valid before/);
});

test("the chain has the certificate in which an old root signs its successor with the same name", async () => {
  const successor = new TestAuthority("Test CA", ca);
  const leaf = successor.issue("server");
  for (const others of [[ca, successor], [successor]]) {
    expect(await sent(leaf.key, leaf, ...others)).toEqual({ chain: leaf.certificate + successor.certificate, days: 30, warning: null });
  }
});

test("an issuer with the right name and the wrong key causes a warning", async () => {
  const leaf = new TestAuthority("Intermediate", ca).issue("server");
  const { warning } = await sent(leaf.key, leaf, new TestAuthority("Intermediate", ca), ca);
  expect(warning).toMatch(/"CN=Intermediate" has the name of the issuer of "CN=server", but has not signed it/);
});

test("an expired cross-certificate is not sent, with a warning unless the store has the root", async () => {
  const cross = new TestAuthority("Test CA", new TestAuthority("Old root"), { days: -1, keys: ca.keys });
  const intermediate = new TestAuthority("Intermediate", ca);
  const leaf = intermediate.issue("server");
  const expected = { chain: leaf.certificate + intermediate.certificate, days: 30 };
  const { warning, ...rest } = await sent(leaf.key, leaf, intermediate, cross);
  expect(rest).toEqual(expected);
  expect(warning).toMatch(/"CN=Test CA" expired at .* is not sent/);
  expect(await sent(leaf.key, leaf, intermediate, cross, ca)).toEqual({ ...expected, warning: null });
});

test("a trust store gives its trusted entries, but not the issuers of its keys", async () => {
  const trusted = async (name: string) => (await load({ trustStore: [golden(name)], trustStorePassword: "secret" })).trusted.map(subject);
  for (const name of ["ca.pem", "trust-keytool.p12", "trust-keytool.jks", "trust-openssl.p12"]) {
    expect(await trusted(name)).toEqual(["CN=ca"]);
  }
  for (const name of ["ec-keytool.p12", "ec-keytool.jks"]) expect(await trusted(name)).toEqual(["CN=ec"]);
  expect((await load({ trustStore: [golden("trust-keytool.jks")] })).trusted).toHaveLength(1);
});

test("inline PEM can be on one line, and its chain is put in order", async () => {
  const intermediate = new TestAuthority("Intermediate", ca);
  const { certificate, key } = intermediate.issue("server");
  for (const separator of ["\n", "\r\n", " ", "", "\\n", " \\ "]) {
    const texts = [key, ca.certificate + intermediate.certificate + certificate].map((text) => text.replaceAll("\n", separator));
    expect((await load({ keyStore: inline(...texts) })).identity!.certificate).toBe(certificate + intermediate.certificate);
  }
});

test("invalid stores are refused with the reason", async () => {
  const { certificate, key } = ca.issue("server");
  const cases: readonly (readonly [Partial<TlsSources>, RegExp])[] = [
    [{ keyStore: inline(certificate, ca.issue("other").key) }, /key does not belong to the certificate/],
    [{ keyStore: inline(...Object.values(ca.issue("old", { days: -1 }))) }, /"CN=old" expired at/],
    [{ keyStore: inline(...Object.values(ca.issue("new", { fromDays: 1 }))) }, /"CN=new" is not valid before/],
    [{ keyStore: inline(certificate) }, /one private key, but contains 0/],
    [{ keyStore: inline(certificate, key, ca.key) }, /one private key, but contains 2/],
    [{ keyStore: inline(key) }, /no certificate/],
    [{ keyStore: [golden("ec-aes.pem")] }, /no password is set/],
    [{ keyStore: [golden("missing.pem")] }, /Cannot read key store ".*missing.pem"/],
    [{ keyStore: [golden("")] }, /not a file/],
    [{ trustStore: inline(ca.certificate + certificate.slice(0, 100)) }, /no END line/],
    [{ trustStore: inline(key) }, /no certificate/],
    [{ trustStore: inline(ca.issue("old", { days: -1 }).certificate) }, /expired at/],
    [
      { trustStore: inline(`${ca.certificate}-----BEGIN X509 CRL-----\nAA==\n-----END X509 CRL-----`) },
      /revocation lists are not supported/,
    ],
    [{ trustStore: inline("text") }, /not PEM, PKCS#12 or JKS/],
  ];
  for (const [sources, reason] of cases) await expect(load(sources)).rejects.toThrow(reason);
});

test("mutated stores are loaded or refused, and cause no other error", async () => {
  let seed = 38;
  const below = (limit: number) => (seed = seed * 48_271 % 2_147_483_647) % limit;
  for (const name of ["ec-traditional.pem", "ec-3des.pem", "ec-legacy.p12", "ec-keytool.jks"]) {
    const original = readFileSync(golden(name).path);
    for (let round = 0; round < 60; round++) {
      const bytes = Uint8Array.from(original.subarray(0, round % 10 === 0 ? below(original.length) + 1 : undefined));
      for (let edits = 1 + below(3); edits > 0; edits--) bytes[below(bytes.length)] = below(256);
      // Without its password, a JKS file is parsed although its checksum is wrong.
      const passwords = name.endsWith(".jks") ? { keyPassword: "secret" } : { keyStorePassword: "secret" };
      await load({ keyStore: inline(bytes), ...passwords }).catch((error) => expect(error).toBeInstanceOf(InvalidCredentials));
    }
  }
});

/** Watches a key and a certificate in a folder. `check` runs the next check and waits for its end. */
async function watch(folder: string) {
  let next = Promise.withResolvers<() => void>();
  const timers = { ...io.timers, after: (_ms: number, fire: () => void) => (next.resolve(fire), { cancel() {} }) };
  const reports: (string | null)[] = [];
  const sources = { keyStore: ["tls.key", "tls.crt"].map((name) => ({ path: join(folder, name) })), trustStore: [] };
  const watched = await watchCredentials({ ...io, timers }, sources, soon(), (refusal) => reports.push(refusal?.message ?? null));
  atEnd(watched.close);
  const check = async (times: number) => {
    while (times-- > 0) {
      const fire = await next.promise;
      next = Promise.withResolvers();
      fire();
      await next.promise;
    }
    return subject(watched.credentials.identity!.certificate);
  };
  return { watched, reports, check };
}

function writePair(folder: string, { key, certificate }: { key: string; certificate: string }): void {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "tls.key"), key);
  writeFileSync(join(folder, "tls.crt"), certificate);
}

test("watchCredentials() loads a key and a certificate that are written one after the other", async () => {
  const folder = temporaryFolder();
  const [first, second] = [ca.issue("first"), ca.issue("second", { days: 60 })];
  writePair(folder, first);
  const { watched, reports, check } = await watch(folder);
  const { expiresAt } = watched;
  expect(await check(3)).toBe("CN=first");
  writePair(folder, { ...first, key: second.key });
  expect(await check(1)).toBe("CN=first");
  writePair(folder, second);
  expect(await check(4)).toBe("CN=second");
  expect(reports).toEqual([null]);
  expect(Math.round((watched.expiresAt - expiresAt) / 86_400_000)).toBe(30);
});

test("watchCredentials() keeps the old credentials while the files are invalid, and reports each problem once", async () => {
  const folder = temporaryFolder();
  const first = ca.issue("first");
  writePair(folder, first);
  const { reports, check } = await watch(folder);
  const changes = [
    () => writePair(folder, { ...first, key: ca.key }),
    () => writePair(folder, ca.issue("old", { days: -1 })),
    () => rmSync(join(folder, "tls.key")),
    () => writePair(folder, first),
  ];
  for (const change of changes) {
    change();
    expect(await check(4)).toBe("CN=first");
  }
  expect(reports.map((report) => report && /does not belong|expired|Cannot read/.exec(report)?.[0]))
    .toEqual(["does not belong", "expired", "Cannot read", null]);
});

test("watchCredentials() follows the links that Kubernetes swaps", async () => {
  const folder = temporaryFolder();
  const publish = (name: string) => {
    writePair(join(folder, name), ca.issue(name));
    symlinkSync(name, join(folder, "..data_tmp"));
    renameSync(join(folder, "..data_tmp"), join(folder, "..data"));
  };
  publish("first");
  for (const name of ["tls.key", "tls.crt"]) symlinkSync(join("..data", name), join(folder, name));
  const { check } = await watch(folder);
  publish("second");
  expect(await check(2)).toBe("CN=second");
});

const rowsOf = (name: string) => readFileSync(golden(name).path, "utf8").trimEnd().split("\n").map((line) => line.split("\t"));

test("subjectOf() gives the same text as Java, but loses no characters", () => {
  // Java 17 decodes BMPString and T61String as UTF-8. Its replacement characters give different subjects the same name.
  const lossless = ["<CN=Jü日>", "<CN=Jü>"];
  for (const [hex, expected] of rowsOf("subjects.tsv")) {
    // Serial number, algorithm, issuer and validity come before the subject.
    const fields = Buffer.from(`0500050005000500${hex}`, "hex");
    expect(`<${subjectOf(Buffer.from([0x30, 0x81, fields.length + 3, 0x30, 0x81, fields.length, ...fields]))}>`).toBe(
      expected!.includes("\ufffd") ? lossless.shift()! : expected!,
    );
  }
});

test("nameMappingOf() gives the same names as Apache Kafka", async () => {
  for (const [rules, name, expected] of rowsOf("rules.tsv")) {
    expect(rules).toMatch(MAPPING_RULES);
    expect(`<${(await nameMappingOf(rules!))(name!) ?? "NO MATCH"}>`).toBe(expected!);
  }
  for (const rules of ["RULE:a/b", "RULE:a/b/X", "DEFAULTS", "RULE:a/b/ DEFAULT"]) expect(rules).not.toMatch(MAPPING_RULES);
});

test("NATS CVE-2026-33248: reordered, merged and escaped subjects give different principals", () => {
  const subjects: readonly Subject[] = [
    [[[O, "acme"]], [[OU, "ops"]], [[CN, "admin"]]],
    [[[OU, "ops"]], [[O, "acme"]], [[CN, "admin"]]],
    [[[O, "acme"]], [[CN, "admin"], [OU, "ops"]]],
    [[[O, "acme"]], [[CN, "admin,OU=ops"]]],
    [[[O, "acme"]], [[CN, "admin+OU=ops"]]],
    [[[O, "acme"]], [[OU, "ops"]], [[CN, "admin\\"]]],
    ...["admin", "admin ", "admin\0", "admin\\00", "admin\ufffd", "#0c01ff"],
    ...[[0xff], [0xfe]].map((bytes): Subject => [[[CN, Uint8Array.from(bytes)]]]),
  ];
  expect(new Set(subjects.map((one) => subject(ca.issue(one).certificate))).size).toBe(subjects.length);
});
