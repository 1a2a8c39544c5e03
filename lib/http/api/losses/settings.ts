/** Describes what a change of settings deletes. `lossesOfChange` has the rule; this file collects the settings of all brokers for it. */
import type { Call, Services } from "../../../broker/mod.ts";
import {
  type BrokerLayers,
  CONFIG_SOURCE_CODES,
  LOSS_SETTINGS,
  lossesOfChange,
  mayLose,
  type SettingsChange,
  type TopicLayer,
  UNDO_SETTING,
  type Undoable,
} from "../../../config/mod.ts";
import { InvariantBroken } from "../../../base/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { DescribeConfigs, type NodeId, nodeId } from "../../../protocol/mod.ts";
import { hasTieredPartitions, type TopicImage } from "../../../state/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { shortWait } from "../short_wait.ts";
import { lossesText } from "./records.ts";

const BROKER_RESOURCE = 4;

/** Returns null if the change deletes nothing. The change must be valid. @param undoable asks the bucket. Null without one. */
export async function lossOfSettingsChange(
  services: Services,
  change: SettingsChange,
  call: Call,
  undoable: (() => Promise<Undoable>) | null,
): Promise<string | null> {
  if (!mayLose(change)) return null;
  const { topics } = services.controller.image;
  const concerned = change.type === "topic" ? [topics.get(change.name) ?? []].flat() : [...topics.values()];
  const changesUndo = undoable !== null && change.operations.some(({ name }) => name === UNDO_SETTING);
  const undo = changesUndo ? await undoable() : null;
  const losses = lossesOfChange(change, await brokerLayers(services, call.deadline), concerned.map(topicLayer), undo);
  return [await lossesText(services, losses.topics, call), losses.undo].filter((text) => text !== null).join(" ") || null;
}

export const topicLayer = (topic: TopicImage): TopicLayer => ({
  name: topic.name,
  configs: topic.configs,
  isTiered: hasTieredPartitions(topic),
});

/** Includes the brokers that are down, because they may return. */
export function brokerLayers(services: Services, deadline: Deadline): Promise<readonly BrokerLayers[]> {
  const { controller: { image }, io } = services;
  const until = shortWait(io, deadline);
  return Promise.all(Array.from(image.brokers.keys(), async (id) => ({
    id,
    own: image.configs("broker", String(id)),
    ofAll: image.configs("broker", ""),
    atStart: await settingsAtStart(services, nodeId(id), until),
  })));
}

/** Returns null if the node does not answer. */
async function settingsAtStart(services: Services, node: NodeId, deadline: Deadline): Promise<BrokerLayers["atStart"]> {
  const { nodeSettings, nodeRequests } = services;
  if (node === services.nodeId) {
    const given = LOSS_SETTINGS.flatMap((name) => nodeSettings.sourced(name)).filter(({ source }) => source === "static-broker");
    return new Map(given.map(({ name, value }) => [name, value]));
  }
  try {
    const resources = [{ resourceType: BROKER_RESOURCE, resourceName: String(node), configurationKeys: [...LOSS_SETTINGS] }];
    const request = { resources, includeSynonyms: true, includeDocumentation: false };
    const result = (await nodeRequests?.send(node, DescribeConfigs, DescribeConfigs.maxVersion, request, deadline))?.results[0];
    if (result?.errorCode !== 0) return null;
    const given = result.configs.flatMap(({ synonyms }) => synonyms).filter(({ source }) =>
      source === CONFIG_SOURCE_CODES["static-broker"]
    );
    return new Map(given.map(({ name, value }) => [name, value!]));
  } catch (error) {
    if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
    logOf("admin")("debug", "Cannot get the settings of another node", { node, error: error.message });
    return null;
  }
}
