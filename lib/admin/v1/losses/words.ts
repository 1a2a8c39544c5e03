/** Words that the descriptions of losses share. */

const NAMES_MAX = 5;

/** Returns for example "1 record" or "1,200 records". */
export const counted = (count: number, noun: string): string => `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;

/** Joins the first few items, and counts the others. */
export function someOf(items: readonly string[], separator = ", "): string {
  const shown = items.slice(0, NAMES_MAX).join(separator);
  return items.length > NAMES_MAX ? `${shown} and ${items.length - NAMES_MAX} more` : shown;
}
