/** Writes the files with which clients log in as the first user, and returns settings to paste. The returned text has no password. */
import { type LoadedSettings, SECRET_FILES } from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import { shellWord } from "../framework/values.ts";

export interface ClientTarget {
  /** Absolute path of the secrets directory. */
  readonly directory: string;
  readonly user: string;
  /** Addresses for Kafka clients, separated by commas. Null if they are unknown. */
  readonly bootstrap: string | null;
  readonly registryUrl: string | null;
}

const HEADER = "# Barnabas may write this file again. To change it, make a copy.\n";
const MECHANISM = "SCRAM-SHA-512";

/** Returns whether a node takes its certificate and its first password from the secrets directory. Only then the client files work. */
export const usesOwnSecrets = ({ configured }: LoadedSettings): boolean =>
  ["ssl.issued.names", "bootstrap.user.password"].every((name) => configured.get(name)?.[0]?.where === "secrets.dir");

export async function writeClientFiles(
  host: HostProcess,
  { directory, user, bootstrap, registryUrl }: ClientTarget,
): Promise<void> {
  const escaped = (text: string) => text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n\\\n  ");
  const write = async (name: string, values: Readonly<Record<string, string | null>>, escape: (text: string) => string) => {
    const lines = Object.entries(values).flatMap(([key, value]) => value === null ? [] : [`${key}=${escape(value)}\n`]);
    const path = `${directory}/${name}`;
    if (await mayWrite(host, path)) await host.writeText(path, HEADER + lines.join(""));
    else host.writeError(`Kept "${path}", because Barnabas has not written it. To get a new one, rename it and run this command again\n`);
  };
  try {
    const password = (await host.readText(`${directory}/${SECRET_FILES.password}`)).trim();
    const login = `username=${JSON.stringify(user)} password=${JSON.stringify(password)}`;
    const common = { "bootstrap.servers": bootstrap, "security.protocol": "SASL_SSL", "sasl.mechanism": MECHANISM };
    // The certificate is inline, so that this one file is enough on another machine.
    await write("client.properties", {
      ...common,
      "schema.registry.url": registryUrl,
      "sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required ${login};`,
      "ssl.truststore.type": "PEM",
      "ssl.truststore.certificates": (await host.readText(`${directory}/${SECRET_FILES.certificate}`)).trim(),
    }, escaped);
    const authority = `${directory}/${SECRET_FILES.certificate}`;
    await write("kcat.conf", { ...common, "sasl.username": user, "sasl.password": password, "ssl.ca.location": authority }, String);
  } catch (error) {
    throw new CommandFailed(`Cannot write the files for clients in "${directory}": ${(error as Error).message}`, ExitCode.config);
  }
}

/** Returns false if the file belongs to the user. An empty file is the rest of an interrupted write. */
async function mayWrite(host: HostProcess, path: string): Promise<boolean> {
  const text = await host.readText(path).catch((error: Error & { readonly code?: string }) =>
    error.code === "ENOENT" ? "" : Promise.reject(error)
  );
  return text === "" || text.startsWith(HEADER.trimEnd());
}

const consoleInstructions = (url: string, { directory, user }: ClientTarget): string =>
  `Console
  Open ${url}/ and log in as ${JSON.stringify(user)} with that password.
  The browser warns until you import ${directory}/${SECRET_FILES.certificate} as a certificate authority in its settings.
`;

/** @param consoleUrl null if the HTTP listener is off. */
export function clientInstructions(target: ClientTarget & { readonly bootstrap: string }, consoleUrl: string | null): string {
  const { directory, user, bootstrap } = target;
  const inShell = (name: string) => shellWord(`${directory}/${name}`);
  const [ca, name, servers] = [`${directory}/${SECRET_FILES.certificate}`, user, bootstrap].map((text) => JSON.stringify(text));
  const brokers = bootstrap.split(",").map((address) => JSON.stringify(address)).join(", ");
  return `
Clients log in as ${name} with ${MECHANISM} over TLS. The password is in ${directory}/${SECRET_FILES.password}

${consoleUrl === null ? "" : consoleInstructions(consoleUrl, target)}barnabas
  export BARNABAS_COMMAND_CONFIG=${inShell("client.properties")}
kcat
  kcat -F ${inShell("kcat.conf")} -L
Java: load the same client.properties, or pass it to Kafka's tools
  kafka-topics.sh --bootstrap-server ${bootstrap} --command-config ${inShell("client.properties")} --list
kafkajs
  new Kafka({ brokers: [${brokers}], ssl: { ca: readFileSync(${ca}) },
    sasl: { mechanism: "${MECHANISM.toLowerCase()}", username: ${name}, password } })
Python (confluent-kafka)
  Producer({"bootstrap.servers": ${servers}, "security.protocol": "SASL_SSL", "ssl.ca.location": ${ca},
    "sasl.mechanism": "${MECHANISM}", "sasl.username": ${name}, "sasl.password": password})
Go (franz-go)
  pem, _ := os.ReadFile(${ca}); roots := x509.NewCertPool(); roots.AppendCertsFromPEM(pem)
  kgo.NewClient(kgo.SeedBrokers(${brokers}), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
    kgo.SASL(scram.Auth{User: ${name}, Pass: password}.AsSha512Mechanism()))

`;
}
