/**
 * Fuzzes the parsers of the command line tool: arguments, format strings and values. Each must return a valid value or throw a UsageError,
 * and formats must print every record.
 */
import { COMMANDS } from "../../../../lib/cli/commands.ts";
import { type Command, isGroup } from "../../../../lib/cli/framework/declare.ts";
import { UsageError } from "../../../../lib/cli/framework/exit.ts";
import { parseCommand } from "../../../../lib/cli/framework/parse.ts";
import { ByteSink } from "../../../../lib/cli/records/byte_sink.ts";
import { compileFormat, unescaped } from "../../../../lib/cli/records/format.ts";
import { INPUT_FORMATS, recordsOfArguments } from "../../../../lib/cli/records/input.ts";
import { CommandFailed } from "../../../../lib/cli/framework/exit.ts";
import {
  parseDuration,
  parseOffsetSpec,
  parsePairs,
  parsePartitions,
  parseSize,
  parseTopicPartitions,
} from "../../../../lib/cli/framework/values.ts";
import type { IncomingRecord } from "../../../../lib/client/mod.ts";
import type { Draws } from "../../../../lib/sim/random.ts";
import { bytesOf, someText, textOf } from "../text.ts";
import { type Input, must, type Target } from "../target.ts";

const NOW_MS = 1_700_000_000_000;
const commandsByName = new Map<string, Command>();
/** Separates words. Real arguments cannot contain this character. */
const BETWEEN = "\u0001";

const FORMATS = [
  "%t",
  "%p",
  "%o",
  "%T",
  "%D",
  "%k",
  "%v",
  "%s",
  "%K",
  "%S",
  "%h",
  "%%",
  "\\n",
  "\\x00",
  "\\xg0",
  "json",
  "raw",
  "hex",
  "%",
  "\\",
  " ",
];
const TEXTS = [
  "1h30m",
  "500ms",
  "64KiB",
  "-10",
  "@1700000000000",
  "2026-01-31T12:00:00Z",
  "orders:0,3-5",
  "0-99999",
  "a=1",
  "earliest",
  "15m",
];
const WORDS = [
  ...TEXTS,
  ...FORMATS,
  "orders",
  "--help",
  "-qy",
  "--json",
  "--bootstrap=h:1",
  "--timeout",
  "--",
  "-",
  "-n10",
  "--set",
  "node.id=1",
];

export const commands: Target = {
  name: "commands",
  inputsInTest: 1_500,
  async open() {
    for (const [name, { load }] of Object.entries(COMMANDS)) {
      const node = await load();
      if (!isGroup(node)) commandsByName.set(name, node);
      else for (const [inner, command] of Object.entries(node.commands)) commandsByName.set(`${name} ${inner}`, command as Command);
    }
  },
  generate,
  check,
};

function generate(draws: Draws): Input {
  switch (draws.below(4)) {
    case 0:
      return { about: { what: "format" }, bytes: bytesOf(someWords(draws, FORMATS, "")) };
    case 1:
      return { about: { what: "value" }, bytes: bytesOf(someText(draws, TEXTS)) };
    case 2:
      return {
        about: { what: "input", format: draws.pick(INPUT_FORMATS) },
        bytes: bytesOf(someText(draws, ['{"key":"a","value":"b","headers":{"h":"1"}}', "a:b", "0aff", "aGk=", ...WORDS])),
      };
    default: {
      const names = [...commandsByName.keys()];
      const name = draws.pick(names);
      const flags = Object.keys(commandsByName.get(name)!.flags).map((flag) => `--${flag}`);
      return { about: { what: "line", name }, bytes: bytesOf(someWords(draws, [...WORDS, ...flags, ...flags], BETWEEN)) };
    }
  }
}

const someWords = (draws: Draws, known: readonly string[], between: string): string =>
  Array.from({ length: draws.below(7) }, () => someText(draws, known).replaceAll(BETWEEN, "")).join(between);

function check({ about, bytes }: Input): void {
  const text = textOf(bytes);
  switch (about["what"]) {
    case "line": {
      const command = commandsByName.get(String(about["name"]))!;
      const values = orUsageError(() => parseCommand(command, text === "" ? [] : text.split(BETWEEN), {}));
      if (values === null || values.flags["help"] === true) return;
      for (const [name, flag] of Object.entries(command.flags)) {
        const value = values.flags[name];
        must(value !== undefined, () => `--${name} has no value`);
        if (typeof value === "number") must(Number.isSafeInteger(value), () => `--${name} is ${value}`);
        if (flag.type === "choice" && value !== null) must(flag.choices.includes(String(value)), () => `--${name} is "${String(value)}"`);
      }
      return;
    }
    case "format": {
      for (const safe of [true, false]) {
        const print = orUsageError(() => compileFormat(text, { safe }));
        if (print === null) return;
        const sink = new ByteSink();
        for (const record of RECORDS) print(record, sink);
      }
      return void orUsageError(() => unescaped(text));
    }
    case "input":
      try {
        const options = { format: about["format"] as (typeof INPUT_FORMATS)[number], keySeparator: Buffer.from(":"), nullValue: "null" };
        for (const some of recordsOfArguments([text], options)) for (const { where } of some) where();
      } catch (error) {
        if (!(error instanceof CommandFailed)) throw error;
      }
      return;
    default: {
      for (const number of [parseDuration(text), parseSize(text)]) {
        must(number === null || Number.isSafeInteger(number) && number >= 0, () => `"${text}" becomes ${number}`);
      }
      const spec = orUsageError(() => parseOffsetSpec("--from", text, NOW_MS));
      if (typeof spec === "number") must(Number.isSafeInteger(spec) && spec >= 0, () => `"${text}" becomes the offset ${spec}`);
      else if (typeof spec === "object" && spec !== null) {
        must(Object.values(spec).every(Number.isFinite), () => `"${text}" becomes ${JSON.stringify(spec)}`);
      }
      orUsageError(() => parsePairs("--set", [text]));
      orUsageError(() => parseTopicPartitions("--topic", text));
      orUsageError(() => parsePartitions("--partitions", text));
    }
  }
}

/** Returns null after a UsageError. */
function orUsageError<T>(work: () => T): T | null {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    must(error.message.length > 10, "Rejected without a reason");
    return null;
  }
}

/** Records with values that a malicious broker could send. */
const RECORDS: readonly IncomingRecord[] = [-1, 0, NOW_MS, 2 ** 63, -(2 ** 63), 8.64e15].map((timestamp, i) => ({
  topic: "orders\u001b[2J",
  partition: 2 ** 31 - 1,
  offset: Number.MAX_SAFE_INTEGER + i,
  timestamp,
  timestampType: "create",
  key: i === 0 ? null : Uint8Array.of(0xff, 0, 27, 10),
  value: i === 1 ? null : Uint8Array.of(0xc3, 0x28, 9),
  headers: i === 2 ? [] : [{ key: "\u001b", value: null }, { key: "", value: Uint8Array.of(0xff) }],
  leaderEpoch: -1,
}));
