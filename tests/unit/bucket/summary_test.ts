/** The summary of a bucket, and the commands that it suggests. */
import { expect, test } from "bun:test";
import { bucketSummary } from "../../../lib/bucket/summary.ts";
import type { BucketContents, Deletion } from "../../../lib/bucket/mod.ts";
import { restore } from "../../../lib/cli/bucket/restore.ts";
import { parseCommand } from "../../../lib/cli/framework/parse.ts";

const ALL = { isWanted: () => true, limit: 100 };
const deletion = (topic: string, kind: Deletion["kind"], topicId = "id"): Deletion => ({ topic, topicId, kind, atMs: 1 });

function contents(names: readonly string[], deletions: readonly Deletion[]): BucketContents {
  const partitions = [{ startOffset: 2, endOffset: 5 }, { startOffset: 0, endOffset: 1 }];
  return {
    ...{
      url: "s3://a",
      clusterId: "c",
      manifestNumber: 1,
      writtenAtMs: 1,
      objectCount: 1,
      bytes: 1,
      userCount: 0,
      aclCount: 0,
      quotaCount: 0,
    },
    topics: names.map((name) => ({ name, topicId: "id", hasRecords: true, bytes: 1, partitions })),
    deletions,
  };
}

test("bucketSummary() sums the partitions, hides unwanted topics, and cuts the deletions of records first", () => {
  const deletions = [deletion("b", "records"), deletion("secret", "topic"), deletion("gone", "topic"), deletion("a", "lost")];
  const summary = bucketSummary(contents(["c", "secret", "b", "a"], deletions), { isWanted: (name) => name !== "secret", limit: 2 });
  expect(summary).toMatchObject({
    topicCount: 3,
    topics: [{ name: "a", partitionCount: 2, offsetCount: 4 }, { name: "b" }],
    deletionCount: 3,
    deletions: [{ topic: "a" }, { topic: "gone" }],
  });
  expect(JSON.stringify(summary)).not.toMatch(/secret|startOffset/);
});

test("bucketSummary() suggests another name if the cluster has a topic that the bucket does not know yet", () => {
  expect(bucketSummary(contents([], [deletion("a", "topic")]), { ...ALL, exists: () => true }).deletions[0]!.as).toBe("a-restored");
});

test.each<[string, string[], Deletion[], string[]]>([
  ["a deleted topic", [], [deletion("a", "topic")], ["a"]],
  ["deleted records", ["a"], [deletion("a", "records")], ["a --as=a-restored"]],
  ["deleted records of a deleted topic", [], [deletion("a", "topic"), deletion("a", "records")], ["a", "a --deleted-records"]],
  ["two topics of one name", [], [deletion("a", "topic", "x"), deletion("a", "topic", "-y")], ["a --id=x", "a --id=-y"]],
  ["a name that looks like a flag", ["-a"], [deletion("-a", "lost")], ["--as=-a-restored -- -a"]],
  ["the longest name", ["a".repeat(249)], [deletion("a".repeat(249), "lost")], [`${"a".repeat(249)} --as=${"a".repeat(240)}-restored`]],
])("bucketSummary() suggests a valid command for %s", (_, names, deletions, expected) => {
  expect(bucketSummary(contents(names, deletions), ALL).deletions.map(({ command }) => command))
    .toEqual(expected.map((words) => `barnabas bucket restore ${words}`));
  for (const words of expected) expect(() => parseCommand(restore, words.split(" "), {})).not.toThrow();
});
