/** Tests pages of records from a partition that changes while it is read. */
import { expect, test } from "bun:test";
import { peek } from "../../lib/admin/v1/records/peek.ts";
import { createMemoryIo } from "../../lib/io/memory/mod.ts";
import { unpooled } from "../../lib/io/mod.ts";
import { encodeBatch } from "../../lib/protocol/mod.ts";
import type { Partition, ReadRequest } from "../../lib/replication/types.ts";

const batchAt = (baseOffset: number) => encodeBatch({ baseOffset, records: [{ key: null, value: null, headers: [], timestamp: 1 }] });

test("peek() starts the next page after the last record if records arrive between its reads", async () => {
  const io = createMemoryIo({ onFatal: () => {} });
  const partition = {
    highWatermark: 2,
    read: async ({ fetchOffset }: ReadRequest) => {
      const chunks = fetchOffset === 0 ? [batchAt(0)] : [batchAt(1), batchAt(2)];
      partition.highWatermark = 3;
      return { records: { chunks, byteLength: chunks.length * chunks[0]!.length, lease: unpooled }, abortedTransactions: null };
    },
  };
  const request = { from: 0, limit: 10, maxBytes: 1000, isCommittedOnly: false };
  const { records, nextOffset } = await peek(partition as unknown as Partition, request, io, io.deadlines.in("peek", 60_000));
  expect([records.map(({ offset }) => offset), nextOffset]).toEqual([[0, 1], 2]);
});
