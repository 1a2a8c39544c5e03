/** Words that the descriptions of losses share. */
import { counted } from "../../../base/mod.ts";
import type { Call, Services } from "../../../broker/mod.ts";

const NAMES_MAX = 5;

/** Joins the first few items, and counts the others. */
export function someOf(items: readonly string[], separator = ", "): string {
  const shown = items.slice(0, NAMES_MAX).join(separator);
  return items.length > NAMES_MAX ? `${shown} and ${items.length - NAMES_MAX} more` : shown;
}

/** Returns for example `topic "a"` or `3 topics ("a", "b")`. Names only the topics that the caller may describe. */
export function topicsText({ authorizer }: Services, caller: Call["caller"], names: readonly string[]): string {
  const all = [...new Set(names)];
  const visible = all.filter((name) => authorizer.allowsQuietly(caller, "describe", "topic", name)).map((name) => `"${name}"`);
  if (visible.length === 0) return counted(all.length, "topic");
  return all.length === 1 ? `topic ${visible[0]}` : `${counted(all.length, "topic")} (${someOf(visible)})`;
}
