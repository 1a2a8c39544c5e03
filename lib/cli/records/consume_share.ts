/** `barnabas consume --share`: prints the records of a share group, and accepts each one after it is written to the output. */
import { CorruptBatch, type Job } from "../../client/mod.ts";
import type { Context } from "../framework/context.ts";
import type { FlagValues } from "../framework/declare.ts";
import { isKafkaError } from "../framework/errors.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { Progress } from "../framework/progress.ts";
import { chosenPartitions } from "../partitions.ts";
import { waitsForBucket } from "../topic/sizes.ts";
import { type DECODE_FLAGS, decoderOf } from "./decoding.ts";
import { Printer, writerOf } from "./printer.ts";

/** Maximum number of acquired records. If the output fails, each of them loses one attempt. */
const RECORDS_MAX = 100;
const NOT_DOWNLOADED = 'Cannot read to the end: old records have not arrived from the bucket. Check "barnabas bucket status"';

interface ShareFlags extends FlagValues<typeof DECODE_FLAGS>, Readonly<Record<keyof ReturnType<typeof refusals>, string | null>> {
  readonly "follow": boolean;
  readonly "count": number | null;
  readonly "format": string | null;
  readonly "skip-errors": boolean;
}

const setting = (group: string, pair: string): string => `"barnabas config set group/${group} ${pair}"`;

/** Returns the flags that cannot work with a share group, with advice. */
const refusals = (group: string) => ({
  group: "choose one of them",
  partition: "the group assigns the partitions",
  from: `use "barnabas group reset-offsets", or for a new group ${setting(group, "share.auto.offset.reset=earliest")}`,
  until: "use --count",
  isolation: `use ${setting(group, "share.isolation.level=LEVEL")}`,
});

function refuseConflicts(flags: ShareFlags, topics: readonly string[], groupId: string): void {
  for (const [flag, advice] of Object.entries(refusals(groupId))) {
    if (flags[flag as keyof ShareFlags] !== null) throw new UsageError(`--${flag} does not work with --share: ${advice}`);
  }
  if (topics.some((topic) => topic.includes(":"))) throw new UsageError("With --share, name only topics: the group assigns the partitions");
}

export async function printShared(context: Context, flags: ShareFlags, topics: readonly string[], groupId: string): Promise<void> {
  refuseConflicts(flags, topics, groupId);
  const { out, host, clients, io: { clock } } = context;
  const printer = new Printer(out, writerOf(context, flags.format));
  // The worker would create a missing topic.
  await chosenPartitions(await clients.admin(), "TOPIC", topics);
  const decode = decoderOf(context, flags, flags["skip-errors"]);
  const progress = new Progress(host, clock, { what: "Consuming", isQuiet: out.isQuiet || host.isOutTerminal, total: flags.count });
  const ended = Promise.withResolvers<void>();
  const failures: unknown[] = [];
  const reported = new WeakSet<object>();
  let isUnconfirmed = false;
  let printedAt = clock.mono();
  const fail = (error: unknown) => {
    failures.push(error);
    ended.resolve();
  };
  const print = async (job: Job) => {
    const shown = decode === null ? job : await decode(job);
    if (shown === null) return job.reject();
    printer.print(shown);
    await printer.flush();
    progress.step(1, (job.key?.length ?? 0) + (job.value?.length ?? 0), 1);
    printedAt = clock.mono();
    if (progress.records === flags.count) ended.resolve();
  };
  const onError = (error: unknown, job?: Job) => {
    if (!isKafkaError(error)) return fail(error);
    const mayWait = flags.follow || clock.mono() - printedAt < clients.timeoutMs;
    if (job === undefined && !(error instanceof CorruptBatch ? flags["skip-errors"] : error.retriable && mayWait)) return fail(error);
    isUnconfirmed ||= job !== undefined;
    // The records of one request share their error.
    if (!reported.has(error)) out.error(error.message);
    reported.add(error);
  };
  const endUnlessWaiting = async () => {
    const idleSince = printedAt;
    const isWaiting = (await Promise.all(topics.map((topic) => waitsForBucket(context, groupId, topic)))).includes(true);
    if (printedAt !== idleSince) return;
    if (!isWaiting) ended.resolve();
    else if (clock.mono() - printedAt >= clients.timeoutMs) fail(new CommandFailed(NOT_DOWNLOADED));
  };
  let checking: Promise<unknown> | null = null;
  // Prints one record after another. After a failure, all further handlers throw too, which releases their records.
  let printed = Promise.resolve();
  const worker = await clients.worker({ groupId, topics, concurrency: RECORDS_MAX }, (job) => printed = printed.then(() => print(job)), {
    onError,
    // Starts with one record, so that an output that fails at once costs only one attempt.
    jobsLeft: () => failures.length > 0 ? 0 : Math.min(progress.records + 1, (flags.count ?? Infinity) - progress.records),
    onIdle: () => flags.follow || (checking ??= endUnlessWaiting().catch(fail).finally(() => checking = null)),
  });
  context.interrupted.addEventListener("abort", () => ended.resolve());
  if (!context.interrupted.aborted) await Promise.race([worker.start().then(() => ended.promise), ended.promise]);
  await worker.close();
  await checking;
  progress.end();
  if (!host.isOutTerminal) out.note(progress.summary());
  if (failures.length > 0) throw failures[0];
  if (isUnconfirmed && !flags.follow) throw new CommandFailed("");
  if (progress.records === 0 && !context.interrupted.aborted) {
    out.note(`Group "${groupId}" has no available records. A new group starts at the end, see "barnabas consume --help"`);
  }
}
