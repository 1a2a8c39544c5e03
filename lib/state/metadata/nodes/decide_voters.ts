/**
 * The metadata's part in a change of the voters by hand (KIP-853): checks the request, and turns the automatic changes off. The voters
 * themselves are only in the Raft log (`controller/quorum/voter_changes.ts`).
 */
import { type NodeId, type Uuid, ZERO_UUID } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import { done, type Refusal, refused, type Result, type VoterToChange } from "../commands.ts";
import type { MetadataImage } from "../image.ts";
import type { MetadataRecord } from "../encoding/records.ts";

export const QUORUM_SIZE_CONFIG = "controller.quorum.size";

/** Returns the id of a node's data directory, or `ZERO_UUID` if it is unknown. Kafka's APIs name a voter by both ids. */
export const directoryIdOf = ({ nodes, brokers }: MetadataImage, id: NodeId): Uuid =>
  brokers.get(id)?.directoryId ?? nodes.get(id)?.directoryId ?? ZERO_UUID;

export function changeVoter(
  image: MetadataImage,
  voters: readonly NodeId[],
  change: VoterToChange & { readonly isRetry?: boolean },
): Decision<MetadataRecord, readonly [Result<null>]> {
  if (change.isRetry && voters.includes(change.id) === change.isVoter) return { records: [], reply: [done(null)] };
  const refusal = refusalOfVoterChange(image, voters, change);
  if (refusal !== null) return { records: [], reply: [refusal] };
  const manual: MetadataRecord = { type: "configsChanged", resource: "broker", name: "", changes: [[QUORUM_SIZE_CONFIG, "manual"]] };
  return { records: [manual], reply: [done(null)] };
}

/** Returns why the change is invalid, or null. Does not consider which nodes are running. */
export function refusalOfVoterChange(image: MetadataImage, voters: readonly NodeId[], { id, isVoter }: VoterToChange): Refusal | null {
  const action = `${isVoter ? "add" : "remove"} voter ${id}`;
  const cannot = (why: string, error: Refusal["error"] = "INVALID_REQUEST") => refused(error, `Cannot ${action}: ${why}`);
  if (!isVoter) {
    if (!voters.includes(id)) return cannot(`the voters are ${voters.join(", ")}`, "VOTER_NOT_FOUND");
    return voters.length === 1 ? cannot("it is the only voter") : null;
  }
  if (voters.includes(id)) return cannot("it is a voter already", "DUPLICATE_VOTER");
  const node = image.nodes.get(id);
  if (node === undefined && !image.brokers.has(id)) return cannot('the cluster has no such node. Start it with "barnabas serve --join"');
  if (node?.mayVote === false) return cannot('its "process.roles" does not contain "controller"');
  return image.leaving.has(id) ? cannot("it is leaving the cluster") : null;
}
