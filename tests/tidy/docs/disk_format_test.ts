/** Compares the tables of docs/internals/disk-format.md with the bytes that storage writes. */
import { expect, test } from "bun:test";
import type { NodeId } from "../../../lib/protocol/mod.ts";
import { FORMAT_VERSION } from "../../../lib/storage/directory/data_directory.ts";
import { areValidEntries, EntryBuffer } from "../../../lib/storage/wal/entry.ts";
import { FRAME_HEADER_BYTES, sealFrame } from "../../../lib/storage/wal/frame.ts";

const page = await Bun.file(new URL("../../../docs/internals/disk-format.md", import.meta.url)).text();

/** Returns the cells of the rows that begin with a number, in the section with this title. */
function rowsOf(title: string): readonly string[][] {
  const section = page.split(/^#+ /m).find((text) => text.startsWith(`${title}\n`))!;
  return section.match(/^\| \d+ \|.*$/gm)!.map((row) => row.split("|").slice(1, -1).map((cell) => cell.trim().replaceAll("`", "")));
}

test("docs/internals/disk-format.md describes the current format version", () => {
  expect(page).toContain(`This page describes format ${FORMAT_VERSION} `);
});

test("docs/internals/disk-format.md has the position and type of each field of a frame header", () => {
  const at = { generation: 2 ** 40 + 1, sequence: 2 ** 40 + 2, position: 2 ** 40 + 512, previousCrc: 4 };
  const head = Buffer.alloc(FRAME_HEADER_BYTES + 5);
  const crc = sealFrame(head, at, 6, 7);
  const fields = rowsOf("Frame header").map(([position, type, name]) => [
    name,
    type === "int64" ? Number(head.readBigInt64BE(Number(position))) : head.readUInt32BE(Number(position)),
  ]);
  const magic = Buffer.from("BWL1").readUInt32BE();
  expect(Object.fromEntries(fields)).toEqual({ magic, crc, ...at, entriesBytes: 5, batchesBytes: 6, nodeId: 7 });
});

test("docs/internals/disk-format.md has the number and size of each type of WAL entry", () => {
  const [log, none] = [new Uint8Array(20), new Uint8Array(0)];
  const hardState = { term: 1, votedFor: 1 as NodeId, commit: 1 };
  const writers: Record<string, (buffer: EntryBuffer) => void> = {
    "append": (buffer) => buffer.append(log, 0, 0, 0),
    "new log start": (buffer) => buffer.change(log, { kind: "logStart", offset: 1 }),
    "truncation": (buffer) => buffer.change(log, { kind: "truncate", offset: 1 }),
    "deletion of the log": (buffer) => buffer.delete(log),
    "swap of segments": (buffer) => buffer.change(log, { kind: "swap", replaced: [0], segment: "" }),
    "Raft hard state": (buffer) => buffer.hardState(hardState),
    "Raft entry": (buffer) => buffer.raftEntry({ index: 1, term: 1, kind: "noop", data: none }),
    "hard state of a learner": (buffer) => buffer.hardState({ ...hardState, learnerId: 1 }),
    "state of a log": (buffer) => buffer.logState(log, none),
  };
  const sizes: Record<string, number> = { log: 20, int8: 1, int32: 4, int64: 8, bytes: 0 };
  const rows = rowsOf("Entries");
  for (const [type, name, fields] of rows) {
    const buffer = new EntryBuffer(0);
    writers[name!]!(buffer);
    const size = fields!.split(", ").reduce((sum, field) => sum + sizes[field.split(" ")[0]!]!, 1);
    expect([name, buffer.bytes[0], buffer.length]).toEqual([name, Number(type), size]);
  }
  // Recovery accepts an entry of each documented type with some number of zeros, and no other type.
  const isKnown = (type: number) =>
    Array.from({ length: 64 }, (_, size) => Uint8Array.of(type, ...new Uint8Array(size))).some((entry) => areValidEntries(entry, none));
  expect(Array.from({ length: 256 }, (_, type) => type).filter(isKnown)).toEqual(rows.map(([type]) => Number(type)));
});
