/** Record values: a unique text (marker), followed by letters that depend on the marker, so that a reader can detect damaged values. */
const text = new TextDecoder();

const MARKER_CHARS = 9;
const FILLER = "abcdefghijklmnopqrstuvwxyz";

/** Returns a record value: the unique string `marker`, padded to about `length` characters. The marker is never truncated. */
export function valueOf(marker: string, length: number): string {
  const size = Math.max(0, Math.floor(length) - marker.length);
  return marker + fillerOf(marker, size);
}

/**
 * Returns the unique string (marker) at the start of a record value. If the value is corrupt, returns the whole value instead. That matches
 * no produced record, so the checks report a violation.
 */
export function markerIn(value: Uint8Array | null): string {
  if (value === null) return "";
  const all = text.decode(value);
  const marker = all.slice(0, MARKER_CHARS);
  return all === marker + fillerOf(marker, all.length - MARKER_CHARS) ? marker : all;
}

function fillerOf(marker: string, size: number): string {
  const start = marker.charCodeAt(MARKER_CHARS - 2) % FILLER.length;
  return size <= 0 ? "" : (FILLER.slice(start) + FILLER.repeat(Math.ceil(size / FILLER.length))).slice(0, size);
}
