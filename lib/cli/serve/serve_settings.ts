/** Loads and checks the settings of `serve` from flags, environment and properties file. */
import {
  type LoadedSettings,
  loadWithFiles,
  NodeSettings,
  openAddresses,
  parseCluster,
  parseListeners,
  reachProblem,
} from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { bootTopicProblems } from "../../node/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { ExitCode } from "../framework/exit.ts";
import { hasSecrets } from "../secrets/directory.ts";
import { reopeningProblems } from "../secrets/marker.ts";
import type { ServeFlags, SettingFlags } from "./serve_flags.ts";

export interface ServeSettings {
  readonly loaded: LoadedSettings;
  /** The effective settings. Invalid values are replaced by defaults. */
  readonly config: NodeSettings;
  /** Reasons why the broker cannot start. */
  readonly problems: readonly string[];
  /** Exit code if there are problems. */
  readonly exitCode: number;
  /** Warnings about advertised addresses that some clients cannot reach. */
  readonly notes: readonly string[];
  /** The directory that --secure maintains. While it is missing, the settings contain placeholders and must not start a broker. */
  readonly secrets: { readonly directory: string; readonly isMissing: boolean } | null;
}

export async function serveSettings(host: HostProcess, flags: ServeFlags): Promise<ServeSettings> {
  const { loaded, problems, secrets } = await loadSecured(host, flags);
  const config = new NodeSettings(loaded.given);
  const all = [
    ...problems,
    ...(flags.insecure ? [] : exposed(config)),
    ...problems.length > 0 ? [] : await reopeningProblems(host, config.values),
    ...bootTopicProblems(flags.topics, config.values),
  ];
  const planned = parseListeners(config.values);
  const notes = all.length > 0 || !planned.ok ? [] : planned.value.flatMap((listener) => reachProblem(listener) ?? []);
  return { loaded, config, problems: all, exitCode: flags.problems.length > 0 ? ExitCode.usage : ExitCode.config, notes, secrets };
}

/** Like `loadFor`, but with --secure, "secrets.dir" has a default beside the data directory. Creates nothing. */
async function loadSecured(host: HostProcess, flags: ServeFlags): Promise<Pick<ServeSettings, "loaded" | "problems" | "secrets">> {
  const plain = await loadFor(host, flags);
  if (!flags.secure || plain.loaded.given.get("secrets.dir")) return { ...plain, secrets: null };
  const { values } = new NodeSettings(plain.loaded.given);
  const cluster = parseCluster(values);
  const directory = `${host.absolutePath(values.logDirs)}-secrets`;
  const isMissing = !await hasSecrets(host, directory);
  const readText = (path: string) => isMissing && path.startsWith(`${directory}/`) ? Promise.resolve(PLACEHOLDER) : host.readText(path);
  const settings = new Map([...flags.settings, ["secrets.dir", directory]]);
  const joins = cluster.ok && cluster.value?.isFounder === false;
  const problems = [...flags.problems];
  if (joins && isMissing) problems.push(copySecrets(directory));
  if (!joins && values.controllerQuorumVoters.length > 1) problems.push(NO_SHARED_SECRETS);
  return { ...await loadFor({ ...host, readText }, { ...flags, settings, problems }), secrets: { directory, isMissing } };
}

const copySecrets = (directory: string): string =>
  "Cannot create secrets for a node that joins a cluster: all nodes need the same. Copy the secrets directory of a running node (the one " +
  `in its --secrets, or the one beside its data directory that ends in "-secrets") to "${directory}", or name the copy with --secrets`;

const PLACEHOLDER = "a secret that does not exist yet";
const NO_SHARED_SECRETS =
  'Cannot create secrets for one node of a cluster: all nodes need the same. Run "barnabas secrets init DIRECTORY" ' +
  "once, copy the directory to each node, and add --secrets DIRECTORY";

/** Reads the flags, the environment and the configuration file. Returns the settings and any validation errors. */
export async function loadFor(
  host: HostProcess,
  { configFile, settings, installation, problems }: SettingFlags,
): Promise<{ readonly loaded: LoadedSettings; readonly problems: readonly string[] }> {
  let properties = "";
  const unread: string[] = [];
  if (configFile !== null) {
    try {
      properties = await host.readText(configFile);
    } catch (error) {
      unread.push(`Cannot read the settings in "${configFile}": ${(error as Error).message}`);
    }
  }
  const loaded = await loadWithFiles({ flags: settings, env: host.env, properties, installation }, host.readText);
  return { loaded, problems: [...problems, ...unread, ...loaded.errors] };
}

/** Returns an error message for each listener that other machines can use without authentication (HAZARDS S3). */
function exposed(config: NodeSettings): readonly string[] {
  const close = config.values.secretsDir === ""
    ? "Add --secure"
    : 'Remove its entry in "listener.security.protocol.map" or its "peer.*.stage"';
  return openAddresses(config).map((text) =>
    `Cannot listen at "${text}" without authentication: anyone who can connect could read and delete all data. ${close}, listen on 127.0.0.1, or add --insecure if the network is trusted`
  );
}

const log = logOf("config");

/** Logs the configured settings at startup, including those that have no effect. Omits settings given as command-line flags. */
export function logSettings({ loaded, notes }: ServeSettings): void {
  const given = loaded.understood.filter(({ where }) => where !== "the flags");
  const applied = given.filter(({ note }) => note === undefined).map(({ name, value }) => `${name}=${value}`);
  if (applied.length > 0) log("info", "Settings applied", { settings: applied });
  for (const { name, value, where, note } of given) {
    if (note !== undefined) log("info", "Setting without effect", { name, value, where, note });
  }
  for (const { name, where, group, why } of byGroup(loaded.ignored)) log("warn", "Setting ignored", { name, where, group, why });
  for (const warning of loaded.warnings) log("warn", warning);
  for (const note of notes) log("info", note);
}

/** Returns the output of `serve --check`: all settings, warnings and errors. */
export function settingsReport({ loaded, problems, notes }: ServeSettings): string {
  const { understood, ignored, warnings } = loaded;
  const lengths = [...understood.map(({ name, value }) => name.length + value.length + 1), ...ignored.map(({ name }) => name.length)];
  const width = Math.max(0, ...lengths.filter((length) => length <= WIDTH_MAX));
  const line = (left: string, right: string) =>
    left.length > width ? `  ${left}\n  ${" ".repeat(width)}  ${right}` : `  ${left.padEnd(width)}  ${right}`;
  const chapter = (title: string, lines: readonly string[]) => lines.length === 0 ? [] : [`${title} (${lines.length}):`, ...lines];
  const lines = [
    ...chapter(
      "Understood",
      understood.map(({ name, value, where, note }) => line(`${name}=${value}`, note === undefined ? where : `${where}: ${note}`)),
    ),
    ...chapter("Ignored", byGroup(ignored).map(({ name, where, group, why }) => line(name, `${where}: ${group}: ${why}`))),
    ...chapter("Warnings", warnings.map((text) => `  ${text}`)),
    ...chapter("Notes", notes.map((text) => `  ${text}`)),
    ...chapter("Cannot be used", problems.map((text) => `  ${text}`)),
  ];
  const end = problems.length > 0 ? "The broker cannot start with these settings" : "The broker can start with these settings";
  return `${[...lines, end].join("\n")}\n`;
}

/** Maximum width of the first column. A longer setting gets its own line, and its source follows on the next line. */
const WIDTH_MAX = 60;

const byGroup = <T extends { readonly group: string }>(ignored: readonly T[]): readonly T[] =>
  [...Map.groupBy(ignored, ({ group }) => group).values()].flat();
