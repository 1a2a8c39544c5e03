/** Prints results as a table, with ratios and their targets. */

export interface Figure {
  readonly what: string;
  readonly ours: string;
  readonly beside: string;
  /** How much better Barnabas is: above 1 is better. NaN if there is nothing to compare with. */
  readonly ratio: number;
  /** Minimum ratio, or null if there is no target. */
  readonly target: number | null;
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

export function printTable(title: string, figures: readonly Figure[]): void {
  console.log(`\n${title}`);
  for (const f of figures) {
    const verdict = f.target === null ? "" : f.ratio >= f.target ? `reaches ${f.target}` : `BELOW ${f.target}`;
    console.log(
      `  ${f.what.padEnd(46)} ${f.ours.padStart(26)} ${f.beside.padStart(26)} ${
        (Number.isNaN(f.ratio) ? "" : `${f.ratio.toFixed(2)}x`).padStart(9)
      }  ${verdict}`,
    );
  }
}
