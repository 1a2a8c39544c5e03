/**
 * Merges and validates the settings of a broker, and collects all warnings and errors. Does no I/O.
 * Precedence, highest first: flags, environment, properties file, defaults of the container image or package, built-in defaults.
 */
import { unsupportedRule } from "../declarations/unsupported_settings.ts";
import { suggestion } from "../../base/mod.ts";
import { brokerSettingByName, brokerSettingOf, similarNames, topicSettingByName } from "../declarations/names.ts";
import { NodeSettings } from "../node_settings.ts";
import { settingProblems, settingWarnings } from "./relations.ts";
import { isSecret } from "../security/secrets.ts";
import { peerSecurityProblems, peerSecurityWarnings } from "../security/peers.ts";
import { loginProblems } from "../security/logins.ts";
import { secureSettings } from "../security/secure.ts";
import { parseValue, withoutUrlSecrets } from "../declarations/setting.ts";
import { isLoopback, isWildcard, parseAddress } from "../addresses/listeners.ts";
import { parseCluster } from "../addresses/voters.ts";
import { type ConfiguredValue, readSources, type SettingTexts } from "./sources.ts";

/** A configured setting that Barnabas supports. */
export interface Understood {
  readonly name: string;
  readonly value: string;
  readonly where: string;
  /** Explains why the setting has no effect in Barnabas. Absent for settings that have an effect. */
  readonly note?: string;
}

/** A configured setting that Barnabas ignores. */
export interface Ignored {
  readonly name: string;
  readonly where: string;
  /** Category under which the startup log lists this ignored setting, or `unknown` if the name is not recognized. */
  readonly group: string;
  readonly why: string;
}

export interface LoadedSettings {
  /** Validated values of the configured settings, by name. Pass them to the `NodeSettings` constructor. */
  readonly given: ReadonlyMap<string, string>;
  /** All configured values of each setting. The first one is effective. */
  readonly configured: ReadonlyMap<string, readonly ConfiguredValue[]>;
  readonly understood: readonly Understood[];
  readonly ignored: readonly Ignored[];
  /** Warnings about valid settings that probably do not have the intended effect. */
  readonly warnings: readonly string[];
  /** Reasons why the broker cannot start. */
  readonly errors: readonly string[];
  /** Paths of the files that values refer to. */
  readonly paths: readonly string[];
}

/** Words in the names of settings that define a cluster, a listener or security. */
const CRITICAL = new RegExp(
  `(?:^|[._-])(?:${
    [
      "quorum|voter|controller|role|seed|peer|(?:node|broker|cluster).?id",
      "listener|advertised?",
      "ssl|tls|sasl|jaas|security|secure|auth|authentication|authorizer|acl|super|keystore|truststore|certificate|cluster.secret",
    ].join("|")
  })s?(?:$|[._-])`,
);

type ReadText = (path: string) => Promise<string>;

/** Like `loadSettings`, but also applies "secrets.dir", and gets the files that values refer to from `read`. */
export async function loadWithFiles(texts: SettingTexts, read: ReadText): Promise<LoadedSettings> {
  const loaded = await loadResolved(texts, read);
  if (!loaded.given.get("secrets.dir")) return loaded;
  return await loadResolved({ ...texts, secure: secureSettings(new NodeSettings(loaded.given).values, loaded.configured) }, read);
}

async function loadResolved(texts: SettingTexts, read: ReadText): Promise<LoadedSettings> {
  const loaded = loadSettings(texts);
  if (loaded.paths.length === 0) return loaded;
  const files = await Promise.all(loaded.paths.map(async (path) => [path, await read(path).catch((error: Error) => error)] as const));
  return loadSettings({ ...texts, files: new Map(files) });
}

export function loadSettings(texts: SettingTexts): LoadedSettings {
  const sources = readSources(texts);
  const configured = new Map([...Map.groupBy(sources.values, ({ name }) => name)].map(([name, all]) => [name, all.toReversed()] as const));
  const given = new Map<string, string>();
  const understood: Understood[] = [];
  const ignored: Ignored[] = sources.others.map(({ name, group, why }) => ({ name, where: "the environment", group, why }));
  const errors = [...sources.errors];
  const final = (name: string): string | undefined => configured.get(name)?.[0]?.value;

  for (const [name, all] of configured) {
    const [counts] = all;
    const { value, where } = counts!;
    const shown = isSecret(name) ? "…" : withoutUrlSecrets(value.trim());
    const setting = brokerSettingOf(name);
    const rule = setting ? null : unsupportedRule(name);
    if (setting) {
      const refused = all.flatMap((one) => {
        const parsed = parseValue(setting, one.value);
        return parsed.ok ? [] : [`${parsed.message} (in ${one.where})`];
      });
      errors.push(...refused.reverse());
      if (refused.length > 0) continue;
      given.set(name, value.trim());
      const note = setting.noEffect === undefined ? {} : { note: `no effect: ${setting.noEffect}` };
      understood.push({ name, value: shown, where, ...note });
    } else if (rule) {
      const verdict = rule.judge?.(value, name, final) ?? { kind: "ignored" };
      if (verdict.kind === "refused") errors.push(`${verdict.message} (in ${where})`);
      else if (verdict.kind === "met") understood.push({ name, value: shown, where, note: rule.why });
      else ignored.push({ name, where, group: rule.group, why: rule.why });
    } else if (all.some(({ source }) => source === "flags")) {
      // Refuse to start: the user has just typed this flag, so its name is probably misspelled.
      errors.push(`Unknown setting "${counts!.written}" in ${where}${hint(name) || ': "barnabas config explain" lists all settings'}`);
    } else if ([name, ...similarNames(name)].some((one) => CRITICAL.test(one))) {
      const advice = hint(name) || ': remove it, or find its name with "barnabas config explain"';
      errors.push(`Cannot ignore the unknown setting "${name}" in ${where}, which may define a cluster, a listener or security${advice}`);
    } else ignored.push({ name: withoutKeyLine(counts!.written), where, group: "unknown", why: `no such setting${hint(name)}` });
  }
  if (given.get("secrets.dir") && texts.secure === undefined) errors.push('Cannot use "secrets.dir": only "barnabas serve" reads it');
  const controllerNames = (final("controller.listener.names") ?? "").split(",").map((word) => word.trim().toUpperCase());
  useControllerListener(given, controllerNames);
  const config = new NodeSettings(given);
  const { values } = config;
  const problems = settingProblems(values);
  const cluster = parseCluster(values);
  const isInCluster = !cluster.ok || cluster.value !== null;
  if (isInCluster) errors.push(...peerSecurityProblems(config));
  if (
    values.controllerQuorumVoters.length > 1 && cluster.ok && cluster.value?.isFounder && !given.has("node.id") && problems.length === 0
  ) {
    errors.push('Cannot start a node of a cluster without its id: set "node.id" (--node-id) to its id in "controller.quorum.voters"');
  }
  return {
    given,
    configured,
    understood,
    ignored,
    warnings: [...sources.warnings, ...settingWarnings(values), ...isInCluster ? peerSecurityWarnings(config) : []],
    errors: [...errors, ...problems, ...loginProblems(config)],
    paths: sources.paths,
  };
}

/** Hides a line of an inline key. In a properties file, such a line becomes a name if the line before it lacks its backslash. */
const withoutKeyLine = (name: string): string => /^[A-Za-z0-9+/]{24,}$/.test(name) ? "…" : name;

function hint(name: string): string {
  const broker = topicSettingByName.get(name)?.synonyms?.[0]?.name;
  if (broker !== undefined) return `: it is a topic setting, and the broker's default for it is "${broker}"`;
  return suggestion(name, brokerSettingByName.keys());
}

/** Turns Kafka's controller listener (see "controller.listener.names") into the listener for other nodes. A single node opens none. */
function useControllerListener(given: Map<string, string>, names: readonly string[]): void {
  const listen = removeControllerListeners(given, "listeners", names);
  const advertised = removeControllerListeners(given, "advertised.listeners", names);
  const wordsOf = (name: string) => (given.get(name) ?? "").split(",").filter((word) => word.trim() !== "");
  const voters = wordsOf("controller.quorum.voters");
  const joined = wordsOf(BOOTSTRAP_SERVERS).map((text) => parseAddress(text));
  const own = [listen, advertised, ...wordsOf("listeners"), ...wordsOf("advertised.listeners"), `${given.get("advertised.host.name")}:0`]
    .map((text) => parseAddress(text ?? "")).map((parsed) => parsed.ok ? parsed.value : null);
  // Kafka's settings for a single node name the node's own controller listener.
  const namesItself = joined.length === 1 && joined.every((parsed) => {
    if (!parsed.ok || parsed.value.port !== own[0]?.port) return false;
    const host = parsed.value.host.toLowerCase();
    return isLoopback(host) || isWildcard(host) || own.some((address) => address?.host.toLowerCase() === host);
  });
  if (namesItself) given.delete(BOOTSTRAP_SERVERS);
  const isController = given.get("process.roles") === "controller";
  const isAlone = voters.length === 1 || voters.length === 0 && (joined.length === 0 || namesItself);
  if (isAlone && !isController && !given.has("peer.listener")) return;
  if (listen !== null && !given.has("peer.listener")) given.set("peer.listener", listen);
  const isVoter = voters.some((voter) => voter.trim().startsWith(`${given.get("node.id")}@`));
  if (advertised !== null && !isVoter && !given.has("peer.advertised.listener")) given.set("peer.advertised.listener", advertised);
}

const BOOTSTRAP_SERVERS = "controller.quorum.bootstrap.servers";

/** Removes the controller listeners from a setting, because they are not meant for clients. Returns the address of the first, or null. */
function removeControllerListeners(given: Map<string, string>, setting: string, names: readonly string[]): string | null {
  const addresses = given.get(setting)?.split(",");
  if (addresses === undefined) return null;
  const isController = (address: string) => names.includes(address.split("://")[0]!.trim().toUpperCase());
  given.set(setting, addresses.filter((address) => !isController(address)).join(","));
  return addresses.find(isController)?.split("://")[1]?.trim() ?? null;
}
