/**
 * Request and response headers. Each API version has a fixed header version. Responses of ApiVersions always have header v0, because the
 * client does not know yet which versions the broker supports. Source: KIP-482, KIP-511.
 */
import { isFlexible } from "../schema/mod.ts";
import type { Reader, Writer } from "../wire/mod.ts";

export const API_VERSIONS_KEY = 18;

/** Properties of an API that determine the version of its headers. */
export interface HeaderOf {
  readonly key: number;
  readonly flexibleSince: number | null;
}

/** Header fields that are the same in all versions. The broker needs only these to return an error for an unsupported request. */
export interface RequestPrefix {
  readonly apiKey: number;
  readonly apiVersion: number;
  /** Number that the client chose. The response repeats it. */
  readonly correlationId: number;
}

export interface RequestHeader extends RequestPrefix {
  readonly clientId: string | null;
}

/** Reads the API key, version and correlation id of a request. @throws {DecodeError} if fewer than 8 bytes remain. */
export function readRequestPrefix(reader: Reader): RequestPrefix {
  reader.context = "request header";
  reader.field = "apiKey";
  const apiKey = reader.int16();
  reader.field = "apiVersion";
  const apiVersion = reader.int16();
  reader.field = "correlationId";
  return { apiKey, apiVersion, correlationId: reader.int32() };
}

/** Reads the rest of a request header and returns the client id. Ignores the tagged fields of flexible versions. */
export function readClientId(reader: Reader, flexible: boolean): string | null {
  reader.context = "request header";
  reader.field = "clientId";
  const clientId = reader.nullableString();
  if (flexible) reader.skipTags();
  return clientId;
}

/** Writes header v2 for flexible API versions, and v1 for all others. */
export function writeRequestHeader(writer: Writer, api: HeaderOf, header: Omit<RequestHeader, "apiKey">): void {
  writer.context = "request header";
  writer.field = "apiVersion";
  writer.int16(api.key);
  writer.int16(header.apiVersion);
  writer.int32(header.correlationId);
  writer.field = "clientId";
  writer.nullableString(header.clientId);
  if (isFlexible(api, header.apiVersion)) writer.uvarint(0);
}

/** Returns 1 if the response header has tagged fields, 0 if it has only the correlation id. */
export function responseHeaderVersion(api: HeaderOf, version: number): 0 | 1 {
  return isFlexible(api, version) && api.key !== API_VERSIONS_KEY ? 1 : 0;
}

export function writeResponseHeader(writer: Writer, api: HeaderOf, version: number, correlationId: number): void {
  writer.context = "response header";
  writer.field = "correlationId";
  writer.int32(correlationId);
  if (responseHeaderVersion(api, version) === 1) writer.uvarint(0);
}

/** Reads a response header and returns its correlation id. Ignores the tagged fields of flexible versions. */
export function readResponseHeader(reader: Reader, api: HeaderOf, version: number): number {
  reader.context = "response header";
  reader.field = "correlationId";
  const correlationId = reader.int32();
  if (responseHeaderVersion(api, version) === 1) reader.skipTags();
  return correlationId;
}
