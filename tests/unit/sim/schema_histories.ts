/** Valid and invalid histories for the oracles of the schema registry. */
import type { HistoryEvent, SchemaMissed, SchemasListed, SettingChanged, SettingRead, SubjectChanged } from "../../../lib/sim/history.ts";

const op = { client: "c1", invokedAt: -1, completedAt: -1 };
const entry = { subject: "a", id: 1, schema: "x" };
const added: SubjectChanged = { ...op, ...entry, kind: "subjectChanged", change: "register", isPermanent: false, outcome: "ok" };
const deleted: SubjectChanged = { ...added, change: "deleteSubject", id: -1, schema: "" };
const lookup = { ...op, node: "n1", request: "GET", withDeleted: false };
const listed: SchemasListed = { ...lookup, kind: "schemasListed", entries: [entry] };
const missed: SchemaMissed = { ...lookup, kind: "schemaMissed", id: 1 };
const inContext: SubjectChanged = { ...added, subject: ":.x:a", schema: "y" };
const set: SettingChanged = { ...op, kind: "settingChanged", name: "/mode/a", value: "IMPORT", outcome: "ok" };
const unset: SettingChanged = { ...set, value: null };
const seen: SettingRead = { ...op, kind: "settingRead", node: "n1", name: set.name, value: set.value };

export const schemaCases = (history: (...events: HistoryEvent[]) => readonly HistoryEvent[]) => ({
  "schema-ids": {
    valid: {
      "one schema in two subjects": history(added, { ...added, subject: "b" }),
      "one id in two contexts": history(added, inContext),
    },
    invalid: {
      "an id that is used again": history(added, { ...deleted, isPermanent: true }, { ...added, schema: "y" }),
      "a read of another schema": history(listed, { ...op, kind: "schemaRead", id: 1, schema: "y" }),
      "a read from the wrong context": history(added, inContext, { ...op, kind: "schemaRead", scope: ":.x:a", id: 1, schema: "x" }),
    },
  },
  "lost-schema": {
    valid: {
      "a deletion": history(added, deleted, missed),
      "a deletion that may arrive late": history({ ...deleted, outcome: "unknown" }, added, missed),
      "a refusal for another subject": history(added, { ...missed, subject: "b" }),
      "a list of another context": history(added, { ...listed, scope: ":.x:", entries: [] }),
    },
    invalid: {
      "a refused record": history(deleted, added, { ...missed, subject: "a" }),
      "an empty list": history(added, { ...deleted, outcome: "failed" }, { ...listed, entries: [] }),
      "an unknown id after a soft deletion": history(added, deleted, { ...missed, withDeleted: true }),
      "an unknown id in a context": history(inContext, { ...missed, scope: ":.x:a" }),
    },
  },
  "deleted-schema": {
    valid: {
      "a new registration": history(added, deleted, added, listed),
      "a list with soft-deleted versions": history(added, deleted, { ...listed, withDeleted: true }),
    },
    invalid: {
      "a deleted subject": history(added, deleted, listed),
      "a refused registration": history({ ...added, outcome: "failed" }, listed),
    },
  },
  "registry-settings": {
    valid: {
      "a deletion": history(set, seen, unset, { ...seen, value: null }),
      "a change that may arrive late": history({ ...set, outcome: "unknown" }, unset, seen),
    },
    invalid: {
      "a lost change": history(set, { ...seen, value: null }),
      "a deleted setting that returns": history(set, unset, seen),
      "a refused change": history({ ...set, outcome: "failed" }, seen),
    },
  },
});
