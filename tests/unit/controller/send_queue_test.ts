import { describe, expect, test } from "bun:test";
import type { RaftMessage } from "../../../lib/controller/quorum/raft_codec.ts";
import { SendQueue } from "../../../lib/controller/quorum/send_queue.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { heartbeat } from "../../support/peers/cluster.ts";

const append = (sentAt: number, bytes: number, term = 1): RaftMessage => ({
  ...heartbeat(1, 2, sentAt) as Extract<RaftMessage, { kind: "append" }>,
  term,
  entries: [{ index: 1, term, kind: "command", data: new Uint8Array(bytes) }],
});
const vote = (term: number): RaftMessage => ({ kind: "vote", from: nodeId(1), to: nodeId(2), term, lastIndex: 0, lastTerm: 0 });
const preVote = (term: number): RaftMessage => ({ ...vote(term), kind: "preVote" } as RaftMessage);

function queued(messages: readonly RaftMessage[], limits = { queueMessagesMax: 10, queueBytesMax: 10_000 }) {
  const queue = new SendQueue(limits);
  for (const message of messages) queue.push(message);
  const left: RaftMessage[] = [];
  for (let next = queue.shift(); next !== undefined; next = queue.shift()) left.push(next);
  expect(left.length + queue.dropped).toBe(messages.length);
  return left;
}

describe("SendQueue", () => {
  test("keeps appends with entries, and only the last heartbeat", () => {
    const [first, second] = [append(2, 1), append(4, 1)];
    const messages = [
      heartbeat(1, 2, 1) as RaftMessage,
      first,
      heartbeat(1, 2, 3) as RaftMessage,
      second,
      heartbeat(1, 2, 5) as RaftMessage,
    ];
    expect(queued(messages)).toEqual([first, second, messages[4]!]);
  });

  test("drops messages of earlier terms, except for a pre-vote, whose term the sender has not reached", () => {
    expect(queued([append(1, 1), vote(2)])).toEqual([vote(2)]);
    expect(queued([append(1, 1), preVote(2)])).toEqual([append(1, 1), preVote(2)]);
  });

  test("drops all earlier appends if one does not fit, because they depend on each other", () => {
    expect(queued([vote(1), append(1, 4_000), append(2, 4_000), append(3, 4_000)])).toEqual([vote(1), append(3, 4_000)]);
    expect(queued([append(1, 1), append(2, 1), append(3, 1)], { queueMessagesMax: 2, queueBytesMax: 1_000 })).toEqual([append(3, 1)]);
  });

  test("accepts a message that is larger than the limit if it is the only one", () => {
    expect(queued([vote(1), append(1, 20_000)])).toEqual([append(1, 20_000)]);
  });
});
