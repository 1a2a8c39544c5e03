/** Parses a command line according to the command's declaration. Suggests the closest name for an unknown flag. */
import { parseArgs, type ParseOptions } from "@std/cli/parse-args";
import { suggestion } from "../../base/mod.ts";
import { type Command, type CommandValues, type Flag, type Flags, flagsOf } from "./declare.ts";
import { UsageError } from "./exit.ts";
import { parseDuration, parseSize } from "./values.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Names that Kafka's tools have for the same flags. */
const ALIASES: ReadonlyMap<string, string> = new Map([["bootstrap-server", "bootstrap"], ["bootstrap-servers", "bootstrap"]]);

const flagName = (written: string): string => ALIASES.get(written) ?? written;

/** Flags of other commands and tools that `suggestion` cannot translate, each with the flag to suggest and its value, if it needs one. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["admin", "url"],
  ["url", "admin"],
  ["broker", "bootstrap"],
  ["brokers", "bootstrap"],
  ["broker-list", "bootstrap"],
  ["port", "listen"],
  ["from-beginning", "from earliest"],
]);

/** Returns the values of all flags and arguments. With --help, other flags are not validated. @throws {UsageError} */
export function parseCommand(command: Command, words: readonly string[], env: Environment): CommandValues {
  const flags = flagsOf(command);
  const { options, rest } = spelledOut(command, flags, words);
  const given = parseArgs(options, parseOptionsOf(flags));
  const values = Object.fromEntries(Object.entries(flags).map(([name, flag]) => [name, valueOf(name, flag, given[name], env)]));
  if (values["help"] === true) return { flags: values, args: {} };
  return { flags: values, args: argumentsOf(command, rest) };
}

/** Describes the flags for `parseArgs`. */
export function parseOptionsOf(flags: Flags): ParseOptions {
  const names = Object.keys(flags);
  const aliasesOf = (name: string) => [...flags[name]!.short ?? "", ...ALIASES.keys().filter((alias) => flagName(alias) === name)];
  return {
    string: names.filter((name) => flags[name]!.type !== "boolean"),
    boolean: names.filter((name) => flags[name]!.type === "boolean"),
    collect: names.filter((name) => flags[name]!.type === "list"),
    alias: Object.fromEntries(names.map((name) => [name, aliasesOf(name)])),
  };
}

/**
 * Separates flags from positional arguments, and normalizes the flags to `--name=value`. `parseArgs` alone reports no errors, and misreads
 * `--from -10` and `-torders` (decision 101).
 */
function spelledOut(
  command: Command,
  flags: Flags,
  words: readonly string[],
): { readonly options: readonly string[]; readonly rest: readonly string[] } {
  const byShort = new Map(Object.entries(flags).flatMap(([name, { short }]) => short === undefined ? [] : [[short, name] as const]));
  const options: string[] = [];
  const rest: string[] = [];
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    if (word === "--") {
      rest.push(...words.slice(at + 1));
      break;
    }
    // These words are arguments, not flags: a single dash (standard input) and negative numbers.
    if (!/^-[^\d]/.test(word)) {
      rest.push(word);
      continue;
    }
    refuseArgumentAsFlag(command, flags, word);
    const { name, value, next } = named(flags, byShort, word);
    const flag = flags[name]!;
    if (next !== undefined) words = [...words.slice(0, at + 1), next, ...words.slice(at + 1)];
    if (flag.type === "boolean") {
      if (value !== undefined) throw new UsageError(`Flag "--${name}" takes no value`);
      options.push(`--${name}`);
      continue;
    }
    const taken = value ?? words[++at];
    const mayBeEmpty = flag.type === "string" && flag.mayBeEmpty === true;
    if (taken === undefined || taken === "" && !mayBeEmpty || value === undefined && isFlag(flags, byShort, taken)) {
      throw new UsageError(`Flag "--${name}" needs a value`);
    }
    options.push(`--${name}=${taken}`);
  }
  return { options, rest };
}

/**
 * Parses one flag, such as `--topic=a` or `-ta`, into its long name and its value, if attached. If short flags are combined (`-qy`), parses
 * only the first and returns the rest (`-y`) as `next`.
 */
function named(
  flags: Flags,
  byShort: ReadonlyMap<string, string>,
  word: string,
): { readonly name: string; readonly value?: string; readonly next?: string } {
  if (word.startsWith("--")) {
    const at = word.indexOf("=");
    const written = word.slice(2, at < 0 ? undefined : at);
    const name = flagName(written);
    if (!Object.hasOwn(flags, name)) throw new UsageError(`Unknown flag "--${written}"${nearestFlag(flags, written)}`);
    return at < 0 ? { name } : { name, value: word.slice(at + 1) };
  }
  const name = byShort.get(word[1]!);
  if (name === undefined) throw new UsageError(`Unknown flag "-${word[1]}"${nearestFlag(flags, word.slice(1))}`);
  if (word.length === 2) return { name };
  if (flags[name]!.type === "boolean") return { name, next: `-${word.slice(2)}` };
  return { name, value: word.slice(word[2] === "=" ? 3 : 2) };
}

/** Explains flags of Kafka's tools that are arguments here, such as `--topic`. @throws {UsageError} */
function refuseArgumentAsFlag(command: Command, flags: Flags, word: string): void {
  const name = /^--([^=]+)/.exec(word)?.[1] ?? "";
  const argument = Object.values(command.arguments).find(({ label }) => label.split(/\W/)[0] === name.toUpperCase());
  if (argument === undefined || Object.hasOwn(flags, name)) return;
  throw new UsageError(`Unknown flag "--${name}": write ${argument.label} as an argument, without a flag`);
}

function isFlag(flags: Flags, byShort: ReadonlyMap<string, string>, word: string): boolean {
  if (word === "--") return true;
  return word.startsWith("--") ? Object.hasOwn(flags, flagName(word.slice(2).split("=")[0]!)) : /^-\D$/.test(word) && byShort.has(word[1]!);
}

function nearestFlag(flags: Flags, name: string): string {
  const synonym = SYNONYMS.get(name);
  if (synonym !== undefined && Object.hasOwn(flags, synonym.split(" ")[0]!)) return `: did you mean "--${synonym}"?`;
  // Kafka's tools have longer names for some flags, such as `--timeout-ms`.
  const shorter = Object.keys(flags).find((known) => name.startsWith(`${known}-`));
  return suggestion(shorter ?? name, Object.keys(flags)).replace(/"(.+)"/, '"--$1"');
}

function valueOf(name: string, flag: Flag, given: unknown, env: Environment): CommandValues["flags"][string] {
  if (flag.type === "list") return ((given ?? []) as readonly string[]).map((word) => chosen(name, flag.choices, word));
  const set = flag.env === undefined ? undefined : env[flag.env] || undefined;
  // Any non-empty value of the environment variable enables the flag, as defined for NO_COLOR.
  if (flag.type === "boolean") return given === true || set !== undefined;
  const where = given === undefined && set !== undefined ? `${flag.env}=${set}` : `--${name} ${String(given)}`;
  const text = (given as string | undefined) ?? set ?? flag.default;
  if (text === undefined) return null;
  const refuse = (accepted: string): never => {
    throw new UsageError(`Invalid "${where}": ${accepted}`);
  };
  switch (flag.type) {
    case "string":
      return String(text);
    case "choice":
      return flag.choices.includes(String(text)) ? String(text) : refuse(`accepted are ${flag.choices.join(", ")}`);
    case "duration":
      return parseDuration(String(text)) ?? refuse("accepted are durations like 500ms, 30s, 5m, 2h, 7d");
    case "size":
      return parseSize(String(text)) ?? refuse("accepted are sizes like 512, 64KiB, 1MiB");
    case "integer": {
      const { min = Number.MIN_SAFE_INTEGER, max = Number.MAX_SAFE_INTEGER } = flag;
      const number = /^-?\d{1,16}$/.test(String(text)) ? Number(text) : NaN;
      if (number >= min && number <= max) return number;
      return refuse(
        `accepted are whole numbers${flag.min === undefined ? "" : ` from ${min}`}${flag.max === undefined ? "" : ` to ${max}`}`,
      );
    }
  }
}

function chosen(name: string, choices: readonly string[] | undefined, word: string): string {
  if (choices === undefined) return word;
  const found = choices.find((choice) => choice.toLowerCase() === word.toLowerCase());
  if (found === undefined) throw new UsageError(`Invalid "--${name} ${word}": accepted are ${choices.join(", ")}`);
  return found;
}

function argumentsOf(command: Command, words: readonly string[]): CommandValues["args"] {
  const args: Record<string, string | readonly string[] | null> = {};
  let at = 0;
  for (const [name, { label, optional, many, mayBeEmpty }] of Object.entries(command.arguments)) {
    const taken = many ? words.slice(at) : words.slice(at, at + 1);
    at += taken.length;
    if (taken.length === 0 && !optional) throw new UsageError(`Argument ${label} is missing`);
    if (taken.includes("") && !mayBeEmpty) throw new UsageError(`Argument ${label} is empty`);
    args[name] = many ? taken : taken[0] ?? null;
  }
  if (at < words.length) {
    const takes = Object.values(command.arguments).map(({ label }) => label).join(" ");
    throw new UsageError(`Cannot use "${words[at]}": ${command.name} takes ${takes === "" ? "flags only" : `${takes} and flags`}`);
  }
  return args;
}
