/** Rules for source files. Each rule takes a file and returns its violations. */
import { basename } from "node:path/posix";
import { lineOf, type Source } from "./source.ts";

/** A forbidden pattern. It is searched in code without comments and strings. */
interface Ban {
  readonly pattern: RegExp;
  readonly why: string;
}

const at = (file: Source, text: string, index: number, problem: string) => `${file.path}:${lineOf(text, index)}: ${problem}`;

function findAll(file: Source, text: string, bans: readonly Ban[]): readonly string[] {
  return bans.flatMap(({ pattern, why }) =>
    [...text.matchAll(new RegExp(pattern, "g"))].map((match) => at(file, text, match.index, `"${match[0].trim()}": ${why}`))
  );
}

const IO_ONLY = "use the module's Io instead";
const RAW_MACHINE: readonly Ban[] = [
  { pattern: /\bBun\b/, why: IO_ONLY },
  { pattern: /(?<![.\w])process\s*[.[]/, why: IO_ONLY },
  { pattern: /(?<![.\w])Deno\s*[.[]/, why: IO_ONLY },
  { pattern: /\bDate\s*\.\s*now\b|\bnew\s+Date\s*(?:\(\s*\)|(?![\s(]))/, why: IO_ONLY },
  { pattern: /(?<![.\w])performance\s*\./, why: IO_ONLY },
  { pattern: /(?<![.\w])(?:setTimeout|setInterval|setImmediate|queueMicrotask|clearTimeout|clearInterval)\b/, why: IO_ONLY },
  { pattern: /\bMath\s*\.\s*random\b/, why: IO_ONLY },
  { pattern: /(?<![.\w])crypto\s*\.|\brandomUUID\b|\bgetRandomValues\b/, why: IO_ONLY },
  { pattern: /(?<![.\w]|function |async )fetch\s*\((?![^()]*\)\s*(?::|\{))/, why: IO_ONLY },
  { pattern: /\bglobalThis\b|\beval\s*\(|\bnew\s+(?:Worker|WebSocket|XMLHttpRequest|EventSource)\b/, why: IO_ONLY },
  { pattern: /\b(?:WeakRef|FinalizationRegistry)\b/, why: "runs when the garbage collector likes: nothing may depend on that" },
];

/** Finds uses of disk, network, clocks, timers and randomness. Only lib/io may use them. */
export function rawMachine(file: Source): readonly string[] {
  return findAll(file, file.code, RAW_MACHINE);
}

/** Finds timers and clocks that a test can replace with fake ones. */
export function fakeableTime(file: Source): readonly string[] {
  const why = "stops under fake timers: use realTimers or realClock";
  return [
    ...findAll(file, file.code, [
      { pattern: /(?<![.\w])(?:(?:set|clear)(?:Timeout|Interval|Immediate)|queueMicrotask)\b/, why },
      {
        pattern:
          /\b(?:Date\.now|new Date\(\)|performance\.now|process\.(?:hrtime|nextTick)|AbortSignal\.timeout|Bun\.(?:sleep|nanoseconds))/,
        why,
      },
    ]),
    ...file.imports.filter(({ specifier }) => specifier.startsWith("node:timers")).map(({ line }) => `${file.path}:${line}: ${why}`),
  ];
}

/** Finds errors that are caught and ignored. A block with only a comment counts as empty. */
export function swallowedErrors(file: Source): readonly string[] {
  return findAll(file, file.code, [
    { pattern: /\bcatch\s*(?:\([^)]*\)\s*)?\{\s*\}/, why: "swallows a failure" },
    { pattern: /\.catch\(\s*(?:async\s*)?\(?[\w\s:,]*\)?\s*=>\s*(?:\{\s*\}|undefined|null|void 0)\s*\)/, why: "swallows a failure" },
    { pattern: /\.catch\(\s*function\s*\w*\s*\([^)]*\)\s*\{\s*\}\s*\)/, why: "swallows a failure" },
  ]);
}

/** Finds notes about unfinished code, also in comments and strings. */
export function unfinished(file: Source): readonly string[] {
  return findAll(file, file.text, [{ pattern: /\b(?:TODO|FIXME|XXX|HACK)\b|\b[Nn]ot (?:yet )?implemented\b/, why: "is unfinished" }]);
}

export const LINES_MAX = 800;

/** Finds files with more than `LINES_MAX` lines. */
export function tooLong(file: Source, allowed: Readonly<Record<string, string>>): readonly string[] {
  const lines = file.text.split("\n").length - 1;
  const isAllowed = (allowed[file.path] ?? "") !== "";
  if (lines > LINES_MAX && !isAllowed) return [`${file.path}: ${lines} lines, split it`];
  if (lines <= LINES_MAX && file.path in allowed) return [`${file.path}: ${lines} lines, take it off the list`];
  return [];
}

export const FUNCTION_LINES_MAX = 70;

/** The end of a line that opens the body of a function, or of a statement in one. */
const OPENS_BODY = /(?:=> \(?|\)(?:: .*)? )\{$/;

/** Finds functions whose body has more than `FUNCTION_LINES_MAX` lines. Relies on the layout of `deno fmt`. */
export function longFunctions({ path, code }: Source): readonly string[] {
  const found = new Map<number, number>();
  const open: { readonly line: number; readonly isBody: boolean }[] = [];
  for (const [line, text] of code.split("\n").map((text) => text.trimEnd()).entries()) {
    for (const { 0: brace, index } of text.matchAll(/[{}]/g)) {
      if (brace === "{") open.push({ line, isBody: index === text.length - 1 && OPENS_BODY.test(text) });
      else {
        const block = open.pop();
        const isOutermost = block?.isBody === true && !open.some(({ isBody }) => isBody);
        if (isOutermost && line - block.line - 1 > FUNCTION_LINES_MAX) found.set(block.line + 1, line - block.line - 1);
      }
    }
  }
  return Array.from(found, ([line, length]) => `${path}:${line}: a function has ${length} lines, split it`);
}

/** Finds files without a comment at their beginning. */
export function headComment(file: Source): readonly string[] {
  return /^(?:\/\*\*[\s\S]{20,}?\*\/|\/\/ .{20,})/.test(file.text) ? [] : [`${file.path}: has no head comment`];
}

const WORDS = /(?:Manager|Helper|Util|Utils|Service)$/;

/** Finds names of classes and files that contain meaningless words, such as "Manager". */
export function emptyWords(file: Source): readonly string[] {
  const classes = [...file.code.matchAll(/\bclass\s+(\w+)/g)]
    .filter(([, name]) => WORDS.test(name!))
    .map((match) => at(file, file.code, match.index, `"${match[1]}" says nothing: name what it does`));
  const name = basename(file.path);
  return /^[a-z0-9_]+(?:\.d)?\.tsx?$/.test(name) && !/(?:manager|helper|utils?|service)\.ts$/.test(name)
    ? classes
    : [...classes, `${file.path}: files are snake_case and named after what they hold`];
}

/** Finds module-level variables. State must belong to an object. */
export function moduleState(file: Source): readonly string[] {
  return findAll(file, file.code, [
    { pattern: /(?<=^|\n)(?:export\s+)?(?:let|var)\s+\w+/, why: "is module-level state" },
    { pattern: /(?<=\n\s+)private\s+(?!constructor)\w+/, why: "is private to the compiler only: use #" },
  ]);
}

/** Finds tests that are skipped, or that keep others from running. */
export function heldBackTests(file: Source): readonly string[] {
  return findAll(file, file.code, [
    { pattern: /\b(?:test|it|describe)\s*\.\s*(?:only|skip|todo|skipIf|todoIf|if|failing)\b/, why: "keeps tests from running" },
    { pattern: /(?<![.\w])x(?:test|it|describe)\s*\(/, why: "keeps tests from running" },
  ]);
}

/** Finds tests that sleep. They would be slow, and fail on a busy machine. A timeout is allowed. */
export function sleepingTests(file: Source): readonly string[] {
  return findAll(file, file.code, [
    { pattern: /\bBun\s*\.\s*sleep(?:Sync)?\b/, why: "sleeps on the real clock: see tests/support/wait.ts" },
    {
      pattern: /new\s+Promise(?:<[^>]*>)?\(\s*\(?(\w+)\)?\s*=>\s*setTimeout\(\s*\1\s*,/,
      why: "sleeps on the real clock: see tests/support/wait.ts",
    },
  ]);
}

/** Finds package registries and paths that exist on one machine only. */
export function machineNames(path: string, text: string): readonly string[] {
  const bans = [
    /registry\.(?:npmjs|yarnpkg)\.\w+(?!\/)/,
    /https?:\/\/(?!registry\.npmjs\.org\/)[\w.-]*(?:registry|artifactory|nexus|mirror)[\w.-]*/,
    /(?:pypi|goproxy|repo1?\.maven)\.[\w.-]+/,
    /(?<![\w.~/-])\/(?:work|root|home\/\w+|Users\/\w+)\//,
  ];
  return bans.flatMap((ban) => {
    const match = ban.exec(text);
    return match === null ? [] : [`${path}:${lineOf(text, match.index)}: "${match[0]}" is a registry or a path of some machine`];
  });
}

/** Compares docs/internals/dependencies.md with package.json. */
export function dependencyRows(manifest: Manifest, page: string): readonly string[] {
  const rows = new Map([...page.matchAll(/^\| `([^`]+)` \|(.*)\|\s*$/gm)].map(([, name, reason]) => [name!, reason!.trim()]));
  const packages = [...Object.keys(manifest.dependencies ?? {}), ...Object.keys(manifest.devDependencies ?? {})];
  return [
    ...packages.filter((name) => (rows.get(name) ?? "").length < 20).map((name) =>
      `"${name}" has no reason in docs/internals/dependencies.md`
    ),
    ...[...rows.keys()].filter((name) => !packages.includes(name)).map((name) =>
      `"${name}" is in docs/internals/dependencies.md but not in package.json`
    ),
    ...packages.filter((name) => !/^\d/.test({ ...manifest.dependencies, ...manifest.devDependencies }[name]!)).map((name) =>
      `"${name}" is not pinned`
    ),
  ];
}

export interface Manifest {
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

/** Finds references such as `HAZARDS W1` that docs/internals/hazards.md does not explain, and references to pages outside of the repository. */
export function citations(file: Source, page: string): readonly string[] {
  const known = new Set([...page.matchAll(/^\| ([A-Z]\d+) \|/gm)].map(([, name]) => name));
  const cited = [...file.text.matchAll(/HAZARDS ((?:[A-Z]\d+(?:-[A-Z]?\d+)?(?:, | and )?)+)/g)];
  return [
    ...cited.flatMap((match) =>
      (match[1]!.match(/[A-Z]\d+/g) ?? []).filter((name) => !known.has(name)).map((name) =>
        at(file, file.text, match.index, `${name} is not in docs/internals/hazards.md`)
      )
    ),
    ...findAll(file, file.text, [{
      pattern: /\b(?:DESIGN|STYLE|PROTOCOL)(?:\.md| (?:section|idea|\d|"))/,
      why: "is not a page of this repository",
    }]),
  ];
}

/** Compares the list in handlers/mod.ts with the files in that folder. */
export function handlerTable(table: Source, files: readonly string[]): readonly string[] {
  const imported = table.imports.map(({ specifier }) => specifier).filter((specifier) => specifier.startsWith("./"));
  const list = /HANDLERS[^=]*=\s*\[([\s\S]*?)\n\];/.exec(table.code)?.[1] ?? "";
  const listed = [...list.matchAll(/(?:^|\n)\s*(?:\.\.\.)?(\w+)/g)].map(([, name]) => name!);
  const expected = files.map((file) => basename(file, ".ts")).sort();
  const camel = expected.map((name) => name.replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase()));
  const problems = expected
    .filter((name, index) => !imported.includes(`./${name}.ts`) || !listed.includes(camel[index]!))
    .map((name) => `handlers/${name}.ts is not in handlers/mod.ts`);
  if (imported.join() !== imported.toSorted().join()) problems.push("handlers/mod.ts: imports are not sorted");
  if (listed.join() !== listed.toSorted().join()) problems.push("handlers/mod.ts: the list is not sorted");
  return problems;
}

/** Finds handlers without a test: neither a test with the same name nor one that imports the handler. */
export function handlerTests(handlers: readonly string[], tests: readonly Source[]): readonly string[] {
  return handlers.filter((path) => {
    const name = basename(path, ".ts");
    return !tests.some((test) =>
      basename(test.path) === `${name}_test.ts` || test.imports.some(({ specifier }) => specifier.endsWith(`/handlers/${name}.ts`))
    );
  }).map((path) => `${path}: no test imports it`);
}
