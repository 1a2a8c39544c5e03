/** Prints records in batches, and tracks the offsets of records that are completely written to the output. */
import type { IncomingRecord, TopicPartition } from "../../client/mod.ts";
import type { Context } from "../framework/context.ts";
import { UsageError } from "../framework/exit.ts";
import type { Output } from "../framework/output.ts";
import { ByteSink } from "./byte_sink.ts";
import { compileFormat, type RecordWriter } from "./format.ts";

/** Number of buffered bytes after which output is written. */
const BUFFER_BYTES = 64 * 1024;

type Next = TopicPartition & { readonly offset: number };

/** Returns the writer for --format or --json. @throws {UsageError} */
export function writerOf({ out, host }: Context, format: string | null): RecordWriter {
  if (out.isJson && format !== null) throw new UsageError("Choose one of --json and --format");
  return compileFormat(out.isJson ? "json" : format ?? "%v\n", { safe: host.isOutTerminal });
}

export class Printer {
  readonly #out: Output;
  readonly #write: RecordWriter;
  readonly #sink = new ByteSink();
  /** Offset to commit for each partition whose records are buffered but not yet written to the output. */
  readonly #waiting = new Map<string, Next>();
  readonly #flushed = new Map<string, Next>();

  constructor(out: Output, write: RecordWriter) {
    this.#out = out;
    this.#write = write;
  }

  get isFull(): boolean {
    return this.#sink.length >= BUFFER_BYTES;
  }

  /**
   * Makes `record` the offset to commit until a record of its partition is flushed. All earlier records of the partition must be flushed.
   * Without this offset, a group that has no commit yet would skip the record with --from latest.
   */
  startAt({ topic, partition, offset }: IncomingRecord): void {
    this.#flushed.set(`${topic}/${partition}`, { topic, partition, offset });
  }

  print(record: IncomingRecord): void {
    this.#write(record, this.#sink);
    const { topic, partition, offset } = record;
    this.#waiting.set(`${topic}/${partition}`, { topic, partition, offset: offset + 1 });
  }

  /** Writes the buffered output. @throws {Error} `EPIPE` if the reader has closed the pipe. */
  async flush(): Promise<void> {
    if (this.#sink.length > 0) {
      await this.#out.data(this.#sink.take());
      this.#sink.done();
    }
    for (const [key, next] of this.#waiting) this.#flushed.set(key, next);
    this.#waiting.clear();
  }

  /** Returns the offsets to commit for the records that were flushed to the output since the previous call. */
  takeFlushed(): readonly Next[] {
    const offsets = [...this.#flushed.values()];
    this.#flushed.clear();
    return offsets;
  }
}
