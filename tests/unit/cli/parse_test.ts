import { describe, expect, test } from "bun:test";
import { consumeCommand } from "../../../lib/cli/records/consume.ts";
import { debugBundleCommand } from "../../../lib/cli/debug/bundle.ts";
import { command } from "../../../lib/cli/framework/declare.ts";
import { UsageError } from "../../../lib/cli/framework/exit.ts";
import { healthCommand } from "../../../lib/cli/health.ts";
import { parseCommand } from "../../../lib/cli/framework/parse.ts";
import { serveCommand } from "../../../lib/cli/serve/serve.ts";

const sample = command({
  name: "sample",
  summary: "a sample",
  flags: {
    "name": { type: "string", short: "n", value: "NAME", help: "a name", default: "nobody" },
    "key": { type: "string", value: "KEY", help: "a key", mayBeEmpty: true },
    "color": { type: "choice", choices: ["red", "green"], help: "a color" },
    "many": { type: "list", short: "m", value: "ONE", help: "some" },
    "state": { type: "list", value: "STATE", choices: ["Open", "Done"], help: "states" },
    "count": { type: "integer", short: "c", value: "N", help: "how many", min: -5, max: 100, env: "SAMPLE_COUNT" },
    "wait": { type: "duration", help: "how long", default: "2s" },
    "size": { type: "size", help: "how large" },
    "loud": { type: "boolean", short: "l", help: "loud" },
  },
  arguments: { first: { label: "FIRST", help: "the first" }, rest: { label: "REST", help: "the rest", optional: true, many: true } },
  examples: [],
  run: () => Promise.resolve(),
});
const parse = (...words: string[]) => parseCommand(sample, words, {});

describe("parseCommand()", () => {
  test("returns defaults for all flags", () => {
    expect(parse("a").flags).toEqual({
      "name": "nobody",
      "key": null,
      "color": null,
      "many": [],
      "state": [],
      "count": null,
      "wait": 2000,
      "size": null,
      "loud": false,
      "quiet": false,
      "no-color": false,
      "help": false,
    });
  });

  test("ignores upper and lower case in a list of choices", () => {
    expect(parse("a", "--state", "open", "--state", "Done").flags["state"]).toEqual(["Open", "Done"]);
    expect(() => parse("a", "--state", "closed")).toThrow(new UsageError('Invalid "--state closed": accepted are Open, Done'));
  });

  const cases: readonly (readonly [words: string[], flags: object, args?: object])[] = [
    [["a", "--name", "b"], { name: "b" }, { first: "a", rest: [] }],
    [["--name=b=c", "a"], { name: "b=c" }, { first: "a", rest: [] }],
    [["--name=", "a"].slice(1), { name: "nobody" }],
    [["a", "-n", "b"], { name: "b" }],
    [["a", "-nb"], { name: "b" }],
    [["a", "-n=b"], { name: "b" }],
    [["a", "--key", ""], { key: "" }],
    [["a", "--key="], { key: "" }],
    [["a", "--count", "-3"], { count: -3 }],
    [["a", "-c-3"], { count: -3 }],
    [["a", "-m", "1", "--many", "2", "--many=3"], { many: ["1", "2", "3"] }],
    [["a", "-lq"], { loud: true, quiet: true }],
    [["a", "-lc7"], { loud: true, count: 7 }],
    [["--loud", "true"], { loud: true }, { first: "true", rest: [] }],
    [["a", "--wait", "1m30s", "--size", "2KiB"], { wait: 90_000, size: 2048 }],
    [["a", "--", "--name", "-x"], { name: "nobody" }, { first: "a", rest: ["--name", "-x"] }],
    [["-5", "7"], {}, { first: "-5", rest: ["7"] }],
    [["-"], {}, { first: "-", rest: [] }],
    [["a", "--key", "-x"], { key: "-x" }],
    [["a", "--name", "__proto__"], { name: "__proto__" }],
    [["--help", "--count", "5"], { help: true }, {}],
  ];
  for (const [words, flags, args] of cases) {
    test(`reads ${JSON.stringify(words)}`, () => {
      const values = parse(...words);
      expect(values.flags).toMatchObject(flags);
      if (args) expect(values.args).toEqual(args as typeof values.args);
    });
  }

  test("reads a missing flag from the environment", () => {
    expect(parseCommand(sample, ["a"], { SAMPLE_COUNT: "7" }).flags["count"]).toBe(7);
    expect(parseCommand(sample, ["a", "-c", "8"], { SAMPLE_COUNT: "7" }).flags["count"]).toBe(8);
    expect(parseCommand(sample, ["a"], { NO_COLOR: "1" }).flags["no-color"]).toBe(true);
    expect(parseCommand(sample, ["a"], { NO_COLOR: "" }).flags["no-color"]).toBe(false);
    expect(() => parseCommand(sample, ["a"], { SAMPLE_COUNT: "many" })).toThrow('Invalid "SAMPLE_COUNT=many"');
  });

  const refusals: readonly (readonly [words: string[], message: string])[] = [
    [[], "Argument FIRST is missing"],
    [[""], "Argument FIRST is empty"],
    [["a", "--nmae", "b"], 'Unknown flag "--nmae": did you mean "--name"?'],
    [["a", "--name-of-topic", "b"], 'Unknown flag "--name-of-topic": did you mean "--name"?'],
    [["a", "--constructor"], 'Unknown flag "--constructor"'],
    [["a", "-x"], 'Unknown flag "-x"'],
    [["a", "--name"], 'Flag "--name" needs a value'],
    [["a", "--name="], 'Flag "--name" needs a value'],
    [["a", "--name", "--loud"], 'Flag "--name" needs a value'],
    [["a", "--name", "-l"], 'Flag "--name" needs a value'],
    [["a", "--loud=no"], 'Flag "--loud" takes no value'],
    [["a", "--color", "blue"], 'Invalid "--color blue": accepted are red, green'],
    [["a", "--count", "1.5"], 'Invalid "--count 1.5": accepted are whole numbers from -5 to 100'],
    [["a", "--count", "101"], 'Invalid "--count 101": accepted are whole numbers from -5 to 100'],
    [["a", "--wait", "5"], 'Invalid "--wait 5": accepted are durations like 500ms, 30s, 5m, 2h, 7d'],
    [["a", "--size", "big"], 'Invalid "--size big": accepted are sizes like 512, 64KiB, 1MiB'],
  ];
  for (const [words, message] of refusals) {
    test(`refuses ${JSON.stringify(words)}`, () => {
      expect(() => parse(...words)).toThrow(UsageError);
      expect(() => parse(...words)).toThrow(message);
    });
  }

  test("rejects surplus arguments", () => {
    const none = command({ ...sample, arguments: {}, run: () => Promise.resolve() });
    expect(() => parseCommand(none, ["a"], {})).toThrow('Cannot use "a": sample takes flags only');
    const one = command({ ...sample, arguments: { first: { label: "FIRST", help: "" } }, run: () => Promise.resolve() });
    expect(() => parseCommand(one, ["a", "b"], {})).toThrow('Cannot use "b": sample takes FIRST and flags');
  });
});

test("parseCommand() suggests a flag with the same meaning, if the command has one", () => {
  expect(() => parseCommand(healthCommand, ["--admin", "a:1"], {})).toThrow('Unknown flag "--admin": did you mean "--url"?');
  expect(() => parseCommand(healthCommand, ["--brokers=a:1"], {})).toThrow('Unknown flag "--brokers": did you mean "--bootstrap"?');
  expect(() => parseCommand(debugBundleCommand, ["--url", "a:1"], {})).toThrow('Unknown flag "--url": did you mean "--admin"?');
  expect(() => parseCommand(serveCommand, ["--port", "1"], {})).toThrow('Unknown flag "--port": did you mean "--listen"?');
  expect(() => parseCommand(sample, ["a", "--admin"], {})).toThrow(/^Unknown flag "--admin"$/);
});

test("parseCommand() explains an argument that is written as a flag", () => {
  expect(() => parseCommand(sample, ["--first=a"], {})).toThrow('Unknown flag "--first": write FIRST as an argument, without a flag');
});

test("parseCommand() suggests the flag and the value that replace --from-beginning", () => {
  expect(() => parseCommand(consumeCommand, ["a", "--from-beginning"], {})).toThrow('did you mean "--from earliest"?');
  expect(() => parseCommand(healthCommand, ["--from-beginning"], {})).toThrow(/^Unknown flag "--from-beginning"$/);
});
