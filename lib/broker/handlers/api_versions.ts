/**
 * ApiVersions, versions 0-5: the APIs and versions that this broker supports.
 * - The list is derived from the handlers. Produce is advertised from version 0, because librdkafka requires it.
 * - During an upgrade, a forwarding listener lists only the versions that the other nodes serve too.
 * - The response to an unsupported version is UNSUPPORTED_VERSION with the whole list, in version 0, so that the client can choose another
 *   version.
 * - Clients send the name and version of their software (v3). For an invalid name or version, the error is INVALID_REQUEST.
 * - A client can name the cluster and the node that it expects (v5). If it has reached another one, the error is REBOOTSTRAP_REQUIRED.
 *   Behind a load balancer, any node id is accepted: the shared id changes with the members, and Java's producer would then stall for 30 s.
 * - The response also lists the feature levels that this broker supports, and the cluster's finalized levels.
 * Source: KIP-35, KIP-511, KIP-584, KIP-1242.
 */
import {
  advertisedVersions,
  ApiVersions,
  type ApiVersionsRequest,
  type ApiVersionsResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import {
  FEATURE_LEVELS,
  featureLevels,
  type MetadataImage,
  VERSION_FEATURE,
  VERSION_LEVEL_MAX,
  VERSION_LEVELS,
  versionLevel,
} from "../../state/mod.ts";
import { isBehindLoadBalancer, visibleNodeId } from "../metadata/endpoints.ts";
import { anyone } from "../security/access/rules.ts";
import { type AnyHandler, type Handler, handler } from "../handler.ts";

/** Valid software names and versions: letters and digits, with dots and hyphens between them (KIP-511). */
const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?$/;
/** First version of the request that contains the name and version of the client's software. */
const SOFTWARE_SINCE = 3;

/** First ApiVersions version in which a feature's minimum level may be 0 (KIP-1022). */
const LEVEL_0_SINCE = 4;

/** Creates the ApiVersions handler. @param handlers returns all handlers. Called lazily, because the list includes this handler. */
export function apiVersions(handlers: () => readonly AnyHandler[]): Handler<ApiVersionsRequest, ApiVersionsResponse> {
  let cached: ApiVersionsResponse["apiKeys"] | null = null;
  const supported = () =>
    cached ??= handlers().map(({ api }) => ({ apiKey: api.key, ...advertisedVersions(api) })).sort((a, b) => a.apiKey - b.apiKey);

  return handler({
    api: ApiVersions,
    access: anyone(),

    handle({ clientSoftwareName, clientSoftwareVersion, clusterId, nodeId }, { apiVersion, connection, services }) {
      const { image } = services.controller;
      if ((clusterId === null) !== (nodeId === -1)) return failure("INVALID_REQUEST");
      if (apiVersion >= SOFTWARE_SINCE) {
        if (!SOFTWARE.test(clientSoftwareName) || !SOFTWARE.test(clientSoftwareVersion)) return failure("INVALID_REQUEST");
        connection.clientSoftwareName = clientSoftwareName;
        connection.clientSoftwareVersion = clientSoftwareVersion;
      }
      if (clusterId !== null) {
        const isExpectedNode = nodeId === visibleNodeId(image, services.nodeId, connection) || isBehindLoadBalancer(image, connection);
        if (clusterId !== image.clusterId || !isExpectedNode) return failure("REBOOTSTRAP_REQUIRED");
      }
      const apiKeys = connection.onlyBroker === null ? supported() : services.nodeRequests?.forwardable(supported()) ?? supported();
      return { errorCode: errorCode("NONE"), apiKeys, ...features(image, apiVersion) };
    },

    unsupportedVersion: () => ({ errorCode: errorCode("UNSUPPORTED_VERSION"), apiKeys: supported() }),

    refuse: (_request, error) => failure(error),
  });
}

const failure = (error: KafkaErrorName): ApiVersionsResponse => ({ errorCode: errorCode(error), apiKeys: [] });

function features(image: MetadataImage, apiVersion: number) {
  const finalizedFeatures = [];
  for (const [name, level] of [...featureLevels(image), [VERSION_FEATURE, versionLevel(image)] as const]) {
    // Leaves out disabled features, which have level 0.
    if (level > 0) finalizedFeatures.push({ name, maxVersionLevel: level, minVersionLevel: level });
  }
  // Clients that use v3 reject features with the minimum level 0 (KIP-1022). All of Kafka's features have it, and these clients get an empty list.
  const supportedFeatures = apiVersion >= LEVEL_0_SINCE ? SUPPORTED_FEATURES : [];
  return { supportedFeatures, finalizedFeatures, finalizedFeaturesEpoch: image.index };
}

const SUPPORTED_FEATURES = [...Array.from(FEATURE_LEVELS, ([name, maxVersion]) => ({ name, minVersion: 0, maxVersion })), {
  name: VERSION_FEATURE,
  minVersion: VERSION_LEVELS.first,
  maxVersion: VERSION_LEVEL_MAX,
}];
