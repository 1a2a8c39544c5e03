/**
 * Builds the JSON text of a log's producers for the checkpoint, and reuses the text of unchanged producers. A checkpoint must serialize all
 * busy logs in one event-loop turn, and these logs can have hundreds of thousands of producers. Pure.
 *
 * Each change moves a producer to the end of the log's map of producers. The unchanged producers therefore come first, in the same order
 * as in the cached text.
 */
import { invariant } from "../../../base/mod.ts";
import { isBelow, type Producer, producerAt, rowOf } from "./producer_rows.ts";

export class ProducerRowCache {
  /** The cached rows, each with a comma before it. */
  #text = "";
  /** Producer id and text length of each cached row. */
  readonly #ids: number[] = [];
  readonly #lengths: number[] = [];
  /** Log end of the previous call. The cached rows are valid for this end and all later ones. */
  #end = 0;

  /**
   * Returns the rows of the producers as a JSON array, as if the log ended at `end`.
   * @param beforeMarkers states that replace those in `producers`, because a transaction marker is at or after `end`.
   */
  toJson(end: number, producers: ReadonlyMap<number, Producer>, beforeMarkers: ReadonlyMap<number, Producer>): string {
    const ids = [...producers.keys()];
    let unchanged = end < this.#end ? 0 : ids.length;
    while (unchanged > 0 && producers.get(ids[unchanged - 1]!)!.isCached !== true) unchanged--;
    this.#end = end;
    const cached = this.#keep(ids, unchanged);
    // Rows that may change when more batches become durable, and all rows after them.
    const uncached: string[] = [];
    for (const id of ids.slice(unchanged)) {
      const producer = producers.get(id)!;
      const row = rowText(end, id, beforeMarkers.get(id) ?? producer);
      producer.isCached = uncached.length === 0 && !beforeMarkers.has(id) && isBelow(end, producer);
      if (producer.isCached) {
        cached.push(row);
        this.#ids.push(id);
        this.#lengths.push(row.length);
      } else uncached.push(row);
    }
    for (const [id, before] of beforeMarkers) if (!producers.has(id)) uncached.push(rowText(end, id, before));
    this.#text = cached.join("");
    return `[${(this.#text + uncached.join("")).slice(1)}]`;
  }

  /** Removes all rows except those of the first `count` of `ids`. Returns the parts of the cached text that remain. */
  #keep(ids: readonly number[], count: number): string[] {
    const parts: string[] = [];
    let start = 0;
    let position = 0;
    for (let row = 0, kept = 0; kept < count; row++) {
      const length = this.#lengths[row]!;
      invariant(row < this.#ids.length, "an unchanged producer has a cached row");
      if (this.#ids[row] === ids[kept]) {
        this.#ids[kept] = ids[kept]!;
        this.#lengths[kept++] = length;
      } else {
        if (position > start) parts.push(this.#text.slice(start, position));
        start = position + length;
      }
      position += length;
    }
    parts.push(this.#text.slice(start, position));
    this.#ids.length = this.#lengths.length = count;
    return parts;
  }
}

/** Returns a comma and the producer's row. Returns "" if the producer had no state when the log ended at `end`. */
function rowText(end: number, id: number, latest: Producer): string {
  const producer = producerAt(end, latest);
  return producer === null ? "" : `,${JSON.stringify(rowOf(id, producer))}`;
}
