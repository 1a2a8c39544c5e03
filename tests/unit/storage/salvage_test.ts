/** The repair of a damaged WAL, on a simulated disk that loses power. */
import { expect, test } from "bun:test";
import { forEachBatch, leaderEpochOf } from "../../../lib/protocol/records/mod.ts";
import { CorruptLog, type NodeStorage, openStorage, type StorageSettings } from "../../../lib/storage/mod.ts";
import { FRAME_ALIGNMENT } from "../../../lib/storage/wal/frame.ts";
import { OneMachine } from "../../support/sim/one_machine.ts";
import { changeByte, namesIn } from "../../support/files.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, readAll, SETTINGS, synced } from "../../support/storage/setup.ts";

class Scene {
  readonly one: OneMachine;
  io;
  storage!: NodeStorage;

  constructor(seed = 1) {
    this.one = new OneMachine(seed);
    this.io = this.one.start();
    this.open();
  }

  run<T>(work: Promise<T>): T {
    return this.one.run(work)!.value;
  }

  opening(repair: StorageSettings["repair"]): Promise<NodeStorage> {
    return openStorage(this.io, { ...SETTINGS, isInCluster: true, repair }, DIRECTORY, false);
  }

  open(repair: StorageSettings["repair"] = null): void {
    this.storage = this.run(this.opening(repair));
  }

  log(topic: number) {
    return this.storage.createLog(id(topic), logSettings({ segmentBytes: 200 }));
  }

  /** Writes each value in a frame of its own. */
  write(topic: number, values: readonly string[], epoch = 0): void {
    for (const value of values) this.run(durable(this.log(topic), append(this.log(topic), batch(`<${value}>`), epoch)));
  }

  crash(kind: "process" | "power" = "power"): void {
    this.one.end(kind);
    this.io = this.one.start();
  }

  /** Damages the record `value` in the WAL, or the header of its frame, or the header of the frame before. */
  damage(value: string, part: "batch" | "header" | "previous header"): void {
    const name = this.run(namesIn(this.io.disk, `${DIRECTORY}/wal`)).findLast((name) => name.endsWith(".wal"));
    this.run(changeByte(this.io.disk, `${DIRECTORY}/wal/${name}`, (bytes) => {
      const at = bytes.indexOf(`<${value}>`);
      return part === "batch" ? at : at - at % FRAME_ALIGNMENT + 20 - (part === "header" ? 0 : FRAME_ALIGNMENT);
    }));
    expect(() => this.open()).toThrow(CorruptLog);
  }

  /** Returns the values of a log, each with its leader epoch unless that is 0. */
  values(topic: number): string {
    const bytes = Buffer.from(this.run(readAll(this.io, this.log(topic))));
    const values: string[] = [];
    forEachBatch(bytes, (at) => {
      values.push(/<(\w+)>/.exec(bytes.toString("latin1", at + 61))![1]! + (leaderEpochOf(bytes, at) || ""));
    });
    return values.join(" ");
  }
}

test.each(["batch", "header"] as const)("a damaged %s costs only its log, from that record on", (part) => {
  const scene = new Scene();
  scene.write(1, ["deleted", "a"]);
  scene.run(scene.log(1).advanceLogStart(1, deadline(scene.io)));
  scene.run(scene.storage.checkpoint());
  scene.write(1, ["b"]);
  scene.write(2, ["c", "bad", "d"]);
  scene.write(1, ["e"]);
  scene.write(3, ["f"]);
  scene.crash();
  scene.damage("bad", part);
  for (const repair of ["wal", null] as const) {
    scene.open(repair);
    expect([1, 2, 3].map((topic) => scene.values(topic))).toEqual(["a b e", "c", "f"]);
    expect(scene.log(1)).toMatchObject({ logStartOffset: 1, unverified: null });
    scene.crash();
  }
});

test.each(["checkpoint", "no checkpoint", "deleted segments"])("records that reached their segment survive their frame: %s", (state) => {
  const scene = new Scene();
  scene.write(1, ["a", "b", "c"]);
  scene.run(scene.storage.checkpoint());
  scene.write(1, ["d", "bad", "e"]);
  if (state === "deleted segments") scene.run(scene.log(1).advanceLogStart(3, deadline(scene.io)));
  scene.run(scene.log(1).flush());
  scene.write(1, ["f"], 2);
  scene.crash("process");
  scene.damage("bad", "header");
  if (state === "no checkpoint") scene.run(scene.io.disk.removeFile(`${DIRECTORY}/checkpoint`, deadline(scene.io)));
  for (const repair of ["wal", null] as const) {
    scene.open(repair);
    expect(scene.values(1)).toBe(`${state === "deleted segments" ? "" : "a b c "}d bad e f2`);
    scene.crash();
  }
});

test.each(["process", "power"] as const)("a lost truncation never mixes two histories after the %s has ended", (kind) => {
  for (let seed = 1; seed <= 30; seed++) {
    const scene = new Scene(seed);
    scene.write(1, ["a"], 1);
    if (seed % 3 === 0) scene.run(scene.storage.checkpoint());
    scene.run(synced(scene.log(1), append(scene.log(1), batch("<old>"), 1)));
    if (seed % 3 === 1) scene.run(scene.storage.checkpoint());
    scene.run(scene.log(1).truncateTo(1, deadline(scene.io)));
    scene.write(1, ["new", "c", "d"], 2);
    if (seed % 2 === 0) scene.run(scene.log(1).flush());
    scene.crash(kind);
    scene.damage("new", "previous header");
    scene.open("wal");
    expect(["a1", "a1 old1", "a1 new2", "a1 new2 c2", "a1 new2 c2 d2"]).toContain(scene.values(1));
  }
});

test("a repair survives a power loss at any moment", () => {
  for (let seed = 1; seed <= 100; seed++) {
    const scene = new Scene(seed);
    scene.write(1, ["a"]);
    scene.run(scene.storage.checkpoint());
    scene.write(1, ["b", "c"]);
    scene.write(2, ["bad"]);
    scene.write(1, ["d"]);
    scene.crash();
    scene.damage("bad", "header");
    void scene.opening("wal");
    scene.one.world.run(scene.one.world.now + 0.5 * seed);
    scene.crash();
    scene.storage = scene.run(scene.opening(null).catch(() => scene.opening("wal")));
    expect([seed, scene.values(1)]).toEqual([seed, "a b c d"]);
  }
});

test("a repair keeps the files that earlier ones have set aside", () => {
  const scene = new Scene();
  for (const value of ["first", "second"]) {
    scene.write(1, [value, "later"]);
    scene.crash();
    scene.damage(value, "batch");
    scene.open("wal");
  }
  scene.crash();
  scene.open("raft");
  const folders = scene.run(namesIn(scene.io.disk, `${DIRECTORY}/damaged`)).filter((name) => name.startsWith("wal-"));
  expect(folders.map((name) => scene.run(namesIn(scene.io.disk, `${DIRECTORY}/damaged/${name}`)).length)).toEqual([1, 1]);
});

test("a repair waits for no timer that lets the process end", () => {
  const scene = new Scene();
  for (let topic = 1; topic <= 200; topic++) scene.write(topic, [`v${topic}`]);
  scene.crash();
  scene.damage("v1", "batch");
  const { timers } = scene.io;
  const after: typeof timers.after = (ms, fire, keepsAlive = true) => timers.after(ms, keepsAlive ? fire : () => {});
  scene.io = { ...scene.io, timers: { after, soon: (fire) => timers.soon(fire) } };
  scene.open("wal");
  expect(scene.values(200)).toBe("v200");
});
