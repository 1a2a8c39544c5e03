/**
 * One run of the suite `bucket` or `tiering`:
 * 1. A cluster works while it and the store have faults.
 * 2. In half of the runs the faults end, and the bucket must become complete, clean and idle.
 * 3. The cluster is destroyed, or keeps running and must be fenced. A new cluster restores the bucket, and is compared with the old one.
 * 4. In half of the runs, the same happens to the new cluster.
 */
import { type Bucket, type BucketStatus, CLOCK_ERROR_MS } from "../../bucket/mod.ts";
import { KafkaError, openProducer } from "../../client/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { Result } from "../../state/mod.ts";
import { BUCKET_MODE, BUCKET_MODES, BUCKET_URL, FOUNDERS } from "../broker/knobs.ts";
import { nodeName } from "../broker/names.ts";
import { keepTrace } from "../broker/run.ts";
import { drawClusterFaults } from "../cluster/draw_faults.ts";
import { formatRecordId } from "../disk/types.ts";
import type { Fault, Plan, RunResult } from "../plan.ts";
import type { Draws } from "../random.ts";
import { type Client, runClient } from "../workloads/client.ts";
import { workloadOf } from "../workloads/mod.ts";
import { createTopic } from "../workloads/set_up.ts";
import { stackOf, Violation, World } from "../world.ts";
import { administer, Batch, createTopics, elect, electAll, electIfLeaderless, optionsOf, produce, transact, work } from "./applications.ts";
import { type Content, differenceOf, readContent } from "./content.ts";
import { readAllHistory, readHistory } from "./historian.ts";
import { leftoverOf, orphansOf, unprotectedLossOf } from "./leftovers.ts";
import { LONG_UNDO_MS, makeAndCorrect, MISTAKES, type Steps } from "./mistakes.ts";
import { appliesTo, isForgetful, type Shared, Site, type SiteOptions } from "./site.ts";
import { isChange, SimStore } from "./store.ts";
import { TierChecks } from "./tier_checks.ts";
import { switchTiering } from "./tiered_topics.ts";
import { AGING, EVENTS } from "./topics.ts";
import { ask, checkUndo, confirmLosses, makeMistakes, type Undo } from "./undo.ts";

/** Time limit for each step after the faults. */
const STEP_MS_MAX = 60_000;
/** The same if requests to the store hang until their deadlines. */
const HANGING_STEP_MS_MAX = 400_000;
/** Duration of the faults of a restore, and of the work of a restored cluster. */
const RESTORE_FAULTS_MS = 2_500;
const SECOND_WORK_MS = 3_000;
const POLL_MS = 100;
/** Number of rounds that the cluster gets in addition to the undo time. */
const SPARE_ROUNDS = 10;

export class BucketRun {
  readonly #plan: Plan;
  readonly #world: World;
  readonly #store: SimStore;
  readonly #draws: Draws;
  readonly #shared: Shared;
  readonly #counts: Record<string, number> = {};
  /** The restores of single topics on the current site that are not checked yet. */
  #undos = new Set<Undo>();
  #tierChecks: TierChecks | null = null;
  #recordCount = 0;
  #clientCount = 0;

  constructor(plan: Plan, trace: boolean) {
    this.#plan = plan;
    const world = this.#world = new World(plan.seed);
    if (trace) keepTrace(world);
    this.#store = SimStore.of(world, BUCKET_URL);
    this.#draws = world.draws("bucket");
    this.#shared = {
      world,
      count: (name, by = 1) => void (this.#counts[name] = (this.#counts[name] ?? 0) + by),
      nextRecordId: () => formatRecordId(++this.#recordCount),
    };
  }

  run(): RunResult {
    try {
      this.#runToEnd();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      this.#world.fail(error);
    }
    this.#shared.count("requests", this.#store.requests.length);
    return this.#world.result(this.#counts);
  }

  #knob(name: string): number {
    return this.#plan.workloads[0]!.knobs[name] ?? 0;
  }
  #is(name: string): boolean {
    return this.#knob(name) > 0;
  }
  get #stepMsMax(): number {
    return this.#is("hangs") ? HANGING_STEP_MS_MAX : STEP_MS_MAX;
  }
  get #hasDamage(): boolean {
    return this.#is("damages") || this.#is("salvages");
  }
  get #hasTiers(): boolean {
    return this.#plan.suite === "tiering";
  }
  /** Whether a clock may go back so far that the deletions before that count as losses. */
  get #isClockSetBack(): boolean {
    const backMs = this.#plan.faults.reduce((sum, fault) => sum + (fault.kind === "wallJump" ? Math.max(0, -fault.deltaMs) : 0), 0);
    return backMs > CLOCK_ERROR_MS;
  }
  get #lagMs(): number {
    return this.#plan.knobs["bucket.lag.ms"]!;
  }

  #runToEnd(): void {
    const { nodes, faults, horizonMs } = this.#plan;
    const first = this.#newSite("copy", nodes);
    this.#work(first, faults, horizonMs);
    if (![...this.#store.objects.keys()].some((key) => key.startsWith("manifests/"))) {
      // With tiny packs and a slow store, the clients can be faster than the uploads for ever.
      first.stopClients();
      first.heal();
      this.#store.heal();
      if (this.#hasTiers) this.#store.mend();
      this.#until("The first copy", () => first.claim > 0);
    }
    const mistake = MISTAKES[this.#knob("mistake")]!;
    if (mistake !== null) this.#makeMistake(first, mistake);
    if (this.#is("rescues")) return this.#rescue(first);
    let last = this.#is("salvages")
      ? this.#salvage(first)
      : this.#replace(first, this.#is("isQuiet"), this.#is("keepsOld"), this.#knob("restoredNodes"));
    if (this.#is("restoresAgain")) {
      if (this.#is("confirms")) this.#call(last, "confirm", (bucket, deadline) => bucket.confirm(null, deadline));
      this.#work(last, this.#drawFaults(last, SECOND_WORK_MS), SECOND_WORK_MS);
      last = this.#replace(last, this.#is("isQuietAgain") || this.#hasDamage, false, 1 + this.#draws.below(3));
    }
    first.destroy();
    this.#stop(last);
  }

  #newSite(mode: typeof BUCKET_MODES[number], nodes: number, options: SiteOptions = {}): Site {
    const knobs: Record<string, number> = { ...this.#plan.knobs, [BUCKET_MODE]: BUCKET_MODES.indexOf(mode) };
    // Retention is then overdue in the restored cluster, and must wait for the confirmation.
    if (mode === "copy" && this.#is("delaysCleanup")) delete knobs["log.retention.check.interval.ms"];
    if (mode !== "copy" && this.#is("grows")) knobs[FOUNDERS] = 1;
    this.#note(`a cluster of ${nodes} starts in the mode ${mode}`);
    return new Site(this.#shared, { ...this.#plan, nodes, knobs }, options);
  }

  #drawFaults({ plan: { nodes } }: Site, horizonMs: number): readonly Fault[] {
    return drawClusterFaults(this.#draws, { horizonMs, nodes, clients: [nodeName(1)] })
      .filter((fault) => appliesTo(fault, nodes) && !isForgetful(fault) && fault.kind !== "wallJump");
  }

  /** Lets the clients of a site work for a while, with faults. Both continue afterwards. */
  #work(site: Site, faults: readonly Fault[], forMs: number): void {
    const [own, ...others] = this.#plan.workloads;
    const undos = this.#undos = new Set<Undo>();
    const start = (name: string, count: number, body: (client: Client, index: number) => Promise<unknown>) => {
      for (let index = 0; index < count; index++) this.#background(this.#client(site, name, (client) => body(client, index)));
    };
    if (this.#hasTiers) this.#checkTiers(site);
    site.inject(faults);
    this.#disturbStore(site, forMs);
    // Packs without tiered records are only sampled, so they need the repair that follows any damage.
    if (this.#is("damages") && !this.#is("salvages")) this.#store.behavior.forgetShare = this.#knob("forgetShare");
    for (let count = this.#is("salvages") ? 0 : this.#draws.below(1 + this.#knob("damages")); count > 0; count--) {
      this.#world.after(this.#draws.between(0, forMs), "store.damage", null, () => this.#damage(["packs/", "manifests/"]));
    }
    start("maker", own!.clients, async (client) => {
      await createTopics(client, site);
      start("producer", 2, (client, index) => produce(client, site, index === 0 ? "plain" : "idempotent"));
      start("transactor", this.#knob("transactors"), (client, index) => transact(client, site, index));
      start("worker", this.#knob("workers"), (client) => work(client, site));
      start("administrator", 1, (client) => administer(client, site));
      start("operator", this.#hasDamage ? 0 : this.#knob("operators"), (client) => makeMistakes(client, site, undos));
      start("switcher", this.#hasTiers ? 1 : 0, switchTiering);
      start("historian", this.#knob("historians"), (client) => readHistory(client, site));
      start("elector", Math.min(1, this.#knob("fragileReplicas")), (client) => elect(client, site));
    });
    for (const plan of others) this.#background(workloadOf(plan.kind).run(site.contextFor(plan)));
    this.#pass(forMs);
  }

  #checkTiers(site: Site): void {
    const conditions = { hasExactClocks: this.#is("hasExactClocks"), hasDamage: this.#is("damages") };
    this.#tierChecks?.stop();
    this.#tierChecks = new TierChecks(this.#world, site, this.#store, conditions);
  }

  #disturbStore(site: Site, forMs: number): void {
    const [store, draws] = [this.#store, this.#draws];
    Object.assign(store.behavior, {
      delayMsMax: Math.max(1, this.#knob("storeDelayMs")),
      pageObjects: Math.max(1, this.#knob("pageObjects")),
      hangMsMax: this.#is("hangs") ? Infinity : 3_000,
      lateMsMax: this.#knob("lateMs"),
      ...Object.fromEntries(["busyShare", "lostShare", "lateShare", "wrongShare"].map((name) => [name, this.#knob(name)])),
    });
    for (let count = this.#knob("outages"); count > 0; count--) {
      const [kind, lastsMs] = [draws.pick(["silent", "down", "denied", "readOnly"] as const), draws.skewed(100, 5_000)];
      const machine = draws.chance(0.5) ? null : nodeName(1 + draws.below(site.plan.nodes));
      this.#world.after(draws.between(0, forMs), "store.outage", null, () => store.interrupt(kind, lastsMs, machine));
    }
  }

  #makeMistake(site: Site, mistake: NonNullable<typeof MISTAKES[number]>): void {
    this.#note(`the mistake ${mistake}`);
    site.stopClients();
    site.heal();
    this.#store.heal();
    if (this.#hasTiers) this.#store.mend();
    this.#read(site);
    this.#checkUndos(site);
    // A restore stops at damage that the cluster has not noticed.
    if (mistake === "restore" && this.#is("damages")) this.#damageAndRepair(site);
    const steps: Steps = {
      ...{ world: this.#world, store: this.#store, draws: this.#draws, lagMs: this.#lagMs },
      newSite: (mode, nodes, options) => this.#newSite(mode, nodes, options),
      write: (site) => this.#write(site),
      pass: (ms) => this.#pass(ms),
      until: (what, isDone) => this.#until(what, isDone),
      run: (site, what, body) => this.#run(site, what, body),
      call: (site, what, call) => this.#call(site, what, call),
    };
    // The manifests of a rival say nothing about this cluster.
    const hasRival = mistake === "clone" || mistake === "restore";
    if (hasRival) this.#tierChecks?.stop();
    makeAndCorrect(steps, site, mistake);
    this.#run(site, "Reading the history", (client) => readAllHistory(client, site));
    this.#shared.count(`mistake.${mistake}`);
    // The fault model allows one failed disk, and the plan may have had it.
    const faults = this.#drawFaults(site, SECOND_WORK_MS).filter(({ kind }) => !["newDisk", "damage", "wrongClock"].includes(kind));
    this.#work(site, faults, SECOND_WORK_MS);
  }

  #checkUndos(site: Site): void {
    for (const undo of this.#undos) this.#run(site, `Restoring ${undo.as}`, (client) => checkUndo(client, site, undo, this.#undos));
  }

  /** Ends a site, and returns the checked site that has restored it. */
  #replace(old: Site, isQuiet: boolean, keepsOld: boolean, nodes: number): Site {
    let source = isQuiet ? this.#calmDown(old) : null;
    this.#tierChecks?.stop();
    if (!keepsOld) old.destroy();
    if (this.#is("hasDrill") && (isQuiet || !keepsOld)) {
      // The copy must be complete within the undo time of an original that still runs.
      if (keepsOld) source = this.#setUndoTime(old, String(LONG_UNDO_MS));
      const requestCount = this.#store.requests.length;
      const drill = this.#restore(old, source, this.#newSite("restore-copy", 1 + this.#draws.below(3)));
      this.#write(drill);
      this.#pass(3 * this.#lagMs);
      const change = this.#store.requests.slice(requestCount).find((request) =>
        isChange(request) && drill.nodes.machines.some((one) => one === request.machine)
      );
      if (change !== undefined) throw new Violation(`restore-copy: the cluster has sent ${change.op} ${change.key}`);
      drill.destroy();
      if (keepsOld) source = this.#setUndoTime(old, null);
    }
    const site = this.#restore(old, source, this.#newSite("restore", nodes));
    if (keepsOld) {
      old.heal();
      this.#write(old);
      this.#until("Fencing the old cluster", () => old.buckets.some(({ health }) => health.state === "fenced"));
      old.stopClients();
      this.#shared.count("fenced");
    }
    return site;
  }

  /** Returns the content of a quiet site afterward. @param value null for that of its start. */
  #setUndoTime(site: Site, value: string | null): Content {
    const operations = [{ name: "bucket.undo.ms", operation: value === null ? "delete" : "set", value } as const];
    this.#call(site, "alterConfigs", async (bucket, deadline) => {
      const { controller } = site.nodes.running.find((node) => node.bucket === bucket)!.services;
      return (await controller.changeConfigs([{ type: "broker", name: "", operations, replaceAll: false }], false, deadline))[0]!;
    });
    return this.#readCopied(site);
  }

  /** Destroys all nodes but one, which has been down for a while. The rescued cluster must have all tiered records. */
  #rescue(site: Site): void {
    const survivor = 1 + this.#draws.below(site.plan.nodes);
    site.heal();
    this.#store.heal();
    this.#until("The end of the faults", () => site.nodes.areServing);
    const behindMs = this.#draws.between(0, SECOND_WORK_MS + 2 * this.#lagMs);
    const { controller } = site.nodes.running[survivor - 1]!;
    site.inject([{ kind: "kill", node: survivor, at: 0, forMs: 2 * behindMs }]);
    this.#pass(behindMs);
    site.stopClients();
    this.#tierChecks!.stop();
    this.#await("The rescue", site.rescue(survivor, [...controller.image.topics.values()]));
    this.#until("The start after the rescue", () => site.nodes.areServing);
    this.#checkTiers(site);
    if (site.revived.size > 0) this.#background(this.#client(site, "operator", (client) => confirmLosses(client, site)));
    this.#run(site, "Electing leaders", (client) => electAll(client, site));
    this.#write(site);
    this.#pass(3 * this.#lagMs);
    this.#run(site, "Reading the history", (client) => readAllHistory(client, site));
    this.#shared.count("rescued");
  }

  /** Destroys a site and some packs or manifests, and returns the site that has restored the rest. */
  #salvage(old: Site): Site {
    this.#tierChecks?.stop();
    old.destroy();
    const kind = this.#is("lostManifests") ? "manifests/" : "packs/";
    const isLast = () => this.#store.objects.keys().filter((key) => /^(?:manifests|packs)\//.test(key)).toArray().length === 1;
    for (let count = this.#knob("lostManifests") || 3; count > 0 && !isLast(); count--) this.#damage([kind]);
    this.#shared.count("salvaged");
    return this.#restore(old, null, this.#newSite("salvage", this.#knob("restoredNodes")));
  }

  /** Waits until `site` has restored the bucket, and compares it with `old`. @param source the content of `old`, if it was quiet. */
  #restore(old: Site, source: Content | null, site: Site): Site {
    this.#store.heal();
    const joins = Array.from({ length: site.plan.nodes }, (_, at) => ({ kind: "join", at: 0, node: at + 1 } as const));
    for (const join of joins) this.#world.after(this.#draws.skewed(10, RESTORE_FAULTS_MS), "fault.join", null, () => site.nodes.join(join));
    if (this.#is("hasRestoreFaults")) {
      const crashes = Array.from({ length: 1 + this.#draws.below(4) }, (): Fault => ({
        ...{ kind: this.#draws.pick(["kill", "powerLoss"] as const), node: 1 + this.#draws.below(site.plan.nodes) },
        ...{ at: this.#draws.skewed(100, RESTORE_FAULTS_MS), forMs: this.#draws.skewed(10, 1_000) },
      }));
      site.inject([...crashes, ...this.#drawFaults(site, RESTORE_FAULTS_MS)]);
      this.#disturbStore(site, RESTORE_FAULTS_MS);
      this.#pass(RESTORE_FAULTS_MS);
      this.#store.heal();
      site.heal();
    }
    this.#store.behavior.wrongShare = this.#knob("wrongShare");
    this.#until("The restore", () => site.nodes.haveJoined && site.nodes.areServing);
    this.#store.heal();
    // Heavy packet loss is a fault too. It fences brokers again and again, so that no client can read everything in time.
    site.heal();
    // Retention gets its chance.
    this.#pass(site.plan.knobs["log.retention.check.interval.ms"] ?? 0);
    const isSalvage = BUCKET_MODES[site.plan.knobs[BUCKET_MODE]!] === "salvage";
    if (isSalvage && this.#hasTiers) this.#background(this.#client(site, "operator", (client) => confirmLosses(client, site)));
    const content = this.#read(site);
    const problem = isSalvage
      ? old.ledger.problemOfSalvage(content, this.#is("lostManifests") ? old.claim : null)
      : old.ledger.problemOf(content, old.claim) ?? (source && differenceOf(source, content));
    if (problem !== null) throw new Violation(`restore: ${problem}`);
    this.#await("Comparing all replicas", site.checks.compareReplicas(site.nodes.running, [], "read_uncommitted"));
    site.ledger.adopt(content, -1);
    this.#shared.count(source === null ? "restoredSuddenly" : "restoredQuietly");
    this.#shared.count("restoredRecords", content.partitions.reduce((sum, { records }) => sum + records.length, 0));
    return site;
  }

  /** Ends all faults and clients, checks the bucket, and returns the content that it must have. */
  #calmDown(site: Site): Content {
    this.#note("the faults end");
    site.stopClients();
    site.heal();
    this.#store.heal();
    // The bucket has the only copy of tiered records. A salvage has given up the damaged ones.
    if (this.#hasTiers && !this.#is("salvages")) this.#store.mend();
    if (this.#is("probesOutage")) {
      this.#readCopied(site);
      this.#store.interrupt(this.#draws.pick(["silent", "denied"] as const), Infinity);
      this.#until("A restart without the store", site.nodes.restart(["stop", "kill", "powerLoss"]));
    }
    this.#write(site);
    this.#store.heal();
    this.#checkUndos(site);
    if (this.#hasDamage) this.#damageAndRepair(site);
    if (this.#hasTiers && this.#is("hasExactClocks")) this.#awaitRetention(site);
    let content = this.#readCopied(site);
    const undoMs = this.#plan.knobs["bucket.undo.ms"]!;
    if (undoMs < LONG_UNDO_MS && this.#is("hasExactClocks")) content = this.#checkExpiry(site, content, undoMs);
    // The records that a salvage has skipped count as lost.
    const mayHaveLost = this.#is("fragileReplicas") || this.#is("salvages") || this.#isClockSetBack;
    if (!mayHaveLost && this.#status(site).health.lostTopicCount > 0) throw new Violation("lost records: a false alarm");
    if (undoMs < LONG_UNDO_MS) return content;
    this.#awaitIdleness(site);
    // The last request of a stopped client may have taken effect meanwhile, after a delay between the nodes.
    return this.#readCopied(site);
  }

  #awaitRetention(site: Site): void {
    const logs = () => site.nodes.running.flatMap(({ services }) => services.partitions.byName(AGING, 0) ?? []);
    if (site.topics.find(({ name }) => name === AGING)?.restore?.isUnconfirmed) return;
    this.#until(
      "Retention",
      () => site.nodes.running.length > 0 && logs().every(({ logStartOffset, highWatermark }) => logStartOffset === highWatermark),
    );
  }

  #awaitIdleness({ nodes: { machines } }: Site): void {
    // A fenced cluster with tiered topics keeps reading the manifests.
    const latest = () => this.#store.requests.findLastIndex(({ machine }) => machines.some((one) => one === machine));
    let [seen, since] = [-1, 0];
    this.#until("Becoming idle", () => {
      if (seen !== latest()) [seen, since] = [latest(), this.#world.now];
      return this.#world.now > since + 3 * this.#lagMs;
    }, () => JSON.stringify(this.#store.requests.slice(-5).map(({ op, key }) => `${op} ${key}`)));
  }

  /** Returns the content of a site once it has stopped changing and is in the bucket. */
  #readCopied(site: Site): Content {
    for (let before = this.#read(site);;) {
      const { now } = this.#world;
      const isCopied = () => {
        // A restored cluster that misses all its own manifests cannot tell whose bucket it has, and asks for them.
        if (site.buckets.some(({ health }) => health.fenceReason === "foreign")) this.#store.mend();
        return site.claim > now;
      };
      this.#until("The copy", isCopied, () => site.buckets.map(({ health }) => JSON.stringify(health)).join());
      const after = this.#read(site);
      if (before.partitions.length === after.partitions.length && differenceOf(before, after) === null) return after;
      before = after;
    }
  }

  #damage(prefixes: readonly string[]): void {
    const prefix = this.#draws.pick(prefixes);
    const keys = [...this.#store.objects].filter(([key, { length }]) => key.startsWith(prefix) && length > 0).map(([key]) => key);
    if (keys.length === 0) return;
    // The latest objects matter most.
    const key = this.#draws.pick(keys.sort().slice(-this.#draws.pick([1, 5, keys.length])));
    const how = this.#draws.pick(["flip", "truncate", "remove"] as const);
    this.#note(`damage: ${how} ${key}`);
    this.#store.damage(key, how);
  }

  #damageAndRepair(site: Site): void {
    this.#readCopied(site);
    const countMax = this.#hasTiers ? 0 : this.#knob("damages");
    for (let count = this.#draws.below(1 + countMax); count > 0; count--) this.#damage(["packs/", "manifests/"]);
    if (this.#draws.chance(0.3)) this.#until("A restart", site.nodes.restart(["stop", "kill"]));
    this.#readCopied(site);
    const verify = () => this.#call(site, "verify", (bucket, deadline) => bucket.verify(deadline));
    verify();
    this.#poll(site, "The verification", ({ verification }) => {
      // A lost packet can cause an election, which ends a verification.
      if (verification === null || verification.failure?.endsWith("Verify again")) verify();
      return verification?.state === "done";
    });
    this.#shared.count("damageFound", this.#status(site).verification!.damagedCount);
    this.#poll(site, "The repair", ({ health }) => health.damagedObjectCount === 0);
  }

  /** Checks that the bucket forgets deleted records in time. */
  #checkExpiry(site: Site, before: Content, undoMs: number): Content {
    const store = this.#store;
    const spareMs = SPARE_ROUNDS * (this.#lagMs / 2 + 2 * this.#knob("storeDelayMs"));
    const expiryMs = 1.25 * undoMs + spareMs + (this.#is("lateShare") ? this.#knob("lateMs") : 0);
    this.#pass(expiryMs);
    const loss = this.#hasDamage ? null : unprotectedLossOf(store, site, before);
    if (loss !== null) throw new Violation(`lost records: ${loss}`);
    if (this.#status(site).health.lostTopicCount > 0) {
      this.#shared.count("lossesConfirmed");
      this.#call(site, "confirm", (bucket, deadline) => bucket.confirm(null, deadline));
      this.#pass(expiryMs);
    }
    // An undo may have ended meanwhile, so that deleted records exist again.
    const undone = this.#read(site).partitions.filter(({ topicId }) => !before.partitions.some((one) => one.topicId === topicId));
    const leftover = leftoverOf(store, site.ledger, { ...before, partitions: [...before.partitions, ...undone] });
    if (leftover !== null) throw new Violation(`expiry: ${leftover}`);
    const endsAt = this.#world.now + spareMs;
    for (let orphans; (orphans = orphansOf(store, this.#status(site).contents)) !== null; this.#pass(POLL_MS)) {
      if (this.#world.now > endsAt) throw new Violation(`expiry: ${orphans}`);
    }
    this.#shared.count("expired");
    return this.#readCopied(site);
  }

  /** Waits until a site has recovered, and reads it. */
  #read(site: Site): Content {
    const { nodes, checks } = site;
    const difference = () => nodes.areServing ? nodes.running.length > 1 ? checks.differenceOf(nodes.running) : null : "a node is starting";
    let reason = "";
    return this.#run(site, "Reading everything", async (client) => {
      for (;; await client.sleep(POLL_MS)) {
        try {
          await electIfLeaderless(client, site);
          reason = difference() ?? "";
          // Two founders both keep their votes.
          if (reason === "" || nodes.running.length === 2 && reason.startsWith("the voters")) return await readContent(client, site.image);
        } catch (error) {
          if (!(error instanceof KafkaError)) throw error;
          reason = error.message;
        }
      }
    }, () => reason);
  }

  /** Checks that a site accepts records. */
  #write(site: Site): void {
    let reason = "";
    this.#run(site, "Writing a record", async (client) => {
      // A drill refuses new tiered topics.
      await (this.#hasTiers ? createTopic(client, EVENTS, 1) : createTopics(client, site));
      for (;; await client.sleep(POLL_MS)) {
        await using producer = openProducer(client.io, { ...optionsOf(client), deliveryTimeoutMs: 5_000 });
        const batch = new Batch(client, site, { topic: EVENTS, partition: 0 }, "idempotent");
        if (await batch.send(producer).then(() => true, (error: Error) => void (reason = error.message))) return batch.acknowledge();
      }
    }, () => reason);
  }

  #status(site: Site): BucketStatus {
    return this.#call(site, "status", (bucket, deadline) => bucket.status(deadline));
  }

  #poll(site: Site, what: string, isDone: (status: BucketStatus) => boolean): void {
    for (const until = this.#world.now + this.#stepMsMax;; this.#pass(POLL_MS)) {
      const status = this.#status(site);
      if (isDone(status)) return;
      if (this.#world.now > until) throw new Violation(`liveness: ${what} did not end: ${JSON.stringify({ ...status, contents: null })}`);
    }
  }

  /** Repeats an operation of the bucket until it succeeds. */
  #call<T>(site: Site, what: string, call: (bucket: Bucket, deadline: Deadline) => Promise<Result<T>>): T {
    let reason = "";
    return this.#run(site, `The operation ${what}`, async (client) => {
      for (;; await client.sleep(POLL_MS)) {
        const row = await ask(client, site, call);
        if (row?.ok) return row.value;
        reason = row?.message ?? "no answer";
      }
    }, () => reason);
  }

  /** Stops the nodes, and checks that they have released all resources. */
  #stop(site: Site): void {
    site.stopClients();
    for (const { services } of site.nodes.running) services.io.deadlines.releaseTimerWhenIdle();
    const nodes = site.nodes.close();
    this.#await("The last stop", Promise.all(nodes.map(({ stopped }) => stopped)));
    this.#pass(10_000);
    // The simulated network still probes connections that faults have left half open.
    const left = nodes.flatMap(({ held }) => held()).filter((one) => !one.includes("net.keepAlive"));
    if (left.length > 0) throw new Violation(`After a clean stop the node still has ${left.join(", ")}`);
  }

  async #client<T>(site: Site, name: string, body: (client: Client) => Promise<T>): Promise<T> {
    let result: T;
    await runClient(
      site.contextFor(this.#plan.workloads[0]!),
      `${name}${++this.#clientCount}`,
      async (client) => void (result = await body(client)),
    );
    return result!;
  }

  #run<T>(site: Site, what: string, body: (client: Client) => Promise<T>, reason?: () => string): T {
    return this.#await(what, this.#client(site, "checker", body), reason);
  }

  #background(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#world.fail(`A workload failed: ${stackOf(error)}`));
  }

  #await<T>(what: string, work: Promise<T>, reason?: () => string): T {
    const results: T[] = [];
    this.#background(work.then((result) => results.push(result)));
    this.#until(what, () => results.length > 0, reason);
    return results[0]!;
  }

  #until(what: string, isDone: () => boolean, reason = () => "no reason is known"): void {
    this.#note(what);
    for (const until = this.#world.now + this.#stepMsMax; !isDone(); this.#pass(10)) {
      if (this.#world.now > until) throw new Violation(`liveness: ${what} did not end within ${this.#stepMsMax} ms: ${reason()}`);
    }
  }

  #pass(ms: number): void {
    this.#world.run(this.#world.now + ms);
    if (this.#world.violation !== null) throw this.#world.violation;
  }

  #note(text: string): void {
    this.#world.trace.note(this.#world.now, `sim: ${text}`);
  }
}
