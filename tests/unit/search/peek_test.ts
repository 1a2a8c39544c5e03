/** Tests pages of records from a partition that changes while it is read. */
import { expect, test } from "bun:test";
import { peek } from "../../../lib/search/records/peek.ts";
import { NODE_CALLER } from "../../../lib/broker/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { Broker } from "../../../mod.ts";

test("peek() starts the next page after the last record if records arrive between its reads", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["tea"] });
  await broker.produce("tea", ["a", "b"]);
  const { services } = broker.node as RunningNode;
  const execute: typeof services.execute = async (...request) => {
    await broker.produce("tea", ["late"]);
    return await services.execute(...request);
  };
  const request = { from: 0, limit: 10, maxBytes: 1000, isCommittedOnly: false };
  const call = { caller: NODE_CALLER, deadline: services.io.deadlines.in("peek", 60_000) };
  const { records, nextOffset } = await peek({ ...services, execute }, services.partitions.byName("tea", 0)!, request, call, 1e6);
  expect([records.map(({ offset }) => offset), nextOffset]).toEqual([[0, 1], 2]);
});
