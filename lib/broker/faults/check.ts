/** Rejects faults that could never happen. The caller has checked the types of the options. */
import { suggestion } from "../../base/mod.ts";
import { KAFKA_ERRORS } from "../../protocol/mod.ts";
import { topicNameProblem } from "../../state/mod.ts";
import { HANDLERS } from "../handlers/mod.ts";
import { apisWith } from "./subjects.ts";
import type { FaultOptions } from "./types.ts";

export const FAULT_DELAY_MS_MAX = 3_600_000;

/** Returns why a fault cannot be added, or null. @param nodes ids of all nodes. */
export function faultProblem(options: FaultOptions, nodes: readonly number[]): string | null {
  const problem = nameProblem(options) ?? actionProblem(options) ?? selectorProblem(options, nodes);
  return problem === null ? null : `Cannot add the fault: ${problem}`;
}

function nameProblem({ api, error }: FaultOptions): string | null {
  const apis = HANDLERS.map(({ api }) => api.name);
  const errors: readonly string[] = KAFKA_ERRORS.filter(({ code }) => code !== 0).map(({ name }) => name);
  if (api !== undefined && !apis.includes(api)) return `unknown API "${api}"${advice(api, apis, "Produce")}`;
  if (error !== undefined && !errors.includes(error)) return `unknown error "${error}"${advice(error, errors, "NOT_ENOUGH_REPLICAS")}`;
  return null;
}

/** Names that other clients use. */
const OTHER_NAMES: ReadonlyMap<string, string> = new Map([
  ["notleaderforpartition", "NOT_LEADER_OR_FOLLOWER"],
  ["notcoordinatorforgroup", "NOT_COORDINATOR"],
  ["groupcoordinatornotavailable", "COORDINATOR_NOT_AVAILABLE"],
  ["grouploadinprogress", "COORDINATOR_LOAD_IN_PROGRESS"],
  ["unknowntopicorpart", "UNKNOWN_TOPIC_OR_PARTITION"],
]);

function advice(name: string, known: readonly string[], example: string): string {
  const letters = (text: string) => text.toLowerCase().replace(/[^a-z]/g, "");
  const meant = known.find((one) => letters(one) === letters(name) || one === OTHER_NAMES.get(letters(name)));
  return suggestion(meant ?? name, known) || `: use the name in Kafka's protocol, such as "${example}"`;
}

function actionProblem({ api, error, dropResponse, close, delayMs }: FaultOptions): string | null {
  const actions = [error !== undefined, dropResponse === true, close !== undefined].filter(Boolean).length;
  if (actions > 1) return 'use only one of "error", "dropResponse" and "close"';
  if (actions === 0 && delayMs === undefined) return 'it has no effect. Add "error", "delayMs", "dropResponse" or "close"';
  if (error !== undefined && api === undefined) return '"error" needs "api", because each API has its own errors';
  return null;
}

function selectorProblem(options: FaultOptions, nodes: readonly number[]): string | null {
  const { api, topic, partition, node } = options;
  if (node !== undefined && !nodes.includes(node)) return `there is no node ${node}. The nodes are ${nodes.join(", ")}`;
  if (partition !== undefined && topic === undefined) return '"partition" needs "topic"';
  if (topic !== undefined && topicNameProblem(topic) !== null) return `"${topic}" is not a valid name of a topic`;
  for (const selector of ["topic", "partition", "groupId"] as const) {
    const apis = apisWith(selector);
    if (api !== undefined && options[selector] !== undefined && !apis.includes(api)) {
      return `"${selector}" cannot select ${api} requests. Use "clientId" instead, or one of these APIs: ${apis.join(", ")}`;
    }
  }
  return null;
}
