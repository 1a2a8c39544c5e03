/** Asks for confirmation before data is deleted. Without a terminal, --yes is required. */
import type { Context } from "./context.ts";
import { CommandFailed, UsageError } from "./exit.ts";
import { counted } from "./values.ts";

/**
 * Asks the user to confirm an action.
 * @param what the action, for example `Delete 2 topics: a, b`.
 * @throws {CommandFailed} for any answer except yes.
 * @throws {UsageError} without a terminal.
 */
export async function confirm({ host, common }: Context, what: string): Promise<void> {
  if (common.yes) return;
  if (!host.isInTerminal || !host.isTerminal) throw new UsageError(`${what}? There is no terminal to ask for confirmation: add --yes`);
  const answer = await host.ask(`${what}? [y/N] `);
  if (!/^y(?:es)?$/i.test(answer?.trim() ?? "")) throw new CommandFailed("Nothing was changed: the answer was not yes");
}

/** Formats a count and a list of names, such as `2 topics: a, b`. Shows at most ten names. */
export function listed(noun: string, names: readonly string[]): string {
  const shown = names.length > NAMES_SHOWN
    ? `${names.slice(0, NAMES_SHOWN).join(", ")} and ${names.length - NAMES_SHOWN} more`
    : names.join(", ");
  return `${counted(names.length, noun)}: ${shown}`;
}

const NAMES_SHOWN = 10;
