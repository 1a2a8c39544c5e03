import { expect, test } from "bun:test";
import { COMMANDS } from "../../../lib/cli/commands.ts";
import { flagsOf, isGroup } from "../../../lib/cli/framework/declare.ts";
import { parseCommand } from "../../../lib/cli/framework/parse.ts";
import { cliPage } from "../../../scripts/cli_page.ts";

test("docs/reference/cli.md is up to date: generate it with bun scripts/cli_page.ts", async () => {
  expect(await Bun.file(new URL("../../../docs/reference/cli.md", import.meta.url)).text()).toBe(await cliPage());
});

test("declarations have matching summaries, descriptions for all flags and arguments, and examples", async () => {
  for (const [name, { summary, load }] of Object.entries(COMMANDS)) {
    const node = await load();
    expect([name, node.name, node.summary]).toEqual([name, name, summary]);
    for (const command of isGroup(node) ? node.commands : [node]) {
      expect([command.name, command.examples.length > 0]).toEqual([command.name, true]);
      const shorts = Object.values(flagsOf(command)).flatMap(({ short }) => short ?? []);
      expect([command.name, shorts]).toEqual([command.name, [...new Set(shorts)]]);
      const sentences = [command.summary, ...Object.values(flagsOf(command)).map(({ help }) => help)];
      for (const sentence of sentences) expect(sentence).toMatch(/^\S.{2,}[^.\s]$/s);
      const args = Object.values(command.arguments);
      expect(args.slice(0, -1).every(({ many, optional }) => !many && !optional)).toBe(true);
    }
  }
});

/** Splits a command line into words, as a shell does. Supports quotes, but no variables. */
function words(line: string): readonly string[] {
  return [...line.matchAll(/(?:'([^']*)'|"((?:\\.|[^"])*)"|([^\s'"]+))(?=\s|$)/g)].map(([, single, double, bare]) =>
    single ?? double ?? bare ?? ""
  );
}

test("every example is a valid command line", async () => {
  let tried = 0;
  for (const { load } of Object.values(COMMANDS)) {
    const node = await load();
    for (const owner of isGroup(node) ? node.commands : [node]) {
      for (const { command: line } of owner.examples) {
        for (const part of line.replace(/^source <\((.*)\)$/, "$1").split(/\s[|>]\s/)) {
          const [program, first = "", ...rest] = words(part);
          if (program !== "barnabas") continue;
          const called = await COMMANDS[first]!.load();
          const command = isGroup(called) ? called.commands.find(({ name }) => name === rest[0])! : called;
          expect(() => parseCommand(command, isGroup(called) ? rest.slice(1) : rest, {})).not.toThrow();
          tried++;
        }
      }
    }
  }
  expect(tried).toBeGreaterThan(40);
});
