/** Planted bugs in share groups. */
import type { PlantedBug } from "./types.ts";

const WINDOW = "lib/state/share/window.ts";
const PARTITION = "lib/queues/leader/share_partition.ts";

const bugs: readonly Omit<PlantedBug, "suite">[] = [
  {
    name: "an acceptance is confirmed before it is stored",
    file: PARTITION,
    line: "const outcome = await this.#writer.durable(deadline);",
    wrong: 'const outcome = { error: "NONE", message: null } as const;',
    seedsMax: 100,
  },
  {
    name: "held records are stored as finished",
    file: WINDOW,
    line: 'join(stored, range.state === "acquired"',
    wrong: 'if (range.state !== "acquired") join(stored, false',
    seedsMax: 40,
  },
  {
    name: "a member can acknowledge the records of another one",
    file: WINDOW,
    line: " || range.owner !== owner) return offset;",
    wrong: ") return offset;",
    seedsMax: 100,
  },
  {
    name: "a record is finished although its dead letter was not written",
    file: "lib/queues/leader/dead_letters.ts",
    line: "if (!found.ok) return found;",
    wrong: "if (!found.ok) return { ok: true, value: Infinity };",
    seedsMax: 40,
  },
  {
    name: "a share group delivers aborted records",
    file: "lib/queues/leader/acquire.ts",
    line: "read.abortedTransactions ?? []",
    wrong: "[]",
    seedsMax: 40,
  },
  {
    name: "a new leader forgets the delays of records",
    file: "lib/state/share/stored_window.ts",
    line: 'until: state === "delayed" ? due : 0',
    wrong: "until: 0",
    seedsMax: 500,
  },
  {
    name: "a leader keeps writing a position after its reset",
    file: "lib/state/groups/share/positions.ts",
    line: "position?.writer !== writer ||",
    wrong: "position === null ||",
    also: [{ file: "lib/coordinator/group_shard.ts", line: "if (fenced.length > 0)", wrong: "if (false)" }],
    seedsMax: 60,
  },
];

export const PLANTED: readonly PlantedBug[] = bugs.map((bug) => ({ ...bug, suite: "queues" }));
