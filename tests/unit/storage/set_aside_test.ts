/** The files with the records that a follower removes. */
import { expect, test } from "bun:test";
import type { Disk } from "../../../lib/io/mod.ts";
import { DiskFull, type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
import {
  append,
  batch,
  deadline,
  DIRECTORY,
  id,
  logSettings,
  memory,
  readAll,
  SETTINGS,
  synced,
  testIo,
  topicId,
} from "../../support/storage/setup.ts";

const removal = (offset: number, isLoss: boolean) => ({ ...id(1), topic: "orders", offset, isLoss });

async function open(disk: Disk) {
  const io = testIo(disk);
  const storage = await openStorage(io, { ...SETTINGS, voters: [1, 2, 3], isInCluster: true }, DIRECTORY);
  await storage.setClusterId(topicId(9), deadline(io));
  return { io, storage, log: storage.createLog(id(1), logSettings()), [Symbol.asyncDispose]: () => storage.close(deadline(io)) };
}

/** Writes four batches, and returns the last three. */
async function fill(disk: Disk, bytes = 10): Promise<Uint8Array> {
  await using node = await open(disk);
  for (let count = 0; count < 4; count++) append(node.log, batch(String(count).repeat(bytes)));
  await synced(node.log);
  return await readAll(node.io, node.log, 1 << 20, 1);
}

async function contentOf({ setAside }: NodeStorage): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for (const { id } of setAside.reported) {
    for (let position = 0, part; (part = (await setAside.read(id, position))!).length > 0; position += part.length) parts.push(part);
  }
  return Buffer.concat(parts);
}

test("keep() copies batches of any size", async () => {
  const disk = memory();
  const expected = await fill(disk, 600_000);
  await using node = await open(disk);
  await node.storage.setAside.keep(removal(1, true));
  expect(node.storage.setAside.reported).toMatchObject([{ topic: "orders", startOffset: 1, endOffset: 4, recordCount: 3 }]);
  expect(Buffer.compare(await contentOf(node.storage), expected)).toBe(0);
});

test.each(["before", "torn", "after"] as const)(
  "a power loss %s any write neither loses nor repeats the removed records",
  async (point) => {
    for (let at = 1, hasCrashed = true; hasCrashed; at++) {
      const disk = memory();
      const expected = await fill(disk);
      const remove = async (node: Awaited<ReturnType<typeof open>>) => {
        await node.storage.setAside.keep(removal(1, true));
        await node.log.truncateTo(1, deadline(node.io));
      };
      const faulty = faultyDisk(disk, at, point);
      hasCrashed = await Promise.race([open(faulty).then(remove).then(() => false), faulty.died.then(() => true)]);
      await faulty.kill();
      await using node = await open(disk);
      await remove(node);
      expect({ at, content: await contentOf(node.storage) }).toEqual({ at, content: expected });
    }
  },
);

test("a full disk keeps a follower from removing lost records, but not from removing a tail", async () => {
  const disk = memory();
  await fill(disk);
  await using node = await open({ ...faultyDisk(disk), space: () => Promise.resolve({ totalBytes: 1 << 30, freeBytes: 100 }) });
  await expect(node.storage.setAside.keep(removal(1, true))).rejects.toBeInstanceOf(DiskFull);
  await node.storage.setAside.keep(removal(1, false));
  expect(node.storage.setAside.reported).toEqual([]);
});

test("a tail expires after a week, unless a loss is suspected, and lost records never do", async () => {
  const disk = memory();
  await fill(disk);
  await using node = await open(disk);
  const { setAside } = node.storage;
  const startOffsets = () => setAside.reported.map(({ startOffset }) => startOffset);
  const passDays = (days: number) => {
    node.io.clock.pass(days * 86_400_000);
    setAside.setSuspectedByCluster(false);
    setAside.setSuspectedByCluster(true);
  };
  await setAside.keep(removal(1, true));
  await setAside.keep(removal(2, false));
  expect(startOffsets()).toEqual([1]);
  passDays(6);
  expect(startOffsets()).toEqual([1, 2]);
  await setAside.setSuspicion(true);
  passDays(2);
  expect(startOffsets()).toEqual([1, 2]);
  await setAside.setSuspicion(false);
  passDays(0);
  expect(startOffsets()).toEqual([1]);
});
