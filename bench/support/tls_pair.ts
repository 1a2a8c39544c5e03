/** Starts one node of each broker, with a plain listener and one for TLS 1.3 with the same cipher suite. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mustRun } from "../../tests/support/processes/process.ts";
import { TestAuthority } from "../../tests/support/security/certificates.ts";
import { freePort } from "../../tests/support/free_ports.ts";
import { type Rival, startBarnabas, startKafkaWith } from "../../tests/support/processes/brokers.ts";

/** @param started an empty list that receives the brokers. The caller must stop them, also after a failure. */
export async function startTlsPair(started: Rival[], folder: string) {
  const authority = new TestAuthority();
  const { key, certificate } = authority.issue("broker");
  const [trusted, identity] = [join(folder, "ca.pem"), join(folder, "broker.pem")];
  await writeFile(trusted, authority.certificate);
  await writeFile(identity, key + certificate);
  const settings = ["ssl.keystore.type=PEM", `ssl.keystore.location=${identity}`, "ssl.enabled.protocols=TLSv1.3"];
  const [ourAddress, theirAddress, plainPort] = [`127.0.0.1:${freePort()}`, `127.0.0.1:${freePort()}`, freePort()];
  started.push(await startBarnabas(["--listen", `SSL://${ourAddress}`, ...settings.flatMap((setting) => ["--set", setting])]));
  // librdkafka offers the default suites of OpenSSL, like this command.
  const { stderr } = await mustRun(["openssl", "s_client", "-brief", "-connect", ourAddress]);
  const suite = /Ciphersuite: (\w+)/.exec(stderr)![1]!;
  const listeners = `listeners=PLAINTEXT://127.0.0.1:${plainPort},SSL://${theirAddress}`;
  const protocols = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL";
  const ofKafka = [...settings, listeners, `advertised.${listeners}`, protocols, `ssl.cipher.suites=${suite}`];
  started.push(await startKafkaWith(plainPort, ofKafka, "1g", "0"));
  const sides = [[started[0]!, ourAddress], [started[1]!, theirAddress]] as const;
  return { sides, trusted, suite };
}
