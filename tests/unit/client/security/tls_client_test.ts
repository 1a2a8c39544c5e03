/** The bundled client and the HTTPS requests of the command line, against a node with TLS. Runs on all runtimes. */
import { afterEach, expect, test } from "bun:test";
import { hostProcess } from "../../../../lib/io/real/process.ts";
import { Admin, Broker, type SslOptions } from "../../../../mod.ts";
import { TestAuthority } from "../../../support/security/certificates.ts";
import { atEnd, closeAll } from "../../../support/security/tls_setup.ts";

afterEach(closeAll);

const authority = new TestAuthority();
const ca = authority.certificate;
const { certificate: cert, key } = authority.issue("alice");

async function start(): Promise<Broker> {
  const server = authority.issue("server");
  const settings = {
    "listener.security.protocol.map": "SSL:SSL,ADMIN:SSL",
    "ssl.keystore.key": server.key,
    "ssl.keystore.certificate.chain": server.certificate,
    "ssl.truststore.certificates": ca,
    "ssl.client.auth": "required",
  };
  const broker = await Broker.start({ storage: "memory", listen: "SSL://127.0.0.1:0", admin: "127.0.0.1:0", settings });
  atEnd(() => broker.close());
  return broker;
}

test("connect() verifies the broker as `ssl` demands, and does not retry a refusal", async () => {
  const { bootstrapServers } = await start();
  const outcomeOf = (ssl: SslOptions) =>
    Admin.connect({ bootstrapServers, ssl }).then(
      (admin) => admin.close().then(() => "connected"),
      (error) => `${error.retriable ? "retried" : "refused"}: ${error.message}`,
    );
  expect(await outcomeOf({ ca, cert, key })).toBe("connected");
  expect(await outcomeOf({ cert, key })).toMatch(/^refused: .*Set "ssl.ca"/);
  expect(await outcomeOf({ cert, key, verify: "none" })).toBe("connected");
  expect(await outcomeOf({ ca, cert, key, serverName: "other.example" })).toMatch(
    /^refused: .*a name that the broker's certificate contains/,
  );
  expect(await outcomeOf({ ca, cert, key, serverName: "other.example", verify: "chain" })).toBe("connected");
  expect(await outcomeOf({ ca })).toMatch(/^refused: .*Set "ssl.cert" and "ssl.key"/);
});

test("getHttp() verifies the server, and presents the client's certificate", async () => {
  const url = `https://127.0.0.1:${(await start()).adminAddress!.port}/readyz`;
  const identity = { certificate: cert, key };
  const statusWith = (credentials: { identity: typeof identity | null; trusted: string[] }) =>
    hostProcess.getHttp(url, 30_000, {}, { credentials, verify: "host" }).then(({ status }) => status, (error) => error.message);
  expect(await statusWith({ identity, trusted: [ca] })).toBe(200);
  expect(await statusWith({ identity, trusted: [new TestAuthority("Other").certificate] })).toContain("not signed by a trusted authority");
  expect(await statusWith({ identity: null, trusted: [ca] })).not.toBe(200);
});
