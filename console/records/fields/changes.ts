/** Compares two records field by field. */
import type { ShownRecord } from "../bytes.ts";
import { type Field, fieldAt, isContainer } from "./field.ts";
import type { Path } from "./path.ts";

export const CHANGES_MAX = 200;

export interface Change {
  readonly path: Path;
  /** Undefined if the field was added. */
  readonly before: Field | undefined;
  /** Undefined if the field was removed. */
  readonly after: Field | undefined;
}

/** Returns the first `CHANGES_MAX` fields below `root` that differ. The order of names and white space do not count. */
export function changesBetween(from: ShownRecord, to: ShownRecord, root: Path = []): Change[] {
  const changes: Change[] = [];
  const compare = (path: Path, before: Field | undefined, after: Field | undefined): void => {
    if (changes.length === CHANGES_MAX) return;
    if (!before || !after || before.kind !== after.kind) return void changes.push({ path, before, after });
    if (!isContainer(before)) return void (before.text !== after.text && changes.push({ path, before, after }));
    const [olds, news] = [childrenByName(before), childrenByName(after)];
    for (const name of new Set([...news.keys(), ...olds.keys()])) {
      const [old = [], now = []] = [olds.get(name), news.get(name)];
      for (let at = 0; at < Math.max(old.length, now.length); at++) compare([...path, name], old[at], now[at]);
    }
  };
  compare(root, fieldAt(from, root), fieldAt(to, root));
  return changes;
}

/** Names can repeat, above all those of headers. */
const childrenByName = ({ children }: Field) => Map.groupBy(children, ({ name }) => name);

/** Returns the record before each record of a key. Aborted records have changed nothing, so they precede none. */
export function predecessorsOf(oldestFirst: readonly ShownRecord[]): Map<ShownRecord, ShownRecord> {
  const predecessors = new Map<ShownRecord, ShownRecord>();
  let latest: ShownRecord | undefined;
  for (const record of oldestFirst) {
    if (latest) predecessors.set(record, latest);
    if (record.transaction !== "aborted") latest = record;
  }
  return predecessors;
}
