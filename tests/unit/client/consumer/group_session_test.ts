/** Tests of the `GroupSession` state machine with every response that a coordinator can send. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { GroupSession, type Joined } from "../../../../lib/client/consumer/group/group_session.ts";
import type { PartitionsByTopic } from "../../../../lib/client/consumer/assignors/types.ts";
import type { KafkaErrorName } from "../../../../lib/protocol/mod.ts";

const of = (...partitions: number[]): PartitionsByTopic => partitions.length === 0 ? new Map() : new Map([["t", partitions]]);
const joined = (part: Partial<Joined> = {}): Joined => ({
  ...{ generation: 1, memberId: "m", protocol: "range", isLeader: false, skipAssignment: false, members: [] },
  ...part,
});

/** Returns a session after a rebalance in which it got `assignment`. */
function stable(cooperative: boolean, assignment: PartitionsByTopic): GroupSession {
  const session = new GroupSession(cooperative);
  session.start(assignment.size === 0 ? ["t"] : [...assignment.keys()], "subscribed");
  session.revoked(session.stateVersion);
  rebalance(session, assignment);
  return session;
}

function rebalance(session: GroupSession, assignment: PartitionsByTopic, generation = 1): void {
  session.joined(session.stateVersion, "NONE", joined({ generation }));
  session.synced(session.stateVersion, "NONE", assignment);
  session.applied(session.stateVersion);
}

describe("GroupSession", () => {
  test("joins inside a read with the member id it gets, syncs and reports the assignment", () => {
    const session = new GroupSession(false);
    expect(session.next()).toEqual({ do: "wait" });
    session.start(["t"], "subscribed");
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: new Map() });
    session.revoked(session.stateVersion);
    expect(session.next()).toMatchObject({ do: "join", topics: ["t"] });
    session.joined(session.stateVersion, "MEMBER_ID_REQUIRED", joined({ memberId: "given", generation: -1 }));
    expect([session.memberId, session.generation]).toEqual(["given", -1]);
    expect(session.next().do).toBe("join");
    session.joined(session.stateVersion, "NONE", joined({ memberId: "given" }));
    expect(session.next()).toEqual({ do: "sync", assignment: null });
    session.synced(session.stateVersion, "NONE", of(0, 1));
    expect(session.next()).toEqual({ do: "apply", revoked: new Map(), added: of(0, 1) });
    expect(session.needsHeartbeat).toBe(true);
    session.applied(session.stateVersion);
    expect(session.next()).toEqual({ do: "wait" });
    expect(session.owned).toEqual(of(0, 1));
  });

  test("computes the assignment as the leader, unless the coordinator tells it not to", () => {
    for (const skipAssignment of [false, true]) {
      const session = new GroupSession(false);
      session.start(["t"], "subscribed");
      session.revoked(session.stateVersion);
      session.joined(session.stateVersion, "NONE", joined({ isLeader: true, skipAssignment }));
      expect(session.next().do).toBe(skipAssignment ? "sync" : "assign");
      if (skipAssignment) continue;
      const assignment = new Map([["m", of(0)]]);
      session.assigned(session.stateVersion, assignment);
      expect(session.next()).toEqual({ do: "sync", assignment });
    }
  });

  test("eager: revokes all partitions inside a read before rejoining, and remembers them for sticky assignors", () => {
    const session = stable(false, of(0, 1));
    session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
    expect(session.next()).toEqual({ do: "revoke", revoked: of(0, 1), lost: new Map() });
    expect(session.needsHeartbeat).toBe(true);
    session.revoked(session.stateVersion);
    expect(session.next()).toMatchObject({ do: "join", owned: new Map(), previous: { owned: of(0, 1), generation: 1 } });
  });

  test("cooperative: a member that revoked partitions and returns to the same generation rejoins exactly once", () => {
    const session = stable(true, of(0, 1));
    session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
    session.joined(session.stateVersion, "NONE", joined({ generation: 2 }));
    session.synced(session.stateVersion, "NONE", of(1));
    session.applied(session.stateVersion);
    expect(session.next()).toMatchObject({ do: "join", reason: "gave up partitions" });
    session.leaveUntilNextPoll("the application does not read");
    // A static member: the coordinator returns its old assignment without a rebalance.
    for (const owes of [true, false]) {
      if (session.next().do === "revoke") session.revoked(session.stateVersion);
      session.joined(session.stateVersion, "NONE", joined({ generation: 2 }));
      session.synced(session.stateVersion, "NONE", of(1));
      session.applied(session.stateVersion);
      expect(session.next().do).toBe(owes ? "join" : "wait");
    }
  });

  const owner = (memberId: string, ...partitions: number[]): Joined["members"][number] => ({
    memberId,
    instanceId: memberId,
    subscription: { topics: ["t"], userData: null, rackId: null, owned: of(...partitions), generation: 1 },
  });
  const heartbeats = (session: GroupSession, count: number): void => {
    for (let left = count; left > 0; left--) session.onResponse("NONE", "m", 2);
  };

  test("cooperative: a leader that withheld partitions starts the next rebalance after three heartbeats if no other member has", () => {
    const withheld = new Map([["m", of(0)], ["other", of(1)]]);
    for (const assignment of [withheld, new Map([...withheld, ["new", of(2)]])]) {
      const session = new GroupSession(true);
      session.start(["t"], "subscribed");
      session.revoked(session.stateVersion);
      session.joined(
        session.stateVersion,
        "NONE",
        joined({ generation: 2, isLeader: true, members: [owner("m", 0), owner("other", 1, 2), owner("new")] }),
      );
      session.assigned(session.stateVersion, assignment);
      session.synced(session.stateVersion, "NONE", of(0));
      session.applied(session.stateVersion);
      heartbeats(session, 2);
      expect(session.next().do).toBe("wait");
      heartbeats(session, 1);
      expect(session.next().do).toBe(assignment === withheld ? "join" : "wait");
    }
  });

  test("cooperative: a static leader that returns without a rebalance starts one after three heartbeats, other members do not", () => {
    for (const [cooperative, isLeader] of [[true, true], [true, false], [false, true]] as const) {
      const session = new GroupSession(cooperative);
      session.start(["t"], "subscribed");
      session.revoked(session.stateVersion);
      session.joined(session.stateVersion, "NONE", joined({ generation: 2, isLeader, skipAssignment: isLeader }));
      session.synced(session.stateVersion, "NONE", of(0));
      session.applied(session.stateVersion);
      heartbeats(session, 3);
      expect([cooperative, isLeader, session.next().do]).toEqual([cooperative, isLeader, cooperative && isLeader ? "join" : "wait"]);
    }
  });

  test("cooperative: rejoins at once with its partitions, revokes the difference, and then rejoins once more", () => {
    const session = stable(true, of(0, 1));
    session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
    expect(session.next()).toMatchObject({ do: "join", owned: of(0, 1) });
    session.joined(session.stateVersion, "NONE", joined({ generation: 2 }));
    session.synced(session.stateVersion, "NONE", of(1, 2));
    expect(session.next()).toEqual({ do: "apply", revoked: of(0), added: of(2) });
    session.applied(session.stateVersion);
    expect(session.next()).toMatchObject({ do: "join", owned: of(1, 2), reason: "gave up partitions" });
    rebalance(session, of(1, 2), 3);
    expect(session.next()).toEqual({ do: "wait" });
  });

  test("cooperative: partitions of an unsubscribed topic are revoked before the join", () => {
    const session = stable(true, new Map([["t", [0]], ["u", [1]]]));
    session.start(["t"], "subscription changed");
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map([["u", [1]]]), lost: new Map() });
    session.revoked(session.stateVersion);
    expect(session.next()).toMatchObject({ do: "join", topics: ["t"], owned: of(0) });
  });

  test("UNKNOWN_MEMBER_ID ends the membership: all partitions are lost", () => {
    for (const cooperative of [false, true]) {
      const session = stable(cooperative, of(0));
      session.onResponse("UNKNOWN_MEMBER_ID", "m", 1);
      expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
      expect([session.memberId, session.generation, session.needsHeartbeat]).toEqual(["", -1, false]);
      session.revoked(session.stateVersion);
      expect(session.next()).toMatchObject({ do: "join", owned: new Map() });
    }
  });

  test("ILLEGAL_GENERATION ends the membership too, but keeps the member id", () => {
    const session = stable(true, of(0));
    session.onResponse("ILLEGAL_GENERATION", "m", 1);
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
    expect(session.memberId).toBe("m");
  });

  test("errors of heartbeats during a join do not end the membership: the join response may still be in transit", () => {
    for (const error of ["ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"] as const) {
      const session = stable(true, of(0));
      session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
      const { stateVersion } = session;
      session.onResponse(error, "m", 1);
      session.joined(stateVersion, "NONE", joined({ generation: 2 }));
      session.onResponse(error, "m", 2);
      session.synced(session.stateVersion, "NONE", of(0));
      expect(session.next()).toEqual({ do: "apply", revoked: new Map(), added: new Map() });
      expect([session.generation, session.owned]).toEqual([2, of(0)]);
      session.onResponse(error, "m", 2);
      expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
    }
  });

  test("cooperative: all partitions are lost if the coordinator forgets the member during a join", () => {
    const session = stable(true, of(0));
    session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
    session.joined(session.stateVersion, "UNKNOWN_MEMBER_ID", null);
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
  });

  test("ignores responses to outdated requests", () => {
    const session = stable(false, of(0));
    session.onResponse("UNKNOWN_MEMBER_ID", "other", 1);
    session.onResponse("UNKNOWN_MEMBER_ID", "m", 0);
    expect(session.next()).toEqual({ do: "wait" });
    session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
    const old = session.stateVersion;
    session.leaveUntilNextPoll("the application does not read");
    session.revoked(old);
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
  });

  test("transient coordinator errors are retried, and a failed sync starts with a join again", () => {
    const transientErrors: KafkaErrorName[] = [
      "NOT_COORDINATOR",
      "COORDINATOR_NOT_AVAILABLE",
      "COORDINATOR_LOAD_IN_PROGRESS",
      "NETWORK_EXCEPTION",
    ];
    for (const error of transientErrors) {
      const session = stable(true, of(0));
      session.onResponse(error, "m", 1);
      expect(session.next()).toEqual({ do: "wait" });
      session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
      session.joined(session.stateVersion, error, null);
      expect(session.next()).toMatchObject({ do: "join", owned: of(0) });
      session.joined(session.stateVersion, "NONE", joined({ generation: 2 }));
      session.synced(session.stateVersion, error, new Map());
      expect(session.next()).toMatchObject({ do: "join", owned: of(0) });
      expect(session.memberId).toBe("m");
    }
  });

  test("subscribing to the same topics again changes nothing", () => {
    const session = stable(false, of(0));
    session.start(["t"], "subscribed");
    expect(session.next()).toEqual({ do: "wait" });
  });

  test("a change during a rebalance starts another one afterwards", () => {
    const session = new GroupSession(false);
    session.start(["t"], "subscribed");
    session.revoked(session.stateVersion);
    session.start(["t", "u"], "subscription changed");
    rebalance(session, of(0));
    expect(session.next()).toEqual({ do: "revoke", revoked: of(0), lost: new Map() });
    session.revoked(session.stateVersion);
    expect(session.next()).toMatchObject({ do: "join", topics: ["t", "u"], reason: "subscription changed" });
  });

  test("a member that leaves because the application does not read loses its partitions and joins as a new member", () => {
    const session = stable(true, of(0));
    session.leaveUntilNextPoll("the application does not read");
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
    session.revoked(session.stateVersion);
    expect(session.memberId).toBe("");
    expect(session.owned).toEqual(new Map());
  });

  test("a non-retriable error remains until start() is called again", () => {
    for (const error of ["FENCED_INSTANCE_ID", "GROUP_AUTHORIZATION_FAILED"] as const) {
      const session = stable(false, of(0));
      session.onResponse(error, "m", 1);
      expect(session.next()).toEqual({ do: "fail", error, why: null, lost: of(0) });
      session.rejoin("topics changed");
      expect(session.next().do).toBe("fail");
      session.start(["t"], "subscribed");
      expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0) });
    }
  });

  test("does nothing after leave(), and owns no partitions", () => {
    const session = stable(false, of(0));
    session.leave();
    session.onResponse("REBALANCE_IN_PROGRESS", "m", 1);
    session.rejoin("topics changed");
    session.leaveUntilNextPoll("the application does not read");
    expect(session.next()).toEqual({ do: "wait" });
    expect(session.owned).toEqual(new Map());
  });

  test("random events: the member owns only assigned partitions, and revokes only what it owns", () => {
    const errors: KafkaErrorName[] = ["NONE", "REBALANCE_IN_PROGRESS", "UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "NOT_COORDINATOR"];
    const step = fc.record({
      kind: fc.constantFrom("step", "response", "rejoin", "leave", "subscribe"),
      error: fc.constantFrom(...errors),
      partitions: fc.subarray([0, 1, 2, 3]),
    });
    fc.assert(fc.property(fc.boolean(), fc.array(step, { maxLength: 60 }), (cooperative, steps) => {
      const session = new GroupSession(cooperative);
      session.start(["t"], "subscribed");
      const assigned = new Set<number>();
      let generation = 0;
      for (const { kind, error, partitions } of steps) {
        if (kind === "response") session.onResponse(error, session.memberId, session.generation);
        else if (kind === "rejoin") session.rejoin("topics changed");
        else if (kind === "leave") session.leaveUntilNextPoll("the application does not read");
        else if (kind === "subscribe") session.start(["t"], "subscribed");
        else {
          const action = session.next();
          if (action.do === "revoke" || action.do === "apply") {
            const revoked = action.do === "revoke"
              ? [...action.revoked.get("t") ?? [], ...action.lost.get("t") ?? []]
              : action.revoked.get("t");
            for (const partition of revoked ?? []) expect(assigned.delete(partition)).toBe(true);
            for (const partition of action.do === "apply" ? action.added.get("t") ?? [] : []) {
              expect(assigned.has(partition)).toBe(false);
              assigned.add(partition);
            }
            if (action.do === "revoke") session.revoked(session.stateVersion);
            else session.applied(session.stateVersion);
          } else if (action.do === "join") {
            expect([...action.owned.get("t") ?? []].sort()).toEqual(cooperative ? [...assigned].sort() : []);
            session.joined(session.stateVersion, error, error === "NONE" ? joined({ generation: ++generation }) : null);
          } else if (action.do === "sync") session.synced(session.stateVersion, error, of(...partitions));
        }
      }
      const waiting = session.next();
      const lost = waiting.do === "revoke" ? waiting.lost.get("t") ?? [] : [];
      expect([...session.owned.get("t") ?? []].sort()).toEqual([...assigned].sort());
      for (const partition of lost) expect(assigned.has(partition)).toBe(true);
    }));
  });
});
