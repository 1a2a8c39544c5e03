/**
 * Tracks the dirty records of a consumer group: those that have changed in memory and must be written to the log. A failed append does not
 * roll back the in-memory state. Instead, its records are marked dirty again and written with the group's next change.
 */
import type { GroupRecord } from "../types.ts";

/**
 * Record kinds in the order that Apache Kafka expects in the log, for example a member before its assignment. Tombstones are written in the
 * reverse order.
 */
const ORDER = [
  "group",
  "consumerMember",
  "consumerGroup",
  "consumerRegex",
  "consumerTargetMember",
  "consumerTarget",
  "consumerAssignment",
] as const;
export type ChangeKind = typeof ORDER[number];

/** Identifies a record that must be written. Depending on `kind`, `id` is a member id, a regular expression, or an empty string. */
export interface Change {
  readonly kind: ChangeKind;
  readonly id: string;
}

const NO_CHANGES: readonly Change[] = [];

export class Changes {
  readonly #outdated = new Map<string, Change>();

  get size(): number {
    return this.#outdated.size;
  }

  add(kind: ChangeKind, id = ""): void {
    this.#outdated.set(`${kind} ${id}`, { kind, id });
  }

  /** Removes and returns all changes. */
  take(): readonly Change[] {
    if (this.#outdated.size === 0) return NO_CHANGES;
    const changes = [...this.#outdated.values()];
    this.#outdated.clear();
    return changes;
  }
}

/** Returns the tombstone of the record that `change` identifies. */
export function tombstoneOf(groupId: string, { kind, id }: Change): GroupRecord {
  if (kind === "group" || kind === "consumerGroup" || kind === "consumerTarget") return { kind, groupId, value: null };
  return kind === "consumerRegex" ? { kind, groupId, regex: id, value: null } : { kind, groupId, memberId: id, value: null };
}

/** Sorts records into the order that Apache Kafka requires when it loads the log. Tombstones come first. */
export function inLoadOrder(records: readonly GroupRecord[]): readonly GroupRecord[] {
  const place = ({ kind, value }: GroupRecord) => {
    const index = ORDER.indexOf(kind as ChangeKind);
    return value === null ? -index - 1 : index;
  };
  return [...records].sort((a, b) => place(a) - place(b));
}
