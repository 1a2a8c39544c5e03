/** Prints how long producers waited, as rows of a Markdown table. */
import type { Checked } from "../../tests/support/real_cluster/check.ts";

/** Longest time without an acknowledgement in milliseconds, by producer. */
type Gaps = Readonly<Record<string, number>>;

export interface GapRound {
  /** Whether the failed node was also the controller. */
  readonly leadsMetadata: boolean;
  readonly during: Gaps;
  /** Gaps after the end of the fault, while the node returns. */
  readonly after: Gaps;
  readonly staleReads: number;
}

export const textOf = (gaps: Gaps): string => Object.entries(gaps).map(([producer, ms]) => `${producer} ${ms.toFixed(0)}`).join(", ");

/** Returns the value below which the given share of all values is. */
function percentile(values: readonly number[], share: number): string {
  const sorted = [...values].sort((a, b) => a - b);
  return (sorted[Math.min(sorted.length - 1, Math.ceil(sorted.length * share) - 1)] ?? NaN).toFixed(0);
}

const row = (cells: readonly (string | number)[]): void => console.log(`| ${cells.join(" | ")} |`);

export function printGaps(title: string, rounds: readonly GapRound[], checked: readonly Checked[]): void {
  console.log(`\n${title}`);
  row(["producer", "node", "rounds", "median ms", "p95 ms", "maximum ms"]);
  row(["---", "---", "---", "---", "---", "---"]);
  for (const producer of Object.keys(rounds[0]?.during ?? {})) {
    const kinds: readonly (readonly [string, readonly number[]])[] = [
      ["any", rounds.map(({ during }) => during[producer]!)],
      ["also the controller", rounds.filter(({ leadsMetadata }) => leadsMetadata).map(({ during }) => during[producer]!)],
      ["returns", rounds.map(({ after }) => after[producer]!)],
    ];
    for (const [kind, gaps] of kinds) {
      if (gaps.length > 0) row([producer, kind, gaps.length, percentile(gaps, 0.5), percentile(gaps, 0.95), percentile(gaps, 1)]);
    }
  }
  const sum = (key: "acknowledged" | "lost" | "duplicates" | "misplaced") => checked.reduce((total, result) => total + result[key], 0);
  const stale = rounds.reduce((total, { staleReads }) => total + staleReads, 0);
  console.log(
    `${sum("acknowledged")} records acknowledged, ${sum("lost")} lost, ${sum("duplicates")} duplicates, ${
      sum("misplaced")
    } out of order, ${stale} stale reads\n`,
  );
}
