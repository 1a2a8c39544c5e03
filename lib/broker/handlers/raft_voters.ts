/**
 * AddRaftVoter, versions 0-1, and RemoveRaftVoter, version 0 (KIP-853). The voters of the metadata log are fixed, as in Apache Kafka with
 * `controller.quorum.voters`. Valid requests are therefore refused with UNSUPPORTED_VERSION.
 */
import { AddRaftVoter, errorCode, RemoveRaftVoter, ZERO_UUID } from "../../protocol/mod.ts";
import { refused } from "../../state/mod.ts";
import { onCluster } from "../access/rules.ts";
import { type AnyHandler, refusingHandler, type RequestContext } from "../handler.ts";

interface VoterRequest {
  readonly clusterId: string | null;
  readonly voterId: number;
  readonly voterDirectoryId: string;
}

export const raftVoters: readonly AnyHandler[] = [
  refusingHandler(
    AddRaftVoter,
    onCluster("alter"),
    (request, context) =>
      whyInvalid("Add", request, context) ??
        refused("UNSUPPORTED_VERSION", "Cluster doesn't support adding voter because the kraft.version feature is 0"),
    (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage }),
  ),
  refusingHandler(
    RemoveRaftVoter,
    onCluster("alter"),
    (request, context) =>
      whyInvalid("Remove", request, context) ??
        refused("UNSUPPORTED_VERSION", "Cluster doesn't support removing voter because the kraft.version feature is 0"),
    (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage }),
  ),
];

function whyInvalid(action: string, { clusterId, voterId, voterDirectoryId }: VoterRequest, { services }: RequestContext) {
  const own = services.controller.image.clusterId;
  if (clusterId !== null && clusterId !== own) {
    return refused("INCONSISTENT_CLUSTER_ID", `The given id "${clusterId}" doesn't match the cluster id "${own}"`);
  }
  if (voterId >= 0 && voterDirectoryId !== ZERO_UUID) return null;
  return refused("INVALID_REQUEST", `${action} voter request didn't include a valid voter`);
}
