import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { source } from "../source.ts";

const root = join(import.meta.dir, "../../..");
const page = readFileSync(join(root, "docs/internals/deletions.md"), "utf8");
const listed = Array.from(page.matchAll(/`([\w/]+\/\w+\.ts)`/g), ([, path]) => path!).filter((path) => !path.startsWith("tests/"));

/** The calls that delete files, objects, topics or records, truncate a log, or move its start. */
const DELETING = new RegExp(
  [
    /\.(removeFile|removeDirectory|deleteLog|deleteTopics|advanceLogStart|truncateTo|resetTo|truncateFrom|truncateAfter|saveSnapshot)\(/,
    /(file|store|repair)\.truncate\(|(store|objects|setAside)\.delete\(|(store|files|directory)\.remove(Others)?\(|log\.(swap|reset)\(/,
    /storage\.evict\(|kind: "changeTiers",/,
  ].map(({ source }) => source).join("|"),
  "i",
);
/** These implement or imitate the calls, or send requests. */
const EXEMPT = /^(io|sim|client|embed\/cluster)\//;

test("docs/internals/deletions.md lists each file that deletes data", () => {
  const paths = Array.from(new Bun.Glob("**/*.ts").scanSync({ cwd: join(root, "lib") }), (path) => path.replaceAll("\\", "/"));
  const deleting = paths.filter((path) =>
    !EXEMPT.test(path) && DELETING.test(source(path, readFileSync(join(root, "lib", path), "utf8")).withoutComments)
  );
  expect(deleting).toContain("replication/replica_set.ts");
  expect(deleting.filter((path) => !listed.includes(path))).toEqual([]);
  expect(listed.filter((path) => !existsSync(join(root, "lib", path)))).toEqual([]);
});
