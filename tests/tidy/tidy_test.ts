/**
 * Checks all files of the repository against the rules in tests/tidy. Each rule is first tested with samples that break it, so that it cannot pass by
 * finding nothing.
 */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { moduleDiagram } from "../../scripts/module_diagram.ts";
import { forbiddenImports, importCircles, tableErrors } from "./modules.ts";
import * as rules from "./rules.ts";
import { type Source, source } from "./source.ts";

const root = join(import.meta.dir, "../..");
const listed = Bun.spawnSync(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], { cwd: root, stderr: "ignore" });
/** Without a git repository, all files in these folders are checked. */
const tracked = listed.exitCode === 0
  ? listed.stdout.toString().split("\0").filter((path) => path !== "")
  : ["lib", "console", "tests", "bench", "scripts", "docs", ".ci"].flatMap((
    top,
  ) => [...new Bun.Glob(`${top}/**/*`).scanSync({ cwd: root, dot: true })])
    .concat([...new Bun.Glob("*").scanSync({ cwd: root, dot: true })]);

/** Deleted but not yet committed files are still listed. */
const texts = new Map<string, string>();
for (const path of tracked) {
  const file = Bun.file(join(root, path));
  if (/\.(?:ts|tsx|css|mjs|js|json|md|py|txt|xml|c|java|yml|yaml)$|^(?:Dockerfile|\.ci\/run)$/.test(path) && await file.exists()) {
    texts.set(path, await file.text());
  }
}
const pick = (pattern: RegExp): readonly Source[] =>
  [...texts].filter(([path]) => pattern.test(path)).map(([path, text]) => source(path, text));
const lib = pick(/^lib\/.*(?<!\.d)\.ts$/);
const entryPoints = pick(/^(?:main|mod|client)\.ts$/);
const tests = pick(/^tests\/.*\.ts$/);
const product = [...lib, ...entryPoints];

/** Checks that a rule finds one violation in each bad sample and none in the good ones. */
function checkRule(rule: (file: Source) => readonly string[], path: string, bad: readonly string[], good: readonly string[]): void {
  for (const text of bad) expect({ text, problems: rule(source(path, text)).length }).toEqual({ text, problems: 1 });
  for (const text of good) expect({ text, problems: rule(source(path, text)) }).toEqual({ text, problems: [] });
}

test("the rules get all files", () => {
  expect(lib.length).toBeGreaterThan(150);
  expect(tests.length).toBeGreaterThan(40);
});

describe("source()", () => {
  test("separates code from comments, strings, templates and regular expressions", () => {
    const { code, withoutComments } = source(
      "a.ts",
      'const a = "Bun"; // Bun\nconst b = `x${Bun.c}y${`${d}`}`; /* Bun\n */ const e = /"Bun/g / 2;',
    );
    expect(code.replace(/ +/g, " ")).toBe('const a = " "; \nconst b = ` {Bun.c} {` {d}`}`; \n const e = / g / 2;');
    expect(withoutComments).toContain('"Bun"');
  });

  test("recognizes imports and whether they import only types", () => {
    const { imports } = source(
      "a.ts",
      'import type { A } from "./a.ts";\nimport { type B,\n type C } from "./b.ts";\nimport { type D, e } from "./d.ts";\nexport * from "./e.ts";\nconst f = await import("./f.ts");\n// import "./g.ts"\nimport "./h.ts";',
    );
    expect(imports.map(({ specifier, typeOnly, line }) => [specifier, typeOnly, line])).toEqual([
      ["./a.ts", true, 1],
      ["./b.ts", true, 3],
      ["./d.ts", false, 4],
      ["./e.ts", false, 5],
      ["./f.ts", false, 6],
      ["./h.ts", false, 8],
    ]);
  });
});

describe("imports between modules", () => {
  const violations = (path: string, text: string) => forbiddenImports(source(path, text));

  test("must be in the table", () => {
    expect(violations("lib/raft/a.ts", 'import { a } from "../storage/mod.ts";')).toHaveLength(1);
    expect(violations("lib/storage/a.ts", 'import { a } from "../broker/mod.ts";')).toHaveLength(1);
    expect(violations("lib/protocol/a.ts", 'const a = import("../io/mod.ts");')).toHaveLength(1);
    expect(violations("lib/unknown/a.ts", "")).toHaveLength(1);
    expect(violations("lib/unknown.ts", "")).toHaveLength(1);
    expect(violations("lib/raft/a.ts", 'import { a } from "../../tests/a.ts";')).toHaveLength(1);
  });

  test("are drawn in docs/internals/architecture.md: update it with bun scripts/module_diagram.ts", () => {
    const sample = {
      a: { imports: { b: "", c: "" }, types: { d: "" } },
      b: { imports: { c: "" } },
      c: { imports: {} },
      d: { imports: {} },
    };
    expect(moduleDiagram(sample).split("\n").slice(2, -1)).toEqual(["  a --> b", "  a -.-> d", "  b --> c"]);
    expect(/^```mermaid\n[^]*?^```$/m.exec(texts.get("docs/internals/architecture.md")!)?.[0]).toBe(moduleDiagram());
  });

  test("must use mod.ts, except for types from interface files", () => {
    expect(violations("lib/broker/a.ts", 'import { a } from "../storage/wal/a.ts";')).toHaveLength(1);
    expect(violations("lib/broker/a.ts", 'import { a } from "../storage/types.ts";')).toHaveLength(1);
    expect(violations("lib/broker/a.ts", 'import type { a } from "../storage/wal/a.ts";')).toHaveLength(1);
    expect(violations("lib/broker/a.ts", 'import type { a } from "../storage/types.ts";')).toEqual([]);
    expect(violations("lib/broker/a.ts", 'import { a } from "../storage/mod.ts";')).toEqual([]);
  });

  test("lead from features to the broker, never back", () => {
    expect(violations("lib/registry/a.ts", 'import { a } from "../broker/mod.ts";')).toEqual([]);
    for (const feature of ["bucket", "diagnosis", "formats", "http", "queues", "registry", "search", "transfer"]) {
      expect(violations("lib/broker/a.ts", `import type { a } from "../${feature}/mod.ts";`)).toHaveLength(1);
    }
    expect(violations("lib/registry/a.ts", 'import { a } from "../admin/mod.ts";')).toHaveLength(1);
  });

  test("keep the state of the registry pure", () => {
    const importing = (specifier: string) => violations("lib/registry/state/a.ts", `import { a } from "${specifier}";`).length;
    expect(["./b.ts", "../../formats/mod.ts"].map(importing)).toEqual([0, 0]);
    expect(["../topic/b.ts", "../../io/mod.ts", "../../broker/mod.ts", "hono"].map(importing)).toEqual([1, 1, 1, 1]);
  });

  test("may be limited to types", () => {
    expect(violations("lib/storage/a.ts", 'import { a } from "../raft/mod.ts";')).toHaveLength(1);
    expect(violations("lib/storage/a.ts", 'import type { a } from "../raft/mod.ts";')).toEqual([]);
  });

  test("include packages and lib/io/real", () => {
    expect(violations("lib/state/a.ts", 'import { readFile } from "node:fs";')).toHaveLength(1);
    expect(violations("lib/broker/a.ts", 'import { Hono } from "hono";')).toHaveLength(1);
    expect(violations("lib/broker/a.ts", 'import { createRealIo } from "../io/real/mod.ts";')).toHaveLength(1);
  });

  test("have no cycles, and a reason each", () => {
    expect(tableErrors({ a: { imports: { b: "x" } }, b: { imports: { a: "x" } } })).toHaveLength(1);
    expect(tableErrors({ a: { imports: { b: "x" } } })).toHaveLength(1);
    expect(tableErrors({ a: { imports: { b: " " } }, b: { imports: {} } })).toHaveLength(1);
    expect(tableErrors()).toEqual([]);
  });

  test("follow the table in all of lib", () => {
    expect(lib.flatMap((file) => forbiddenImports(file))).toEqual([]);
  });
});

describe("only lib/io uses the machine", () => {
  test("the rule finds direct uses", () => {
    checkRule(rules.rawMachine, "lib/broker/a.ts", [
      "const a = Bun.file(b);",
      "const a = Date.now();",
      "const a = new Date();",
      "const a = performance.now();",
      "setTimeout(a, 1);",
      "const { a } = { a: setInterval };",
      "setImmediate(a);",
      "queueMicrotask(a);",
      "const a = Math.random();",
      "const a = crypto.randomBytes(4);",
      "const a = process.env;",
      "const a = await fetch(b);",
      "const a = globalThis;",
      "const a = `${Bun}`;",
      "const a = new WeakRef(b);",
    ], [
      "const a = new Date(ms).toISOString();",
      "const a = await partition.fetch(b);",
      "class A { fetch(b: C): D { return b; } }",
      "// Date.now()\nconst a = 'process.roles';",
      "const a = io.clock.setTimer; this.process.stop();",
    ]);
  });

  test("only clock.ts uses timers and clocks that a test can fake", () => {
    const bad = ["setImmediate(a);", "process.nextTick(a);", "a(Date.now());", "AbortSignal.timeout(1);", 'import a from "node:timers";'];
    checkRule(rules.fakeableTime, "lib/io/a.ts", bad, ["realTimers.after(1, a);", "socket.setTimeout(1);", "new Date(a);"]);
    // Only the command line uses process.ts.
    expect(lib.filter(({ path }) => !/^lib\/io\/real\/(?:clock|process)\.ts$/.test(path)).flatMap(rules.fakeableTime)).toEqual([]);
  });

  test("no other module does", () => {
    expect(lib.filter(({ path }) => !path.startsWith("lib/io/")).flatMap(rules.rawMachine)).toEqual([]);
  });
});

describe("errors are not ignored", () => {
  test("the rule finds empty catch blocks", () => {
    checkRule(rules.swallowedErrors, "lib/a/a.ts", [
      "try { a(); } catch {}",
      "try { a(); } catch (error) { /* fine */ }",
      "a().catch(() => {});",
      "a().catch((_error) => undefined);",
      "a().catch(() => {\n // never mind\n});",
    ], [
      "try { a(); } catch { return null; }",
      "a().catch((error) => log(error));",
      "// catch {}",
    ]);
  });

  test("product, scripts and benchmarks", () => {
    // Tests may ignore the rejection of a promise that they check later.
    expect([...product, ...pick(/^(?:scripts|bench)\/.*\.(?:ts|mjs)$/)].flatMap(rules.swallowedErrors)).toEqual([]);
  });
});

describe("no code is unfinished", () => {
  test("the rule finds notes", () => {
    const mark = (word: string) => `// ${word}: later`;
    checkRule(rules.unfinished, "lib/a/a.ts", [
      mark("TO" + "DO"),
      mark("FIX" + "ME"),
      mark("XX" + "X"),
      mark("HA" + "CK"),
      'throw new Error("Not implemented");',
    ], [
      "const hacker = 1;",
    ]);
  });

  test("product, scripts and benchmarks", () => {
    expect([...product, ...pick(/^(?:scripts|bench)\/.*\.(?:ts|mjs)$/)].flatMap(rules.unfinished)).toEqual([]);
  });
});

describe("files", () => {
  /** Files that may be longer, with the reason. */
  const LONG: Readonly<Record<string, string>> = {};

  test("are not long", () => {
    expect(rules.tooLong(source("lib/a/a.ts", "a\n".repeat(rules.LINES_MAX + 1)), {})).toHaveLength(1);
    expect(rules.tooLong(source("lib/a/a.ts", "a\n"), { "lib/a/a.ts": "was long" })).toHaveLength(1);
    expect(lib.flatMap((file) => rules.tooLong(file, LONG))).toEqual([]);
  });

  /** Files with a longer function, with the reason. */
  const LONG_FUNCTIONS: Readonly<Record<string, string>> = {
    "lib/protocol/records/inspect.ts": "decodes varints inline, which saves 4 % of the time for small records",
  };

  test("have short functions", () => {
    const body = "  a();\n".repeat(rules.FUNCTION_LINES_MAX);
    const heads = ["function a(b: B): { c: C } {", "const a = async () => {", "class A {\n  b(\n    c: C,\n  ): void {"];
    const good = [...heads.map((head) => `${head}\n${body}}`), `class A {\n${body}${body}}`, `const a = b({\n${body}${body}});`];
    checkRule(rules.longFunctions, "lib/a/a.ts", heads.map((head) => `${head}\n${body}  a();\n}`), good);
    expect(lib.filter(({ path }) => !(path in LONG_FUNCTIONS)).flatMap(rules.longFunctions)).toEqual([]);
    expect(lib.filter((file) => file.path in LONG_FUNCTIONS && rules.longFunctions(file).length === 0)).toEqual([]);
  });

  test("do not import each other in a circle", () => {
    const [a, b] = [source("lib/a/a.ts", 'import type { B } from "./b.ts";'), source("lib/a/b.ts", 'const a = import("./a.ts");')];
    expect(importCircles([a, b])).toEqual(["lib/a/a.ts → lib/a/b.ts → lib/a/a.ts"]);
    expect(importCircles(lib)).toEqual([]);
  });

  test("start with a comment on their purpose", () => {
    checkRule(rules.headComment, "lib/a/a.ts", ["const a = 1;", "/** a */"], ["/** Splits frames out of a stream of bytes. */"]);
    // The name of a test file states its purpose.
    const named = /_test\.ts$/;
    const rest = [...tests.filter(({ path }) => !named.test(path)), ...pick(/^(?:scripts|bench)\/.*\.ts$/)];
    expect([...product, ...rest].flatMap(rules.headComment)).toEqual([]);
  });

  test("refer only to hazards and pages that exist", () => {
    const page = "| W1 | a sync fails | … |\n";
    const rule = (text: string) => rules.citations(source("lib/a/a.ts", text), page).length;
    expect([rule("// HAZARDS W1"), rule("// HAZARDS W1, W2 and W3"), rule("// see DESI" + "GN section 4")]).toEqual([0, 2, 1]);
    expect([...product, ...tests].flatMap((file) => rules.citations(file, texts.get("docs/internals/hazards.md") ?? ""))).toEqual([]);
  });

  test("exist if a page for contributors names them", () => {
    const paths = [...texts.keys()].map((path) => `/${path}`);
    const missing = (text: string) =>
      Array.from(text.matchAll(/`([\w/.-]+\.ts)`/g), ([, name]) => name!).filter((name) =>
        !paths.some((path) => path.endsWith(`/${name}`))
      );
    expect(missing("`main.ts`, `io/mod.ts` and `o/mod.ts`")).toEqual(["o/mod.ts"]);
    // The track record describes old commits.
    const pages = [...texts].filter(([path]) => /^(?:CONTRIBUTING|docs\/(?:internals|decisions)\/(?!track-record).*)\.md$/.test(path));
    expect(pages.flatMap(([path, text]) => missing(text).map((name) => `${path}: ${name}`))).toEqual([]);
  });

  test("have meaningful names, and so do classes", () => {
    const word = (end: string) => `class Topic${end} {}`;
    checkRule(rules.emptyWords, "lib/a/a.ts", [word("Manager"), word("Helper"), word("Util"), word("Service")], ["class Topics {}"]);
    expect(rules.emptyWords(source("lib/a/fileUtil.ts", ""))).toHaveLength(1);
    expect([...lib, ...tests].flatMap(rules.emptyWords)).toEqual([]);
  });

  test("have no module-level state", () => {
    checkRule(
      rules.moduleState,
      "lib/a/a.ts",
      ["let count = 0;", "/** . */\nexport let count = 0;", "class A {\n  private count = 0;\n}"],
      [
        "function a() {\n  let b = 0;\n}",
        "class A {\n  private constructor() {}\n}",
      ],
    );
    expect(product.flatMap(rules.moduleState)).toEqual([]);
  });

  test("contain no package registries and no paths of one machine", () => {
    const bad = [
      "https://npm-regi" + "stry.example/a",
      "cd /wo" + "rk/a",
      "see /home" + "/kim/a",
      "goproxy" + ".example",
      "https://mir" + "ror.example/",
    ];
    for (const text of bad) expect({ text, found: rules.machineNames("a.md", text).length }).toEqual({ text, found: 1 });
    const files = [...texts].filter(([path]) => !path.endsWith("package-lock.json"));
    expect(files.flatMap(([path, text]) => rules.machineNames(path, text))).toEqual([]);
  });
});

describe("the console", () => {
  const files = pick(/^console\/.*\.tsx?$/);

  test("uses only the HTTP API, and never treats text as HTML or code", () => {
    expect(files.length).toBeGreaterThan(20);
    expect(files.filter(({ imports }) => imports.some(({ specifier, typeOnly }) => !typeOnly && specifier.includes("../lib/")))).toEqual(
      [],
    );
    expect(files.filter(({ text }) => /innerHTML|\beval\(|new Function/i.test(text)).map(({ path }) => path)).toEqual([]);
  });

  test("follows the rules for files", () => {
    const checks = [rules.headComment, rules.swallowedErrors, rules.unfinished, rules.emptyWords, rules.longFunctions];
    expect([...checks.flatMap((rule) => files.flatMap((file) => rule(file))), ...importCircles(files)]).toEqual([]);
  });
});

describe("tests", () => {
  test("are all run", () => {
    const held = (word: string) => `test.${word}("a", b);`;
    checkRule(rules.heldBackTests, "tests/a_test.ts", [held("only"), held("skip"), held("todo"), "describe.skip(a);", held("failing")], [
      'test("only", b);',
    ]);
    expect(tests.filter(({ path }) => !/_(?:compat|crash)\.ts$/.test(path)).flatMap(rules.heldBackTests)).toEqual([]);
  });

  test("never sleep on the real clock", () => {
    checkRule(rules.sleepingTests, "tests/a_test.ts", ["await Bun.sleep(5);", "await new Promise((resolve) => setTimeout(resolve, 5));"], [
      "const late = setTimeout(() => fail(), 60_000);",
    ]);
    // own_folder.ts also runs while the process exits, where it can only poll synchronously.
    expect(tests.filter(({ path }) => path !== "tests/support/own_folder.ts").flatMap(rules.sleepingTests)).toEqual([]);
    const usesLasts = ({ path, code }: Source) => path.endsWith("_test.ts") && /\blasts\(/.test(code);
    expect(tests.filter(usesLasts).map(({ path }) => path)).toEqual([]);
  });
});

describe("dependencies", () => {
  const manifest = JSON.parse(texts.get("package.json")!) as rules.Manifest;

  test("each have a reason in docs/internals/dependencies.md", () => {
    const sample = { dependencies: { a: "1.0.0", b: "^1.0.0" } };
    expect(rules.dependencyRows(sample, "| `a` | because nothing else does it as well |\n| `c` | because nothing else does it as well |\n"))
      .toEqual([
        '"b" has no reason in docs/internals/dependencies.md',
        '"c" is in docs/internals/dependencies.md but not in package.json',
        '"b" is not pinned',
      ]);
    expect(rules.dependencyRows(manifest, texts.get("docs/internals/dependencies.md") ?? "")).toEqual([]);
  });
});

describe("handlers", () => {
  const files = lib.map(({ path }) => path).filter((path) => /^lib\/broker\/handlers\/(?!mod\.ts)/.test(path));
  const ofQueues = lib.map(({ path }) => path).filter((path) => /^lib\/queues\/handlers\/(?!mod|requests|share_positions)/.test(path));

  test("are all listed in mod.ts, in order", () => {
    const table = (text: string) => rules.handlerTable(source("mod.ts", text), ["handlers/a_b.ts", "handlers/c.ts"]);
    const imports = 'import { aB } from "./a_b.ts";\nimport { c } from "./c.ts";\n';
    expect(table(`${imports}const HANDLERS = [\n  aB,\n  c,\n];`)).toEqual([]);
    expect(table(`${imports}const HANDLERS = [\n  c,\n  aB,\n];`)).toHaveLength(1);
    expect(table(`${imports}const HANDLERS = [\n  aB,\n];`)).toHaveLength(1);
    expect(rules.handlerTable(lib.find(({ path }) => path === "lib/broker/handlers/mod.ts")!, files)).toEqual([]);
    expect(rules.handlerTable(lib.find(({ path }) => path === "lib/queues/handlers/mod.ts")!, ofQueues)).toEqual([]);
  });

  test("all have tests", () => {
    expect(rules.handlerTests(["lib/broker/handlers/a.ts"], [source("tests/b_test.ts", "")])).toHaveLength(1);
    expect(rules.handlerTests(["lib/broker/handlers/a.ts"], [source("tests/a_test.ts", "")])).toEqual([]);
    expect(rules.handlerTests([...files, ...ofQueues], tests)).toEqual([]);
  });
});
