/** Valid and invalid histories for the oracles of the schema registry. */
import type { HistoryEvent, SchemaMissed, SchemasListed, SubjectChanged } from "../../lib/sim/history.ts";

const op = { client: "c1", invokedAt: -1, completedAt: -1 };
const entry = { subject: "a", id: 1, schema: "x" };
const added: SubjectChanged = { ...op, ...entry, kind: "subjectChanged", change: "register", isPermanent: false, outcome: "ok" };
const deleted: SubjectChanged = { ...added, change: "deleteSubject", id: -1, schema: "" };
const lookup = { ...op, node: "n1", request: "GET", withDeleted: false };
const listed: SchemasListed = { ...lookup, kind: "schemasListed", entries: [entry] };
const missed: SchemaMissed = { ...lookup, kind: "schemaMissed", id: 1 };

export const schemaCases = (history: (...events: HistoryEvent[]) => readonly HistoryEvent[]) => ({
  "schema-ids": {
    valid: { "one schema in two subjects": history(added, { ...added, subject: "b" }) },
    invalid: {
      "an id that is used again": history(added, { ...deleted, isPermanent: true }, { ...added, schema: "y" }),
      "a read of another schema": history(listed, { ...op, kind: "schemaRead", id: 1, schema: "y" }),
    },
  },
  "lost-schema": {
    valid: {
      "a deletion": history(added, deleted, missed),
      "a deletion that may arrive late": history({ ...deleted, outcome: "unknown" }, added, missed),
      "a refusal for another subject": history(added, { ...missed, subject: "b" }),
    },
    invalid: {
      "a refused record": history(deleted, added, { ...missed, subject: "a" }),
      "an empty list": history(added, { ...deleted, outcome: "failed" }, { ...listed, entries: [] }),
      "an unknown id after a soft deletion": history(added, deleted, { ...missed, withDeleted: true }),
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
});
