/** The two ways to a bucket: through the HTTP API of its cluster, or directly with --bucket. */
import type { Responses } from "../../admin/mod.ts";
import { DeadlineExceeded, IoFailed, type ObjectStore, sleep } from "../../io/mod.ts";
import type { Context } from "../framework/context.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { Progress } from "../framework/progress.ts";
import { type HttpApi, URL_FLAG } from "../http/api.ts";

export const SOURCE_FLAGS = {
  "url": URL_FLAG,
  "bucket": { type: "string", value: "URL", help: "read s3://NAME/PREFIX or file:///DIRECTORY directly, without a cluster" },
} as const;

const FOLLOW_INTERVAL_MS = 500;
/** How long a command that follows a task repeats failed requests, for example during the election of a controller. */
const OUTAGE_MS = 15_000;

/** Reads a bucket without a cluster. `read` returns null if the bucket is empty. @throws {CommandFailed} */
export async function readDirectly<T>(
  { io }: Context,
  flags: { readonly url: string | null; readonly bucket: string | null },
  read: (module: typeof import("../../bucket/mod.ts"), store: ObjectStore) => Promise<T | null>,
): Promise<T> {
  if (flags.url !== null) throw new UsageError('"--bucket" asks no node: remove it, or "--url"');
  const module = await import("../../bucket/mod.ts");
  try {
    const store = await io.openObjectStore({ url: flags.bucket! });
    const result = await read(module, store);
    if (result === null) throw new CommandFailed(`There is no copy of a cluster in ${store.url}: check the name and the prefix`);
    return result;
  } catch (error) {
    const isExpected = error instanceof module.BucketUnusable || error instanceof IoFailed || error instanceof DeadlineExceeded;
    throw isExpected ? new CommandFailed(error.message) : error;
  }
}

export const statusOf = (api: HttpApi, topic: string | null, limit: number): Promise<Responses.BucketStatus> =>
  api.json<Responses.BucketStatus>(`/v1/bucket?${new URLSearchParams({ limit: String(limit), ...topic !== null && { topic } })}`, "health");

/** Yields the status again and again, while the cluster works on a task. */
export async function* follow({ io, out }: Context, api: HttpApi, topic: string | null): AsyncGenerator<Responses.BucketStatus, never> {
  let answeredAt = io.clock.mono();
  for (let waitMs = 10;; waitMs = Math.min(2 * waitMs, FOLLOW_INTERVAL_MS)) {
    const status = await statusOf(api, topic, 1).catch((error: unknown) => {
      if (error instanceof CommandFailed && io.clock.mono() - answeredAt < OUTAGE_MS) return null;
      out.note('Cannot follow the progress. The cluster may continue the work: see "barnabas bucket status"');
      throw error;
    });
    if (status !== null) {
      answeredAt = io.clock.mono();
      yield status;
    }
    await sleep(io.timers, waitMs);
  }
}

/** A progress line for bytes whose total becomes known later. */
export class ByteProgress implements Disposable {
  readonly #create: (total: number) => Progress;
  #line: Progress | null = null;

  constructor({ host, io, common }: Context, what: string) {
    this.#create = (total) => new Progress(host, io.clock, { isQuiet: common.quiet, what, total });
  }

  show(doneBytes: number, totalBytes: number): void {
    if (totalBytes === 0) return;
    this.#line ??= this.#create(totalBytes);
    const bytes = doneBytes - this.#line.bytes;
    this.#line.step(0, bytes, bytes);
  }

  /** Erases the line, so that other output can follow. */
  [Symbol.dispose](): void {
    this.#line?.end();
  }
}
