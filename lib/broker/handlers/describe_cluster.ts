/**
 * DescribeCluster, versions 0-2: cluster id, controller, and brokers with their endpoints for the client's listener (KIP-700).
 * - Requests for controller endpoints get the error MISMATCHED_ENDPOINT_TYPE, because this is a broker (KIP-919).
 * - Fenced brokers are included only on request (KIP-1073).
 */
import { DescribeCluster, type DescribeClusterRequest, type DescribeClusterResponse, errorCode } from "../../protocol/mod.ts";
import { clusterOperations, NOT_REQUESTED } from "../security/access/authorized_operations.ts";
import { controllerIdOf, reachableBrokers } from "../metadata/endpoints.ts";
import { anyone } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const BROKERS = 1;
const CONTROLLERS = 2;

export const describeCluster = handler<DescribeClusterRequest, DescribeClusterResponse>({
  api: DescribeCluster,
  access: anyone(),

  async handle(request, { services, connection, deadline }) {
    const { endpointType } = request;
    if (endpointType === CONTROLLERS) {
      return this.refuse(request, "MISMATCHED_ENDPOINT_TYPE", "Cannot list controllers: this is a broker endpoint");
    }
    if (endpointType !== BROKERS) {
      return this.refuse(request, "UNSUPPORTED_ENDPOINT_TYPE", `Cannot list endpoints of type ${endpointType}: it must be 1 or 2`);
    }
    const { controller } = services;
    await controller.current(deadline);
    const brokers = reachableBrokers(controller.image, connection);
    return {
      errorCode: 0,
      endpointType,
      clusterId: controller.image.clusterId,
      controllerId: controllerIdOf(controller, services.nodeId, brokers),
      brokers: brokers.filter((broker) => request.includeFencedBrokers || !broker.fenced)
        .map(({ nodeId, fenced, ...where }) => ({ brokerId: nodeId, ...where, isFenced: fenced })),
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations ? clusterOperations({ services, connection }) : NOT_REQUESTED,
    };
  },

  refuse: (_request, error, errorMessage) => ({
    errorCode: errorCode(error),
    errorMessage,
    clusterId: "",
    brokers: [],
  }),
});
