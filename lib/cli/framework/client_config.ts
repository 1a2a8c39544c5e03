/** Reads the client properties of a command from a file, a profile and flags: the addresses of the cluster, TLS and the login. */
import { parseProperties } from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { clientOptionsOf, isSecret, registryLoginOf } from "./client_properties.ts";
import type { Addresses, CommonValues, PropertyOptions } from "./context.ts";
import { CommandFailed, ExitCode, UsageError } from "./exit.ts";
import type { Environment } from "./parse.ts";

export interface ClientConfig {
  readonly options: PropertyOptions;
  readonly registryLogin: PropertyOptions["sasl"];
  readonly addresses: Addresses;
}

type ConfigFlags = Partial<Pick<CommonValues, "command-config" | "profile" | "command-property">> & {
  readonly bootstrap?: string | null;
  readonly url?: string | null;
  readonly local?: boolean;
};

const ON_THIS_MACHINE = /^(?:https?:\/\/)?(?:localhost|127\.0\.0\.1|\[::1\]):\d+\/?$/;

/** @throws {UsageError} @throws {CommandFailed} */
export async function loadClientConfig(host: HostProcess, flags: ConfigFlags): Promise<ClientConfig> {
  const { env } = host;
  const ofFlag = pathOf(env, flags["command-config"], flags.profile, "--command-config and --profile");
  const path = ofFlag ??
    pathOf(env, env["BARNABAS_COMMAND_CONFIG"], env["BARNABAS_PROFILE"], "BARNABAS_COMMAND_CONFIG and BARNABAS_PROFILE");
  const file = path === null ? new Map<string, string>() : await readProperties(host, path);
  const given = new Map((flags["command-property"] ?? []).map(parseProperty));
  const addresses = chosenAddresses(flags, { given, file, env, isFileOfFlag: ofFlag !== null });
  const address = flags.url ?? addresses.bootstrap ?? addresses.adminUrl;
  const stored = path === null && (address === null || ON_THIS_MACHINE.test(address)) ? await defaultProperties(host) : file;
  const properties = new Map([...stored, ...given]);
  // The password in the file belongs to the user in the file.
  const isOtherUser = stored.has("sasl.username") && stored.get("sasl.username") !== properties.get("sasl.username");
  if (isOtherUser) properties.delete("sasl.password");
  const password = async (user: string) =>
    env["BARNABAS_PASSWORD"] || (host.isInTerminal && host.isTerminal ? await host.ask(`Password of ${user}: `, true) : null);
  const options = await clientOptionsOf(properties, given.keys(), { password, readText: host.readText });
  return { options, registryLogin: registryLoginOf(properties), addresses };
}

/** Returns the path of the properties file, or null if none is chosen. */
function pathOf(env: Environment, file: string | null | undefined, profile: string | null | undefined, both: string): string | null {
  if (file && profile) throw new UsageError(`Choose one of ${both}`);
  if (!profile) return file || null;
  if (!/^\w[\w.-]*$/.test(profile)) throw new UsageError(`Invalid profile "${profile}": write a name. For a file, use --command-config`);
  const base = env["XDG_CONFIG_HOME"] || `${env["HOME"] ?? env["USERPROFILE"] ?? ""}/.config`;
  return `${env["BARNABAS_CONFIG_DIR"] || `${base}/barnabas`}/profiles/${profile}.properties`;
}

/**
 * Returns the properties of the file in BARNABAS_DEFAULT_LOGIN, if it exists for this user. The image names the file that --secure writes.
 * Its addresses are for clients outside the container, so they do not choose the cluster.
 */
async function defaultProperties(host: HostProcess): Promise<ReadonlyMap<string, string>> {
  const path = host.env["BARNABAS_DEFAULT_LOGIN"];
  const isAbsent = ({ code }: { readonly code?: string }) => code === "ENOENT" || code === "EACCES";
  return !path || await host.fileBytes(path).then(() => false, isAbsent) ? new Map() : await readProperties(host, path);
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

interface Sources {
  /** The values of --command-property. */
  readonly given: ReadonlyMap<string, string>;
  readonly file: ReadonlyMap<string, string>;
  readonly env: Environment;
  readonly isFileOfFlag: boolean;
}

/** Returns the addresses of one cluster: that of the first source with a bootstrap address. */
function chosenAddresses({ bootstrap, local }: ConfigFlags, { given, file, env, isFileOfFlag }: Sources): Addresses {
  const ofProperties = addressesIn(given);
  const ofFlags = { ...ofProperties, bootstrap: bootstrap ?? ofProperties.bootstrap };
  const ofFile = addressesIn(file);
  const ofEnv = {
    bootstrap: env["BARNABAS_BOOTSTRAP"] || null,
    adminUrl: env["BARNABAS_ADMIN_URL"] || null,
    registryUrl: env["BARNABAS_SCHEMA_REGISTRY_URL"] || null,
  };
  if (local) {
    if (ofFlags.bootstrap !== null) throw new UsageError("Choose one of --local and --bootstrap");
    return { ...ofEnv, bootstrap: null };
  }
  // A flag overrides the environment. Otherwise `--profile production` could send its password to the cluster in an old variable.
  const sources = isFileOfFlag ? [ofFlags, ofFile, ofEnv] : [ofFlags, ofEnv, ofFile];
  const chosen = sources.find((source) => source.bootstrap !== null) ?? sources.at(-1)!;
  // A later source may describe another cluster, unless it has the same address, or is a file without a bootstrap address.
  const usable = sources.filter((source, at) =>
    at <= sources.indexOf(chosen) || source.bootstrap === chosen.bootstrap || (source === ofFile && source.bootstrap === null)
  );
  const first = (name: keyof Addresses) => usable.find((source) => source[name] !== null)?.[name] ?? null;
  return { bootstrap: chosen.bootstrap, adminUrl: first("adminUrl"), registryUrl: first("registryUrl") };
}

function addressesIn(properties: ReadonlyMap<string, string>): Addresses {
  return {
    bootstrap: properties.get("bootstrap.servers") || properties.get("metadata.broker.list") || null,
    adminUrl: properties.get("admin.url") || null,
    registryUrl: properties.get("schema.registry.url") || null,
  };
}
