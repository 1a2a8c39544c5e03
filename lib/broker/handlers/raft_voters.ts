/**
 * AddRaftVoter, versions 0-1, and RemoveRaftVoter, version 0 (KIP-853).
 * - A successful request sets `controller.quorum.size` to `manual`, so that the controller does not undo it (decision 56).
 * - The new voter must have joined the cluster. Its address is known from that, so `listeners` is not used.
 * - The response always waits for the commit, even without `ackWhenCommitted`.
 * - Unlike Kafka, refuses a change after which most voters would be down.
 */
import {
  AddRaftVoter,
  type AddRaftVoterRequest,
  type AddRaftVoterResponse,
  errorCode,
  type KafkaErrorName,
  nodeId,
  RemoveRaftVoter,
  type RemoveRaftVoterRequest,
  type RemoveRaftVoterResponse,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { directoryIdOf, type MetadataImage, type Refusal, refused } from "../../state/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { type AnyHandler, handler, type RequestContext } from "../handler.ts";

const refuse = (_request: unknown, error: KafkaErrorName, errorMessage: string | null) => ({ errorCode: errorCode(error), errorMessage });

export const raftVoters: readonly AnyHandler[] = [
  handler<AddRaftVoterRequest, AddRaftVoterResponse>({
    api: AddRaftVoter,
    access: onCluster("alter"),
    budgetMs: ({ timeoutMs }) => timeoutMs,
    handle: (request, context) => change(request, true, context),
    refuse,
  }),
  handler<RemoveRaftVoterRequest, RemoveRaftVoterResponse>({
    api: RemoveRaftVoter,
    access: onCluster("alter"),
    handle: (request, context) => change(request, false, context),
    refuse,
  }),
];

async function change(request: RemoveRaftVoterRequest, isVoter: boolean, { services: { controller }, deadline }: RequestContext) {
  await controller.current(deadline);
  const row = whyInvalid(request, isVoter, controller.image) ?? await controller.changeVoter(nodeId(request.voterId), isVoter, deadline);
  return row.ok ? { errorCode: 0, errorMessage: null } : refuse(request, row.error, row.message);
}

function whyInvalid(
  { clusterId, voterId, voterDirectoryId }: RemoveRaftVoterRequest,
  isVoter: boolean,
  image: MetadataImage,
): Refusal | null {
  if (clusterId !== null && clusterId !== image.clusterId) {
    return refused("INCONSISTENT_CLUSTER_ID", `The given id "${clusterId}" doesn't match the cluster id "${image.clusterId}"`);
  }
  const invalid = refused("INVALID_REQUEST", `${isVoter ? "Add" : "Remove"} voter request didn't include a valid voter`);
  if (voterId < 0) return invalid;
  const id = nodeId(voterId);
  if (!image.nodes.has(id) && !image.brokers.has(id)) return voterDirectoryId === ZERO_UUID ? invalid : null;
  const known = directoryIdOf(image, id);
  if (voterDirectoryId === known) return null;
  const message = `Cannot ${isVoter ? "add" : "remove"} voter ${id}: its directory id is "${known}", not "${voterDirectoryId}"`;
  return refused(isVoter ? "INVALID_REQUEST" : "VOTER_NOT_FOUND", message);
}
