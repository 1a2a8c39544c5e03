import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { nodeId, ZERO_UUID } from "../../../../lib/protocol/mod.ts";
import { checkDecision } from "../../../../lib/state/metadata/invariants.ts";
import {
  decodeRecords,
  encodeRecords,
  encodeSnapshot,
  levelOfRecord,
  type MetadataRecord,
  MetadataState,
  VERSION_FEATURE,
  VERSION_LEVEL_MAX,
} from "../../../../lib/state/mod.ts";

const level = (level: number): MetadataRecord => ({ type: "featureSet", feature: VERSION_FEATURE, level });

test("checkDecision() refuses a record above the version level, and a lower level", () => {
  const state = new MetadataState();
  const witnessed: MetadataRecord = { type: "oldCopyWitnessed", ids: [nodeId(1)] };
  expect(() => checkDecision(state, [witnessed])).toThrow('"oldCopyWitnessed" is written at level 5');
  checkDecision(state, [level(6), witnessed]);
  state.replay(level(6));
  expect(() => checkDecision(state, [level(5)])).toThrow("never decreases");
});

test("decodeRecords() refuses a version level that this version does not have", () => {
  expect(decodeRecords(encodeRecords([level(2), level(VERSION_LEVEL_MAX)]))).toEqual([level(2), level(VERSION_LEVEL_MAX)]);
  expect(() => decodeRecords(encodeRecords([level(VERSION_LEVEL_MAX + 1)]))).toThrow("a newer version wrote it");
});

test('each tagged field of a record has a version level. See "Change a format" in CONTRIBUTING.md before you add one here', () => {
  const source = readFileSync(new URL("../../../../lib/state/metadata/encoding/schemas.ts", import.meta.url), "utf8");
  const fieldsByLevel = [["elr", "uncleanEpoch", "neverInSync", "directoryId", "adding", "removing", "neededManifest"], [
    "doubtful",
  ], ["neededChecksum", "announcedManifest", "announcedId", "isRescued", "isAhead", "offlineExpiryMs"]];
  expect(Array.from(source.matchAll(/(\w+): tagged\(/g), ([, name]) => name).sort()).toEqual(fieldsByLevel.flat().sort());
});

test("encodeSnapshot() adds no record above the version level", () => {
  const state = new MetadataState();
  const broker = { id: nodeId(1), rack: null, endpoints: [], brokerEpoch: 1, directoryId: ZERO_UUID, fenced: false };
  state.replay({ type: "brokerRegistered", broker });
  expect(decodeRecords(encodeSnapshot(state)).map(levelOfRecord)).toEqual([5]);
});
