/**
 * Measures groups with the consumer protocol (KIP-848) beside Apache Kafka 4.4.0: `bun bench/groups.ts [idle] [join]`. The broker has one core.
 * - `idle`: memory and CPU time of 10,000 groups that have one member each, with a connection per member.
 * - `join`: a member joins a group with 100 members and 1,000 partitions. Measures how many partitions move, and how long they have no owner.
 */
import { ConsumerGroupHeartbeat, FindCoordinator } from "../lib/protocol/mod.ts";
import { Connection } from "./support/connection.ts";
import { type Rival, startBarnabas, startKafka } from "../tests/support/processes/brokers.ts";
import { cpuMicros, residentMib } from "../tests/support/processes/process_stats.ts";
import { median, printTable } from "./support/table.ts";
import { ask, createTopics } from "../tests/support/processes/wire.ts";

const GROUPS = 10_000;
const HEARTBEATS = 5;
const MEMBERS = 100;
const PARTITIONS = 1_000;
/** Maximum number of requests at the same time. */
const PARALLEL = 100;
/**
 * Maximum number of members that connect and join at the same time. With Kafka's default settings, 50 new connections can wait until the broker accepts
 * them. Each further one is delayed by a second.
 */
const JOINING = 40;

interface Reply {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  readonly assignment: { readonly topicPartitions: readonly { readonly topicId: string; readonly partitions: readonly number[] }[] } | null;
}

class Member {
  #epoch = 0;
  #owned: NonNullable<Reply["assignment"]>["topicPartitions"] = [];

  constructor(readonly connection: Connection, readonly groupId: string, readonly memberId: string, readonly topic: string) {}

  get partitions(): readonly number[] {
    return this.#owned.flatMap(({ partitions }) => partitions);
  }

  /** Sends a heartbeat, and accepts the new assignment. Returns it, or null if it is unchanged. @throws for an error response. */
  async beat(isFull = false): Promise<Reply> {
    const { groupId, memberId, topic } = this;
    const joining = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic], topicPartitions: [] };
    const more = this.#epoch === 0 ? joining : isFull ? { topicPartitions: this.#owned } : {};
    const request = { groupId, memberId, memberEpoch: this.#epoch, ...more };
    const reply = await this.connection.ask<Reply>(ConsumerGroupHeartbeat, 1, request);
    if (reply.errorCode !== 0) throw new Error(`Error ${reply.errorCode} for a heartbeat of "${memberId}": ${reply.errorMessage}`);
    this.#epoch = reply.memberEpoch;
    if (reply.assignment !== null) this.#owned = reply.assignment.topicPartitions;
    return reply;
  }
}

async function inBatches<T>(count: number, run: (index: number) => Promise<T>, size = PARALLEL): Promise<T[]> {
  const results: T[] = [];
  for (let from = 0; from < count; from += size) {
    results.push(...await Promise.all(Array.from({ length: Math.min(size, count - from) }, (_, i) => run(from + i))));
  }
  return results;
}

async function idle({ bootstrap, pid }: Rival): Promise<{ readonly mib: number; readonly cpuMicros: number }> {
  await createTopics(bootstrap, ["idle"], 1);
  const first = new Member(await Connection.open(bootstrap), "first", "m", "idle");
  await retried(() => first.beat());
  const before = residentMib(pid).now;
  const members = await inBatches(GROUPS, async (i) => {
    const member = new Member(await Connection.open(bootstrap), `group-${i}`, "m", "idle");
    await retried(() => member.beat());
    return member;
  }, JOINING);
  await inBatches(GROUPS, (i) => members[i]!.beat(true));
  const mib = residentMib(pid).now - before;
  const cpuBefore = cpuMicros(pid);
  for (let i = 0; i < HEARTBEATS; i++) await inBatches(GROUPS, (at) => members[at]!.beat());
  const used = cpuMicros(pid) - cpuBefore;
  for (const { connection } of members) connection.close();
  return { mib, cpuMicros: used / GROUPS / HEARTBEATS };
}

/** Repeats the first request of a group while its coordinator is not available yet. */
async function retried(beat: () => Promise<unknown>): Promise<void> {
  for (let tries = 1;; tries++) {
    try {
      return void await beat();
    } catch (error) {
      if (tries === 200) throw error;
      await Bun.sleep(50);
    }
  }
}

interface Joined {
  readonly moved: number;
  /** Time from the request of the new member until it has all its partitions. */
  readonly completeMs: number;
  /** Longest time in which a partition had no owner. */
  readonly gapMs: number;
}

async function join({ bootstrap }: Rival, round: number): Promise<Joined> {
  const topic = `join-${round}`;
  await createTopics(bootstrap, [topic], PARTITIONS);
  const owners = new Map<number, string>();
  const freeSince = new Map<number, number>();
  let moved = 0;
  let gapMs = 0;
  let isMeasured = false;
  const stopped = new AbortController();

  /** Heartbeats at the interval that the broker asks for. Gives up partitions immediately, as clients without processing time do. */
  async function live(member: Member): Promise<void> {
    while (!stopped.signal.aborted) {
      const before = member.partitions;
      const { heartbeatIntervalMs, assignment } = await member.beat();
      const now = performance.now();
      const owned = new Set(member.partitions);
      const lost = before.filter((partition) => !owned.has(partition));
      for (const partition of lost) freeSince.set(partition, now);
      for (const partition of owned) {
        const owner = owners.get(partition);
        owners.set(partition, member.memberId);
        if (!isMeasured || owner === member.memberId) continue;
        moved++;
        gapMs = Math.max(gapMs, now - (freeSince.get(partition) ?? now));
      }
      if (assignment !== null) await member.beat(true);
      await Bun.sleep(heartbeatIntervalMs);
    }
  }

  const isSettled = (count: number): boolean => {
    const sizes = new Map<string, number>();
    for (const owner of owners.values()) sizes.set(owner, (sizes.get(owner) ?? 0) + 1);
    return owners.size === PARTITIONS && sizes.size === count && Math.max(...sizes.values()) <= Math.ceil(PARTITIONS / count);
  };
  async function settled(count: number): Promise<void> {
    for (let tries = 0; !isSettled(count); tries++) {
      if (tries === 12_000) throw new Error(`The group with ${count} members has no even assignment after 2 minutes`);
      await Bun.sleep(10);
    }
  }

  const member = async (id: number) => new Member(await Connection.open(bootstrap), topic, `m${id}`, topic);
  const members = await Promise.all(Array.from({ length: MEMBERS }, (_, id) => member(id)));
  const living: Promise<void>[] = [];
  await retried(() => members[0]!.beat());
  for (const one of members) {
    living.push(live(one));
    await Bun.sleep(50); // Spread the heartbeats over the interval.
  }
  await settled(MEMBERS);
  isMeasured = true;
  const startedAt = performance.now();
  const last = await member(MEMBERS);
  living.push(live(last));
  await settled(MEMBERS + 1);
  const completeMs = performance.now() - startedAt;
  stopped.abort();
  await Promise.all(living);
  for (const { connection } of [...members, last]) connection.close();
  return { moved, completeMs, gapMs };
}

const scenarios = ["idle", "join"];
const asked = process.argv.slice(2);
const unknown = asked.filter((name) => !scenarios.includes(name));
if (unknown.length > 0) throw new Error(`No scenario "${unknown.join(", ")}": there are ${scenarios.join(" and ")}`);
const isAsked = (name: string): boolean => asked.length === 0 || asked.includes(name);
const ROUNDS = 3;

const ready = ({ bootstrap }: Rival) => ask(bootstrap, FindCoordinator, 4, { keyType: 0, coordinatorKeys: ["any"] });

/** Barnabas limits connections by default, Kafka does not. */
const LIMITS = { "max.connections": GROUPS + 100, "max.connections.per.ip": GROUPS + 100, "max.connection.creation.rate": GROUPS };

const flags = Object.entries(LIMITS).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
const rivals = [await startBarnabas(flags), await startKafka()] as const;
try {
  // Creates the topic for offsets.
  await Promise.all(rivals.map(ready));
  if (isAsked("idle")) {
    const [ours, theirs] = [await idle(rivals[0]), await idle(rivals[1])];
    const row = (what: string, unit: string, read: (one: typeof ours) => number) => ({
      what,
      ours: `${read(ours).toFixed(1)} ${unit}`,
      beside: `${read(theirs).toFixed(1)} ${unit}`,
      ratio: read(theirs) / read(ours),
      target: null,
    });
    printTable("10,000 groups with one member each: Barnabas, Apache Kafka 4.4.0", [
      row("additional memory", "MiB", ({ mib }) => mib),
      row("CPU time per heartbeat", "us", ({ cpuMicros }) => cpuMicros),
    ]);
  }
  if (isAsked("join")) {
    const results: [Joined[], Joined[]] = [[], []];
    for (let round = 0; round < ROUNDS; round++) for (const [at, rival] of rivals.entries()) results[at]!.push(await join(rival, round));
    const row = (what: string, read: (one: Joined) => number) => {
      const [ours, theirs] = results.map((all) => median(all.map(read))) as [number, number];
      return { what, ours: ours.toFixed(0), beside: theirs.toFixed(0), ratio: theirs / ours, target: null };
    };
    printTable("A member joins 100 others with 1,000 partitions: Barnabas, Apache Kafka 4.4.0", [
      row("moved partitions", ({ moved }) => moved),
      row("longest time without an owner (ms)", ({ gapMs }) => gapMs),
      row("time until the new member has all (ms)", ({ completeMs }) => completeMs),
    ]);
  }
} finally {
  for (const rival of rivals) await rival.stop();
}
