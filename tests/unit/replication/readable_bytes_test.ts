import { expect, test } from "bun:test";
import { ReadableBytes } from "../../../lib/replication/partition/readable_bytes.ts";

const totals = (bytes: ReadableBytes) => [bytes.total("consumer"), bytes.total("committed")];

test("ReadableBytes counts each append once, below the high watermark and below the last stable offset", () => {
  const bytes = new ReadableBytes();
  for (let end = 1; end <= 5; end++) bytes.appended(end, 10);
  bytes.advanceTo(3, 1);
  expect(totals(bytes)).toEqual([30, 10]);
  bytes.truncated(4);
  bytes.appended(5, 7);
  bytes.advanceTo(5, 5);
  expect(totals(bytes)).toEqual([47, 47]);
});

test("ReadableBytes counts no append of a long transaction too late, and all of them at its end", () => {
  const bytes = new ReadableBytes();
  const count = 100_001;
  for (let end = 1; end <= count; end++) {
    bytes.appended(end, 10);
    bytes.advanceTo(end, 0);
  }
  expect(totals(bytes)).toEqual([count * 10, 0]);
  bytes.advanceTo(count, 50_000);
  expect(bytes.total("committed")).toBeGreaterThanOrEqual(500_000);
  bytes.advanceTo(count, count);
  expect(totals(bytes)).toEqual([count * 10, count * 10]);
});
