import { afterAll, beforeEach, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { DeadlineExceeded, type IoFailed, listAll, type ObjectStore, type ObjectStoreOptions } from "../../../lib/io/mod.ts";
import type { Machine } from "../../../lib/io/real/objects/machine.ts";
import { openObjectStore } from "../../../lib/io/real/objects/open.ts";
import { isBun } from "../../../lib/io/real/runtime.ts";
import { TestAuthority } from "../../support/security/certificates.ts";
import { bytesOf, io, machineWith, objectStoreContract, soon, textIn } from "../../support/io/store_contract.ts";
import { errorReply, FakeS3, type Reply } from "../../support/io/fake_s3.ts";

const s3 = await FakeS3.start();
const folder = mkdtempSync(join(tmpdir(), "barnabas-s3-"));
afterAll(() => {
  s3.stop();
  rmSync(folder, { recursive: true });
});
beforeEach(() => {
  s3.objects.clear();
  s3.requests.length = s3.faults.length = 0;
  s3.intercept = () => undefined;
});

/** The pauses between retries end at once. */
const timers: Machine["timers"] = { ...io.timers, after: (_, fire) => io.timers.after(0, fire) };
const open = (env = {}, options: Partial<ObjectStoreOptions> = {}, clock = io.clock) =>
  openObjectStore({ url: "s3://bucket/p", ...options }, { ...machineWith({ ...s3.env, ...env }), timers, clock });
const failure = (work: Promise<unknown>): Promise<IoFailed> => work.then(() => Promise.reject(new Error("No error")), (error) => error);
const put = (store: ObjectStore) => store.put("a", bytesOf("0123456789"), soon());
const disconnect: Reply = (response) => response.socket!.destroy();

objectStoreContract("the S3 client", (name) => open({}, { url: `s3://bucket/a=b+c&d/${name}` }), (name, keys) => {
  for (const key of keys) s3.objects.set(`a=b+c&d/${name}/${key}`, new Uint8Array());
});

test("the S3 client knows the time of the server, also from a refusal", async () => {
  let monoMs = io.clock.mono();
  const store = await open({}, {}, { mono: () => monoMs, wall: () => io.clock.wall() });
  expect(store.serverTime!()).toBeNull();
  s3.faults.push(errorReply(403, "RequestTimeTooSkewed", "", { date: "Mon, 01 Jan 2001 00:00:00 GMT" }));
  await failure(put(store));
  monoMs += 5_000.5;
  expect(store.serverTime!()).toBe(Date.UTC(2001, 0, 1, 0, 0, 5));
});

test("the S3 client repeats a request a few times after temporary errors", async () => {
  const store = await open();
  s3.faults.push(errorReply(503, "SlowDown"), disconnect, errorReply(409, "ConditionalRequestConflict"));
  expect(await store.create("a", bytesOf("x"), soon())).toBe(true);
  s3.faults.push((response) => response.writeHead(200, { "content-length": 9 }).write("half", () => response.socket!.destroy()));
  expect(await textIn(store, "a")).toBe("x");
  s3.requests.length = 0;
  s3.intercept = () => errorReply(500, "InternalError");
  expect([(await failure(put(store))).code, s3.requests.length]).toEqual(["EAGAIN", 4]);
});

test("the S3 client gives up at the deadline", async () => {
  const [arrived, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  s3.faults.push((response) => (response.socket!.on("close", closed.resolve), arrived.resolve()));
  let isOver = false;
  const reading = failure((await open()).get("a", { ...soon(1), renew: () => isOver ? null : io.clock.mono() + 1 }));
  await arrived.promise;
  isOver = true;
  expect(await reading).toBeInstanceOf(DeadlineExceeded);
  await closed.promise;
});

test("the S3 client cuts the range out of a response with the status 200", async () => {
  const store = await open();
  s3.faults.push((response) => response.end("0123456789"), (response) => response.setHeader("content-range", "bytes 3-4/10").end("34"));
  for (const _ of [1, 2]) expect(await textIn(store, "a", { position: 3, bytes: 2 })).toBe("34");
});

test("the S3 client skips foreign names in a listing, also whole pages of them", async () => {
  for (let at = 0; at < 1_001; at++) s3.objects.set(`p/a ${at}`, new Uint8Array());
  for (const key of ["p/", "p/b/", "p/b/c"]) s3.objects.set(key, new Uint8Array());
  expect(await listAll(await open(), "", soon)).toEqual([{ key: "b/c", bytes: 0 }]);
});

test("the S3 client takes no other response for a success, a missing key or a whole listing", async () => {
  const store = await open();
  s3.intercept = () => (response) => response.end("<ListBucketResult><Contents><Key>p/a</Key></Contents>");
  for (const call of [() => put(store), () => store.list("", "", soon()), () => store.delete(["a"], soon())]) {
    await expect(call()).rejects.toThrow("not that of an S3 server");
  }
  s3.intercept = () => (response) => response.end("<ListBucketResult><Contents><Key>p/a</Key></Contents></ListBucketResult>");
  await expect(store.list("", "a", soon())).rejects.toThrow("does not list keys in order");
  s3.intercept = () => (response) => response.writeHead(404).end("Not found");
  await expect(store.get("a", soon())).rejects.toThrow("Check AWS_ENDPOINT_URL");
});

test("the S3 client names the missing permission", async () => {
  const store = await open();
  s3.faults.push((response) => response.end("<DeleteResult><Error><Key>p/a</Key><Code>AccessDenied</Code></Error></DeleteResult>"));
  await expect(store.delete(["a"], soon())).rejects.toThrow("Allow s3:DeleteObject");
  s3.intercept = () => errorReply(403, "AccessDenied");
  await expect(put(store)).rejects.toThrow('Cannot write to "s3://bucket/p": access is denied. Allow s3:PutObject');
  await expect(store.get("a", soon())).rejects.toThrow("Allow s3:GetObject");
  await expect(store.list("", "", soon())).rejects.toThrow("Allow s3:ListBucket");
  s3.intercept = () => errorReply(403, "AccessDenied", "<Message>User is not authorized to perform: kms:GenerateDataKey</Message>");
  await expect(put(store)).rejects.toThrow("Allow kms:GenerateDataKey");
});

test("the S3 client explains other errors, without secrets", async () => {
  const store = await open({ AWS_SESSION_TOKEN: "the-token\n" });
  const cases = [
    [404, "NoSuchBucket", "ENOENT", "the bucket does not exist"],
    [403, "RequestTimeTooSkewed", "EACCES", "Set the clock"],
    [403, "SignatureDoesNotMatch", "EACCES", "Check AWS_SECRET_ACCESS_KEY"],
    [400, "ExpiredToken", "EACCES", "has expired"],
    [501, "NotImplemented", "EPROTO", "NotImplemented: *** *** ***"],
  ] as const;
  for (const [status, name, code, advice] of cases) {
    s3.faults.push(errorReply(status, name, "<Message>the-token the-secret the-key-id</Message>"));
    const error = await failure(put(store));
    expect([error.code, error.message]).toEqual([code, expect.stringContaining(advice)]);
    expect(inspect(error)).not.toMatch(/: the-(?:token|secret|key-id)/);
  }
  expect(s3.requests.map(({ headers }) => headers["x-amz-security-token"])).toEqual(cases.map(() => "the-token"));
  expect((await failure(put(await open({ AWS_SESSION_TOKEN: "hid\nden" })))).message).not.toContain("hid");
  expect((await failure(open({ AWS_ENDPOINT_URL_S3: "http://me:hidden@host" }))).reason).toMatch(/^AWS_ENDPOINT_URL_S3 must(?!.*hidden)/);
  await expect(put(await open({ AWS_SECRET_ACCESS_KEY: "" }))).rejects.toThrow("set both");
});

test("the S3 client changes to the region of the bucket, but follows no redirect", async () => {
  const store = await open({ AWS_DEFAULT_REGION: "eu-west-1" });
  s3.faults.push(errorReply(301, "PermanentRedirect", "", { "x-amz-bucket-region": "eu-north-1" }));
  await put(store);
  s3.faults.push(errorReply(307, "TemporaryRedirect", "", { location: `${s3.endpoint}/bucket/elsewhere` }));
  await expect(put(store)).rejects.toThrow("TemporaryRedirect");
  expect(s3.requests.map(({ headers }) => headers.authorization!.split("/")[2])).toEqual(["eu-west-1", "eu-north-1", "eu-north-1"]);
});

test("the S3 client uses a virtual host on AWS, unless the name has dots", async () => {
  const [realFetch, urls] = [globalThis.fetch, [] as string[]];
  Object.assign(globalThis, { fetch: async (url: string) => (urls.push(url), new Response("x")) });
  try {
    for (const url of ["s3://a-b/p", "s3://a.b"]) await textIn(await open({ AWS_ENDPOINT_URL: "", AWS_REGION: "eu-west-1" }, { url }), "k");
  } finally {
    globalThis.fetch = realFetch;
  }
  expect(urls).toEqual(["https://a-b.s3.eu-west-1.amazonaws.com/p/k", "https://s3.eu-west-1.amazonaws.com/a.b/k"]);
});

test("the S3 client requests encryption, and signs that and the checksum", async () => {
  await put(await open({}, { encryption: { algorithm: "aws:kms", kmsKeyId: "alias/a" } }));
  expect(s3.requests[0]!.headers).toMatchObject({
    "x-amz-server-side-encryption": "aws:kms",
    "x-amz-server-side-encryption-aws-kms-key-id": "alias/a",
    authorization: expect.stringMatching(/SignedHeaders=content-md5;.*;x-amz-server-side-encryption;/),
  });
  await expect(open({}, { encryption: { algorithm: "AES256", kmsKeyId: "a" } })).rejects.toThrow("needs the encryption aws:kms");
});

/** Runs `use` with only these AWS variables, because AWS's library reads those of the process. */
async function withVariables(variables: Readonly<Record<string, string>>, use: () => Promise<void>): Promise<void> {
  const ofAws = () => Object.entries(process.env).filter(([name]) => name.startsWith("AWS_"));
  const replace = (next: object) => {
    for (const [name] of ofAws()) delete process.env[name];
    Object.assign(process.env, next);
  };
  const before = Object.fromEntries(ofAws());
  replace({ AWS_CONFIG_FILE: join(folder, "none"), AWS_SHARED_CREDENTIALS_FILE: join(folder, "none"), ...variables });
  await use().finally(() => replace(before));
}

const NO_KEYS = { AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" };
const HOUR_MS = 3_600_000;
writeFileSync(join(folder, "token"), "web-token");
const ROLES = {
  "a pod": { AWS_WEB_IDENTITY_TOKEN_FILE: join(folder, "token"), AWS_ROLE_ARN: "arn:aws:iam::1:role/a", AWS_ENDPOINT_URL_STS: s3.endpoint },
  "a container": { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${s3.endpoint}/role` },
  "an instance": { AWS_EC2_METADATA_SERVICE_ENDPOINT: s3.endpoint },
};

for (const [owner, variables] of Object.entries(ROLES)) {
  test(`the S3 client uses the role of ${owner}, and renews its credentials before they expire`, () =>
    withVariables(variables, async () => {
      let [nowMs, issued] = [io.clock.wall(), 0];
      s3.intercept = ({ url, body }) => {
        if (url.pathname.startsWith("/bucket/")) return undefined;
        if (/token$|credentials\/$/.test(url.pathname)) return (response) => response.end("role");
        const fields = { AccessKeyId: `id${++issued}`, SecretAccessKey: "s", Expiration: new Date(nowMs + HOUR_MS).toISOString() };
        if (!body.includes("web-token")) return (response) => response.end(JSON.stringify({ ...fields, Token: "t" }));
        const element = (name: string, content: string) => `<${name}>${content}</${name}>`;
        const xml = Object.entries({ ...fields, SessionToken: "t" }).map(([name, value]) => element(name, value)).join("");
        const result = element("AssumeRoleWithWebIdentityResult", element("Credentials", xml));
        return (response) => response.end(element("AssumeRoleWithWebIdentityResponse", result));
      };
      const store = await open(NO_KEYS, {}, { ...io.clock, wall: () => nowMs });
      for (const laterMs of [0, HOUR_MS / 2, HOUR_MS / 2 - 60_000]) {
        nowMs += laterMs;
        await put(store);
      }
      const writes = s3.requests.filter(({ url }) => url.pathname === "/bucket/p/a");
      expect(writes.map(({ headers }) => /=(id\d)/.exec(headers.authorization!)![1]! + headers["x-amz-security-token"]))
        .toEqual(["id1t", "id1t", "id2t"]);

      // The credentials stay in use until their end, although the renewal fails.
      process.env["AWS_EC2_METADATA_DISABLED"] = "true";
      for (const name of Object.keys(variables)) delete process.env[name];
      nowMs += HOUR_MS - 1_000;
      await put(store);
      nowMs += 2_000;
      await expect(put(store)).rejects.toThrow(/found no credentials .* Set AWS_ACCESS_KEY_ID/);
    }));
}

test("the S3 client trusts AWS_CA_BUNDLE only in Bun, also when it asks for the credentials of a role", async () => {
  const authority = new TestAuthority();
  const { certificate: cert, key } = authority.issue("localhost");
  const paths: string[] = [];
  const server = createServer({ cert, key }, (request, response) => (paths.push(request.url!), response.writeHead(403).end()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const trusting = { AWS_CA_BUNDLE: join(folder, "ca.pem") };
    writeFileSync(trusting.AWS_CA_BUNDLE, authority.certificate);
    await withVariables({ ...ROLES["a pod"], AWS_ENDPOINT_URL_STS: endpoint }, async () => {
      for (const env of [{ AWS_ENDPOINT_URL: endpoint }, NO_KEYS]) await failure(put(await open(env)));
      expect(paths).toEqual([]);
      for (const env of [{ AWS_ENDPOINT_URL: endpoint }, NO_KEYS]) await failure(put(await open({ ...env, ...trusting })));
      expect(new Set(paths)).toEqual(new Set(isBun ? ["/bucket/p/a", "/"] : []));
    });
  } finally {
    server.close();
    server.closeAllConnections();
  }
});
