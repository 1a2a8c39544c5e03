import { afterEach, expect, test } from "bun:test";
import { type Controller, Membership } from "../../lib/controller/mod.ts";
import { createMemoryIo } from "../../lib/io/memory/mod.ts";
import { nodeId } from "../../lib/protocol/mod.ts";
import type { BrokerInstance, MetadataDelta, MetadataImage } from "../../lib/state/mod.ts";
import { configureLog } from "../../lib/telemetry/mod.ts";
import { ManualTime } from "../replication/manual_time.ts";

const OWN = nodeId(1);
const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
afterEach(() => void configureLog({ level: "error", format: "text", write: () => {} }));

test("a broker with a full disk reports that others take over only when the controller has agreed", async () => {
  const logged: string[] = [];
  configureLog({ level: "info", format: "text", write: (line) => logged.push(line) });
  const io = createMemoryIo({ onFatal: () => {} });
  let applied: (delta: MetadataDelta, image: MetadataImage) => void = () => {};
  const own = { id: OWN, brokerEpoch: 5, fenced: false };
  const image = { brokers: new Map([[OWN, own]]) } as unknown as MetadataImage;
  const controller = {
    image,
    readLease: { suspend: () => () => {} },
    onApplied: (listener: typeof applied) => {
      applied = listener;
      return { cancel() {} };
    },
    registerBroker: () => Promise.resolve(5),
    fenceBrokers: () => Promise.resolve(),
  } as unknown as Controller;
  const membership = new Membership(io, controller, OWN);
  await membership.register({ id: OWN, rack: null, endpoints: [] }, io.deadlines.in("test", 1_000));
  membership.setAvailable(false, true);
  await turn();
  expect(logged).toEqual([]);
  own.fenced = true;
  applied({ brokersChanged: true } as MetadataDelta, image);
  expect(logged).toEqual([expect.stringContaining("Other brokers take over the partitions of this broker")]);
  membership.close();
});

test("a broker asks again to be fenced if its disk stalls during a request that the controller may refuse", async () => {
  const time = new ManualTime();
  const io = { ...createMemoryIo({ onFatal: () => {} }), clock: time, timers: time, deadlines: time.deadlines };
  const mayRefuse: (boolean | undefined)[] = [];
  const controller = {
    image: { brokers: new Map([[OWN, { id: OWN, brokerEpoch: 5, fenced: false }]]) },
    readLease: { suspend: () => () => {} },
    onApplied: () => ({ cancel() {} }),
    registerBroker: () => Promise.resolve(5),
    fenceBrokers: ([broker]: readonly BrokerInstance[]) => Promise.resolve(void mayRefuse.push(broker!.unlessNeeded)),
  } as unknown as Controller;
  const membership = new Membership(io, controller, OWN);
  await membership.register({ id: OWN, rack: null, endpoints: [] }, io.deadlines.in("test", 1_000));
  membership.setAvailable(false, true);
  membership.setAvailable(false);
  await turn();
  time.advance(1_000);
  expect(mayRefuse).toEqual([true, false]);
  membership.close();
});
