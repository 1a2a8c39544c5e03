/** Plans the moves that take all replicas from leaving and gone brokers, and explains those that are not possible. */
import type { NodeId } from "../../protocol/mod.ts";
import { newReplicas } from "../metadata/partitions/moves.ts";
import { bestBroker } from "../metadata/partitions/spread.ts";
import { growsWithCluster } from "../metadata/topics/topic_name.ts";
import type { Layout, Placed } from "./layout.ts";
import type { Obstacle, Steps } from "./types.ts";

/** Number of replicas that have to wait for the limit of copies after which the search ends. */
const WAITING_MAX = 1_000;
const NAMES_MAX = 5;

type Problem = "offline" | "noBroker" | "noSpace";

const MESSAGES: Readonly<Record<Problem, (node: NodeId, names: string) => string>> = {
  offline: (node, names) =>
    `Cannot take ${names} from node ${node}: no running node has all acknowledged records. Start the nodes with these replicas. ` +
    `If their data is lost for ever, delete the topics, or continue from another replica with "barnabas cluster elect-leaders --lose-records"`,
  noBroker: (node, names) =>
    `Cannot take ${names} from node ${node}: all other running brokers have a replica already. Add or start a node, or lower the replication factor`,
  noSpace: (node, names) =>
    `Cannot take ${names} from node ${node}: no other broker has enough free disk space. Add a node, or delete data`,
};

export function* evacuate(layout: Layout): Steps<Obstacle[]> {
  const { leaving, gone, down } = layout.input;
  const blocked = new Map<string, { readonly node: NodeId; readonly problem: Problem; readonly names: string[] }>();
  let waiting = 0;
  search: for (const { image: { name }, partitions } of leaving.size + gone.size === 0 ? [] : layout.topics) {
    for (const placed of partitions) {
      const { image, replicas } = placed;
      for (const node of image.leader === -1 ? image.replicas : replicas) {
        // A removal or a rebuild does not wait until its failed target counts as gone.
        const isStuck = down.has(node) && layout.isUrgent(image) && newReplicas(image).includes(node);
        if (!layout.isEmptied(node) && !isStuck) continue;
        const outcome = takeFrom(layout, placed, node);
        if (outcome === "wait") layout.isLimited = true;
        else if (outcome !== "moved") {
          const source = isStuck ? image.removing!.find((id) => layout.isEmptied(id))! : node;
          const key = `${source} ${outcome}`;
          if (!blocked.has(key)) blocked.set(key, { node: source, problem: outcome, names: [] });
          blocked.get(key)!.names.push(`${name}-${image.partition}`);
        }
        if (outcome === "wait" && ++waiting === WAITING_MAX) break search;
        if (layout.isStepOver(layout.targets.length)) yield;
      }
      if (layout.isStepOver(1)) yield;
    }
  }
  return [...blocked.values()].map(({ node, problem, names }) => {
    const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
    return { node, message: MESSAGES[problem](node, names.slice(0, NAMES_MAX).join(", ") + more) };
  });
}

function takeFrom(layout: Layout, placed: Placed, node: NodeId): Problem | "moved" | "wait" {
  const { brokers, leaving, disks, copiesMax } = layout.input;
  const { image, replicas, topic } = placed;
  // The leader has all committed records. Without one, the replica on `node` may be the only copy.
  if (image.leader === -1) return "offline";
  // The size of the partition is unknown until its leader answers.
  if (layout.isFull || !disks.has(image.leader as NodeId)) return "wait";
  const reason = image.replicas.some((id) => leaving.has(id)) ? "leaving" : "gone";
  // Internal topics have at most one replica for each broker, so they shrink with the cluster.
  if (growsWithCluster(topic.image.name) && leaving.has(node) && replicas.length > brokers.filter(({ id }) => !leaving.has(id)).length) {
    if (replicas.length === 1) return "noBroker";
    layout.move(placed, replicas.filter((id) => id !== node), reason);
    return "moved";
  }
  const candidates = layout.targets.filter(({ id }) => !replicas.includes(id));
  // A broker that the running move would remove still has the records.
  const former = candidates.filter(({ id }) => image.isr.includes(id));
  const possible = former.length > 0 ? former : candidates.filter(({ id }) => layout.hasRoom(id, placed));
  const best = bestBroker(possible, layout.othersOf(placed, node), layout.spreadsOf(topic));
  if (best === undefined) {
    const isUnknown = brokers.some(({ id, fenced }) => !fenced && !leaving.has(id) && !disks.has(id) && !replicas.includes(id));
    return isUnknown ? "wait" : candidates.length === 0 ? "noBroker" : "noSpace";
  }
  if (former.length === 0 && layout.urgentCopies.of(best.id) >= copiesMax) return "wait";
  layout.replace(placed, node, best.id, reason);
  return "moved";
}
