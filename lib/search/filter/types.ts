/** The inputs, results and errors of filters. */
import type { Int64, RecordHeader } from "../../protocol/mod.ts";

export interface FilteredRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: Int64;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

/** Whether a record matches, or the reason why the filter cannot decide. */
export type FilterResult = boolean | "tooCostly" | { readonly notJson: "key" | "value" };

/** A part of a text, in UTF-16 code units. `end` is exclusive. */
export interface TextSpan {
  readonly start: number;
  readonly end: number;
}

export class InvalidFilter extends Error {
  override readonly name = "InvalidFilter";

  constructor(
    readonly term: "contains" | "regex" | "filter" | "in",
    readonly accepted: string,
    message = `Cannot search with this "${term}": it must be ${accepted}`,
    readonly span?: TextSpan,
  ) {
    super(message);
  }
}

export const invalidExpression = (message: string, { start, end }: TextSpan): InvalidFilter =>
  new InvalidFilter("filter", "a condition in CEL", message, { start, end });
