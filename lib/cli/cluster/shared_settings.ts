/** Checks the `--set` flags of `barnabas cluster start`, which apply to all nodes. */
import { loadSettings, loadWithFiles } from "../../config/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { CommandFailed, ExitCode, UsageError } from "../framework/exit.ts";
import { assignments } from "../serve/serve_flags.ts";
import { plannedProperties } from "./local_nodes.ts";

const OWN_CLUSTER = 'To choose it yourself, start each node with "barnabas serve --voters"';
const OTHER_PORT = "To use another port, change it in node-1.properties and so on, which the first start writes to the --data directory";

/** Settings that differ between the nodes or define the cluster, with advice for a user who sets them. */
const RESERVED: ReadonlyMap<string, string> = new Map([
  ["node.id", OWN_CLUSTER],
  ["controller.quorum.voters", OWN_CLUSTER],
  ["controller.quorum.bootstrap.servers", OWN_CLUSTER],
  ["process.roles", OWN_CLUSTER],
  ["peer.listener", OWN_CLUSTER],
  ["advertised.listeners", OWN_CLUSTER],
  ["listeners", OTHER_PORT],
  ["admin.listener", OTHER_PORT],
  ["schema.registry.listener", OTHER_PORT],
  ["log.dirs", "Use --data to choose the directory for all nodes"],
]);

/**
 * Validates the values of `--set` as each node will, together with the environment and the node's properties file. Creates no files.
 * @param directory absolute path.
 * @throws {UsageError} @throws {CommandFailed}
 */
export async function checkSharedSettings(host: HostProcess, directory: string, set: readonly string[]): Promise<void> {
  if (set.length === 0) return;
  const malformed: string[] = [];
  const flags = assignments("set", set, malformed);
  if (malformed.length > 0) throw new UsageError(malformed.join("\n"));
  const reserved = [...loadSettings({ flags }).configured.values()].flat().flatMap(({ name, written }) => {
    const advice = RESERVED.get(name);
    return advice === undefined ? [] : [`Cannot set "${written}": this command chooses it for each node. ${advice}`];
  });
  if (reserved.length > 0) throw new CommandFailed(reserved.join("\n"), ExitCode.config);
  const errors: string[] = [];
  for (const properties of await plannedProperties(host, directory)) {
    // A node reports the errors that the flags do not cause. That message names its properties file.
    const others = (await loadWithFiles({ env: host.env, properties }, host.readText)).errors;
    const all = (await loadWithFiles({ flags, env: host.env, properties }, host.readText)).errors;
    errors.push(...all.filter((error) => !others.includes(error)));
  }
  if (errors.length > 0) throw new CommandFailed([...new Set(errors)].join("\n"), ExitCode.config);
}
