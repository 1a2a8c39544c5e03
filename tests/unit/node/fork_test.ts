/** The comparison of two Raft logs in the handshake. */
import { expect, test } from "bun:test";
import { findFork } from "../../../lib/node/old_copies/fork.ts";
import { TERMS_MAX } from "../../../lib/state/mod.ts";

/** Each term is its number, its first index, and its time, which is also its id. */
const log = (commit: number, ...terms: (readonly [number, number, number])[]) => (
  { commit, terms: terms.map(([term, index, wallMs]) => ({ term, index, wallMs, id: wallMs })) }
);
const FIRST = [1, 1, 100] as const;
const many = (first: number) => Array.from({ length: TERMS_MAX }, (_, at) => [first + at, first + at, first + at] as const);

test.each([
  ["a log that is behind", log(5, FIRST), log(20, FIRST, [2, 6, 200]), null],
  ["an uncommitted term of a deposed leader", log(5, FIRST, [2, 6, 200]), log(20, FIRST, [3, 8, 300]), null],
  ["a term that has not committed anything", log(9, FIRST), log(5, FIRST, [2, 6, 200]), null],
  ["lists that have lost their oldest terms", log(64, ...many(1)), log(73, ...many(10)), null],
  ["a term that replaces committed entries", log(6, FIRST), log(20, FIRST, [2, 6, 200]), 6],
  ["a later term with a lower number", log(9, FIRST, [7, 8, 150]), log(20, FIRST, [2, 6, 200]), 6],
  ["a branch that has had a majority again", log(9, FIRST, [2, 6, 200]), log(20, FIRST, [2, 7, 150], [3, 12, 300]), 6],
  ["a term that was used twice, even without a commit", log(5, FIRST, [2, 6, 150]), log(5, FIRST, [2, 6, 200]), 6],
])("findFork() with %s", (_, older, newer, index) => {
  const expected = index === null ? [null, null] : [{ index, isAbandoned: true }, { index, isAbandoned: false }];
  expect([findFork(older, newer), findFork(newer, older)]).toEqual(expected);
});
