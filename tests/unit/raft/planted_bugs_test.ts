/**
 * Shows that the scripts detect bugs: each test changes one line of the core and expects another transcript. These bugs need a rare order
 * of events. `tests/sim/planted/raft.ts` has those that random simulation finds. A test fails if its line no longer exists.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Raft, RaftOptions } from "../../../lib/raft/mod.ts";
import { runSchedule } from "./random_schedule.ts";
import { play } from "./scenario.ts";

const source = new URL("../../../lib/raft/", import.meta.url).pathname;

interface Planted {
  readonly bug: string;
  readonly line: string;
  readonly wrong: string;
  /** File in `tests/unit/raft/scenarios`. */
  readonly script: string;
}

const planted: readonly Planted[] = [
  {
    bug: "a vote sent before it is on disk",
    line: 'this.#state.ready.sendOncePersisted({ kind: "voteReply"',
    wrong: 'this.#state.ready.send({ kind: "voteReply"',
    script: "election.txt",
  },
  {
    bug: "an entry of an older term committed by counting",
    line: "|| state.log.termAt(reached) !== this.#term",
    wrong: "",
    script: "figure_8.txt",
  },
  {
    bug: "a write from before the log was cut taken for what grew there since",
    line: "if (term < this.#truncatedInTerm) return false;",
    wrong: "",
    script: "append_aba.txt",
  },
  {
    bug: "a commit index on disk ahead of the entries",
    line: "const commit = Math.min(this.commit, this.#durable);",
    wrong: "const commit = this.commit;",
    script: "append_aba.txt",
  },
  {
    bug: "a learner that counts for a majority",
    line: "follower.learnerId === 0 ? of(follower) : -Infinity;",
    wrong: "of(follower);",
    script: "new_disk.txt",
  },
  {
    bug: "a change of the voters before the leader has committed an entry of its term",
    line: "this.#log.termAt(commit) === term && ",
    wrong: "",
    script: "voters_new_leader.txt",
  },
  {
    bug: "voters that stay when their entry is truncated",
    line: "this.voters.truncateFrom(index);",
    wrong: "",
    script: "voters_new_leader.txt",
  },
  {
    bug: "a voter that stops campaigning before its removal is committed",
    line: " || this.voters.at(this.commit).includes(this.id)",
    wrong: "",
    script: "voters_removed.txt",
  },
  {
    bug: "a single voter that sends entries before its term is on disk",
    line: 'state.sendOnceTermDurable({\n        kind: "append"',
    wrong: 'state.ready.send({\n        kind: "append"',
    script: "voters_single.txt",
  },
  {
    bug: "a single voter that ignores the lease of the leader that has left",
    line: "this.#state.learnerId === 0 && !this.#hasLeaderContact(now)) this.#campaign",
    wrong: "this.#state.learnerId === 0) this.#campaign",
    script: "voters_single.txt",
  },
];

let folder = "";
beforeAll(() => void (folder = mkdtempSync(join(tmpdir(), "planted-"))));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

for (const { bug, line, wrong, script } of planted) {
  test(`${script} detects ${bug}`, async () => {
    const { Raft: Wrong } = await import(plant(line, wrong)) as { readonly Raft: typeof Raft };
    const build = (options: RaftOptions): Raft => new Wrong(options);
    const expected = readFileSync(new URL(`./scenarios/${script}`, import.meta.url), "utf8");
    expect(play(expected)).toBe(expected);
    expect(playWrong(expected, build)).not.toBe(expected);
  }, 60_000);
}

const plantedForSchedules: readonly Omit<Planted, "script">[] = [
  { bug: "observers that count for a majority", line: "this.#followers.filter(({ id }) => voters.includes(id))", wrong: "this.#followers" },
  { bug: "voters that a snapshot does not replace", line: "this.voters.reset(meta);", wrong: "" },
  { bug: "two changes of the voters at once", line: " && this.#voters.changedAt <= commit;", wrong: ";" },
];

for (const { bug, line, wrong } of plantedForSchedules) {
  test(`random schedules detect ${bug}`, async () => {
    const { Raft: Wrong } = await import(plant(line, wrong)) as { readonly Raft: typeof Raft };
    expect(() => {
      for (let seed = 1; seed <= 300; seed++) runSchedule(seed, (options) => new Wrong(options));
    }).toThrow(/^Seed \d+/);
  }, 60_000);
}

/** Plays a script with a planted bug. An invariant may notice the bug and end the script. */
function playWrong(script: string, build: (options: RaftOptions) => Raft): string {
  try {
    return play(script, build);
  } catch (error) {
    return String(error);
  }
}

/** Returns the module of a copy in which all occurrences of `line` are replaced. */
function plant(line: string, wrong: string): string {
  const copy = mkdtempSync(join(folder, "raft-"));
  mkdirSync(copy, { recursive: true });
  let places = 0;
  for (const file of readdirSync(source)) {
    const text = readFileSync(source + file, "utf8");
    places += text.split(line).length - 1;
    const elsewhere = new URL("../../../lib/", import.meta.url).pathname;
    writeFileSync(join(copy, file), text.replaceAll(line, wrong).replaceAll('"../', `"${elsewhere}`));
  }
  expect(places).toBeGreaterThan(0);
  return join(copy, "mod.ts");
}
