/**
 * Fuzzes logins: SASL exchanges of a client without a valid password, in any order, with damaged messages and frames. No request that needs
 * a login may be answered, no handler may throw, and the closed connection must release its memory.
 */
import { ApiVersions, SASL_MECHANISMS, SaslAuthenticate, SaslHandshake } from "../../../../lib/protocol/mod.ts";
import { Draws } from "../../../../lib/sim/random.ts";
import { join } from "../../../support/broker/harness.ts";
import { bytes, LoginPort, PLAIN_MODULE, requestFrame, text, WHO_AM_I } from "../../../support/security/login_setup.ts";
import { mutate } from "../mutate.ts";
import { must, type Target } from "../target.ts";

/** Stands in an input for the nonce of the server's latest challenge. Has the same length, so that frames stay valid. */
const NONCE = "#".repeat(48);
const json = (value: object) => bytes(JSON.stringify(value)).toBase64({ alphabet: "base64url", omitPadding: true });
const TOKEN = `${json({ alg: "none" })}.${json({ sub: "alice", iss: "me", aud: "kafka", exp: 4e9 })}.`;

let port: LoginPort | null = null;

export const logins: Target = {
  name: "logins",
  inputsInTest: 150,
  async open() {
    port = new LoginPort({
      "sasl.enabled.mechanisms": SASL_MECHANISMS.join(),
      "sasl.jaas.config": `${PLAIN_MODULE} user_bob="bob-secret" user_empty="";`,
      "sasl.oauthbearer.jwks.endpoint.url": "https://id.example/keys",
      "sasl.oauthbearer.expected.issuer": "me",
      "sasl.oauthbearer.expected.audience": "kafka",
      "connection.failed.authentication.delay.ms": "0",
    });
    port.respond = () => Response.json({ keys: [] });
    // Loads the token library now. The manual clock would pass all deadlines meanwhile.
    await import("jose");
  },

  generate(draws) {
    const mechanism = draws.pick(SASL_MECHANISMS);
    const version = draws.below(2);
    const frames = [requestFrame(SaslHandshake as never, version, { mechanism })];
    for (const message of messagesOf(draws.chance(0.9) ? mechanism : draws.pick(SASL_MECHANISMS), draws).map(bytes)) {
      const authBytes = draws.chance(0.4) ? mutate(message, draws) : message;
      const raw = join([Uint8Array.of(0, 0, authBytes.length >> 8, authBytes.length), authBytes]);
      frames.push(version === 0 ? raw : requestFrame(SaslAuthenticate as never, draws.below(3), { authBytes }));
    }
    if (draws.chance(0.3)) frames.splice(draws.below(frames.length), 0, draws.pick([...frames, requestFrame(ApiVersions as never, 0, {})]));
    const all = join([...frames, WHO_AM_I]);
    return { about: { seed: draws.below(2 ** 31) }, bytes: draws.chance(0.2) ? mutate(all, draws) : all };
  },

  async check(input) {
    const { server, time, fatal } = port!;
    const draws = new Draws(Number(input.about["seed"]), "chunks");
    const client = port!.connect();
    const rest = Buffer.from(input.bytes);
    for (let at = 0; at < rest.length && !client.socket.isClosed;) {
      const nonce = /r=own([0-9a-f]{48})/.exec(text(join(client.socket.written)))?.[1];
      if (nonce !== undefined && rest.includes(NONCE)) rest.write(nonce, rest.indexOf(NONCE));
      const end = at + draws.between(1, 40);
      client.socket.deliver(new Uint8Array(rest.subarray(at, end)));
      at = end;
      await port!.until(() => server.stats.requestsInFlight === 0);
      must([...server.connections()].every(({ info }) => info.principal === "User:ANONYMOUS"), "the client has logged in");
    }
    time.advance(31_000);
    const { connections, budget, apis } = server.stats;
    must(fatal.length === 0, () => fatal.join("; "));
    must(apis.every(({ name, requests }) => name !== "DescribeCluster" || requests.every((count) => count === 0)), "a request was decoded");
    must(
      !server.stats.peerEvents.has("unavailable") && apis.every(({ failures }) => failures === 0),
      () => `a check has thrown an error: ${port!.lines.at(-1)}`,
    );
    must(connections === 0 && budget.heldBytes === 0, `${connections} connections and ${budget.heldBytes} bytes remain`);
  },
};

function messagesOf(mechanism: string, draws: Draws): readonly string[] {
  const user = draws.pick(["alice", "alice", "bob", "empty", "nobody", "", "__proto__", "a=2Cb"]);
  if (mechanism === "PLAIN") return [`${draws.pick(["", user, "admin"])}\0${user}\0${draws.pick(["wrong", "", "\0"])}`];
  const header = draws.pick(["n,,", "n,,", "y,,", `n,a=${user},`, "p=tls-unique,,"]);
  if (mechanism === "OAUTHBEARER") return [`${header}\x01auth=Bearer ${TOKEN}\x01\x01`, "\x01"];
  return [`${header}n=${user},r=own`, `c=biws,r=own${NONCE},p=${draws.bytes(draws.pick([0, 32, 64])).toBase64()}`];
}
