/** Small parts that the list and the pane share. */
import { Badge } from "../ui/mod.ts";
import type { ShownRecord } from "./bytes.ts";
import type { Change } from "./fields/changes.ts";
import { jsonOf } from "./fields/field.ts";

/** Length of the text that is shown at once. The layout of a megabyte can freeze the page. */
export const SHOWN_LENGTH = 16 * 1024;

export const isMarked = ({ transaction }: ShownRecord): boolean => transaction === "aborted" || transaction === "open";

export function TransactionMark({ record }: { readonly record: ShownRecord }) {
  if (!isMarked(record)) return null;
  return record.transaction === "aborted" ? <Badge tone="bad">Aborted</Badge> : <Badge tone="warning">Uncommitted</Badge>;
}

/** Returns at most `length` characters of a text. If `at` lies far inside, they start shortly before it. */
export function excerpt(text: string, length: number, at = 0): string {
  const start = text.length > length && at > length / 2 ? at - Math.floor(length / 4) : 0;
  return (start > 0 ? "…" : "") + text.slice(start, start + length) + (start + length < text.length ? "…" : "");
}

/** Shows the old and the new value of a field. Of long values, it shows the place of the first difference. */
export function ChangedValue({ change: { before, after }, length }: { readonly change: Change; readonly length: number }) {
  const [old, now] = [before ? jsonOf(before) : "", after ? jsonOf(after) : ""];
  let same = 0;
  while (same < old.length && old[same] === now[same]) same++;
  return (
    <span class="changed mono">
      {before && <del>{excerpt(old, length, same)}</del>}
      {!before ? "added " : !after ? " removed" : " → "}
      {after && <ins>{excerpt(now, length, same)}</ins>}
    </span>
  );
}
