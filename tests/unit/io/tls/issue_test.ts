/** The private certificate authority, and certificates that renew themselves. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { broken } from "../../../../lib/base/mod.ts";
import { type InvalidCredentials, type Io, loadCredentials, watchCredentials } from "../../../../lib/io/mod.ts";
import { createRealIo } from "../../../../lib/io/real/mod.ts";
import { createAuthority, issueCertificate } from "../../../../lib/io/tls/issue.ts";

const DAY_MS = 86_400_000;
const io = createRealIo({ onFatal: (_, why) => broken(why) });
const deadline = () => io.deadlines.in("test", 30_000);
const authority = createAuthority("Büro CA", Date.now());
const request = { subject: "node", altNames: ["kafka.example", "10.0.0.1", "::1"], days: 90 };

let folder = "";
beforeAll(async () => void (folder = await mkdtemp(join(tmpdir(), "barnabas-issue-"))));
afterAll(() => rm(folder, { recursive: true, force: true }));

test("issueCertificate() signs a certificate for the given hosts, which cannot issue others", () => {
  const issued = issueCertificate(authority, request, Date.now());
  const certificate = new X509Certificate(issued.certificate);
  expect(certificate.verify(new X509Certificate(authority.certificate).publicKey)).toBe(true);
  expect(certificate.verify(new X509Certificate(createAuthority("Büro CA", Date.now()).certificate).publicKey)).toBe(false);
  expect([certificate.checkHost("kafka.example"), certificate.checkHost("other.example")]).toEqual(["kafka.example", undefined]);
  expect([certificate.checkIP("10.0.0.1"), certificate.checkIP("::1")]).toEqual(["10.0.0.1", "::1"]);
  expect(() => issueCertificate(issued, request, Date.now())).toThrow("must contain a certificate authority");
});

test("createAuthority() encodes dates on both sides of 2050", () => {
  const { validFrom, validTo } = new X509Certificate(createAuthority("CA", Date.UTC(2045, 5, 1)).certificate);
  expect([validFrom, validTo].map((date) => new Date(date).getUTCFullYear())).toEqual([2045, 2055]);
});

test("loadCredentials() refuses to issue with a key store that holds no authority", async () => {
  const { certificate, key } = issueCertificate(authority, request, Date.now());
  const sources = { keyStore: [{ content: key + certificate }], trustStore: [], issuedNames: ["a"] };
  await expect(loadCredentials(io, sources, deadline())).rejects.toThrow("Cannot use the inline key store: it must contain a certificate");
});

test("watchCredentials() renews an issued certificate after 30 days, and not before", async () => {
  const path = join(folder, "authority.pem");
  await writeFile(path, authority.key + authority.certificate);
  // Each check follows the last one at once, and takes three hours.
  let nowMs = Date.now();
  const startMs = nowMs;
  const after: Io["timers"]["after"] = (_, callback) => {
    nowMs += DAY_MS / 8;
    const immediate = setImmediate(callback);
    return { cancel: () => clearImmediate(immediate) };
  };
  const fast = { ...io, clock: { ...io.clock, wall: () => nowMs }, timers: { ...io.timers, after } };
  const reloaded = Promise.withResolvers<InvalidCredentials | null>();
  const watched = await watchCredentials(fast, { keyStore: [{ path }], trustStore: [], issuedNames: ["a"] }, deadline(), reloaded.resolve);
  const first = { ...watched };
  expect(await reloaded.promise).toBeNull();
  watched.close();
  expect(nowMs).toBeWithin(startMs + 30 * DAY_MS, first.expiresAt);
  expect(watched.expiresAt).toBeGreaterThan(first.expiresAt + 29 * DAY_MS);
  expect(new Set([authority.key, first.credentials.identity!.key, watched.credentials.identity!.key]).size).toBe(3);
});
