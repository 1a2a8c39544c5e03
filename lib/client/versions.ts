/**
 * Negotiates API versions. Sends the newest version of the ApiVersions request first, and falls back to an older one if the broker rejects
 * it. Source: KIP-35, KIP-511.
 */
import { type AnyApi, ApiVersions, decodeResponse, errorCode, OWN_APIS, Reader, readResponseHeader } from "../protocol/mod.ts";
import { failureOf } from "./errors.ts";

export interface VersionRange {
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** API versions that a broker supports, by API key. */
export type ServedVersions = ReadonlyMap<number, VersionRange>;

export interface BrokerVersions {
  readonly apis: ServedVersions;
  /** Finalized level of each feature of the cluster (KIP-584), for example 2 for `transaction.version`. */
  readonly features: ReadonlyMap<string, number>;
}

/** Returns the newest version that client and broker support within the given limits, or null. */
export function commonVersion(
  api: Pick<AnyApi, "key" | "minVersion" | "maxVersion">,
  served: ServedVersions,
  limits: { readonly minVersion?: number | undefined; readonly maxVersion?: number | undefined } = {},
): number | null {
  const range = served.get(api.key);
  if (range === undefined) return null;
  const newest = Math.min(api.maxVersion, range.maxVersion, limits.maxVersion ?? Infinity);
  const oldest = Math.max(api.minVersion, range.minVersion, limits.minVersion ?? 0);
  return newest >= oldest ? newest : null;
}

/**
 * Requests the API versions that the broker supports, and the finalized features of the cluster.
 * @param exchange sends one ApiVersions request and returns the response frame.
 * @throws {KafkaError} if the broker rejects every version.
 * @throws {DecodeError}
 */
export async function negotiate(
  exchange: (version: number) => Promise<{ readonly correlationId: number; readonly frame: Uint8Array }>,
): Promise<BrokerVersions> {
  for (let version = ApiVersions.maxVersion;;) {
    const { correlationId, frame } = await exchange(version);
    // A broker that does not support the version replies in version 0. The error code is the first field in all versions.
    const refused = errorCodeOf(frame) === errorCode("UNSUPPORTED_VERSION");
    const reply = decodeResponse(ApiVersions, refused ? 0 : version, correlationId, frame);
    const served = new Map(reply.apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, { minVersion, maxVersion }]));
    if (reply.errorCode === 0) {
      const ownLevel = reply.supportedFeatures.find(({ name }) => name === OWN_APIS.feature)?.maxVersion ?? 0;
      for (const { apis } of OWN_APIS.levels.filter(({ level }) => level <= ownLevel)) {
        for (const { key, minVersion, maxVersion } of apis) served.set(key, { minVersion, maxVersion });
      }
      return { apis: served, features: new Map(reply.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel])) };
    }
    const lower = Math.min(version - 1, commonVersion(ApiVersions, served) ?? 0);
    if (!refused || lower < 0) throw failureOf(reply.errorCode, "negotiate API versions");
    version = lower;
  }
}

function errorCodeOf(frame: Uint8Array): number {
  const reader = new Reader(frame);
  readResponseHeader(reader, ApiVersions, 0);
  reader.field = "errorCode";
  return reader.int16();
}
