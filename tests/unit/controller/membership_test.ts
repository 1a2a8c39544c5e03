import { expect, test } from "bun:test";
import { type Controller, Membership } from "../../../lib/controller/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import type { MetadataRules } from "../../../lib/state/mod.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

const OWN = nodeId(1);

/** Returns the membership of a broker that shares one partition with another broker. The metadata never shows a requested change. */
async function registered() {
  const time = new ManualTime();
  const io = { ...createMemoryIo({ onFatal: () => {} }), clock: time, timers: time, deadlines: time.deadlines };
  const calls: string[] = [];
  const call = (name: string) => () => Promise.resolve(void calls.push(name));
  const controller = {
    image: {
      index: 7,
      brokers: new Map([[OWN, { id: OWN, brokerEpoch: 5, fenced: false }]]),
      topics: new Map([["t", { partitions: [{ replicas: [1, 2], isr: [1, 2] }] }]]),
      configs: () => new Map(),
    },
    readLease: { maxMs: 500, suspend: () => calls.push("suspend") && call("resume") },
    onApplied: () => ({ cancel() {} }),
    registerBroker: () => Promise.resolve(5),
    fenceBrokers: call("fence"),
    handOverPartitions: call("hand over"),
  } as unknown as Controller;
  const rules = { minInSync: () => null } as unknown as MetadataRules;
  const membership = new Membership({ io, controller, id: OWN, rules, departure: null, onReplaced: call("replaced") });
  await membership.register({ id: OWN, rack: null, endpoints: [] }, io.deadlines.in("test", 1_000));
  const pass = async (ms: number) => {
    await new Promise<void>((resolve) => setImmediate(resolve));
    time.advance(ms);
  };
  return { membership, calls, pass };
}

test("a broker with a full disk hands over once for the same metadata, and serves no reads meanwhile", async () => {
  const { membership, calls, pass } = await registered();
  membership.setDisk("full");
  await pass(1_000);
  await pass(1_000);
  expect(calls).toEqual(["suspend", "hand over", "resume"]);
});

test("a broker asks to be fenced if its disk stalls during a handover", async () => {
  const { membership, calls, pass } = await registered();
  membership.setDisk("full");
  membership.setDisk("stalled");
  await pass(1_000);
  await pass(1_000);
  expect(calls.filter((name) => name !== "suspend" && name !== "resume")).toEqual(["hand over", "fence", "replaced"]);
});
