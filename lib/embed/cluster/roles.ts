/** Moves leaders and the controller of an embedded cluster with the commands that an operator would use, and checks its health. */
import type { PartitionName } from "../../broker/mod.ts";
import { DeadlineExceeded } from "../../io/mod.ts";
import { NotController, type RunningNode } from "../../node/mod.ts";
import { OFFSETS_TOPIC } from "../../protocol/mod.ts";
import { isMoving, targetReplicas } from "../../state/mod.ts";
import { RequestRefused } from "../errors.ts";
import { partitionOfGroup } from "../lag.ts";
import { type Attempt, Missing, type Nodes, partitionIn, type TimedCall } from "../nodes.ts";

/** Number of problems that a message names. */
const PROBLEMS_MAX = 5;

const idOf = ({ services }: RunningNode): number => services.nodeId;

/** Returns the partition whose leader coordinates the group. Creates its topic if needed, as the first request of a consumer does. */
export function locateGroup(nodes: Nodes, groupId: string, call: TimedCall): Promise<PartitionName> {
  return onController(nodes, call, async ({ controller, services }) => {
    if (!controller.image.topics.has(OFFSETS_TOPIC)) await services.groups.locate(groupId, call.deadline);
    return partitionOfGroup(nodes, groupId);
  }, () => partitionOfGroup(nodes, groupId));
}

export function leaderId(nodes: Nodes, name: PartitionName, call: TimedCall): Promise<number> {
  return nodes.read(name, call, ({ node }) => idOf(node));
}

/**
 * Makes a node the preferred replica of a partition and elects it. Otherwise the controller would move the leader back. A node without a
 * replica takes that of the last node in the list. Returns the id of the new leader.
 * @param to null chooses another node, if possible an in-sync replica.
 */
export async function moveLeader(nodes: Nodes, name: PartitionName, to: number | null, call: TimedCall): Promise<number> {
  const text = `"${name.topic}-${name.partition}"`;
  const from = to === null ? await leaderId(nodes, name, call) : null;
  await onController(nodes, call, async ({ controller }) => {
    const partition = partitionIn(controller.image, name);
    const others = nodes.available.map(idOf).filter((id) => id !== from);
    const target = to ??= partition.isr.find((id) => others.includes(id)) ?? others[0] ?? null;
    if (target === null || !others.includes(target)) {
      return new Missing(`${target === null ? "no other node can" : `node ${target} cannot`} lead ${text}`);
    }
    const current: readonly number[] = targetReplicas(partition);
    if (current[0] !== target) {
      const replicas = [target, ...current.filter((id) => id !== target)].slice(0, current.length);
      const [row] = await controller.reassignPartitions([{ ...name, replicas }], call.deadline);
      if (!row!.ok && row!.error !== "REQUEST_TIMED_OUT") throw new RequestRefused(row!.error, row!.message);
    } else if (!partition.isr.some((id) => id === target)) return new Missing(`node ${target} is not an in-sync replica of ${text}`);
    else if (partition.leader !== target) await controller.electLeaders([name], false, call.deadline);
    else if (!isMoving(partition) && !(nodes.leader(name) instanceof Missing)) return null;
    return new Missing(`node ${target} has not taken over ${text}`);
  });
  return to!;
}

/** Lets the controller resign. Returns the id of its successor. */
export async function moveController(nodes: Nodes, call: TimedCall): Promise<number> {
  const from = idOf(await nodes.retry(call, () => nodes.controller()));
  return await onController(nodes, call, (node) => {
    if (idOf(node) !== from) return idOf(node);
    if (nodes.available.length > 1) node.controller.resign();
    return new Missing(`no other node has taken over from the controller, node ${from}`);
  });
}

/** Returns what the available nodes still need to be ready, agree on the metadata, and have all replicas in sync. Null if nothing. */
export function missingHealth(nodes: Nodes): Missing | null {
  const controller = nodes.controller();
  if (controller instanceof Missing) return controller;
  const { image } = controller.controller;
  const problems = nodes.available.flatMap((node) => {
    if (!node.isReady || image.brokers.get(node.services.nodeId)?.fenced !== false) return [`node ${idOf(node)} is not ready`];
    return node.controller.image.index === image.index ? [] : [`node ${idOf(node)} has other metadata than the controller`];
  });
  for (const { name: topic, partitions } of image.topics.values()) {
    for (const state of partitions) {
      const { partition, replicas, isr } = state;
      const behind = replicas.filter((id) => !isr.includes(id));
      if (behind.length > 0) problems.push(`"${topic}-${partition}" is not in sync on node ${behind.join(", ")}`);
      else if (isMoving(state)) problems.push(`"${topic}-${partition}" is moving`);
      else if (problems.length === 0) {
        const leader = nodes.leader({ topic, partition });
        if (leader instanceof Missing) problems.push(leader.what);
      }
    }
  }
  if (problems.length === 0) return null;
  const more = problems.length > PROBLEMS_MAX ? [`${problems.length - PROBLEMS_MAX} more like this`] : [];
  return new Missing([...problems.slice(0, PROBLEMS_MAX), ...more].join("; "));
}

/** Repeats `work` on the current controller. @param known returns the result if it needs no controller. */
function onController<T>(nodes: Nodes, call: TimedCall, work: (node: RunningNode) => Attempt<T>, known?: () => T | Missing): Promise<T> {
  return nodes.retry<T>(call, async () => {
    const result = known?.();
    if (result !== undefined && !(result instanceof Missing)) return result;
    const node = nodes.controller();
    try {
      return node instanceof Missing ? node : await nodes.run(node, work(node));
    } catch (error) {
      if (error instanceof NotController || error instanceof DeadlineExceeded) return new Missing(error.message);
      throw error;
    }
  });
}
