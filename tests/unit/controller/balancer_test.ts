/** The balancer on virtual time, with a model in place of the controller. */
import { expect, test } from "bun:test";
import { Balancer, type BalancerOptions } from "../../../lib/controller/balance/balancer.ts";
import { OneMachine } from "../../support/sim/one_machine.ts";
import { GIB, Model } from "../state/balance/model.ts";

const diskWith = (freeBytes: number) => ({ topics: [], totalBytes: BigInt(100 * GIB), usableBytes: BigInt(freeBytes) });

test.each([["was full", diskWith(0)], ["did not answer", null]])("the balancer soon uses a disk that %s", (_, atFirst) => {
  const model = new Model(1);
  model.create("orders", [0, 0], 1);
  model.join();
  const machine = new OneMachine(1);
  const io = machine.start();
  const healedAt = io.clock.mono() + 20_000;
  const moved = Promise.withResolvers<number>();
  const controller = {
    image: model.state,
    onApplied: () => ({ cancel() {} }),
    quorum: () => ({ leader: 1, voters: [] }),
    reassignPartitions: (moves: readonly unknown[]) => (moved.resolve(io.clock.mono()), moves.map(() => ({ ok: true }))),
  };
  const settings = {
    balanceEnable: true,
    balanceDelayMs: 0n,
    balanceRebuildAfterMs: 900_000n,
    balanceCopiesPerBroker: 1,
    logMinFreeBytes: 0n,
  };
  const describeDisk = (id: number) => Promise.resolve(id === 2 && io.clock.mono() < healedAt ? atFirst : diskWith(100 * GIB));
  const balancer = new Balancer({ io, nodeId: 1, controller, settings, describeDisk } as unknown as BalancerOptions);
  expect(machine.run(moved.promise)!.value - healedAt).toBeWithin(0, 16_000);
  balancer.close();
});
