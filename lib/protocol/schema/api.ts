/**
 * Declares a Kafka API: its key, its versions, and its request and response messages. The broker implements the APIs in its handlers.
 */
import type { Message } from "./message.ts";

/**
 * A Kafka API and the types of its messages. The broker receives a `Request` and returns a `Response`. A client sends a `RequestDraft` and
 * receives a `ResponseRead`. The types differ because a sender may omit fields that have a default.
 */
export interface Api<Request, Response, RequestDraft = never, ResponseRead = unknown> {
  /** Kafka's name of the API, for example `OffsetForLeaderEpoch`. */
  readonly name: string;
  readonly key: number;
  readonly request: Message<Request, RequestDraft>;
  readonly response: Message<ResponseRead, Response>;
  /** Lowest supported version. */
  readonly minVersion: number;
  readonly maxVersion: number;
  /** First version with compact lengths and tagged fields (KIP-482), null if there is none. */
  readonly flexibleSince: number | null;
  /** Lowest version to advertise in ApiVersions, if it differs from `minVersion`. Produce needs this for compatibility with librdkafka. */
  readonly advertisedMinVersion?: number;
}

/** An API with messages of any type, for lists of different APIs. */
// deno-lint-ignore no-explicit-any -- a table holds APIs of all types
export type AnyApi = Api<any, any, any, any>;

/** Declares an API with its request and response. @throws {TypeError} if the two messages differ in key or versions. */
export function api<Request, RequestDraft, ResponseRead, Response>(
  name: string,
  request: Message<Request, RequestDraft>,
  response: Message<ResponseRead, Response>,
  options: { readonly advertisedMinVersion?: number } = {},
): Api<Request, Response, RequestDraft, ResponseRead> {
  const { apiKey: key, minVersion, maxVersion, flexibleSince } = request;
  const same = key === response.apiKey && minVersion === response.minVersion && maxVersion === response.maxVersion &&
    flexibleSince === response.flexibleSince;
  if (key === null || !same) throw new TypeError(`Cannot declare "${name}": request and response differ in key or versions`);
  return { name, key, request, response, minVersion, maxVersion, flexibleSince, ...options };
}

/** Returns the version range that ApiVersions lists for an API. */
export function advertisedVersions(
  api: Pick<AnyApi, "minVersion" | "maxVersion" | "advertisedMinVersion">,
): { readonly minVersion: number; readonly maxVersion: number } {
  return { minVersion: api.advertisedMinVersion ?? api.minVersion, maxVersion: api.maxVersion };
}

export function isServed(api: { readonly minVersion: number; readonly maxVersion: number }, version: number): boolean {
  return version >= api.minVersion && version <= api.maxVersion;
}

/** Returns whether a version uses compact lengths and tagged fields (KIP-482) in its messages and headers. */
export function isFlexible(api: { readonly flexibleSince: number | null }, version: number): boolean {
  return api.flexibleSince !== null && version >= api.flexibleSince;
}
