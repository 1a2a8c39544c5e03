import { describe, expect, test } from "bun:test";
import { encodeRaft } from "../../../lib/controller/quorum/raft_codec.ts";
import { DecodeError, FRAME_PREFIX_BYTES, nodeId, PEER_VERSIONS, Writer } from "../../../lib/protocol/mod.ts";
import { Draws } from "../../../lib/sim/random.ts";
import { decodeFrame, someMessage } from "../../sim/fuzz/targets/peers.ts";

const base = { from: nodeId(1), to: nodeId(2), term: 7 };
const append = { ...base, kind: "append", prevIndex: 5, prevTerm: 6, commit: 5, sentAt: 12.5, entries: [] } as const;
const frameOf = (message: Parameters<typeof encodeRaft>[0]) =>
  encodeRaft(message, PEER_VERSIONS.maxVersion, new Writer()).subarray(FRAME_PREFIX_BYTES);

describe("encodeRaft() and decodeRaft()", () => {
  test("preserve every message exactly", () => {
    const draws = new Draws(1, "messages");
    const kinds = new Set<string>();
    for (let left = 500; left > 0; left--) {
      const message = someMessage(draws);
      kinds.add(message.kind);
      expect(decodeFrame(frameOf(message))).toEqual(message);
    }
    expect(kinds.size).toBe(6);
  });

  test("preserve terms and indexes up to 2^53 - 1, and reject larger ones", () => {
    const largest = { ...base, kind: "vote", term: Number.MAX_SAFE_INTEGER, lastIndex: Number.MAX_SAFE_INTEGER, lastTerm: 0 } as const;
    expect(decodeFrame(frameOf(largest))).toEqual(largest);
    expect(() => frameOf({ ...largest, lastIndex: 2 ** 53 })).toThrow("lastIndex is 9007199254740992");
  });

  test("reject times that are not finite, because they would extend a lease without end", () => {
    expect(() => decodeFrame(frameOf({ ...append, sentAt: Infinity }))).toThrow("sentAt is Infinity");
    expect(() => decodeFrame(frameOf({ ...append, sentAt: NaN }))).toThrow(DecodeError);
  });

  test("reject entries whose terms decrease or exceed the leader's term", () => {
    const entry = { index: 6, kind: "command", data: new Uint8Array(0) } as const;
    const withTerms = (...terms: readonly number[]) => frameOf({ ...append, entries: terms.map((term) => ({ ...entry, term })) });
    expect(decodeFrame(withTerms(6, 7))).toBeTruthy();
    expect(() => decodeFrame(withTerms(7, 6))).toThrow("entries[1].term is 6 after 7");
    expect(() => decodeFrame(withTerms(8))).toThrow("entries[0].term is 8");
    expect(() => decodeFrame(withTerms(5))).toThrow("entries[0].term is 5 after 6");
  });
});
