/** The state machine of the cluster metadata. Handles metadata commands with Kafka's rules. Runs on the controller. */
import { type NodeId, type ProducerId, producerId, ZERO_UUID } from "../../protocol/mod.ts";
import type { Decision, Machine } from "../machine.ts";
import { type MetadataCommand, type MetadataReplies, type MetadataReply, refused, type Result } from "./commands.ts";
import { changeAccess } from "./decide_access.ts";
import { fenceBrokers, registerBroker, unfenceBroker } from "./nodes/decide_brokers.ts";
import { changeConfigs } from "./configs/decide_configs.ts";
import { changeBucket, finishRestoreStep } from "./bucket/decide_restores.ts";
import { changeTiers } from "./bucket/decide_tiers.ts";
import { changeInSync, electLeaders } from "./partitions/decide_leaders.ts";
import { createNodeList, joinNode, removeNode, updateNode } from "./nodes/decide_nodes.ts";
import { reassignPartitions } from "./partitions/decide_moves.ts";
import { cancelRemoval, startRemoval } from "./nodes/decide_leaving.ts";
import { pinTopic } from "./partitions/pins.ts";
import { createPartitions, createTopics, deleteTopics } from "./topics/decide_topics.ts";
import { changeVoter } from "./nodes/decide_voters.ts";
import { checkDecision } from "./invariants.ts";
import { handOverPartitions } from "./partitions/full_disk.ts";
import type { MetadataRecord } from "./encoding/records.ts";
import type { MetadataRules } from "./rules.ts";
import type { MetadataState } from "./state.ts";
import { VERSION_FEATURE, versionLevel } from "./version_level.ts";

type CommandOf<Kind extends MetadataCommand["kind"]> = Extract<MetadataCommand, { readonly kind: Kind }>;
type DecisionOf<Kind extends MetadataCommand["kind"]> = Decision<MetadataRecord, MetadataReplies[Kind]>;

/** Continues the sentence "No other node has all records of" in the refusal of an older node. */
const UPGRADE_FIRST = "this log for certain. Start this node with the new version, which keeps them. Ignore the next advice";

export class MetadataMachine implements Machine<MetadataState, MetadataCommand, MetadataRecord, MetadataReply> {
  /** @param voters returns the voters in the Raft log. */
  constructor(readonly rules: MetadataRules, readonly voters: () => readonly NodeId[] = () => []) {}

  decide<Kind extends MetadataCommand["kind"]>(state: MetadataState, command: CommandOf<Kind>): DecisionOf<Kind>;
  decide(state: MetadataState, command: MetadataCommand): Decision<MetadataRecord, MetadataReply> {
    const decision = this.#decide(state, command);
    checkDecision(state, decision.records);
    return command.isRetry === true ? { ...decision, reply: replyToRetry(decision.reply) } : decision;
  }

  #decide(state: MetadataState, command: MetadataCommand): Decision<MetadataRecord, MetadataReply> {
    switch (command.kind) {
      case "createCluster":
        return createCluster(state, command);
      case "createNodeList":
        return createNodeList(state, command.list);
      case "joinNode":
        return joinNode(state, command.node);
      case "updateNode":
        return updateNode(state, command.node, this.voters());
      case "removeNode":
        if (command.onlyIfLeaving && state.nodes.has(command.id) && !state.leaving.has(command.id)) {
          return { records: [], reply: [refused("INVALID_REQUEST", `Cannot remove node ${command.id}: its removal was cancelled`)] };
        }
        return removeNode(state, command.id, this.voters(), command.isRetry);
      case "registerBroker":
        return registerBroker(state, command.broker, this.rules);
      case "fenceBrokers":
        return fenceBrokers(state, command.brokers, this.rules);
      case "unfenceBroker":
        return unfenceBroker(state, command.broker, this.rules);
      case "handOverPartitions":
        return handOverPartitions(state, command.broker, this.rules);
      case "findOnlyCopies":
        return { records: [], reply: UPGRADE_FIRST };
      case "changeInSync":
        return changeInSync(state, command, this.rules);
      case "electLeaders":
        return electLeaders(state, command, this.rules);
      case "reassignPartitions":
        return reassignPartitions(state, command.reassignments);
      case "setLeaving":
        return command.isLeaving
          ? startRemoval(state, command.ids, command.isRetry)
          : cancelRemoval(state, command.ids, this.rules, command.isRetry);
      case "pinTopic":
        return pinTopic(state, command.topic, command.isPinned);
      case "createTopics":
        return createTopics(state, command.topics, this.rules, this.voters());
      case "deleteTopics":
        return deleteTopics(state, command.topics, command.isRetry);
      case "createPartitions":
        return createPartitions(state, command.requests, this.rules, command.isRetry);
      case "changeConfigs":
        return changeConfigs(state, command.changes, this.rules);
      case "changeAccess":
        return changeAccess(state.access, command.changes);
      case "reserveProducerIds":
        return reserveProducerIds(producerId(Math.max(state.nextProducerId, command.notBelow ?? 0)), command.count);
      case "setFeature":
        return { records: [{ type: "featureSet", feature: command.feature, level: command.level }], reply: null };
      case "raiseVersionLevel":
        return raiseVersionLevel(state, command.level);
      case "changeVoter":
        return changeVoter(state, this.voters(), command);
      case "changeBucket":
        return changeBucket(state, command);
      case "finishRestoreStep":
        return finishRestoreStep(state, command);
      case "changeTiers":
        return changeTiers(state, command.changes);
      case "setOldCopyWitnesses": {
        const others = [...state.oldCopyWitnesses].filter((id) => !command.ids.includes(id));
        return { records: [{ type: "oldCopyWitnessed", ids: command.isAdded ? [...others, ...command.ids] : others }], reply: null };
      }
      case "checkState":
        return { records: [{ type: "stateCheckRequested" }], reply: null };
      case "reportState":
        return { records: [{ type: "stateReported", id: command.id, index: command.index, checksum: command.checksum }], reply: null };
    }
  }

  replay(state: MetadataState, record: MetadataRecord): void {
    state.replay(record);
  }
}

/** Replaces the refusals in a reply. A refusal states that nothing has changed, but an earlier attempt may have succeeded. */
function replyToRetry(reply: MetadataReply): MetadataReply {
  if (typeof reply !== "object" || reply === null) return reply;
  return reply.map((item) => "row" in item ? { ...item, row: rowOfRetry(item.row) } : rowOfRetry<unknown>(item)) as MetadataReply;
}

function rowOfRetry<T>(row: Result<T>): Result<T> {
  // The topic id shows that the existing topic is not from an earlier attempt.
  if (row.ok || row.error === "TOPIC_ALREADY_EXISTS") return row;
  return refused("REQUEST_TIMED_OUT", `The outcome is unknown: the first attempt got no answer, and a retry was refused (${row.message})`);
}

/** Sets the cluster id and the initial feature levels. If the cluster already has an id, changes nothing and replies with that id. */
function createCluster(state: MetadataState, { clusterId, features }: CommandOf<"createCluster">): DecisionOf<"createCluster"> {
  if (state.clusterId !== ZERO_UUID) return { records: [], reply: state.clusterId };
  const levels = [...features].map(([feature, level]): MetadataRecord => ({ type: "featureSet", feature, level }));
  return { records: [{ type: "clusterCreated", clusterId }, ...levels], reply: clusterId };
}

function raiseVersionLevel(state: MetadataState, level: number): DecisionOf<"raiseVersionLevel"> {
  return { records: level > versionLevel(state) ? [{ type: "featureSet", feature: VERSION_FEATURE, level }] : [], reply: null };
}

function reserveProducerIds(first: ProducerId, count: number): DecisionOf<"reserveProducerIds"> {
  return { records: [{ type: "producerIdsReserved", next: producerId(first + count) }], reply: first };
}
