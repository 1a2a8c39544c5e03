/**
 * An operator makes a mistake with the bucket, obeys the advice, and takes the mistake back (decision 96). The later steps of the run then
 * compare the cluster and its restored copy with the ledger, so no record may be lost.
 */
import type { Bucket, BucketStatus } from "../../bucket/mod.ts";
import { openAdmin } from "../../client/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { hasTieredPartitions, type Result } from "../../state/mod.ts";
import type { Draws } from "../random.ts";
import { unlessFailed } from "../transfer/source_changes.ts";
import type { Client } from "../workloads/client.ts";
import { Violation, type World } from "../world.ts";
import { deleteRecords, optionsOf } from "./applications.ts";
import type { Site, SiteOptions } from "./site.ts";
import { isChange, type SimStore } from "./store.ts";
import { EVENTS, FRAGILE } from "./topics.ts";

/** The first value of the knob `mistake` stands for none. */
export const MISTAKES = [null, "foreignMount", "emptyMount", "oldDisks", "clone", "restore", "outdatedMount"] as const;

/** An undo time that does not end within a run. */
export const LONG_UNDO_MS = 86_400_000;

/** The steps of a run that a mistake needs. Each returns when it has ended. */
export interface Steps {
  readonly world: World;
  readonly store: SimStore;
  readonly draws: Draws;
  readonly lagMs: number;
  newSite(mode: "copy" | "restore", nodes: number, options?: SiteOptions): Site;
  write(site: Site): void;
  pass(ms: number): void;
  until(what: string, isDone: () => boolean): void;
  run(site: Site, what: string, body: (client: Client) => Promise<unknown>): void;
  call<T>(site: Site, what: string, call: (bucket: Bucket, deadline: Deadline) => Promise<Result<T>>): T;
}

/** Call this while the site has neither faults nor clients. Returns when the bucket is complete again. */
export function makeAndCorrect(steps: Steps, site: Site, mistake: NonNullable<typeof MISTAKES[number]>): void {
  steps.write(site);
  awaitCopy(steps, site);
  if (mistake === "oldDisks") useOldDisks(steps, site);
  else if (mistake === "clone" || mistake === "restore") startRival(steps, site, mistake);
  else useWrongMount(steps, site, mistake);
  steps.write(site);
  awaitCopy(steps, site);
}

function awaitCopy({ world, until }: Steps, site: Site): void {
  const { now } = world;
  until("The copy", () => site.claim > now);
}

const isFenced = (site: Site): boolean => site.buckets.some(({ health }) => health.state === "fenced");
const storedKeys = (objects: ReadonlyMap<string, Uint8Array>): string => [...objects.keys()].filter((key) => /^\w+\/\d/.test(key)).join();

/** For one start, the usual URL leads to an empty directory, to an outdated copy of the bucket, or to the bucket of another cluster. */
function useWrongMount(steps: Steps, site: Site, mount: "emptyMount" | "outdatedMount" | "foreignMount"): void {
  const { store, draws } = steps;
  const isForeign = mount === "foreignMount";
  const wrong = new Map(mount === "outdatedMount" ? store.objects : []);
  const restartWith = (objects: Map<string, Uint8Array> | null) => {
    site.nodes.powerOff();
    store.mounted = objects;
    site.heal();
    steps.until("The start with another mount", () => site.nodes.areServing);
  };
  if (mount === "outdatedMount") {
    steps.write(site);
    awaitCopy(steps, site);
  }
  if (isForeign) {
    site.nodes.powerOff();
    store.mounted = wrong;
    const other = steps.newSite("copy", 1);
    steps.write(other);
    awaitCopy(steps, other);
    other.destroy();
    // Its last requests are still on their way.
    steps.pass(store.behavior.delayMsMax);
  }
  const before = storedKeys(wrong);
  restartWith(wrong);
  steps.write(site);
  steps.pass(draws.between(0, 4 * steps.lagMs));
  if (isForeign) steps.until("Noticing the foreign bucket", () => isFenced(site));
  const mayFillIt = !isForeign && !site.topics.some(hasTieredPartitions);
  if (!mayFillIt && storedKeys(wrong) !== before) throw new Violation("wrong mount: the cluster has changed its objects");
  restartWith(null);
}

/** The cluster runs on an old snapshot of all its disks for a while, and then on the right ones. */
function useOldDisks(steps: Steps, site: Site): void {
  const disks = site.nodes.copyDisks();
  steps.write(site);
  awaitCopy(steps, site);
  site.nodes.powerOff();
  const old = steps.newSite("copy", site.plan.nodes, { disks });
  steps.write(old);
  steps.until("Noticing the old disks", () => isFenced(old));
  steps.pass(steps.draws.between(0, 4 * steps.lagMs));
  const change = steps.store.requests.find((request) => isChange(request) && old.nodes.machines.some((one) => one === request.machine));
  if (change !== undefined) throw new Violation(`old disks: the cluster has sent ${change.op} ${change.key}`);
  old.destroy();
  site.heal();
}

/** Another cluster gets the bucket, as a restore or as a clone of the disks, and writes and deletes. The original takes it back. */
function startRival(steps: Steps, site: Site, how: "clone" | "restore"): void {
  const { draws } = steps;
  const disks = site.nodes.copyDisks();
  const lastManifest = [...steps.store.objects.keys()].filter((key) => key.startsWith("manifests/")).sort().at(-1)!;
  const rival = how === "clone" ? steps.newSite("copy", site.plan.nodes, { disks }) : steps.newSite("restore", 1);
  steps.until("The start of the rival", () => rival.nodes.areServing);
  const letRivalCopy = () => {
    const { now } = steps.world;
    steps.until("The copy of the rival", () => rival.claim > now || isFenced(rival));
  };
  if (draws.chance(0.7)) steps.write(rival);
  if (draws.chance(0.5)) steps.write(site);
  steps.pass(draws.pick([0, draws.between(0, 8_000)]));
  steps.run(rival, "Keeping deletions", keepDeletions);
  letRivalCopy();
  // After the undo time, the original cannot get back what the rival has deleted.
  if (steps.store.objects.has(lastManifest) && !hasExpired(steps, rival, lastManifest)) {
    steps.run(rival, "Deleting", (client) => deleteEvents(client, rival));
    letRivalCopy();
  }
  steps.call(site, "take-over", (bucket, deadline) => bucket.takeOver(deadline));
  steps.write(site);
  awaitCopy(steps, site);
  steps.run(rival, "Changing a setting", (client) => keepDeletions(client, 2 * LONG_UNDO_MS));
  steps.until("Fencing the rival", () => isFenced(rival));
  rival.destroy();
  confirmLosses(steps, site);
}

/** A manifest may have expired, and wait for the sweep. It is gone after a few more rounds. */
function hasExpired(steps: Steps, rival: Site, key: string): boolean {
  steps.pass(isFenced(rival) ? 0 : 3 * steps.lagMs + 10 * steps.store.behavior.delayMsMax);
  return !steps.store.objects.has(key);
}

async function keepDeletions(client: Client, undoMs = LONG_UNDO_MS): Promise<void> {
  await using admin = openAdmin(client.io, optionsOf(client));
  const change = { resource: { type: "broker" }, changes: [{ name: "bucket.undo.ms", operation: "set", value: String(undoMs) }] } as const;
  while (!(await unlessFailed(admin.alterConfigs([change])))?.[0]?.ok) await client.sleep(client.draws.between(10, 100));
}

async function deleteEvents(client: Client, rival: Site): Promise<void> {
  await using admin = openAdmin(client.io, optionsOf(client));
  const deletion = client.draws.chance(0.5)
    ? admin.deleteTopics([EVENTS])
    : deleteRecords(client, rival, admin, { topic: EVENTS, partition: 0 });
  await unlessFailed<unknown>(deletion);
}

/** Gives up the records of the rival. Those of the fragile topic stay, because a later check looks for them. */
function confirmLosses(steps: Steps, site: Site): void {
  const status = (): BucketStatus => steps.call(site, "status", (bucket, deadline) => bucket.status(deadline));
  const nextLost = () => status().contents?.deletions.find(({ kind, topic }) => kind === "lost" && topic !== FRAGILE);
  for (let lost; (lost = nextLost()) !== undefined;) {
    const { topic } = lost;
    // A confirmation without an answer may have worked, and is then refused.
    steps.call(site, "confirm", async (bucket, deadline) => ({ ok: true, value: await bucket.confirm(topic, deadline) }));
  }
}
