import { expect, test } from "bun:test";
import { readFile } from "node:fs/promises";
import { sweepOf } from "../support/seeds.ts";
import { formatPage, PAGE, parsePage, rowOf } from "./planted/page.ts";
import { hunt, plantedBugs, scriptCatches, SEEDS_MAX, withPlanted, wrongText, wrongTexts } from "./planted/plant.ts";
import type { PlantedBug } from "./planted/types.ts";

const bugs = await plantedBugs();

test("every planted bug has a unique name, and its line occurs exactly once in the source", async () => {
  for (const bug of bugs) expect(await wrongTexts(bug)).toHaveLength(new Set([bug, ...bug.also ?? []].map(({ file }) => file)).size);
  expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
});

test("every planted bug leaves valid syntax", async () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  for (const bug of bugs) for (const { text } of await wrongTexts(bug)) expect(() => transpiler.scan(text), bug.name).not.toThrow();
});

test("wrongText() refuses a bug whose line is missing, occurs twice or is not changed", async () => {
  const bug: PlantedBug = { name: "x", suite: "raft", file: "lib/sim/suites.ts", line: "SUITES", wrong: "y" };
  expect(await wrongText(bug)).toContain("const y:");
  await expect(wrongText({ ...bug, line: "no such line" })).rejects.toThrow("its line occurs 0 times in lib/sim/suites.ts");
  await expect(wrongText({ ...bug, line: "import" })).rejects.toThrow(/its line occurs ([2-9]|\d\d+) times/);
  await expect(wrongText({ ...bug, wrong: "SUITES" })).rejects.toThrow("it changes nothing");
});

/** The first bug of each suite that the simulator finds within few seeds. Runs of the suite `failover` take too long for this test. */
const quick = ["raft", "peers", "metadata", "storage", "broker", "cluster"].flatMap((suite) =>
  bugs.find((bug) => bug.suite === suite && (bug.seedsMax ?? SEEDS_MAX) <= 50) ?? []
);

// A change of the source can change a run, so that a script no longer reaches its bug.
const scripted = bugs.filter(({ script }) => script !== undefined);

for (const bug of sweepOf([...new Set([...quick, ...scripted])])) {
  test(`the simulator of the suite ${bug.suite} finds: ${bug.name}`, async () => {
    const { script } = bug;
    const caught = await withPlanted(
      bug,
      async (directory) => script === undefined ? (await hunt(bug, directory, 1)).seeds !== null : await scriptCatches(bug, directory),
    );
    expect(caught).toBe(true);
  });
}

test("docs/internals/planted-bugs.md has one row for each planted bug", async () => {
  const rows = parsePage(await readFile(PAGE, "utf8"));
  expect([...rows.keys()].toSorted()).toEqual(bugs.map(({ name }) => name).toSorted());
  for (const { name, suite } of bugs) expect(rows.get(name)).toStartWith(`| ${suite} | ${name} | `);
});

test("formatPage() updates the rows of measured bugs, keeps the others and removes those of deleted bugs", () => {
  const [a, b, c] = ["a", "b", "c"].map((name): PlantedBug => ({ name, suite: "raft", file: "", line: "", wrong: "" })) as [
    PlantedBug,
    PlantedBug,
    PlantedBug,
  ];
  const rows = new Map([a, b, c].map((bug) => [bug.name, rowOf(bug, { caught: [1, 4], missed: 0 })]));
  const before = parsePage(formatPage([a, b, c], rows));
  expect(before).toEqual(rows);
  const after = parsePage(formatPage([c, b], new Map([...before, ["b", rowOf(b, { caught: [3], missed: 2 })]])));
  expect([...after]).toEqual([["c", "| raft | c | 2.5 | 2 | 4 |"], ["b", "| raft | b | not found in 2 | 3 | - |"]]);
});
