/** Logins with passwords, message by message. */
import { afterEach, describe, expect, test } from "bun:test";
import { createHash, createHmac, pbkdf2Sync } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { HashQueue } from "../../../../lib/broker/security/login/hash_queue.ts";
import { DeadlineExceeded, Overloaded } from "../../../../lib/io/mod.ts";
import { APIS, ApiVersions, encodePlain, isSameSecret, SaslAuthenticate, ScramClient } from "../../../../lib/protocol/mod.ts";
import { configureLog } from "../../../../lib/telemetry/mod.ts";
import { join } from "../../../support/broker/harness.ts";
import { bytes, LISTENER, LoginPort, PLAIN_MODULE, requestFrame, text, WHO_AM_I } from "../../../support/security/login_setup.ts";

afterEach(() => void configureLog({ level: "error", format: "text", write: () => {} }));

const FAILED = "SASL_AUTHENTICATION_FAILED";
const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];
const JAAS = { "sasl.jaas.config": `${PLAIN_MODULE} username="node" password="node-secret" user_bob="bob-secret" user_a="b";` };
const REMOTE = { host: "10.0.0.1", port: 1 };

function logLines(): Record<string, unknown>[] {
  const lines: Record<string, unknown>[] = [];
  configureLog({ level: "debug", format: "json", write: (line) => void lines.push(JSON.parse(line)) });
  return lines;
}

describe.each(MECHANISMS)("%s", (mechanism) => {
  test("gives the connection the user's principal", async () => {
    const port = new LoginPort();
    const client = port.connect();
    expect(await client.logIn(mechanism, "alice", "alice-secret")).toBe("NONE");
    expect(client.last.sessionLifetimeMs).toBe(0);
    port.time.advance(60_000);
    expect(await client.principal()).toBe("User:alice");
    expect([...port.server.connections()].map(({ info }) => info.principal)).toEqual(["User:alice"]);
    expect([...port.logins.counts()]).toEqual([{ listener: LISTENER, mechanism, succeeded: 1, failed: 0 }]);
  });

  test("answers a wrong password and an unknown user alike, after a delay, and audits both", async () => {
    const port = new LoginPort({ "connection.failed.authentication.delay.ms": "700" });
    const lines = logLines();
    const answers = [];
    for (const user of ["alice", "nobody"]) {
      const client = port.connect();
      const before = port.time.clock.mono();
      answers.push([await client.logIn(mechanism, user, "hunter2"), client.last.errorMessage, client.socket.isClosed]);
      expect(port.time.clock.mono() - before).toBeGreaterThanOrEqual(700);
    }
    expect(answers).toEqual(Array(2).fill([FAILED, "Authentication failed: Invalid username or password", true]));
    expect(lines).toMatchObject([
      { host: "10.0.0.1", mechanism, user: "alice", reason: "wrong password" },
      { user: "nobody", reason: "unknown user" },
    ]);
    expect(JSON.stringify(lines)).not.toContain("hunter2");
  });

  test("Tansu #694: a request after a failed login, or directly behind it, gets no response", async () => {
    const port = new LoginPort();
    const client = port.connect();
    expect(await client.logIn(mechanism, "alice", "wrong")).toBe(FAILED);
    expect(await client.principal()).toBeNull();

    const eager = port.connect();
    await eager.handshake(mechanism);
    const authBytes = mechanism === "PLAIN" ? encodePlain("alice", "wrong") : bytes("n,,n=alice,r=nonce");
    eager.socket.deliver(join([requestFrame(SaslAuthenticate as never, 2, { authBytes }), WHO_AM_I]));
    await port.until(() => eager.socket.isClosed);
    expect(eager.frames).toHaveLength(2);
  });

  test("CVE-2017-12610: an authorization id must be the user's name", async () => {
    const port = new LoginPort();
    const first = (id: string) => bytes(mechanism === "PLAIN" ? `${id}\0alice\0alice-secret` : `n,a=${id},n=alice,r=nonce`);
    for (const [id, error] of [["admin", FAILED], ["alice", "NONE"]] as const) {
      const client = port.connect();
      await client.handshake(mechanism);
      expect(await client.authenticate(first(id))).toBe(error);
    }
  });

  test("closes the connections of a deleted user, but not those of a user with a new password", async () => {
    const port = new LoginPort();
    port.setPassword("carol", "old");
    const [alice, carol] = [port.connect(), port.connect()];
    await alice.logIn(mechanism, "alice", "alice-secret");
    await carol.logIn(mechanism, "carol", "old");
    port.setPassword("carol", "new");
    port.deleteUser("alice");
    expect([alice.socket.isClosed, await carol.principal()]).toEqual([true, "User:carol"]);
    expect(await port.connect().logIn(mechanism, "alice", "alice-secret")).toBe(FAILED);
    expect(await port.connect().logIn(mechanism, "carol", "old")).toBe(FAILED);
    expect(await port.connect().logIn(mechanism, "carol", "new")).toBe("NONE");
  });
});

describe("SCRAM", () => {
  /** Starts an exchange, and returns a function that computes a correct proof over any nonce. */
  async function challenged(port: LoginPort, user = "alice") {
    const client = port.connect();
    await client.handshake("SCRAM-SHA-256");
    await client.authenticate(bytes(`n,,n=${user},r=own`));
    const challenge = text(client.last.authBytes);
    const [nonce, salt] = challenge.split(",").map((field) => field.slice(2)) as [string, string];
    const final = (sent: string) => {
      const key = createHmac("sha256", pbkdf2Sync("alice-secret", Buffer.from(salt, "base64"), 4096, 32, "sha256")).update("Client Key")
        .digest();
      const signature = createHmac("sha256", createHash("sha256").update(key).digest())
        .update(`n=${user},r=own,${challenge},c=biws,r=${sent}`).digest();
      return bytes(`c=biws,r=${sent},p=${Uint8Array.from(key, (byte, at) => byte ^ signature[at]!).toBase64()}`);
    };
    return { client, nonce, salt, final };
  }

  test("CVE-2024-56128, Redpanda #3015: a replay or a foreign nonce fails, and the doubled nonce of old librdkafka works", async () => {
    const port = new LoginPort();
    const recorded = await challenged(port);
    expect(await recorded.client.authenticate(recorded.final(recorded.nonce))).toBe("NONE");
    expect(await (await challenged(port)).client.authenticate(recorded.final(recorded.nonce))).toBe(FAILED);
    const cases: [(nonce: string) => string, string][] = [
      [() => recorded.nonce, FAILED],
      [() => "own", FAILED],
      [(nonce) => `other${nonce}`, FAILED],
      [(nonce) => `${nonce}x`, FAILED],
      [(nonce) => `own${nonce}`, "NONE"],
    ];
    for (const [change, error] of cases) {
      const { client, nonce, final } = await challenged(port);
      expect(await client.authenticate(final(change(nonce)))).toBe(error);
    }
  });

  test("an unknown user has the same salt on every node of a cluster, and another one elsewhere", async () => {
    const saltOf = async (user: string, directoryId?: string) => (await challenged(new LoginPort({}, directoryId), user)).salt;
    const salt = await saltOf("nobody");
    expect(await saltOf("nobody")).toBe(salt);
    expect([await saltOf("other"), await saltOf("nobody", "elsewhere")]).not.toContain(salt);
  });

  test("a proof fails if the user was deleted after the challenge", async () => {
    const port = new LoginPort();
    const { client, nonce, final } = await challenged(port);
    port.deleteUser("alice");
    expect(await client.authenticate(final(nonce))).toBe(FAILED);
  });

  test("a long first message is refused, because it would stay in memory", async () => {
    const client = new LoginPort().connect();
    await client.handshake("SCRAM-SHA-256");
    expect(await client.authenticate(bytes(`n,,n=alice,r=nonce,x=${"x".repeat(500_000)}`))).toBe(FAILED);
    expect(client.last.errorMessage).toContain("longer than 4096 bytes");
  });

  test("a delegation token is refused with the reason", async () => {
    const client = new LoginPort().connect();
    await client.handshake("SCRAM-SHA-256");
    expect(await client.authenticate(bytes("n,,n=id,r=nonce,tokenauth=true"))).toBe(FAILED);
    expect(client.last.errorMessage).toContain("no delegation tokens");
  });
});

test("CVE-2021-38153: logins compare secrets only with isSameSecret(), which uses timingSafeEqual()", () => {
  expect([isSameSecret("ab", "ab"), isSameSecret("ab", "ac"), isSameSecret("ab", "a")]).toEqual([true, false, false]);
  expect(isSameSecret.toString()).toContain("timingSafeEqual");
  const secret = String.raw`[\w.#]*(?:password|(?:stored|server|client)Key|digest|proof|signature|expected)\b`;
  const comparison = new RegExp(String.raw`${secret} [!=]== (?!null|undefined|"")|[!=]== ${secret}`, "i");
  expect("one.password === given").toMatch(comparison);
  for (const folder of ["broker/security/login", "protocol/sasl"].map((name) => `${import.meta.dir}/../../../../lib/${name}`)) {
    for (const file of readdirSync(folder)) expect(readFileSync(`${folder}/${file}`, "utf8").match(comparison)?.[0]).toBeUndefined();
  }
});

test("PLAIN accepts the user_ options of JAAS, but not the login of the node itself", async () => {
  const port = new LoginPort(JAAS);
  const client = port.connect();
  expect([await client.logIn("PLAIN", "bob", "bob-secret"), await client.principal()]).toEqual(["NONE", "User:bob"]);
  expect(await port.connect().logIn("PLAIN", "bob", "alice-secret")).toBe(FAILED);
  expect(await port.connect().logIn("PLAIN", "node", "node-secret")).toBe(FAILED);
});

test("no user name gives the principal of a node", async () => {
  const port = new LoginPort();
  port.setPassword("Barnabas:node", "secret");
  const client = port.connect();
  await client.logIn("PLAIN", "Barnabas:node", "secret");
  expect(await client.principal()).toBe("User:Barnabas:node");
});

describe("before the login", () => {
  test("every other API closes the connection, and is not decoded", () => {
    const port = new LoginPort();
    const others = APIS.filter(({ name }) => !["ApiVersions", "SaslHandshake", "SaslAuthenticate"].includes(name));
    for (const { key } of others) {
      const { socket } = port.connect();
      socket.deliver(Uint8Array.of(0, 0, 0, 8, 0, key, 0, 0, 0, 0, 0, 1));
      expect([socket.isClosed, socket.writtenBytes]).toEqual([true, 0]);
    }
    expect([...port.server.stats.peerEvents]).toEqual([["notLoggedIn", others.length]]);
    expect(port.lines[0]).toContain("check the client's security.protocol");
  });

  test("the time limit counts from the start of the connection, and the number of requests is limited", async () => {
    const port = new LoginPort({ "connection.login.timeout.ms": "2000" });
    const [silent, slow, talkative] = [port.connect(), port.connect(), port.connect()];
    port.time.advance(1_500);
    await slow.handshake("PLAIN");
    talkative.socket.deliver(join(Array(17).fill(requestFrame(ApiVersions as never, 0, {}))));
    expect([silent, slow, talkative].map(({ socket }) => socket.isClosed)).toEqual([false, false, true]);
    port.time.advance(600);
    expect(port.server.stats.connections).toBe(0);
  });

  test("an unknown mechanism gets the list of the enabled ones", async () => {
    const port = new LoginPort({ "sasl.enabled.mechanisms": "SCRAM-SHA-512" });
    const lines = logLines();
    for (const mechanism of ["GSSAPI", "PLAIN"]) {
      const client = port.connect();
      expect(await client.handshake(mechanism)).toEqual({ error: "UNSUPPORTED_SASL_MECHANISM", mechanisms: ["SCRAM-SHA-512"] });
      expect(client.socket.isClosed).toBe(true);
    }
    expect(lines[0]!["reason"]).toBe("Barnabas has no Kerberos (GSSAPI): use SCRAM-SHA-512");
  });

  test("requests in the wrong order close the connection", async () => {
    const port = new LoginPort();
    const [early, twice] = [port.connect(), port.connect()];
    expect(await early.authenticate(encodePlain("alice", "alice-secret"))).toBe("ILLEGAL_SASL_STATE");
    await twice.handshake("PLAIN");
    expect((await twice.handshake("PLAIN")).error).toBe("ILLEGAL_SASL_STATE");
    expect(port.server.stats.connections).toBe(0);
  });

  test("CVE-2022-34917, CVE-2026-111108, CVE-2026-111115: huge frames, counts and tagged fields leave memory flat", async () => {
    const port = new LoginPort();
    const framed = (...body: number[]) => Uint8Array.of(0, 0, 0, body.length, ...body);
    const HUGE = [0xff, 0xff, 0xff, 0xff, 0x07];
    const header = (key: number, version: number) => [0, key, 0, version, 0, 0, 0, 1, 0, 0];
    for (
      const attack of [
        Uint8Array.of(0, 8, 0, 1, 0, 36),
        framed(...header(18, 3), ...HUGE),
        framed(...header(18, 3), 1, 0, ...HUGE),
        framed(...header(18, 3), 0, ...HUGE),
        framed(...header(36, 2), 0, ...HUGE),
        framed(...header(36, 1), 0x7f, 0xff, 0xff, 0xff),
      ]
    ) expect(await port.connect().send(attack)).toBeNull();

    // Frames of 512 KiB that are only announced, and then such frames without their last byte.
    for (let count = 0; count < 500; count++) port.connect().socket.deliver(Uint8Array.of(0, 8, 0, 0, 0, 36, 0, 0));
    expect([port.server.stats.connections, port.server.stats.budget.heldBytes < 10_000]).toEqual([500, true]);
    const almost = join([Uint8Array.of(0, 8, 0, 0, 0, 36), new Uint8Array(512 * 1024 - 3)]);
    for (let count = 0; count < 100; count++) port.connect().socket.deliver(almost);
    expect(port.server.stats.budget.heldBytes).toBeLessThanOrEqual(4 * 1024 * 1024);

    const client = port.connect();
    expect(await client.logIn("SCRAM-SHA-256", "alice", "alice-secret")).toBe("NONE");
    const large = join([WHO_AM_I, new Uint8Array(1024 * 1024)]);
    new DataView(large.buffer).setInt32(0, large.length - 4);
    expect(await client.send(large)).not.toBeNull();
    port.time.advance(31_000);
    expect([port.server.stats.connections, port.server.stats.budget.heldBytes]).toEqual([1, 0]);
  });
});

describe("after SaslHandshake v0, messages have no header", () => {
  test("PLAIN, also with a message that is shorter than any request", async () => {
    const port = new LoginPort(JAAS);
    const [right, wrong] = [port.connect(), port.connect()];
    for (const client of [right, wrong]) await client.handshake("PLAIN", 0);
    expect([await right.raw(encodePlain("a", "b")), await right.principal()]).toEqual([new Uint8Array(0), "User:a"]);
    expect(await wrong.raw(encodePlain("a", "c"))).toBeNull();
  });

  test("SCRAM", async () => {
    const client = new LoginPort().connect();
    await client.handshake("SCRAM-SHA-512", 0);
    const scram = new ScramClient("SCRAM-SHA-512", "alice", "alice-secret", "nonce");
    scram.verify((await client.raw(scram.final((await client.raw(scram.first))!)))!);
    expect(await client.principal()).toBe("User:alice");
  });
});

describe("re-authentication", () => {
  async function session() {
    const port = new LoginPort({ ...JAAS, "listener.name.sasl_plaintext.plain.connections.max.reauth.ms": "5000" });
    const client = port.connect();
    await client.logIn("PLAIN", "alice", "alice-secret");
    expect(client.last.sessionLifetimeMs).toBe(5_000);
    return { port, client };
  }

  test("renews a session, also after its end", async () => {
    const { port, client } = await session();
    for (const waitMs of [4_000, 6_000]) {
      port.time.advance(waitMs);
      expect(await client.logIn("PLAIN", "alice", "alice-secret")).toBe("NONE");
      port.time.advance(4_000);
      expect(await client.principal()).toBe("User:alice");
    }
  });

  test("is required: an unfinished exchange does not extend the session", async () => {
    const { port, client } = await session();
    await client.handshake("PLAIN");
    port.time.advance(5_000);
    expect(await client.principal()).toBeNull();
    expect(port.lines).toEqual([expect.stringContaining("session of User:alice has expired")]);
  });

  test.each([["bob", "bob-secret"], ["alice", "wrong"]])("as %s with %s closes the connection", async (user, password) => {
    const { client } = await session();
    expect([await client.logIn("PLAIN", user, password), await client.principal()]).toEqual([FAILED, null]);
  });
});

describe("password checks", () => {
  test("HTTP gets the users of the Kafka listeners, and a repeated password does not wait for a hash", async () => {
    const port = new LoginPort({ "listener.name.sasl_plaintext.plain.sasl.jaas.config": JAAS["sasl.jaas.config"] });
    const check = (user: string, password: string) =>
      port.logins.checkPassword("ADMIN", user, password, REMOTE, port.io.deadlines.in("test", 10_000));
    expect(await check("bob", "bob-secret")).toMatchObject({ ok: true, principal: "User:bob" });
    // The queue pauses after each hash, and the manual clock stands still.
    for (let count = 0; count < 3; count++) expect(await check("alice", "alice-secret")).toMatchObject({ principal: "User:alice" });
    for (const password of ["", "wrong", "x".repeat(2_000)]) expect((await port.result(check("alice", password))).ok).toBe(false);
  });

  test("addresses take turns, each with a limit, and a late job is skipped", async () => {
    const port = new LoginPort();
    const queue = new HashQueue(port.io);
    const order: string[] = [];
    const run = (host: string, ms = 10_000) => queue.run(host, () => order.push(host), port.io.deadlines.in("test", ms));
    const flood = Array.from({ length: 1_025 }, () => run("flood"));
    await expect(run("flood")).rejects.toThrow(Overloaded);
    const late = run("late", 0).catch((error) => error);
    await port.result(Promise.all([run("other"), ...flood]));
    expect(order.slice(0, 4)).toEqual(["flood", "flood", "other", "flood"]);
    expect(await late).toBeInstanceOf(DeadlineExceeded);
  });

  test("a full queue closes the connection without an error, so that the client tries again", async () => {
    const port = new LoginPort();
    const client = port.connect();
    await client.handshake("PLAIN");
    for (let count = 0; count < 1_025; count++) {
      void port.logins.users.queue.run("10.0.0.1", () => {}, port.io.deadlines.in("test", 10_000));
    }
    expect(await client.authenticate(encodePlain("alice", "alice-secret"))).toBe("closed");
  });
});

test("strangers from a few addresses cannot keep other clients from logging in", async () => {
  const port = new LoginPort();
  const known = port.connect("10.0.1.0");
  expect(await known.logIn("PLAIN", "alice", "alice-secret")).toBe("NONE");
  const strangers = Array.from({ length: 2_000 }, (_, at) => port.connect(`10.0.1.${at % 4}`));
  expect(strangers.filter(({ socket }) => !socket.isClosed).length).toBe(1_024);
  expect(await port.connect("10.0.0.9").logIn("PLAIN", "alice", "alice-secret")).toBe("NONE");
  expect([strangers[0]!.socket.isClosed, strangers[1]!.socket.isClosed, known.socket.isClosed]).toEqual([true, false, false]);
  expect(port.lines).toContain("1024 connections have not finished their TLS handshake or login");
  expect(port.connect("10.0.1.0").socket.isClosed).toBe(false);
});
