/**
 * Fuzzes the decoder of Raft messages between nodes. It must return a message that survives encoding and decoding, or throw a `DecodeError`.
 * Entries must follow each other, because the Raft core relies on that.
 */
import { decodeRaft, encodeRaft, type RaftMessage } from "../../../../lib/controller/quorum/raft_codec.ts";
import {
  FRAME_PREFIX_BYTES,
  nodeId,
  PEER_VERSIONS,
  readClientId,
  Reader,
  readRequestPrefix,
  Writer,
} from "../../../../lib/protocol/mod.ts";
import type { Entry } from "../../../../lib/raft/mod.ts";
import type { Draws } from "../../../../lib/sim/random.ts";
import { mutate } from "../mutate.ts";
import { DecodeError } from "../protocol.ts";
import { type Input, must, type Target } from "../target.ts";

const [FROM, TO] = [nodeId(1), nodeId(2)];
const KINDS = ["preVote", "vote", "preVoteReply", "voteReply", "append", "append", "appendReply"] as const;
const VERSION = PEER_VERSIONS.maxVersion;

export const peers: Target = { name: "peers", inputsInTest: 3_000, generate, check };

function generate(draws: Draws): Input {
  if (draws.chance(0.1)) return { about: {}, bytes: draws.bytes(draws.below(200)) };
  const frame = encodeRaft(someMessage(draws), VERSION, new Writer()).slice(FRAME_PREFIX_BYTES);
  return { about: {}, bytes: draws.chance(0.2) ? frame : mutate(frame, draws) };
}

export function someMessage(draws: Draws): RaftMessage {
  const number = (): number => draws.pick([0, 1, draws.below(100), 2 ** 32 + draws.below(100), 2 ** 52]);
  const kind = draws.pick(KINDS);
  const base = { from: FROM, to: TO, term: number() };
  const sentAt = draws.float() * 1e9;
  switch (kind) {
    case "preVote":
    case "vote":
      return { ...base, kind, lastIndex: number(), lastTerm: number() };
    case "preVoteReply":
    case "voteReply":
      return { ...base, kind, granted: draws.chance(0.5), ...(draws.chance(0.5) ? { isEmpty: true } : {}) };
    case "appendReply":
      return {
        ...base,
        kind,
        success: draws.chance(0.5),
        prevIndex: number(),
        index: number(),
        hintTerm: number(),
        sentAt,
        commit: number(),
        repliedAt: number(),
        ...(draws.chance(0.5) ? { learnerId: 1 + number() } : {}),
      };
    case "append": {
      const [prevIndex, prevTerm] = [number(), Math.min(base.term, number())];
      const entries = Array.from({ length: draws.below(4) }, (_, at): Entry => ({
        index: prevIndex + 1 + at,
        term: base.term,
        kind: draws.pick(["noop", "command", "membership"] as const),
        data: draws.bytes(draws.below(20)),
      }));
      return {
        ...base,
        kind,
        prevIndex,
        prevTerm,
        entries,
        commit: number(),
        sentAt,
        ...(draws.chance(0.5) ? { promotes: 1 + number() } : {}),
        ...(draws.chance(0.5) ? { leaseFrom: 1 + number() } : {}),
      };
    }
  }
}

/** Decodes a frame without its length prefix. */
export function decodeFrame(frame: Uint8Array): RaftMessage | null {
  const reader = new Reader(frame);
  const { apiKey } = readRequestPrefix(reader);
  readClientId(reader, true);
  return decodeRaft(apiKey, VERSION, reader, FROM, TO);
}

function check({ bytes }: Input): void {
  let message;
  try {
    message = decodeFrame(bytes);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return must(error.message.length > 20, "Rejected without a reason");
  }
  if (message === null) return;
  if (message.kind === "append") {
    for (const [at, { index }] of message.entries.entries()) must(index === message.prevIndex + 1 + at, `Entry ${at} has index ${index}`);
  }
  const again = decodeFrame(encodeRaft(message, VERSION, new Writer()).subarray(FRAME_PREFIX_BYTES));
  must(Bun.deepEquals(again, message), () => `${Bun.inspect(message)} became ${Bun.inspect(again)}`);
}
