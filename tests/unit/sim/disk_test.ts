import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import { type Disk, type DiskFile, IoFailed } from "../../../lib/io/mod.ts";
import { formatRecordId } from "../../../lib/sim/mod.ts";
import { OneDisk } from "./one_disk.ts";

const encode = (text: string) => new TextEncoder().encode(text);
const filled = (length: number, byte: number) => new Uint8Array(length).fill(byte);
const SEEDS = Array.from({ length: 200 }, (_, seed) => seed);

describe("PageCacheDisk without faults", () => {
  /** Few paths, so that the operations affect each other. */
  const path = fc.constantFrom("/a", "/b", "/d", "/d/a", "/d/b", "/d/e/a");
  const offset = fc.constantFrom(0, 1, 500, 4095, 4096, 5000, 12_000);
  const length = fc.constantFrom(0, 1, 11, 511, 4096, 9000);
  const step = fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({ do: fc.constant("write" as const), path, offset, length, byte: fc.nat(3), durable: fc.boolean() }),
    },
    { weight: 2, arbitrary: fc.record({ do: fc.constant("truncate" as const), path, size: offset }) },
    { weight: 3, arbitrary: fc.record({ do: fc.constant("sync" as const), path }) },
    { weight: 2, arbitrary: fc.record({ do: fc.constant("rename" as const), path, to: path }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant("removeFile" as const), path }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant("removeDirectory" as const), path }) },
    { weight: 2, arbitrary: fc.record({ do: fc.constant("makeDirectory" as const), path }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant("exclusive" as const), path }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant("syncDirectory" as const), path: fc.constantFrom("/", "/d", "/d/e") }) },
  );
  type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

  async function perform(disk: Disk, now: () => number, next: Step): Promise<string> {
    const deadline = { op: "test", at: now() + 30_000 };
    const inFile = async (mode: "create" | "exclusive" | "write", durableWrites: boolean, act: (file: DiskFile) => Promise<void>) => {
      const file = await disk.open(next.path, { mode, durableWrites }, deadline);
      await act(file);
      await file.close(deadline);
    };
    try {
      switch (next.do) {
        case "write": {
          const bytes = filled(next.length, next.byte);
          const chunks = [bytes.subarray(0, next.length >> 2), bytes.subarray(next.length >> 2)];
          await inFile("create", next.durable, (file) => file.write(chunks, next.offset, deadline));
          break;
        }
        case "truncate":
          await inFile("write", false, (file) => file.truncate(next.size, deadline));
          break;
        case "sync":
          await inFile("write", false, (file) => file.sync(deadline));
          break;
        case "exclusive":
          await inFile("exclusive", false, () => Promise.resolve());
          break;
        case "rename":
          // Every system refuses to move a directory into itself, with different error codes.
          if (!next.to.startsWith(next.path)) await disk.rename(next.path, next.to, deadline);
          break;
        default:
          await disk[next.do](next.path, deadline);
      }
      return "done";
    } catch (error) {
      if (error instanceof IoFailed) return error.code;
      throw error;
    }
  }

  async function contentOf(disk: Disk, now: () => number, directory = "/"): Promise<readonly (readonly [string, string])[]> {
    const deadline = { op: "test", at: now() + 30_000 };
    const found: (readonly [string, string])[] = [];
    for (const { name, kind } of await disk.list(directory, deadline)) {
      const path = `${directory === "/" ? "" : directory}/${name}`;
      if (kind === "directory") {
        found.push([path, "directory"], ...await contentOf(disk, now, path));
        continue;
      }
      const file = await disk.open(path, { mode: "read" }, deadline);
      const into = new Uint8Array(await file.size(deadline) + 10);
      const count = await file.read(into, 0, deadline);
      await file.close(deadline);
      found.push([path, new TextDecoder("latin1").decode(into.subarray(0, count))]);
    }
    return found;
  }

  async function syncAll(disk: Disk, now: () => number, directory = "/"): Promise<void> {
    const deadline = { op: "test", at: now() + 30_000 };
    for (const { name, kind } of await disk.list(directory, deadline)) {
      const path = `${directory === "/" ? "" : directory}/${name}`;
      if (kind === "directory") await syncAll(disk, now, path);
      else {
        const file = await disk.open(path, { mode: "write" }, deadline);
        await file.sync(deadline);
        await file.close(deadline);
      }
    }
    await disk.syncDirectory(directory, deadline);
  }

  test("returns the same results as the disk in memory, and keeps the same content after a crash", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 40 }), fc.nat(1000), fc.boolean(), async (steps, seed, power) => {
        const memory = createMemoryDisk(1 << 26);
        const one = new OneDisk(seed);
        const simNow = () => one.world.now;
        for (const next of steps) {
          const expected = await perform(memory, () => 0, next);
          expect([next, one.run((disk) => perform(disk, simNow, next))]).toEqual([next, expected]);
        }
        const expected = await contentOf(memory, () => 0);
        expect(one.run((disk) => contentOf(disk, simNow))).toEqual(expected);
        if (power) one.run((disk) => syncAll(disk, simNow));
        one.crash(power ? "power" : "process");
        expect(one.run((disk) => contentOf(disk, simNow))).toEqual(expected);
      }),
      { numRuns: 300, seed: 7 },
    );
  });

  test("preallocated zeros use disk space, but no memory", () => {
    const one = new OneDisk(1, { capacityBytes: 1 << 27 });
    const file = one.open("/f");
    const zeros = new Uint8Array(1 << 20);
    for (let at = 0; at < 64; at++) one.write(file, zeros, at << 20);
    expect(one.sim.usedBytes).toBe(64 << 20);
    one.sync(file);
    one.write(file, "tail", (64 << 20) - 4);
    const into = new Uint8Array(8);
    one.run(() => file.read(into, (64 << 20) - 8, one.deadline()));
    expect(into).toEqual(encode("\0\0\0\0tail"));
    one.run((disk) => disk.removeFile("/f", one.deadline()));
    expect(one.sim.usedBytes).toBe(64 << 20);
    one.run(() => file.close(one.deadline()));
    expect(one.sim.usedBytes).toBe(0);
  });

  test("the same seed gives the same content and the same trace, another seed different ones", () => {
    const end = (seed: number): readonly [string, string] => {
      const one = new OneDisk(seed);
      const file = one.open("/f");
      one.syncDirectory();
      for (let at = 0; at < 30; at++) {
        one.write(file, filled(3000, at), at * 1500);
        if (at % 7 === 3) one.sync(file);
      }
      one.crash("power");
      return [one.text("/f")!, one.world.trace.hash];
    };
    const ends = SEEDS.slice(0, 20).map(end);
    expect(SEEDS.slice(0, 20).map(end)).toEqual(ends);
    expect(new Set(ends.map(([text]) => text)).size).toBeGreaterThan(5);
    expect(new Set(ends.map(([, hash]) => hash)).size).toBe(20);
  });
});

describe("PageCacheDisk end()", () => {
  test("power: synced data survives, unsynced sectors survive or not", () => {
    const lengths = new Set<number>();
    let torn = 0;
    for (const seed of SEEDS) {
      const one = new OneDisk(seed);
      const file = one.open("/f");
      one.syncDirectory();
      one.write(file, filled(6000, 1));
      one.sync(file);
      one.write(file, filled(9000, 2), 5000);
      one.crash("power");
      const content = one.content("/f")!;
      lengths.add(content.length);
      expect(content.subarray(0, 5000)).toEqual(filled(5000, 1));
      expect(content.length).toBeGreaterThanOrEqual(6000);
      expect(content.length).toBeLessThanOrEqual(14_000);
      const sectors = Array.from({ length: Math.ceil(content.length / 512) - 10 }, (_, at) => content[(10 + at) * 512]!);
      if (new Set(sectors).size > 1) torn++;
    }
    expect(lengths.has(6000) && lengths.has(14_000)).toBe(true);
    expect(lengths.size).toBeGreaterThan(4);
    expect(torn).toBeGreaterThan(30);
  });

  test("power: unsynced directory entries survive or not, and renames are atomic", () => {
    const seen = new Set<string>();
    for (const seed of SEEDS) {
      const one = new OneDisk(seed);
      one.write(one.open("/old"), "");
      one.syncDirectory();
      const file = one.open("/new.tmp");
      one.write(file, "x");
      one.sync(file);
      one.run((disk) => disk.rename("/new.tmp", "/new", one.deadline()));
      one.run((disk) => disk.removeFile("/old", one.deadline()));
      one.crash("power");
      const names = one.run((disk) => disk.list("/", one.deadline())).map(({ name }) => name).join(" ");
      if (names.includes("new")) expect(one.text(names.includes("tmp") ? "/new.tmp" : "/new")).toBe("x");
      seen.add(names);
    }
    expect([...seen].sort()).toEqual(["new", "new old", "new.tmp old", "old"]);
  });

  test("power: a synced file is lost if its directory entry was never synced", () => {
    const found = new Set(SEEDS.map((seed) => {
      const one = new OneDisk(seed);
      const file = one.open("/f", "create", true);
      one.write(file, `${formatRecordId(7)}`);
      expect(one.sim.isDurable(formatRecordId(7))).toBe(false);
      one.crash("power");
      return one.text("/f");
    }));
    expect(found).toEqual(new Set([null, formatRecordId(7)]));
  });

  test("process: completed writes survive, a pending write happens in part or not at all, and its promise never settles", () => {
    const lengths = new Set<number>();
    for (const seed of SEEDS) {
      const one = new OneDisk(seed);
      const file = one.open("/f");
      one.write(file, "before");
      const pending = one.watch(file.write([filled(2000, 1)], 6, one.deadline()));
      const { disk } = one;
      one.crash("process");
      const late = one.watch(disk.removeFile("/f", one.deadline()));
      one.pass(1000);
      expect([pending.outcome, late.outcome]).toEqual(["pending", "pending"]);
      const content = one.content("/f")!;
      expect(new TextDecoder().decode(content.subarray(0, 6))).toBe("before");
      expect(content.subarray(6)).toEqual(filled(content.length - 6, 1));
      lengths.add(content.length);
    }
    expect(lengths.has(6) && lengths.has(2006)).toBe(true);
    expect(lengths.size).toBeGreaterThan(10);
  });

  test("releases all locks", () => {
    const one = new OneDisk(1);
    const lock = () => one.run((disk) => disk.lock("/lock", one.deadline()));
    const first = lock();
    expect(lock).toThrow("EWOULDBLOCK");
    one.crash("process");
    lock();
    first.release();
    expect(lock).toThrow("EWOULDBLOCK");
  });
});

describe("PageCacheDisk faults", () => {
  /** Creates a file with durable content and a durable directory entry. */
  function prepared(seed: number): { one: OneDisk; file: DiskFile } {
    const one = new OneDisk(seed);
    const file = one.open("/f");
    one.syncDirectory();
    one.write(file, filled(8192, 1));
    one.sync(file);
    return { one, file };
  }

  test("syncFails: one sync fails with EIO or ENOSPC. The data stays readable, the next sync succeeds, but a power loss loses the data", () => {
    for (const seed of SEEDS) {
      const { one, file } = prepared(seed);
      one.write(file, filled(4096, 2), 4096);
      one.apply({ kind: "syncFails" });
      expect(() => one.sync(file)).toThrow(/EIO|ENOSPC/);
      one.sync(file);
      expect(one.content("/f")!.subarray(4096)).toEqual(filled(4096, 2));
      one.crash("power");
      expect(one.content("/f")).toEqual(filled(8192, 1));
    }
  });

  test("syncFails: a durable write fails, too. A later durable write to the same page makes both durable", () => {
    const { one } = prepared(1);
    const durable = one.open("/f", "write", true);
    one.apply({ kind: "syncFails" });
    expect(() => one.write(durable, filled(100, 2))).toThrow("EIO");
    one.write(durable, filled(100, 3), 200);
    one.crash("power");
    expect(one.content("/f")!.subarray(0, 300)).toEqual(
      Uint8Array.from({ length: 300 }, (_, at) => at < 100 ? 2 : at < 200 ? 1 : 3),
    );
  });

  test("syncStalls: new and pending syncs end after the stall, other calls continue", () => {
    const { one, file } = prepared(1);
    const deadline = one.deadline();
    one.write(file, "x");
    const first = one.watch(file.sync(deadline));
    one.apply({ kind: "syncStalls", forMs: 5000 });
    const second = one.watch(file.sync(deadline));
    one.write(file, "y", 1);
    expect(one.content("/f")![1]).toBe(0x79);
    one.pass(4500);
    expect([first.outcome, second.outcome]).toEqual(["pending", "pending"]);
    one.pass(600);
    expect([first.outcome, second.outcome]).toEqual(["ok", "ok"]);
  });

  test("heal() ends a stall at once", () => {
    const { one, file } = prepared(1);
    one.apply({ kind: "syncStalls", forMs: 50_000 });
    const sync = one.watch(file.sync(one.deadline()));
    one.pass(1000);
    one.sim.heal();
    one.pass(50);
    expect(sync.outcome).toBe("ok");
  });

  test("a sync whose deadline passes during a stall still takes effect later", () => {
    const { one, file } = prepared(1);
    one.write(file, formatRecordId(1));
    one.apply({ kind: "syncStalls", forMs: 5000 });
    const sync = one.watch(file.sync(one.deadline(1000)));
    one.pass(2000);
    expect(sync.outcome).toBe("failed");
    expect(sync.error).toMatchObject({ name: "DeadlineExceeded", isOnDisk: true });
    expect(one.sim.isDurable(formatRecordId(1))).toBe(false);
    one.pass(4000);
    expect(one.sim.isDurable(formatRecordId(1))).toBe(true);
  });

  test("a sync whose deadline passes behind two stalled syncs reports a timeout of the disk", () => {
    const { one, file } = prepared(1);
    one.apply({ kind: "syncStalls", forMs: 5000 });
    for (let at = 0; at < 2; at++) one.watch(file.sync(one.deadline()));
    const queued = one.watch(file.sync(one.deadline(1000)));
    one.pass(2000);
    expect(queued.error).toMatchObject({ name: "DeadlineExceeded", isOnDisk: true });
  });

  test("syncLies: syncs succeed, but nothing is durable until a sync after the fault", () => {
    const { one, file } = prepared(1);
    one.write(file, formatRecordId(1));
    one.apply({ kind: "syncLies", forMs: 1000 });
    one.sync(file);
    expect(one.sim.isDurable(formatRecordId(1))).toBe(false);
    one.pass(1000);
    one.sync(file);
    expect(one.sim.isDurable(formatRecordId(1))).toBe(true);
  });

  test("diskFull: files cannot grow but can be overwritten, and space() reports no free bytes", () => {
    const { one, file } = prepared(1);
    one.apply({ kind: "diskFull", forMs: 1000 });
    expect(() => one.write(file, filled(5000, 2), 8192)).toThrow("ENOSPC");
    one.write(file, filled(8192, 3));
    expect(one.run((disk) => disk.space("/", one.deadline())).freeBytes).toBe(0);
    expect(one.content("/f")).toEqual(filled(8192, 3));
    one.pass(1000);
    one.write(file, filled(5000, 2), 8192);
    expect(one.content("/f")!.length).toBe(13_192);
  });

  test("a write on a full disk fails and keeps the part that fits", () => {
    const one = new OneDisk(1, { capacityBytes: 8192 });
    const file = one.open("/f");
    expect(() => one.write(file, filled(10_000, 1))).toThrow("ENOSPC");
    expect(one.content("/f")).toEqual(filled(8192, 1));
    expect(one.run((disk) => disk.space("/", one.deadline()))).toEqual({ totalBytes: 8192, freeBytes: 0 });
  });

  test("writeFails and readFails: one call fails with EIO and changes nothing", () => {
    const { one, file } = prepared(1);
    one.apply({ kind: "writeFails" });
    one.apply({ kind: "readFails" });
    expect(() => one.write(file, filled(10, 2))).toThrow("EIO");
    expect(() => one.content("/f")).toThrow("EIO");
    expect(one.content("/f")).toEqual(filled(8192, 1));
  });

  test("diskSlow: calls take longer", () => {
    const took = [1, 500].map((factor) => {
      const { one, file } = prepared(1);
      one.apply({ kind: "diskSlow", factor, forMs: 100_000 });
      const from = one.world.now;
      for (let at = 0; at < 20; at++) one.write(file, "x");
      return one.world.now - from;
    });
    expect(took[1]! / took[0]!).toBeGreaterThan(50);
  });

  test("bitRot: one bit of the durable data flips and stays wrong after a power loss", () => {
    const places = new Set(
      SEEDS.slice(0, 50).map((seed) => {
        const { one } = prepared(seed);
        one.apply({ kind: "bitRot" });
        one.crash("power");
        const wrong = [...one.content("/f")!.entries()].filter(([, byte]) => byte !== 1);
        expect(wrong).toHaveLength(1);
        expect(wrong[0]![1].toString(2).replaceAll("0", "").length % 2).toBe(0);
        return wrong[0]![0];
      }),
    );
    expect(places.size).toBeGreaterThan(40);
  });
});

describe("PageCacheDisk concurrent calls", () => {
  test("write() reads its buffer when the write happens, not when it is called", () => {
    const one = new OneDisk(1);
    const file = one.open("/f");
    const buffer = encode("right");
    const write = one.watch(file.write([buffer], 0, one.deadline()));
    buffer.set(encode("WRONG"));
    one.pass(10);
    expect(write.outcome).toBe("ok");
    expect(one.text("/f")).toBe("WRONG");
  });

  test("a sync covers the writes before its start, not those during the sync", () => {
    const one = new OneDisk(1, { syncMs: [5, 5] });
    const file = one.open("/f");
    one.syncDirectory();
    one.write(file, formatRecordId(1));
    const sync = one.watch(file.sync(one.deadline()));
    one.write(file, formatRecordId(2), 100);
    expect(sync.outcome).toBe("pending");
    one.pass(20);
    expect(sync.outcome).toBe("ok");
    expect([1, 2].map((id) => one.sim.isDurable(formatRecordId(id)))).toEqual([true, false]);
  });

  test("a sync that started earlier does not overwrite a durable write", () => {
    const one = new OneDisk(1, { syncMs: [5, 6] });
    const file = one.open("/f");
    const durable = one.open("/f", "write", true);
    one.syncDirectory();
    for (let round = 0; round < 20; round++) {
      one.write(file, "lazy" + round, 50);
      const sync = one.watch(file.sync(one.deadline()));
      one.pass(1);
      const write = one.watch(durable.write([encode(formatRecordId(round))], 0, one.deadline()));
      one.pass(20);
      expect([sync.outcome, write.outcome]).toEqual(["ok", "ok"]);
      expect(one.sim.isDurable(formatRecordId(round))).toBe(true);
    }
  });
});

describe("PageCacheDisk isDurable()", () => {
  test("finds a record id across chunks and pages, and after renames, removals and a power loss", () => {
    const one = new OneDisk(3);
    const file = one.open("/f");
    const recordId = formatRecordId(123_456);
    const bytes = encode("....~...~" + recordId + "~~");
    expect(one.sim.isDurable(recordId)).toBe(false);
    one.run(() => file.write([bytes.subarray(0, 11), bytes.subarray(11, 14), bytes.subarray(14)], 4096 - 13, one.deadline()));
    one.sync(file);
    expect(one.sim.isDurable(recordId)).toBe(false);
    one.syncDirectory();
    expect(one.sim.isDurable(recordId)).toBe(true);
    one.run((disk) => disk.rename("/f", "/g", one.deadline()));
    expect(one.sim.isDurable(recordId)).toBe(true);
    one.crash("power");
    expect(one.sim.isDurable(recordId)).toBe(true);
    const path = one.text("/f") === null ? "/g" : "/f";
    one.run((disk) => disk.removeFile(path, one.deadline()));
    expect(one.sim.isDurable(recordId)).toBe(true);
    one.syncDirectory();
    expect(one.sim.isDurable(recordId)).toBe(false);
  });

  test("returns true for a record id that then survives a power loss", () => {
    for (const seed of SEEDS) {
      const one = new OneDisk(seed);
      const file = one.open("/f");
      one.syncDirectory();
      const recordIds = Array.from({ length: 30 }, (_, id) => formatRecordId(id + 1000 * seed));
      for (const [at, recordId] of recordIds.entries()) {
        one.write(file, recordId, at * 700);
        if (one.world.draws("test").chance(0.3)) one.sync(file);
      }
      const durable = recordIds.filter((recordId) => one.sim.isDurable(recordId));
      one.crash("power");
      const text = one.text("/f")!;
      for (const recordId of durable) expect(text).toContain(recordId);
      expect(recordIds.filter((recordId) => one.sim.isDurable(recordId))).toEqual(recordIds.filter((recordId) => text.includes(recordId)));
    }
  });
});
