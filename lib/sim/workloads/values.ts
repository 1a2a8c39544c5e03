/** Record values: a unique record id, followed by letters that depend on the id, so that a reader can detect damaged values. */
const text = new TextDecoder();

const RECORD_ID_CHARS = 9;
const FILLER = "abcdefghijklmnopqrstuvwxyz";

/** Returns a record value: the unique string `recordId`, padded to about `length` characters. The id is never truncated. */
export function valueOf(recordId: string, length: number): string {
  const size = Math.max(0, Math.floor(length) - recordId.length);
  return recordId + fillerOf(recordId, size);
}

/**
 * Returns the record id at the start of a record value. If the value is corrupt, returns the whole value instead. That matches
 * no produced record, so the checks report a violation.
 */
export function recordIdIn(value: Uint8Array | null): string {
  if (value === null) return "";
  const all = text.decode(value);
  const recordId = all.slice(0, RECORD_ID_CHARS);
  return all === recordId + fillerOf(recordId, all.length - RECORD_ID_CHARS) ? recordId : all;
}

function fillerOf(recordId: string, size: number): string {
  const start = recordId.charCodeAt(RECORD_ID_CHARS - 2) % FILLER.length;
  return size <= 0 ? "" : (FILLER.slice(start) + FILLER.repeat(Math.ceil(size / FILLER.length))).slice(0, size);
}
