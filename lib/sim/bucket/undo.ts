/** An operator who deletes topics and records by mistake, and restores them from the bucket. */
import type { Bucket } from "../../bucket/mod.ts";
import { type AdminApi, openAdmin, openProducer } from "../../client/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { Result } from "../../state/mod.ts";
import { valueOf } from "../transfer/content.ts";
import { unlessFailed } from "../transfer/source_changes.ts";
import type { Client } from "../workloads/client.ts";
import { knob } from "../workloads/knobs.ts";
import { createTopic } from "../workloads/set_up.ts";
import { Batch, deleteRecords, optionsOf } from "./applications.ts";
import { keyOf, readTopics } from "./content.ts";
import type { Site } from "./site.ts";
import { tierSettings } from "./tiered_topics.ts";

const CALL_MS = 3_000;
const POLL_MS = 100;

/** A restore of a topic that the cluster has accepted. */
export interface Undo {
  readonly as: string;
  /** The id of the original topic. */
  readonly topicId: string;
  /** The claim before the deletion. */
  readonly claim: number;
}

/** Calls the bucket of a random node. Returns null if the node does not answer. */
export function ask<T>(
  client: Client,
  site: Site,
  call: (bucket: Bucket, deadline: Deadline) => Promise<Result<T>>,
): Promise<Result<T> | null> {
  const { running } = site.nodes;
  if (running.length === 0) return client.sleep(POLL_MS).then(() => null);
  const { bucket, services: { io } } = client.draws.pick(running);
  return new Promise((resolve, reject) => {
    // A node that is paused or dead must not run any code.
    io.timers.soon(() =>
      call(bucket!, io.deadlines.in("bucket", CALL_MS)).then((row) => client.io.timers.soon(() => resolve(row)), reject)
    );
    client.io.timers.after(2 * CALL_MS, () => resolve(null));
  });
}

/** Gives up the tiered records in damaged packs, so that their readers continue. */
export async function confirmLosses(client: Client, site: Site): Promise<never> {
  for (;; await client.sleep(CALL_MS)) {
    const tiered = site.topics.filter(({ tiers }) => tiers !== undefined);
    await Promise.all(tiered.map(({ name }) => ask(client, site, (bucket, deadline) => bucket.confirm(name, deadline))));
  }
}

/** @param undos gets the restores that `checkUndo` has not checked yet. */
export async function makeMistakes(client: Client, site: Site, undos: Set<Undo>): Promise<never> {
  const { io, context, draws } = client;
  const admin = openAdmin(io, optionsOf(client));
  const newName = () => `t${context.nextRecordId().replaceAll("~", "")}`;
  for (let topic = newName();;) {
    const isDeleted = await unlessFailed(makeMistake(client, site, admin, { topic, as: newName() }, undos));
    for (const undo of undos) await checkUndo(client, site, undo, undos);
    if (isDeleted !== true || site.idOf(topic) !== undefined || draws.chance(0.5)) topic = newName();
    await client.sleep(POLL_MS);
  }
}

/** Fills a new topic, deletes it or some of its records, and usually starts a restore. Returns whether the name is free again. */
async function makeMistake(client: Client, site: Site, admin: AdminApi, names: { topic: string; as: string }, undos: Set<Undo>) {
  const { io, context, draws, world } = client;
  const { topic, as } = names;
  await createTopic(client, topic, 2, { "retention.ms": "-1", ...tierSettings(client, topic, true) });
  await using producer = openProducer(io, { ...optionsOf(client), deliveryTimeoutMs: 5_000 });
  for (let count = 1 + draws.below(6); count > 0; count--) {
    const batch = new Batch(client, site, { topic, partition: draws.below(2) }, "idempotent");
    await batch.send(producer);
    batch.acknowledge();
    await client.sleep(draws.between(0, knob(context, "pauseMs")));
  }
  for (const writtenAt = world.now; site.claim <= writtenAt && draws.chance(0.97);) await client.sleep(POLL_MS);
  const [topicId, claim, deletedAt] = [site.idOf(topic), site.claim, world.now];
  const [deletesRecords, deletesTopic] = draws.pick([[true, false], [false, true], [false, true], [true, true]]);
  if (deletesRecords) await deleteRecords(client, site, admin, { topic, partition: 0 });
  if (deletesRecords && deletesTopic) await client.sleep(draws.between(0, site.plan.knobs["bucket.lag.ms"]!));
  if (deletesTopic) valueOf((await admin.deleteTopics([topic])).get(topic));
  if (topicId === undefined || draws.chance(0.1)) return deletesTopic;
  const undoMs = site.plan.knobs["bucket.undo.ms"]!;
  await client.sleep(draws.pick([0, draws.between(0, Math.min(undoMs, 3_000))]));
  const row = await ask(
    client,
    site,
    (bucket, deadline) => bucket.restoreTopic({ topic, topicId, as, withDeletedRecords: true }, deadline),
  );
  const isCovered = [...site.ledger.records.values()].some(({ place }) => place?.key.startsWith(topicId) && place.ackedAt < claim);
  const isInTime = world.now < deletedAt + undoMs;
  if (row?.ok && isInTime) undos.add({ as, topicId, claim });
  else if (row?.ok === false && row.error === "UNKNOWN_TOPIC_OR_PARTITION" && isInTime && isCovered) {
    world.fail(`undo: ${topic} cannot be restored ${Math.round(world.now - deletedAt)} ms after the deletion: ${row.message}`);
  }
  context.count(`restoreTopic.${row?.ok ? "ok" : row?.error ?? "unknown"}`);
  return deletesTopic;
}

/** Waits until a restored topic is filled, and checks that it has all records that the bucket had. */
export async function checkUndo(client: Client, site: Site, undo: Undo, undos: Set<Undo>): Promise<void> {
  const { context, draws, world } = client;
  await using admin = openAdmin(client.io, optionsOf(client));
  for (;; await client.sleep(POLL_MS)) {
    const status = await ask(client, site, (bucket, deadline) => bucket.status(deadline));
    if (!status?.ok || !status.value.restores.some(({ topic, phase }) => topic === undo.as && phase !== "filling")) continue;
    const partitions = await unlessFailed(readTopics(client, admin, [undo.as]));
    if (partitions === null) continue;
    for (const one of partitions) {
      const key = keyOf({ ...one, topicId: undo.topicId });
      // Records that were deleted before their upload cannot return.
      const copied = [...site.ledger.records.values()].flatMap(({ place }) =>
        place?.key === key && place.ackedAt < undo.claim ? place.offset : []
      );
      const problem = site.ledger.missingRecord({ ...one, start: Math.min(one.start, ...copied) }, key, undo.claim, true);
      if (problem !== null) world.fail(`undo: ${one.topic}-${one.partition} (${one.start} to ${one.end}) ${problem}`);
    }
    site.ledger.adopt({ partitions, facts: new Map() }, world.now);
    undos.delete(undo);
    context.count("undone");
    if (draws.chance(0.5)) await ask(client, site, (bucket, deadline) => bucket.confirm(undo.as, deadline));
    return;
  }
}
