/**
 * Declares commands with their flags, arguments and examples. The declarations drive parsing, `--help`, docs/reference/cli.md and shell completion.
 */
import type { Context } from "./context.ts";

/** Source of completions for a value: the cluster, the disk, or a fixed list. */
export type Completes =
  | "topic"
  | "group"
  | "transaction"
  | "subject"
  | "file"
  | "directory"
  | "topic-setting"
  | "broker-setting"
  | readonly string[];

interface FlagBase {
  /** Description without a full stop. */
  readonly help: string;
  /** One letter, as in `-t`. */
  readonly short?: string;
  /** Environment variable that sets the value if the flag is missing. */
  readonly env?: string;
  readonly completes?: Completes;
}

export type Flag =
  | FlagBase & { readonly type: "boolean" }
  | FlagBase & { readonly type: "string"; readonly value: string; readonly default?: string; readonly mayBeEmpty?: true }
  /** A flag that can be repeated. If it has `choices`, upper and lower case do not matter. */
  | FlagBase & { readonly type: "list"; readonly value: string; readonly choices?: readonly string[] }
  | FlagBase & { readonly type: "choice"; readonly choices: readonly string[]; readonly default?: string }
  | FlagBase & { readonly type: "integer"; readonly value: string; readonly default?: number; readonly min?: number; readonly max?: number }
  /** Milliseconds, written with a unit: `500ms`, `30s`, `5m`, `2h`, `7d`. */
  | FlagBase & { readonly type: "duration"; readonly default?: string }
  /** Bytes, written with or without a unit: `512`, `64KiB`, `1MiB`. */
  | FlagBase & { readonly type: "size"; readonly default?: string };

export type Flags = Readonly<Record<string, Flag>>;

export interface Argument {
  /** Placeholder in the help, such as `TOPIC`. */
  readonly label: string;
  readonly help: string;
  readonly optional?: true;
  /** Whether the argument accepts all remaining words. Only for the last argument. */
  readonly many?: true;
  readonly mayBeEmpty?: true;
  readonly completes?: Completes;
}

export type Arguments = Readonly<Record<string, Argument>>;

type HasDefault<F> = F extends { readonly default: string | number } ? true : false;
type FlagValue<F extends Flag> = F extends { type: "boolean" } ? boolean
  : F extends { type: "list" } ? readonly string[]
  : F extends { type: "choice"; choices: readonly (infer Choice)[] } ? Choice | (HasDefault<F> extends true ? never : null)
  : F extends { type: "string" } ? string | (HasDefault<F> extends true ? never : null)
  : number | (HasDefault<F> extends true ? never : null);

export type FlagValues<F extends Flags> = { readonly [Name in keyof F]: FlagValue<F[Name]> };
export type ArgumentValues<A extends Arguments> = {
  readonly [Name in keyof A]: A[Name] extends { many: true } ? readonly string[]
    : A[Name] extends { optional: true } ? string | null
    : string;
};

export interface Example {
  readonly command: string;
  readonly does: string;
}

interface Declaration<F extends Flags, A extends Arguments> {
  readonly name: string;
  /** One line for command lists, in lower case and without a full stop. */
  readonly summary: string;
  /** Further text for `--help` and docs/reference/cli.md, with lines of up to 100 characters. */
  readonly details?: string;
  readonly flags: F;
  readonly arguments: A;
  readonly examples: readonly Example[];
  /** Whether the command connects to a cluster. Adds --bootstrap, --timeout, and the flags for client properties such as --profile. */
  readonly connects?: boolean;
  /** Default of --timeout, if not 30s. A command that must answer soon during an outage has a shorter one. */
  readonly timeout?: string;
  /** Whether the command deletes data. If so, it gets a --yes flag for skipping the confirmation prompt. */
  readonly isDestructive?: boolean;
  /** Description of the JSON output. If set, the command has the flag --json. */
  readonly json?: string;
  /** Whether the command handles Ctrl-C itself, by watching `context.interrupted`. Otherwise Ctrl-C ends the process at once. */
  readonly endsWhenInterrupted?: boolean;
  /** Whether the command handles signals and ends the process itself. */
  readonly ownsProcess?: boolean;
  readonly run: (context: Context, values: { readonly flags: FlagValues<F>; readonly args: ArgumentValues<A> }) => Promise<void>;
}

/** A declared command with the types of its flags erased, so that different commands can be stored in one list. */
export interface Command extends Omit<Declaration<Flags, Arguments>, "run"> {
  readonly run: (context: Context, values: CommandValues) => Promise<void>;
}

export interface CommandValues {
  readonly flags: Readonly<Record<string, FlagValue<Flag>>>;
  readonly args: Readonly<Record<string, string | readonly string[] | null>>;
}

/** Commands with a common first word, such as `topic list` and `topic create`. */
export interface CommandGroup {
  readonly name: string;
  readonly summary: string;
  readonly commands: readonly Command[];
}

export interface Entry {
  readonly summary: string;
  readonly load: () => Promise<Command | CommandGroup>;
  /** Leaves the command out of `--help` and the documentation, because only the completion scripts of shells call it. */
  readonly hidden?: true;
}

/** All commands and groups by their first word. */
export type CommandTable = Readonly<Record<string, Entry>>;

export const isGroup = (node: Command | CommandGroup): node is CommandGroup => "commands" in node;

export function command<const F extends Flags, const A extends Arguments>(declaration: Declaration<F, A>): Command {
  // The cast is safe, because the parser creates the values from the same declaration.
  return declaration as unknown as Command;
}

const COMMON_FLAGS = {
  "quiet": { type: "boolean", short: "q", help: "print only errors to standard error" },
  "no-color": { type: "boolean", env: "NO_COLOR", help: "disable colours, which are only used on a terminal" },
  "help": { type: "boolean", short: "h", help: "print this help" },
} as const satisfies Flags;

export const DEFAULT_BOOTSTRAP = "127.0.0.1:9092";

const CONNECT_FLAGS = {
  "bootstrap": {
    type: "string",
    short: "b",
    value: "HOST:PORT",
    help: `brokers of the cluster, separated by commas; default BARNABAS_BOOTSTRAP, the profile, or ${DEFAULT_BOOTSTRAP}`,
  },
  "timeout": { type: "duration", default: "30s", help: "timeout for requests to the cluster" },
  "command-config": {
    type: "string",
    value: "FILE",
    help: "client properties with TLS, login and addresses; default BARNABAS_COMMAND_CONFIG",
    completes: "file",
  },
  "profile": { type: "string", value: "NAME", help: "use ~/.config/barnabas/profiles/NAME.properties; default BARNABAS_PROFILE" },
  "command-property": { type: "list", short: "X", value: "NAME=VALUE", help: "a client property that is not secret" },
} as const satisfies Flags;

const YES_FLAG = { "yes": { type: "boolean", short: "y", help: "skip the confirmation; required without a terminal" } } as const;

const HELP_FLAG = { "help": COMMON_FLAGS.help } as const;

/** Returns all flags of a command: first those that it declares, then the common ones such as --json. */
export function flagsOf(
  command: Pick<Command, "flags" | "connects" | "timeout" | "isDestructive" | "json" | "ownsProcess">,
): Flags {
  if (command.ownsProcess) return { ...command.flags, ...HELP_FLAG };
  return {
    ...command.flags,
    ...(command.isDestructive ? YES_FLAG : {}),
    ...(command.connects ? CONNECT_FLAGS : {}),
    ...(command.timeout === undefined ? {} : { "timeout": { ...CONNECT_FLAGS.timeout, default: command.timeout } }),
    ...(command.json === undefined ? {} : { "json": { type: "boolean", help: `print JSON: ${command.json}` } as const }),
    ...COMMON_FLAGS,
  };
}
