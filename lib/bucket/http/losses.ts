/** Describes the records that can be deleted after the confirmation of a restore or of a loss, and the effect of a takeover. */
import type { Call, Services } from "../../broker/mod.ts";
import { type BrokerLayers, lossesOfChange, type Undoable } from "../../config/mod.ts";
import { brokerLayers, lossesText, shortWait, topicLayer, topicsText } from "../../http/api/mod.ts";
import type { Bucket, BucketHealth, BucketStatus } from "../types.ts";
import type { TopicImage } from "../../state/mod.ts";

/** The settings that equal the state of an unconfirmed topic. */
const KEEP_ALL = new Map([["cleanup.policy", "delete"], ["retention.ms", "-1"], ["retention.bytes", "-1"]]);

/** Returns the names of the topics that wait for a confirmation. @param only null for all. */
export function waitingTopics({ restores, contents, lackingTopics }: BucketStatus, only: string | null) {
  const namesOf = (rows: readonly { readonly topic: string }[]) => rows.map(({ topic }) => topic).filter((name) => (only ?? name) === name);
  return {
    restored: namesOf(restores.filter(({ phase }) => phase === "unconfirmed")),
    lost: namesOf(contents?.deletions.filter(({ kind }) => kind === "lost") ?? []),
    lacking: lackingTopics.filter((name) => (only ?? name) === name),
  };
}

export async function lossOfConfirmation(
  services: Services,
  status: BucketStatus,
  only: string | null,
  call: Call,
): Promise<string | null> {
  const { restored, lost, lacking } = waitingTopics(status, only);
  const topics = restored.flatMap((name) => services.controller.image.topics.get(name) ?? []).filter(({ internal }) => !internal);
  const brokers = topics.length === 0 ? [] : await brokerLayers(services, call.deadline);
  const losses = new Map(topics.flatMap((topic) => [...lossOfRelease(topic, brokers)]));
  const sentences = [await lossesText(services, losses, call) ?? []].flat();
  if (lost.length > 0 || status.contents === null && status.health.lostTopicCount > status.health.lackingTopicCount) {
    const where = lost.length > 0 ? ` in ${topicsText(services, call.caller, lost)}` : "";
    sentences.push(`The records that the cluster has lost${where} expire in the bucket, which has their only copy.`);
  }
  if (lacking.length > 0) {
    sentences.push(
      `Gives up the records of ${topicsText(services, call.caller, lacking)} that have left the disks, and are damaged or missing in the ` +
        "bucket. Consumers then skip them, even if the objects return.",
    );
  }
  return sentences.join(" ") || null;
}

/** A confirmation equals the change from `KEEP_ALL` to the topic's own settings. */
function lossOfRelease(topic: TopicImage, brokers: readonly BrokerLayers[]): ReadonlyMap<string, string> {
  const operations = Array.from(KEEP_ALL.keys(), (name) => {
    const value = topic.configs.get(name) ?? null;
    return { name, value, operation: value === null ? "delete" : "set" } as const;
  });
  const waiting = { ...topicLayer(topic), configs: new Map([...topic.configs, ...KEEP_ALL]), isTiered: false };
  return lossesOfChange({ type: "topic", name: topic.name, operations }, brokers, [waiting]).topics;
}

/** Returns null if the takeover will be refused. */
export function lossOfTakeover({ state, fenceReason, url }: BucketHealth): string | null {
  if (state === "read-only" || fenceReason === "foreign" || fenceReason === "copy-flag") return null;
  return `Makes ${url} a copy of this cluster. Any other cluster that writes to it is fenced, and is no longer copied. ` +
    'Records that the bucket has and this cluster lacks are listed as lost, and can be restored until "barnabas bucket confirm".';
}

/** Returns the deletions that the bucket can still undo. */
export async function undoableIn(services: Services, bucket: Bucket, { caller, deadline }: Call): Promise<Undoable> {
  const row = await bucket.status(shortWait(services.io, deadline));
  return {
    undoMs: row.ok ? row.value.undoMs : Infinity,
    deletions: row.ok ? row.value.contents?.deletions ?? null : null,
    nowMs: services.io.clock.wall(),
    topicsText: (names) => topicsText(services, caller, names),
  };
}
