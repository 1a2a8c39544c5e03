/**
 * Paginates lists in key order. The cursor holds the last key of a page, so inserts and deletes between two requests do not cause other
 * items to be repeated or skipped.
 */
import { z } from "@hono/zod-openapi";
import { Refused } from "./status.ts";
import { integerParam } from "./params.ts";

const DEFAULT_LIMIT = 100;
const LIMIT_MAX = 1_000;

export const pageQuery = {
  limit: integerParam({ min: 1, max: LIMIT_MAX, default: DEFAULT_LIMIT, example: 50 }, "Maximum number of rows in a page").optional(),
  cursor: z.string().min(1).max(65_536).optional().openapi({
    description: "`nextCursor` of the previous page. Default: the first page",
    example: "b3JkZXJz",
  }),
};

export const nextCursor = z.string().nullable().openapi({
  description: "Value of `cursor` for the next page; null on the last page",
  examples: ["b3JkZXJz"],
});

export interface Page<T> {
  readonly rows: readonly T[];
  readonly nextCursor: string | null;
}

export interface PageRequest {
  readonly limit?: number | undefined;
  readonly cursor?: string | undefined;
}

/**
 * Returns one page of `rows`, ordered by a text key.
 * @param rows in any order.
 * @param keyOf returns the unique key of a row.
 * @throws {Refused} for an invalid cursor.
 */
export function pageByText<T>(rows: Iterable<T>, keyOf: (row: T) => string, { limit = DEFAULT_LIMIT, cursor }: PageRequest): Page<T> {
  const after = cursor === undefined ? null : decodeCursor(cursor);
  const left = [...rows].filter((row) => after === null || keyOf(row) > after).sort((a, b) => keyOf(a) < keyOf(b) ? -1 : 1);
  return cut(left, keyOf, limit);
}

/** Returns one page of `rows`, ordered by an integer key. The parameters are those of `pageByText`. */
export function pageByNumber<T>(rows: Iterable<T>, keyOf: (row: T) => number, { limit = DEFAULT_LIMIT, cursor }: PageRequest): Page<T> {
  const after = cursor === undefined ? -1 : Number(decodeCursor(cursor));
  if (!Number.isSafeInteger(after)) throw unreadable(cursor!);
  const left = [...rows].filter((row) => keyOf(row) > after).sort((a, b) => keyOf(a) - keyOf(b));
  return cut(left, (row) => String(keyOf(row)), limit);
}

function cut<T>(left: readonly T[], keyOf: (row: T) => string, limit: number): Page<T> {
  const rows = left.slice(0, limit);
  return { rows, nextCursor: left.length > limit ? encodeCursor(keyOf(rows.at(-1)!)) : null };
}

export const encodeCursor = (key: string): string => new TextEncoder().encode(key).toBase64({ alphabet: "base64url", omitPadding: true });

export function decodeCursor(cursor: string): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(Uint8Array.fromBase64(cursor, { alphabet: "base64url" }));
  } catch {
    throw unreadable(cursor);
  }
}

export function unreadable(cursor: string): Refused {
  return new Refused("INVALID_REQUEST", "Cannot continue: the cursor does not belong to this list. Start again without a cursor", [
    { in: "query", path: "cursor", accepted: "`nextCursor` of the previous page", got: JSON.stringify(cursor.slice(0, 100)) },
  ]);
}

/** Returns the text key of a partition. Pads the number with zeros, so that partition 2 sorts before partition 10. */
export const partitionSortKey = (topic: string, partition: number): string => `${topic}/${String(partition).padStart(10, "0")}`;
