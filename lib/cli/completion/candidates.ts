/**
 * Finds completions for the last word of a command line. Uses the command declarations, and the names of topics, groups and transactions
 * from the cluster.
 */
import { parseArgs } from "@std/cli/parse-args";
import { brokerSettings, topicSettings } from "../../config/mod.ts";
import type { AdminApi } from "../../client/mod.ts";
import { loadClientConfig } from "../framework/client_config.ts";
import type { Context } from "../framework/context.ts";
import {
  type Argument,
  type Command,
  type CommandTable,
  type Completes,
  DEFAULT_BOOTSTRAP,
  type Flags,
  flagsOf,
  isGroup,
} from "../framework/declare.ts";
import { parseOptionsOf } from "../framework/parse.ts";
import { RegistryClient } from "../schema/registry_client.ts";

export interface Candidates {
  readonly values: readonly (readonly [value: string, meaning: string])[];
  /** Whether the shell should also suggest file names. */
  readonly isFile?: boolean;
}

const NONE: Candidates = { values: [] };

/** Timeout for broker queries during tab completion: the user is waiting. */
const CLUSTER_WAIT_MS = 1000;

/** Returns the completions of the last word. @param words command line after the program name. The last word may be empty. */
export async function candidates(context: Context, commands: CommandTable, words: readonly string[]): Promise<Candidates> {
  const [first = "", ...rest] = words;
  if (words.length <= 1) {
    const shown = Object.entries(commands).filter(([, { hidden }]) => !hidden);
    return { values: [...shown.map(([name, { summary }]) => [name, summary] as const), ["help", "list all commands"]] };
  }
  if (first === "help") return await candidates(context, commands, rest);
  const entry = Object.hasOwn(commands, first) ? commands[first] : undefined;
  if (entry === undefined) return NONE;
  const node = await entry.load();
  if (!isGroup(node)) return await ofCommand(context, node, rest);
  const [second = "", ...words2] = rest;
  if (rest.length <= 1) return { values: node.commands.map(({ name, summary }) => [name, summary] as const) };
  const command = node.commands.find(({ name }) => name === second);
  return command === undefined ? NONE : await ofCommand(context, command, words2);
}

async function ofCommand(context: Context, command: Command, words: readonly string[]): Promise<Candidates> {
  const flags = flagsOf(command);
  const typed = words.at(-1) ?? "";
  const before = walked(flags, words.slice(0, -1));
  const ask: Ask = { context, given: before.given };
  if (before.waiting !== null) return await ofFlag(ask, flags, before.waiting, "");
  const at = typed.indexOf("=");
  if (typed.startsWith("--") && at > 0) return await ofFlag(ask, flags, typed.slice(2, at), typed.slice(0, at + 1));
  if (typed.startsWith("-") && !before.isRest) {
    const open = Object.entries(flags).filter(([name, { type }]) => type === "list" || !before.given.has(name));
    return { values: open.map(([name, { help }]) => [`--${name}`, help] as const) };
  }
  const argument = argumentAt(Object.values(command.arguments), before.positionals);
  return argument?.completes === undefined ? NONE : await ofKind(ask, argument.completes, argument.help, "");
}

/** Stands for the word being completed. No real argument can contain this character. */
const CURSOR = "\0";

interface Walked {
  /** The flag that expects the next word as its value, or null. */
  readonly waiting: string | null;
  readonly given: ReadonlyMap<string, string>;
  readonly positionals: number;
  /** Whether the command line contains `--`: all later words are arguments. */
  readonly isRest: boolean;
}

/**
 * Parses the command line up to the word being completed. Returns the flags, the number of arguments, and any flag that still needs a
 * value.
 */
function walked(flags: Flags, words: readonly string[]): Walked {
  const options = { ...parseOptionsOf(flags), collect: [] };
  const needsValue = (word: string) => Object.keys(flags).some((name) => parseArgs([word, CURSOR], options)[name] === CURSOR);
  // `parseArgs` would take a negative number for flags, and accepts no value that is empty or begins with a dash.
  const plain: string[] = [];
  for (const word of words) {
    const isMisread = /^-\d/.test(word) || /^-|^$/.test(word) && needsValue(plain.at(-1) ?? "");
    plain.push(isMisread ? `.${word}` : word);
  }
  const parsed = parseArgs([...plain, CURSOR], options);
  const names = Object.keys(flags).filter((name) => parsed[name] !== undefined && parsed[name] !== false);
  return {
    waiting: names.find((name) => parsed[name] === CURSOR) ?? null,
    given: new Map(names.filter((name) => parsed[name] !== CURSOR).map((name) => [name, String(parsed[name])])),
    positionals: parsed._.filter((word) => word !== CURSOR).length,
    isRest: words.includes("--"),
  };
}

function argumentAt(all: readonly Argument[], index: number): Argument | undefined {
  return all[index] ?? (all.at(-1)?.many ? all.at(-1) : undefined);
}

interface Ask {
  readonly context: Context;
  readonly given: Walked["given"];
}

async function ofFlag(ask: Ask, flags: Flags, name: string, prefix: string): Promise<Candidates> {
  const flag = Object.hasOwn(flags, name) ? flags[name] : undefined;
  if (flag === undefined) return NONE;
  if ("choices" in flag && flag.choices !== undefined) {
    return { values: flag.choices.map((choice) => [prefix + choice, flag.help] as const) };
  }
  return flag.completes === undefined ? NONE : await ofKind(ask, flag.completes, flag.help, prefix);
}

async function ofKind(ask: Ask, kind: Completes, meaning: string, prefix: string): Promise<Candidates> {
  const named = (names: readonly string[]): Candidates => ({ values: names.map((name) => [prefix + name, meaning] as const) });
  switch (kind) {
    case "file":
    case "directory":
      return { values: [], isFile: true };
    case "topic":
      return named((await asked(ask, (admin) => admin.listTopics())).map(({ name }) => name).sort());
    case "group":
      return named((await asked(ask, (admin) => admin.listGroups())).map(({ groupId }) => groupId).sort());
    case "transaction":
      return named((await asked(ask, (admin) => admin.listTransactions())).map(({ transactionalId }) => transactionalId));
    case "subject":
      return named(await subjects(ask));
    case "topic-setting":
      return { values: topicSettings.map(({ name, doc }) => [prefix + name, doc] as const) };
    case "broker-setting":
      return { values: brokerSettings.map(({ name, doc }) => [prefix + name, doc] as const) };
    default:
      return named(kind);
  }
}

function subjects(ask: Ask): Promise<readonly string[]> {
  return quietly(ask, (context) => new RegistryClient(context, ask.given.get("registry") ?? null).subjects());
}

/** Runs a query against the cluster. */
function asked<T>(ask: Ask, question: (admin: AdminApi) => Promise<readonly T[]>): Promise<readonly T[]> {
  return quietly(ask, ({ clients }) => clients.admin().then(question));
}

/** Runs a query with the client properties. Returns an empty list on failure, because tab completion must not print errors. */
async function quietly<T>({ context, given }: Ask, query: (context: Context) => Promise<readonly T[]>): Promise<readonly T[]> {
  try {
    // Completion must not ask for a password.
    const { options, registryLogin, addresses } = await loadClientConfig({ ...context.host, isInTerminal: false }, {
      "bootstrap": given.get("bootstrap") ?? null,
      "command-config": given.get("command-config") ?? null,
      "profile": given.get("profile") ?? null,
    });
    const clients = context.clientsOf(addresses.bootstrap ?? DEFAULT_BOOTSTRAP, CLUSTER_WAIT_MS, options);
    return await query({ ...context, clientOptions: options, registryLogin, addresses, clients }).finally(() => clients.close());
  } catch (error) {
    if (error instanceof Error) return [];
    throw error;
  }
}
