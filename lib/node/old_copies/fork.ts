/**
 * Compares the Raft logs of two nodes by the terms in them. A majority with an old copy of a disk can continue the log from an earlier
 * entry, and can even use a term twice. Raft cannot see such a fork, so the nodes look for it before they talk (decision 95). Pure.
 */
import type { RaftHistory } from "../../peers/mod.ts";
import { decodeRecords, type MetadataImage, TERMS_MAX, type TermStart } from "../../state/mod.ts";
import type { RaftStore } from "../../storage/mod.ts";

type Entry = RaftStore["recovered"]["entries"][number];

export interface Fork {
  /** Index of the first entry that may differ. */
  readonly index: number;
  /** Whether the cluster has continued without the own entries. Exactly one of the two nodes gets true. */
  readonly isAbandoned: boolean;
}

/** Returns the history of a log, including its entries that are not committed. */
export function historyOf(image: Pick<MetadataImage, "terms">, unapplied: readonly Entry[], commit: number): RaftHistory {
  const firstEntries = unapplied.filter(({ kind, term }, at) => kind === "command" && term !== unapplied[at - 1]?.term);
  const later = firstEntries.flatMap(({ data }) => decodeRecords(data)).flatMap((record) =>
    record.type === "termBegun" ? record.start : []
  );
  return { commit, terms: [...image.terms, ...later].slice(-TERMS_MAX) };
}

/** Returns null if Raft can reconcile the two logs. */
export function findFork(own: RaftHistory, other: RaftHistory): Fork | null {
  // A full list has lost its oldest terms.
  const knownFrom = Math.max(...[own, other].map(({ terms }) => terms.length < TERMS_MAX ? 0 : terms[0]!.index));
  const onlyIn = ({ terms }: RaftHistory, rest: RaftHistory) =>
    terms.filter(({ index, id }) => index >= knownFrom && !rest.terms.some((start) => start.id === id));
  const [ours, theirs] = [onlyIn(own, other), onlyIn(other, own)];
  const index = Math.min(ours[0]?.index ?? Infinity, theirs[0]?.index ?? Infinity);
  const hasTermTwice = ours.some(({ term }) => theirs.some((start) => start.term === term));
  if (index > Math.min(own.commit, other.commit) && !hasTermTwice) return null;
  return { index, isAbandoned: isEarlier(latestOf(ours), latestOf(theirs)) };
}

/**
 * Returns the term that has begun last. Its branch wins, because it has had the latest majority: an operator may have put the right disk
 * back since the fork. A branch without a term of its own is the older one.
 */
function latestOf(terms: readonly TermStart[]): TermStart | undefined {
  return terms.reduce<TermStart | undefined>((latest, next) => isEarlier(latest, next) ? next : latest, undefined);
}

function isEarlier(one: TermStart | undefined, other: TermStart | undefined): boolean {
  if (one === undefined || other === undefined) return one === undefined;
  return (one.wallMs - other.wallMs || one.id - other.id) < 0;
}
