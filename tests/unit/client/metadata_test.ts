/** The metadata cache with responses that arrive in another order than their requests. */
import { expect, test } from "bun:test";
import { MetadataCache, type SendMetadataRequest } from "../../../lib/client/metadata.ts";
import { topicRow } from "../../support/client/scripted_broker.ts";
import { io, soon } from "../../support/client/setup.ts";

type Reply = Awaited<ReturnType<SendMetadataRequest>>;

const replyWith = (topicId: string) =>
  ({ errorCode: 0, brokers: [], clusterId: "c", controllerId: 1, topics: [topicRow({ name: "t", topicId })] }) as unknown as Reply;

test("a late response does not bring back the id of a deleted topic", async () => {
  const late = Promise.withResolvers<Reply>();
  const replies = [late.promise, Promise.resolve(replyWith("new"))];
  const context = { deadlines: io.deadlines, mono: () => 0, maxAgeMs: 1_000, requestTimeoutMs: 10_000 };
  const cache = new MetadataCache(context, () => replies.shift()!);
  const lookUp = async () => (await cache.topics(["t"], soon(), false)).get("t");
  const listed = cache.allTopics(soon());
  expect(await lookUp()).toMatchObject({ topicId: "new" });
  late.resolve(replyWith("old"));
  await listed;
  expect(await lookUp()).toMatchObject({ topicId: "new" });
});

test("a late leader hint for a deleted topic does not change a new topic with the same name", async () => {
  const context = { deadlines: io.deadlines, mono: () => 0, maxAgeMs: 1_000, requestTimeoutMs: 10_000 };
  const cache = new MetadataCache(context, () => Promise.resolve(replyWith("new")));
  const lookUp = async () => (await cache.topics(["t"], soon(), false)).get("t");
  await lookUp();
  cache.hintLeader({ name: "t", topicId: "old" }, 0, 2, 9);
  cache.forgetTopic("t");
  expect(await lookUp()).toMatchObject({ partitions: [{ leader: 1, leaderEpoch: 0 }] });
});
