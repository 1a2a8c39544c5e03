/**
 * Runs random members that join, sync, commit, restart and leave, while writes are delayed or fail. Checks the replies and records against
 * rules that must always hold.
 */
import type { Int64 } from "../../../../lib/protocol/mod.ts";
import { expect, test } from "bun:test";
import fc from "fast-check";
import type { KafkaErrorName } from "../../../../lib/protocol/errors.ts";
import { ZERO_UUID } from "../../../../lib/protocol/ids.ts";
import { type Command, type Effects, type GroupRecord, GroupsMachine, type Reply } from "../../../../lib/state/groups/mod.ts";
import { NO_TOPICS, SETTINGS, subscription } from "./scenario.ts";

const CLIENTS = 5;
const PARTITIONS = 3;
const utf8 = new TextEncoder();
const text = new TextDecoder();
/** Totals over all runs. They show that the checks were not skipped. */
const seen = { generations: 0, owners: 0, commits: 0 };

type Operation = readonly [kind: string, client: number, amount: number];

interface Client {
  memberId: string;
  generation: number;
  readonly instanceId: string | null;
  leads: boolean;
  members: readonly string[];
}

class Churn {
  machine = new GroupsMachine({ ...SETTINGS, maxSize: 4, initialRebalanceDelayMs: 100 });
  now = { mono: 0, wall: 1_000_000 };
  readonly clients: Client[] = Array.from({ length: CLIENTS }, (_, i) => ({
    memberId: "",
    generation: -1,
    // Two of the five are static.
    instanceId: i < 2 ? `static-${i}` : null,
    leads: false,
    members: [],
  }));
  readonly log: GroupRecord[] = [];
  held: NonNullable<Effects["append"]>[] = [];
  wakeAt: number | null = null;
  readonly open = new Map<number, { readonly command: Command; readonly client: number }>();
  /** The newest generation in any reply. */
  newestGeneration = -1;
  /** Assignments that members received, by generation: which attempt of the leader, and the owner of each partition. */
  readonly handedOut = new Map<number, { readonly attempt: string; readonly owners: Map<string, string> }>();
  readonly committed = new Map<number, Int64>();
  attempts = 0;
  born = 0;
  pending = 0;

  run([kind, which, amount]: Operation): void {
    const client = this.clients[which]!;
    const fence = { groupId: "g", memberId: client.memberId, instanceId: client.instanceId, generation: client.generation };
    const requestId = this.pending++;
    switch (kind) {
      case "round":
        // Clients mostly join, sync and commit.
        for (const step of ["join", "join", "sync", "settle", "settle", "commit"]) {
          for (let i = 0; i < CLIENTS; i++) this.run([step, (which + i) % CLIENTS, amount]);
          this.advance(150);
        }
        return;
      case "restartClient":
        client.memberId = "";
        return this.run(["join", which, amount]);
      case "join":
        return this.step(which, {
          kind: "join",
          clusterTopics: NO_TOPICS,
          requestId,
          groupId: "g",
          memberId: client.memberId,
          instanceId: client.instanceId,
          clientId: `c${which}`,
          clientHost: "/127.0.0.1",
          sessionTimeoutMs: 10_000,
          rebalanceTimeoutMs: 5_000,
          protocolType: "consumer",
          protocols: [{ name: "range", metadata: subscription([`t${amount % 2}`]) }],
          newMemberId: `m${which}-${this.born++}`,
          requireKnownMemberId: amount % 3 > 0,
          canSkipAssignment: amount % 2 > 0,
        });
      case "sync": {
        const attempt = `attempt ${this.attempts++} of ${client.generation}`;
        const assignments = client.leads
          ? client.members.map((memberId, i) => ({ memberId, assignment: utf8.encode(`${attempt}:p${i}`) }))
          : [];
        return this.step(which, {
          kind: "sync",
          clusterTopics: NO_TOPICS,
          requestId,
          ...fence,
          protocolType: null,
          protocolName: null,
          assignments,
        });
      }
      case "heartbeat":
        return this.step(which, { kind: "heartbeat", clusterTopics: NO_TOPICS, requestId, ...fence });
      case "leave": {
        const { memberId, instanceId } = client;
        return this.step(which, { kind: "leave", requestId, groupId: "g", members: [{ memberId, instanceId }] });
      }
      case "commit": {
        const partitions = [{ partition: amount % PARTITIONS, offset: requestId, leaderEpoch: -1, metadata: null }];
        const topics = [{ topic: "t", topicId: ZERO_UUID, partitions }];
        return this.step(which, { kind: "commit", requestId, ...fence, knowsEpochErrors: true, retentionMs: -1, topics });
      }
      case "advance":
        return this.advance(amount);
      case "settle":
        return this.settle(null);
      case "fail":
        return this.settle("COORDINATOR_NOT_AVAILABLE");
      case "failover":
        return this.failover();
    }
  }

  step(client: number, command: Command & { readonly requestId: number }): void {
    this.open.set(command.requestId, { command, client });
    // An accepted commit has the newest generation, or comes from outside while the group has no members.
    const newestBefore = this.newestGeneration;
    const held = this.held.length;
    this.perform(this.machine.step(command, this.now));
    if (command.kind !== "commit" || this.held.length === held) return;
    if (command.generation < 0) expect(this.machine.describe("g")?.members ?? []).toEqual([]);
    else expect(command.generation).toBeGreaterThanOrEqual(newestBefore);
  }

  advance(byMs: number): void {
    const end = this.now.mono + byMs;
    while (this.wakeAt !== null && this.wakeAt <= end) {
      this.now = { mono: Math.max(this.wakeAt, this.now.mono), wall: this.now.wall + Math.max(this.wakeAt - this.now.mono, 0) };
      this.perform(this.machine.tick(this.now));
    }
    this.now = { mono: end, wall: this.now.wall + end - this.now.mono };
  }

  settle(error: KafkaErrorName | null): void {
    const append = this.held.shift();
    if (append === undefined) return;
    if (error === null) this.commitToLog(append.records);
    this.perform(this.machine.appended(append.token, error, this.now));
    for (const [partition, offset] of this.committed) expect(this.machine.committed("g", "t", partition)?.offset).toBe(offset);
  }

  commitToLog(records: readonly GroupRecord[]): void {
    for (const record of records) {
      this.log.push(record);
      if (record.kind === "offset" && record.value !== null) this.committed.set(record.partition, record.value.offset);
    }
  }

  /** Moves the coordinator: loads the durable records, and loses everything else including pending requests. */
  failover(): void {
    const fresh = new GroupsMachine({ ...SETTINGS, maxSize: 4, initialRebalanceDelayMs: 100 });
    for (const record of this.log) fresh.replay(record);
    this.machine = fresh;
    this.held = [];
    this.open.clear();
    // Generations that were not durable can occur again with other members.
    this.newestGeneration = -1;
    this.handedOut.clear();
    this.perform(fresh.loaded(this.now));
    for (const [partition, offset] of this.committed) expect(fresh.committed("g", "t", partition)?.offset).toBe(offset);
  }

  perform(effects: Effects): void {
    this.wakeAt = effects.wakeAt;
    if (effects.append !== null) this.held.push(effects.append);
    for (const { requestId, reply } of effects.replies) this.answered(requestId, reply);
  }

  answered(requestId: number, reply: Reply): void {
    const request = this.open.get(requestId);
    // Every request has exactly one reply.
    expect(request).toBeDefined();
    this.open.delete(requestId);
    const client = this.clients[request!.client]!;
    if ("skipAssignment" in reply) {
      if (reply.error === "MEMBER_ID_REQUIRED") client.memberId = reply.memberId;
      if (reply.error === "UNKNOWN_MEMBER_ID") client.memberId = "";
      if (reply.error !== "NONE") return;
      client.memberId = reply.memberId;
      client.generation = reply.generation;
      client.leads = reply.leader === reply.memberId && !reply.skipAssignment;
      client.members = reply.members.map(({ memberId }) => memberId);
      this.newestGeneration = Math.max(this.newestGeneration, reply.generation);
      seen.generations = Math.max(seen.generations, reply.generation);
    } else if ("assignment" in reply && request!.command.kind === "sync" && reply.error === "NONE" && reply.assignment.length > 0) {
      const { memberId, generation, instanceId } = request!.command;
      const [attempt = "", partition = ""] = text.decode(reply.assignment).split(":");
      const given = this.handedOut.get(generation) ?? { attempt, owners: new Map<string, string>() };
      this.handedOut.set(generation, given);
      expect(given.attempt).toBe(attempt);
      expect(attempt).toEndWith(` of ${generation}`);
      // A restarted static member is the same owner, although its member id has changed.
      const owner = instanceId ?? memberId;
      expect(given.owners.get(partition) ?? owner).toBe(owner);
      given.owners.set(partition, owner);
      seen.owners = Math.max(seen.owners, given.owners.size);
    }
  }
}

const operation: fc.Arbitrary<Operation> = fc.tuple(
  fc.constantFrom(
    ...["join", "join", "join", "sync", "sync", "sync", "heartbeat", "heartbeat", "commit", "commit", "commit"],
    ...[
      "settle",
      "settle",
      "settle",
      "settle",
      "settle",
      "advance",
      "advance",
      "round",
      "round",
      "leave",
      "restartClient",
      "fail",
      "failover",
    ],
  ),
  fc.nat(CLIENTS - 1),
  fc.nat(4_000),
);

test("GroupsMachine with random members never assigns a partition twice, loses a commit, or leaves a request unanswered", () => {
  fc.assert(
    fc.property(fc.array(operation, { maxLength: 200, size: "max" }), (operations) => {
      const churn = new Churn();
      for (const each of operations) churn.run(each);
      seen.commits = Math.max(seen.commits, churn.committed.size);
      // Let all writes complete and all timers expire. No request may remain.
      for (let i = 0; i < 40 && (churn.held.length > 0 || churn.wakeAt !== null || churn.open.size > 0); i++) {
        while (churn.held.length > 0) churn.settle(null);
        churn.advance(60_000);
      }
      expect([...churn.open.values()].map(({ command }) => command.kind)).toEqual([]);
      expect(churn.machine.describe("g")?.members ?? []).toEqual([]);
      expect(churn.wakeAt).toBeNull();
    }),
    { numRuns: 300 },
  );
  expect(seen.generations).toBeGreaterThan(5);
  expect(seen.owners).toBeGreaterThan(2);
  expect(seen.commits).toBe(PARTITIONS);
});

test("GroupsMachine leaves no timers after 10,000 sessions expire at once", () => {
  const machine = new GroupsMachine(SETTINGS);
  const protocols = [{ name: "range", metadata: subscription(["t"]) }];
  let wakeAt: number | null = null;
  for (let i = 0; i < 10_000; i++) {
    const command = {
      kind: "join",
      clusterTopics: NO_TOPICS,
      requestId: i,
      groupId: "g",
      memberId: "",
      instanceId: null,
      clientId: "c",
      clientHost: "/127.0.0.1",
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      protocolType: "consumer",
      protocols,
      newMemberId: `m${i}`,
      requireKnownMemberId: false,
      canSkipAssignment: false,
    } as const;
    ({ wakeAt } = machine.step(command, { mono: 0, wall: 0 }));
  }
  const joined = machine.tick({ mono: wakeAt!, wall: 0 });
  expect(joined.replies.length).toBe(10_000);
  expect(machine.describe("g")!.members.length).toBe(10_000);
  let last = joined;
  let steps = 0;
  while (last.wakeAt !== null) {
    last = machine.tick({ mono: last.wakeAt, wall: last.wakeAt });
    steps++;
  }
  expect(machine.describe("g")).toMatchObject({ state: "Empty", members: [] });
  expect(steps).toBeLessThan(5);
});
