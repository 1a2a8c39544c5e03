/**
 * Encodes and decodes Raft messages other than snapshots (see `snapshot_transfer.ts`). The decoder validates the fields, because an
 * inconsistent message would cause a fatal error in the Raft core.
 */
import { decode, DecodeError, encodeRequest, type Message as Schema, type Reader, type Writer } from "../../protocol/mod.ts";
import type { Entry, Message, NodeId } from "../../raft/types.ts";
import { Append, AppendReply, TimeoutNow, VoteReply, VoteRequest } from "./messages.ts";

export type RaftMessage = Exclude<Message, { readonly kind: "snapshot" }>;

/** Kinds of Raft log entries. On the wire, a kind is encoded as its index in this list. */
const ENTRY_KINDS: readonly Entry["kind"][] = ["noop", "command", "membership"];

/** Returns the message as a frame with length prefix and header. */
export function encodeRaft(message: RaftMessage, version: number, writer: Writer): Uint8Array {
  switch (message.kind) {
    case "preVote":
    case "vote":
      return frameOf(VoteRequest, { ...message, isPreVote: message.kind === "preVote" }, version, writer);
    case "preVoteReply":
    case "voteReply":
      return frameOf(VoteReply, { isEmpty: false, ...message, isPreVote: message.kind === "preVoteReply" }, version, writer);
    case "timeoutNow":
      return frameOf(TimeoutNow, message, version, writer);
    case "append": {
      const entries = message.entries.map(({ term, kind, data }) => ({ term, kind: ENTRY_KINDS.indexOf(kind), data }));
      return frameOf(Append, { promotes: 0, leaseFrom: 0, ...message, entries }, version, writer);
    }
    case "appendReply":
      return frameOf(AppendReply, { learnerId: 0, commit: 0, repliedAt: 0, ...message }, version, writer);
  }
}

export function frameOf<Draft>(request: Schema<unknown, Draft>, fields: Draft, version: number, writer: Writer): Uint8Array {
  const api = { key: request.apiKey!, flexibleSince: request.flexibleSince, request };
  const [frame] = encodeRequest(api, { apiVersion: version, correlationId: 0, clientId: null }, fields, writer);
  return frame!;
}

/**
 * Decodes the body of a Raft message. Returns null if `apiKey` is not a Raft API.
 * @throws {DecodeError} if the message is malformed or has invalid field values.
 */
export function decodeRaft(apiKey: number, version: number, reader: Reader, from: NodeId, to: NodeId): RaftMessage | null {
  const message = bodyOf(apiKey, version, reader, from, to);
  if (message !== null) { for (const [field, value] of Object.entries(message)) checkNumber(reader, apiKey, field, value); }
  return message;
}

function bodyOf(apiKey: number, version: number, reader: Reader, from: NodeId, to: NodeId): RaftMessage | null {
  switch (apiKey) {
    case VoteRequest.apiKey: {
      const { isPreVote, isTransfer, ...fields } = decode(VoteRequest, version, reader);
      return { kind: isPreVote ? "preVote" : "vote", from, to, ...fields, ...(isTransfer ? { isTransfer } : {}) };
    }
    case TimeoutNow.apiKey:
      return { kind: "timeoutNow", from, to, ...decode(TimeoutNow, version, reader) };
    case VoteReply.apiKey: {
      const { isPreVote, isEmpty, isCopying, hasLeader, ...fields } = decode(VoteReply, version, reader);
      const flags = { ...(isEmpty ? { isEmpty } : {}), ...(isCopying ? { isCopying } : {}), ...(hasLeader ? { hasLeader } : {}) };
      return { kind: isPreVote ? "preVoteReply" : "voteReply", from, to, ...fields, ...flags };
    }
    case Append.apiKey: {
      const { entries, promotes, leaseFrom, ...fields } = decode(Append, version, reader);
      let lastTerm = fields.prevTerm;
      return {
        kind: "append",
        from,
        to,
        ...fields,
        ...(promotes === 0 ? {} : { promotes }),
        ...(leaseFrom === 0 ? {} : { leaseFrom }),
        entries: entries.map(({ term, kind: number, data }, at) => {
          const kind = ENTRY_KINDS[number];
          if (kind === undefined) throw impossible(reader, `entries[${at}].kind`, `is ${number}`);
          if (term < lastTerm || term > fields.term) throw impossible(reader, `entries[${at}].term`, `is ${term} after ${lastTerm}`);
          lastTerm = term;
          return { index: fields.prevIndex + 1 + at, term, kind, data };
        }),
      };
    }
    case AppendReply.apiKey: {
      const { learnerId, ...fields } = decode(AppendReply, version, reader);
      return { kind: "appendReply", from, to, ...fields, ...(learnerId === 0 ? {} : { learnerId }) };
    }
    default:
      return null;
  }
}

/**
 * Throws if a numeric field of a Raft message is negative or too large. Such values are dangerous: for example, an infinite `sentAt` would
 * give the leader a lease that never expires.
 */
function checkNumber(reader: Reader, apiKey: number, field: string, value: unknown): void {
  if (typeof value === "number" && !(value >= 0 && value <= Number.MAX_SAFE_INTEGER)) {
    throw impossible(reader, field, `is ${value} in a message with API key ${apiKey}`);
  }
}

const impossible = (reader: Reader, field: string, problem: string): DecodeError =>
  new DecodeError(reader.context, field, problem, reader.offset);
