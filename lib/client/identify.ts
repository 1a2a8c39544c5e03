/** Finds out which broker answers at an address. Never follows the metadata, which could lead to another broker. */
import { DeadlineExceeded, type Io } from "../io/mod.ts";
import { DescribeCluster, DescribeConfigs, errorName } from "../protocol/mod.ts";
import { RESOURCE_TYPE } from "./admin/configs.ts";
import { reasonOf } from "./connect_failure.ts";
import { KafkaError } from "./errors.ts";
import { openCluster } from "./pool.ts";
import type { Cluster } from "./types.ts";

export type BrokerIdentity =
  /** `nodeId` is null if the broker has none of the expected ids, and `hidden` if its ACLs deny the question. */
  | { readonly ok: true; readonly clusterId: string; readonly nodeId: number | null | "hidden" }
  | { readonly ok: false; readonly cause: string };

/**
 * Connects to `host:port` and returns the broker's identity. No response of Kafka's protocol contains the id of its sender, but a broker
 * describes only its own settings.
 * @param nodeIds the ids that the broker may have.
 */
export async function identifyBroker(io: Io, address: string, nodeIds: readonly number[], timeoutMs: number): Promise<BrokerIdentity> {
  const options = { deadline: io.deadlines.in("identify a broker", timeoutMs) };
  const resources = nodeIds.map((id) => ({
    resourceType: RESOURCE_TYPE.broker,
    resourceName: String(id),
    configurationKeys: ["node.id"],
  }));
  let cluster: Cluster | undefined;
  try {
    // Throws if the address is malformed.
    cluster = openCluster(io, { bootstrapServers: address, clientId: "barnabas-doctor", connectTimeoutMs: timeoutMs });
    const { clusterId } = await cluster.call("any", DescribeCluster, { includeClusterAuthorizedOperations: false }, options);
    const { results } = await cluster.call("any", DescribeConfigs, { resources }, options);
    const isHidden = results.some(({ errorCode }) => errorName(errorCode) === "CLUSTER_AUTHORIZATION_FAILED");
    if (isHidden) return { ok: true, clusterId, nodeId: "hidden" };
    const own = results.find(({ errorCode }) => errorCode === 0);
    return { ok: true, clusterId, nodeId: own === undefined ? null : Number(own.resourceName) };
  } catch (error) {
    if (!(error instanceof KafkaError || error instanceof DeadlineExceeded)) throw error;
    return { ok: false, cause: error.cause === undefined ? error.message : reasonOf(error.cause)[0] };
  } finally {
    await cluster?.close();
  }
}
