/** Reads the client properties of a command from a file, a profile and flags: the addresses of the cluster, TLS and the login. */
import { isLoopback, parseProperties } from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { clientOptionsOf, isSecret, registryLoginOf } from "./client_properties.ts";
import type { CommonValues, PropertyOptions } from "./context.ts";
import { CommandFailed, ExitCode, UsageError } from "./exit.ts";
import type { Environment } from "./parse.ts";

export interface ClientConfig {
  readonly options: PropertyOptions;
  readonly registryLogin: PropertyOptions["sasl"];
  /** The environment of the process, with the addresses from the properties in variables such as BARNABAS_BOOTSTRAP. */
  readonly env: Environment;
}

type ConfigFlags = Partial<Pick<CommonValues, "command-config" | "profile" | "command-property">>;

/** @throws {UsageError} @throws {CommandFailed} */
export async function loadClientConfig(host: HostProcess, flags: ConfigFlags): Promise<ClientConfig> {
  const { env } = host;
  const ofFlag = pathOf(env, flags["command-config"], flags.profile, "--command-config and --profile");
  const path = ofFlag ??
    pathOf(env, env["BARNABAS_COMMAND_CONFIG"], env["BARNABAS_PROFILE"], "BARNABAS_COMMAND_CONFIG and BARNABAS_PROFILE");
  const file = path === null ? new Map<string, string>() : await readProperties(host, path);
  const given = new Map((flags["command-property"] ?? []).map(parseProperty));
  const properties = new Map([...file, ...given]);
  // The password in the file belongs to the user in the file.
  if (file.has("sasl.username") && file.get("sasl.username") !== properties.get("sasl.username")) properties.delete("sasl.password");
  const password = async (user: string) =>
    env["BARNABAS_PASSWORD"] || (host.isInTerminal && host.isTerminal ? await host.ask(`Password of ${user}: `, true) : null);
  const options = await clientOptionsOf(properties, given.keys(), { password, readText: host.readText });
  // A flag overrides the environment. Otherwise `--profile production` could send its password to the cluster in an old variable.
  const addresses = ofFlag === null ? [addressesIn(file), env] : [env, addressesIn(file)];
  return { options, registryLogin: registryLoginOf(properties), env: Object.assign({}, ...addresses, addressesIn(given)) };
}

/** Returns the path of the properties file, or null if none is chosen. */
function pathOf(env: Environment, file: string | null | undefined, profile: string | null | undefined, both: string): string | null {
  if (file && profile) throw new UsageError(`Choose one of ${both}`);
  if (!profile) return file || null;
  if (!/^\w[\w.-]*$/.test(profile)) throw new UsageError(`Invalid profile "${profile}": write a name. For a file, use --command-config`);
  const base = env["XDG_CONFIG_HOME"] || `${env["HOME"] ?? env["USERPROFILE"] ?? ""}/.config`;
  return `${env["BARNABAS_CONFIG_DIR"] || `${base}/barnabas`}/profiles/${profile}.properties`;
}

async function readProperties(host: HostProcess, path: string): Promise<ReadonlyMap<string, string>> {
  const refuse = (why: string): never => {
    throw new CommandFailed(`Cannot read the client properties "${path}": ${why}`, ExitCode.config);
  };
  const { lines, problems } = parseProperties(await host.readText(path).catch((error: Error) => refuse(error.message)));
  if (problems.length > 0) refuse(problems.join("; "));
  return new Map(lines.map(({ name, value }) => [name, value.trim()]));
}

function parseProperty(text: string): readonly [name: string, value: string] {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (name === undefined || value === undefined) throw new UsageError('Invalid "--command-property": write NAME=VALUE');
  if (!isSecret(name)) return [name, value];
  throw new UsageError(
    `Cannot take "${name}" from a flag, because other users can see flags. Use --command-config FILE, or BARNABAS_PASSWORD for a login`,
  );
}

function addressesIn(properties: ReadonlyMap<string, string>): Environment {
  const bootstrap = properties.get("bootstrap.servers") ?? properties.get("metadata.broker.list");
  // The properties of another cluster must not lead to the node on this machine.
  const host = bootstrap?.split(",")[0]?.trim().replace(/:\d+$/, "");
  const onHost = (port: number) => host && !isLoopback(host.replace(/^\[|\]$/g, "")) ? `${host}:${port}` : undefined;
  const url = properties.get("admin.url") ?? onHost(9644);
  const registry = properties.get("schema.registry.url") ?? onHost(8081);
  return {
    ...(bootstrap && { BARNABAS_BOOTSTRAP: bootstrap }),
    ...(url && { BARNABAS_ADMIN_URL: url }),
    ...(registry && { BARNABAS_SCHEMA_REGISTRY_URL: registry }),
  };
}
