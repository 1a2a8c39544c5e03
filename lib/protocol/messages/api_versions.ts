/**
 * Kafka API that returns the supported APIs with their versions, and the features of the cluster. The response
 * always has the oldest header (v0), so that every client can read it.
 * Source: KIP-35, KIP-511 (software name, fallback), KIP-584 (features), KIP-1022, KIP-1242 (expected node).
 */
import { api, array, bool, type Draft, type Infer, int16, int32, int64, message, nullable, since, string, tagged } from "../schema/mod.ts";

export const ApiVersionsRequest = message({
  name: "ApiVersionsRequest",
  apiKey: 18,
  versions: [0, 5],
  flexible: 3,
  fields: {
    clientSoftwareName: since(3, string, ""),
    clientSoftwareVersion: since(3, string, ""),
    /** The cluster and the node that the client expects at this address. A client sends both, or neither. */
    clusterId: since(5, nullable(string), null),
    nodeId: since(5, int32, -1),
  },
});
export type ApiVersionsRequest = Infer<typeof ApiVersionsRequest>;

export const ApiVersionsResponse = message({
  name: "ApiVersionsResponse",
  apiKey: 18,
  versions: [0, 5],
  flexible: 3,
  fields: {
    errorCode: int16,
    apiKeys: array({ apiKey: int16, minVersion: int16, maxVersion: int16 }),
    throttleTimeMs: since(1, int32, 0),
    supportedFeatures: tagged(0, 3, array({ name: string, minVersion: int16, maxVersion: int16 })),
    /** Increases with each change of `finalizedFeatures`, so that clients can ignore outdated responses. -1 if unknown. */
    finalizedFeaturesEpoch: tagged(1, 3, int64, -1),
    finalizedFeatures: tagged(2, 3, array({ name: string, maxVersionLevel: int16, minVersionLevel: int16 })),
    zkMigrationReady: tagged(3, 3, bool, false),
  },
});
export type ApiVersionsResponse = Draft<typeof ApiVersionsResponse>;

export const ApiVersions = api("ApiVersions", ApiVersionsRequest, ApiVersionsResponse);
