/** Runs the commands of documentation pages and compares their output with the pages. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { type Block, blocksOf, PageRun, shows } from "../../support/docs/page.ts";

setDefaultTimeout(120_000);

const PAGES = [
  "develop/filters.md",
  "start/first-ten-minutes.md",
  "reference/http-api.md",
  "reference/limits.md",
  "develop/queues.md",
  "operate/security.md",
  "operate/tiered-storage.md",
];

describe("docs", () => {
  for (const page of PAGES) {
    test(`${page} does what it says`, async () => {
      const blocks = blocksOf(await Bun.file(new URL(`../../../docs/${page}`, import.meta.url)).text());
      await using run = await PageRun.open();
      let printed: string | null = null;
      for (const block of blocks) {
        if (block.language === "sh" && block.isRun) printed = await run.run(block);
        else if (block.language === "text" && printed !== null) {
          if (!shows(block.text, printed)) expect({ line: block.line, printed }).toEqual({ line: block.line, printed: block.text });
          printed = null;
        }
      }
    });
  }
});

test("README.md opens with npm start, npm test and a first record", async () => {
  const text = await Bun.file(new URL("../../../README.md", import.meta.url)).text();
  const { scripts } = await Bun.file(new URL("../../../package.json", import.meta.url)).json();
  const [start, tests, record] = blocksOf(text);
  expect(text.indexOf("npm test")).toBeLessThan(text.indexOf("releases/latest"));
  expect(tests!.text).toStartWith("npm test ");
  // Runs the scripts without npm, which would keep the data in the clone.
  const expanded = (block: Block): Block => {
    const lines = block.text.replace(/^npm (?:run -s (\S+) --|(start))/gm, (_, script, start) => scripts[script ?? start]);
    return { ...block, text: lines.replaceAll("node scripts/run.mjs bun main.ts", "barnabas") };
  };
  await using run = await PageRun.open();
  await run.run(expanded(start!));
  expect(await run.run(expanded(record!))).toContain("one espresso");
});

test("the cluster tour of README.md does what it says", async () => {
  const text = await Bun.file(new URL("../../../README.md", import.meta.url)).text();
  const [, tour = ""] = /^## A cluster\n([^]*?)^## /m.exec(text) ?? [];
  await using run = await PageRun.open();
  for (const [at, block] of blocksOf(tour).entries()) {
    const expected = blocksOf(tour)[at + 1];
    if (block.language !== "sh") continue;
    let printed = await run.run(block);
    if (expected?.language !== "text") continue;
    // The other nodes may not have noticed a failure yet. Columns are wider with other ports.
    const squeeze = (table: string) => table.replace(/ +/g, " ");
    while (!shows(squeeze(expected.text), squeeze(printed))) printed = await run.run(block);
  }
});

test("the secure cluster of README.md uses commands that security.md runs", async () => {
  const [readme, page] = await Promise.all(
    ["README.md", "docs/operate/security.md"].map((path) => Bun.file(new URL(`../../../${path}`, import.meta.url)).text()),
  );
  const lines = blocksOf(/^## A secure cluster\n([^]*?)^## /m.exec(readme!)![1]!).flatMap(({ text }) => text.split("\n"));
  expect(lines.length).toBeGreaterThan(3);
  for (const line of lines) expect(page).toContain(`\n${line.replace(/\s+#.*/, "")}`);
});

test("shows() takes … for anything, and nothing else for granted", () => {
  expect(shows("a\n…\nc", "a\nb\nb\nc\n")).toBe(true);
  expect(shows("a.c", "abc")).toBe(false);
  expect(shows("a", "a\nb")).toBe(false);
});
