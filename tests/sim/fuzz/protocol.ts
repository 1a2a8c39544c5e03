/** All declared messages: requests, responses and records of internal topics. */
import * as protocol from "../../../lib/protocol/mod.ts";
import type { Message } from "../../../lib/protocol/mod.ts";

export * from "../../../lib/protocol/mod.ts";

// deno-lint-ignore no-explicit-any -- a table holds messages of all types
export type AnyMessage = Message<any, any>;

const isMessage = (exported: unknown): exported is AnyMessage =>
  typeof exported === "object" && exported !== null && "codec" in exported && "flexibleSince" in exported;

/** By name: requests and responses of every API, and messages that are stored or embedded in others. */
export const MESSAGES: ReadonlyMap<string, AnyMessage> = new Map(
  [
    ...protocol.APIS.flatMap((api) => [api.request, api.response] as AnyMessage[]),
    ...(Object.values(protocol) as unknown[]).filter(isMessage),
  ].map((message) => [message.name, message]),
);
