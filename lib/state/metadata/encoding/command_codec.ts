/**
 * Encodes metadata commands and their replies as JSON, to send them between a broker and the controller. The encoding needs no version
 * field: it is never stored, and nodes agree on a protocol version when they connect.
 */
import type { MetadataCommand, MetadataReply } from "../commands.ts";

export const encodeCommand = (command: MetadataCommand): Uint8Array => encode(command);
export const encodeReply = (reply: MetadataReply): Uint8Array => encode(reply);

/** Decodes a command. @throws {SyntaxError} if the bytes are not JSON. */
export const decodeCommand = (bytes: Uint8Array): MetadataCommand => decode(bytes) as MetadataCommand;
/** Decodes a reply. @throws {SyntaxError} if the bytes are not JSON. */
export const decodeReply = (bytes: Uint8Array): MetadataReply => decode(bytes) as MetadataReply;

/** JSON key for the entries of a `Map`, because JSON has no map type. No command or reply has a field of this name. */
const ENTRIES = "$entries";

function encode(value: unknown): Uint8Array {
  const text = JSON.stringify(value, (_, each: unknown) => each instanceof Map ? { [ENTRIES]: [...each] } : each);
  return new TextEncoder().encode(text);
}

function decode(bytes: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(bytes), (_, each: unknown) => {
    const entries = typeof each === "object" && each !== null && ENTRIES in each ? each[ENTRIES] : null;
    return Array.isArray(entries) ? new Map(entries as [unknown, unknown][]) : each;
  });
}
