/** Asks for confirmation before data is deleted. Without a terminal, --yes is required. */
import type { Context } from "./context.ts";
import { CommandFailed, UsageError } from "./exit.ts";
import { visible } from "./output.ts";
import { counted } from "../../base/mod.ts";

/**
 * Asks the user to confirm an action. The question names the cluster.
 * @param what the action and its loss, for example `Delete 2 topics: a, b, with 50 records`. A function is not called with --yes.
 * If it returns null, nothing is lost, and there is no question.
 * @param nameTarget names what the action changes, if that is not the cluster at the bootstrap address.
 * @throws {CommandFailed} for any answer except yes.
 * @throws {UsageError} without a terminal.
 */
export async function confirm(
  context: Context,
  what: string | (() => Promise<string | null>),
  nameTarget?: () => string | Promise<string>,
): Promise<void> {
  const { host, common, clients } = context;
  if (common.yes) return;
  const action = typeof what === "string" ? what : await what();
  if (action === null) return;
  const nameCluster = async () => clients.bootstrap === "" ? null : clusterName(await clients.clusterId(), clients.bootstrap);
  const target = await (nameTarget ?? nameCluster)();
  const question = visible(`${target === null ? "" : `${target}: `}${action}?`);
  if (!host.isInTerminal || !host.isTerminal) throw new UsageError(`${question} There is no terminal to ask for confirmation: add --yes`);
  const answer = await host.ask(`${question} [y/N] `);
  if (!/^y(?:es)?$/i.test(answer?.trim() ?? "")) throw new CommandFailed("Nothing was changed: the answer was not yes");
}

export const clusterName = (id: string | null, place: string): string => `Cluster ${id ?? "with unknown id"} at ${place}`;

/** Formats a count and a list of names, such as `2 topics: a, b`. Shows at most ten names. */
export function listed(noun: string, names: readonly string[]): string {
  const shown = names.length > NAMES_SHOWN
    ? `${names.slice(0, NAMES_SHOWN).join(", ")} and ${names.length - NAMES_SHOWN} more`
    : names.join(", ");
  return `${counted(names.length, noun)}: ${shown}`;
}

const NAMES_SHOWN = 10;
