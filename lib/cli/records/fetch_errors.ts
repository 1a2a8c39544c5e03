/** Keeps the latest fetch error of each partition, to explain why a consumer receives no records. */
import type { ConsumerApi, ConsumerOptions } from "../../client/mod.ts";
import { partitionText } from "../partitions.ts";

const LINES_MAX = 5;

export class FetchErrors {
  readonly #latest = new Map<string, { readonly offset: number; readonly message: string }>();

  readonly onFetchRetry: NonNullable<ConsumerOptions["onFetchRetry"]> = ({ message }, at) => {
    this.#latest.set(partitionText(at), { offset: at.offset, message });
  };

  /** Returns a line for each partition that is still at the offset of its latest error. */
  lines(consumer: ConsumerApi): readonly string[] {
    return consumer.assignment.flatMap((partition) => {
      const error = this.#latest.get(partitionText(partition));
      if (error === undefined || error.offset !== consumer.position(partition)) return [];
      return [`Last error from the broker, at offset ${error.offset}: ${error.message}`];
    }).slice(0, LINES_MAX);
  }
}
