/**
 * ListConfigResources, versions 0-1: lists the resources that have configs (KIP-1142).
 * - v0 is called ListClientMetricsResources and lists only client metrics subscriptions.
 * - v1 filters by resource type. An empty filter means all types. An unsupported type gets UNSUPPORTED_VERSION, as in Kafka.
 * - Topics and brokers are always listed. Groups and client metrics subscriptions are listed only if they have configs of their own.
 */
import { errorCode, ListConfigResources, type ListConfigResourcesRequest, type ListConfigResourcesResponse } from "../../protocol/mod.ts";
import type { ConfigResourceType, MetadataImage } from "../../state/mod.ts";
import { resourceCode, resourceType } from "../config_resources.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const SUPPORTED: readonly ConfigResourceType[] = ["topic", "broker", "client-metrics", "group"];

export const listConfigResources = handler<ListConfigResourcesRequest, ListConfigResourcesResponse>({
  api: ListConfigResources,
  access: onCluster("describe-configs"),

  handle(request, { services, apiVersion }) {
    const codes = apiVersion === 0 ? [resourceCode("client-metrics")] : [...new Set(request.resourceTypes)];
    const requested = codes.length === 0 ? SUPPORTED : codes.map(resourceType);
    const types = requested.filter((type) => type !== null);
    if (types.length < requested.length) return this.refuse(request, "UNSUPPORTED_VERSION", "Cannot list an unsupported resource type");
    return {
      errorCode: 0,
      configResources: types.flatMap((type) =>
        namesOf(type, services.controller.image).map((resourceName) => ({ resourceName, resourceType: resourceCode(type) }))
      ),
    };
  },

  refuse: (_request, error) => ({ errorCode: errorCode(error), configResources: [] }),
});

function namesOf(type: ConfigResourceType, image: MetadataImage): readonly string[] {
  if (type === "topic") return [...image.topics.keys()];
  if (type === "broker") return [...image.brokers.keys()].map(String);
  return image.configured(type);
}
