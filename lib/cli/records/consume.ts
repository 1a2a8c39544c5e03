/**
 * `barnabas consume`: prints the existing records, and with --follow also new ones. With a group, commits the offsets of printed records.
 */
import { type AdminApi, type ConsumerApi, CorruptBatch, type IncomingRecord, type TopicPartition } from "../../client/mod.ts";
import { partitionKey } from "../../protocol/mod.ts";
import type { RecordFilter } from "../../search/filter/mod.ts";
import type { Context } from "../framework/context.ts";
import { command, type FlagValues } from "../framework/declare.ts";
import { isKafkaError } from "../framework/errors.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { valueOf } from "../framework/outcomes.ts";
import { chosenPartitions, offsetsAt } from "../partitions.ts";
import { Progress } from "../framework/progress.ts";
import { printShared } from "./consume_share.ts";
import { type Decode, DECODE_FLAGS, decoderOf, hasSchemaId } from "./decoding.ts";
import { FetchErrors } from "./fetch_errors.ts";
import { FORMAT_HELP } from "./format.ts";
import { Printer, writerOf } from "./printer.ts";
import { RecordSearch } from "./record_search.ts";
import { durationText } from "../../base/mod.ts";
import { OFFSET_SPEC_FORM, type OffsetSpec, parseOffsetSpec } from "../framework/values.ts";

/** Flags that `search` also has. */
export const READ_FLAGS = {
  "partition": { type: "string", short: "p", value: "PARTITIONS", help: "partitions to read, for example 0,3-5" },
  "from": { type: "string", short: "o", value: "PLACE", help: `start position: ${OFFSET_SPEC_FORM}; default earliest` },
  "until": { type: "string", value: "PLACE", help: "stop position: end, an offset, or a time; default end" },
  "follow": { type: "boolean", short: "f", help: "wait for new records" },
  "count": { type: "integer", short: "n", value: "N", min: 1, help: "stop after this number of records" },
  "format": { type: "string", short: "F", value: "FORMAT", help: 'output format, see above; default "%v\\n"', mayBeEmpty: true },
  "isolation": {
    type: "choice",
    choices: ["read_uncommitted", "read_committed"],
    default: "read_uncommitted",
    help: "read_committed omits records of open and aborted transactions",
  },
  "skip-errors": { type: "boolean", help: "skip unreadable batches, and records that cannot be decoded, with an error message" },
  ...DECODE_FLAGS,
} as const;

export const consumeCommand = command({
  name: "consume",
  summary: "print records of topics",
  details: `Without --follow, stops at the end of the partitions at the time of the start. With a group, starts at the committed offsets
and commits the printed records. If the group has other members, reads only the partitions that the group assigns to this one.

With --share, works like a worker of a queue: accepts each record after it is written to the output, and without --follow stops when no
record is available. --skip-errors rejects the records that cannot be decoded. To take a few records, use --count and not "head": a record
in the buffer of a pipe counts as written. A new share group starts at the end of the topic, unless you first run
"barnabas config set group/GROUP share.auto.offset.reset=earliest".

${FORMAT_HELP}`,
  connects: true,
  endsWhenInterrupted: true,
  json: "one object per line: topic, partition, offset, timestamp, key, value, headers; keyBase64 and valueBase64 for binary data",
  flags: {
    ...READ_FLAGS,
    // Without a default, so that --share can refuse both values.
    "isolation": { type: "choice", choices: READ_FLAGS.isolation.choices, help: `${READ_FLAGS.isolation.help}; default read_uncommitted` },
    "group": { type: "string", short: "g", value: "GROUP", help: "join this consumer group", completes: "group" },
    "share": { type: "string", value: "GROUP", help: "take the records from this share group, as a queue", completes: "group" },
  },
  arguments: { topics: { label: "TOPIC[:PARTITIONS]", help: "for example orders or orders:0,3-5", many: true, completes: "topic" } },
  examples: [
    { command: "barnabas consume orders", does: "all existing records" },
    { command: "barnabas consume orders --from -10 --follow", does: "the last ten records of each partition, then new ones" },
    {
      command: "barnabas consume orders --from 1h --format '%D %p:%o %k = %v\\n'",
      does: "records of the last hour, with timestamps and keys",
    },
    { command: "barnabas consume orders --group billing --json | jq .value", does: "as a consumer group, for a program" },
    { command: "barnabas consume jobs --share workers --count 1", does: "take one job from a queue" },
    { command: "barnabas consume orders --decode", does: "Avro, Protobuf or JSON Schema records as JSON" },
  ],
  run: (context, { flags, args }) =>
    flags.share === null
      ? printRecords(context, { ...flags, isolation: flags.isolation ?? READ_FLAGS.isolation.default }, args.topics, null)
      : printShared(context, flags, args.topics, flags.share),
});

interface ReadFlags extends FlagValues<typeof DECODE_FLAGS> {
  readonly "partition": string | null;
  readonly "from": string | null;
  readonly "until": string | null;
  readonly "follow": boolean;
  readonly "count": number | null;
  readonly "group": string | null;
  readonly "format": string | null;
  readonly "isolation": Reading["isolation"];
  readonly "skip-errors": boolean;
}

/** Prints the records that match `filter`, or all if it is null. */
export async function printRecords(
  context: Context,
  flags: ReadFlags,
  topics: readonly string[],
  filter: RecordFilter | null,
): Promise<void> {
  if (flags.follow && flags.until !== null) throw new UsageError("Choose one of --follow and --until");
  if (flags.group !== null && flags.partition !== null) throw new UsageError("Choose one of --group and --partition");
  if (flags.group !== null && topics.some((topic) => topic.includes(":"))) {
    throw new UsageError("With --group, name only topics: the group assigns the partitions");
  }
  const nowMs = context.io.clock.wall();
  const from = flags.from === null ? null : parseOffsetSpec("--from", flags.from, nowMs);
  if (flags.group !== null && typeof from === "number" || typeof from === "object" && from !== null && flags.group !== null) {
    throw new UsageError('With --group, --from is "earliest" or "latest": where a partition begins in which nothing is committed');
  }
  const until = flags.follow ? null : parseOffsetSpec("--until", flags.until ?? "end", nowMs);
  const write = writerOf(context, flags.format);
  const names = flags.partition === null ? topics : topics.map((topic) => `${topic}:${flags.partition}`);
  const admin = await context.clients.admin();
  const partitions = await chosenPartitions(admin, "TOPIC", names);
  const stops = until === null ? null : byKey(partitions, await offsetsAt(context, admin, partitions, until, flags.isolation));
  const printer = new Printer(context.out, write);
  const errors = new FetchErrors(context.io.clock, context.clients.timeoutMs);
  const decode = decoderOf(context, flags, flags["skip-errors"]);
  const search = filter && new RecordSearch(context.out, filter, flags.decode || flags["decode-only"] !== null);
  const reading = {
    errors,
    partitions,
    stops,
    count: flags.count,
    skipErrors: flags["skip-errors"],
    isolation: flags.isolation,
    printer,
    search,
    decode,
  };
  if (flags.group === null) await alone(context, admin, { ...reading, from: from ?? "earliest" });
  else await asMember(context, admin, { ...reading, group: flags.group, reset: from === "latest" ? "latest" : "earliest" });
  search?.printWarnings();
  if (!flags["skip-errors"] && !flags.follow) search?.checkComplete();
}

interface Reading {
  readonly partitions: readonly TopicPartition[];
  /** Offset at which to stop, by partition; null to wait for new records forever. */
  readonly stops: ReadonlyMap<string, number> | null;
  readonly count: number | null;
  readonly skipErrors: boolean;
  readonly isolation: "read_uncommitted" | "read_committed";
  readonly printer: Printer;
  readonly search: RecordSearch | null;
  readonly decode: Decode | null;
  readonly errors: FetchErrors;
  /**
   * Partitions ("topic/partition") with records that were received but not printed. The consumer's position in these partitions must not be
   * committed, or the group would skip those records.
   */
  readonly unprinted?: Set<string>;
}

function byKey(partitions: readonly TopicPartition[], offsets: readonly number[]): ReadonlyMap<string, number> {
  return new Map(partitions.map((partition, row) => [partitionKey(partition), offsets[row]!]));
}

async function alone(context: Context, admin: AdminApi, reading: Reading & { readonly from: OffsetSpec }): Promise<void> {
  const { partitions, stops, from, isolation } = reading;
  const starts = await offsetsAt(context, admin, partitions, from, isolation);
  const open = partitions.map((partition, row) => ({ partition, start: starts[row]! }))
    .filter(({ partition, start }) => stops === null || start < stops.get(partitionKey(partition))!);
  if (open.length === 0) return;
  const consumer = await context.clients.consumer({
    // Retention may delete the records at the position. The default, "latest", would then also skip all remaining records.
    autoOffsetReset: "earliest",
    autoCommitIntervalMs: null,
    isolation,
    onFetchRetry: onFetchRetry(context, reading.errors, () => {}),
  });
  consumer.assign(open.map(({ partition }) => partition));
  await Promise.all(open.map(({ partition, start }) => consumer.seek(partition, start)));
  await read(context, consumer, reading, () => Promise.resolve(true), () => Promise.resolve());
}

/** Returns a callback that keeps the errors of fetches, and warns if records were deleted before they were read. */
function onFetchRetry({ host }: Context, errors: FetchErrors, onGap: (partition: TopicPartition) => void): FetchErrors["onFetchRetry"] {
  return (error, at) => {
    if (error.error !== "OFFSET_OUT_OF_RANGE") return errors.onFetchRetry(error, at);
    host.writeError(`Warning: ${error.message}. Unread records may have been deleted. Continuing with the oldest record\n`);
    onGap(at);
  };
}

const COMMIT_EVERY_MS = 5000;
/** Errors of a commit after which the consumer joins its group again. */
const REBALANCE_ERRORS: ReadonlySet<string> = new Set(["REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"]);

async function asMember(
  context: Context,
  admin: AdminApi,
  reading: Reading & { readonly group: string; readonly reset: "earliest" | "latest" },
): Promise<void> {
  const { partitions, printer, group, reset, isolation } = reading;
  const { clock } = context.io;
  let hasJoined = false;
  /** Time at which --follow reports that the consumer is not in the group. Infinity while it is a member, and after the report. */
  let reportAt = clock.mono() + context.clients.timeoutMs;
  const setJoined = (isJoined: boolean) => {
    hasJoined = isJoined;
    reportAt = isJoined ? Infinity : clock.mono() + context.clients.timeoutMs;
  };
  const reportJoining = () => {
    if (reading.stops !== null || clock.mono() < reportAt) return;
    reportAt = Infinity;
    const waited = durationText(context.clients.timeoutMs);
    context.out.error(`Still trying to join group "${group}" after ${waited}: its coordinator is unavailable, or waits for other members`);
  };
  const { unprinted, commit, commitWhileReading } = commitsOf(context, reading);
  const consumer: ConsumerApi = await context.clients.consumer({
    groupId: group,
    autoOffsetReset: reset,
    autoCommitIntervalMs: null,
    isolation,
    onAssigned: () => setJoined(true),
    // Without this commit, the next owner of the partitions would read the printed records again.
    onRevoked: async () => {
      setJoined(false);
      await commitWhileReading(consumer);
    },
    onLost: () => {
      setJoined(false);
      printer.takeFlushed();
    },
    onFetchRetry: onFetchRetry(context, reading.errors, (partition) => {
      // With --from latest, the group would also skip the records that still exist.
      if (reset === "latest") consumer.seek(partition, "earliest").catch((error: Error) => context.out.error(error.message));
    }),
  });
  consumer.subscribe([...new Set(partitions.map(({ topic }) => topic))]);
  let committedAt = clock.mono();
  const commitNowAndThen = async () => {
    if (clock.mono() - committedAt < COMMIT_EVERY_MS) return;
    await commitWhileReading(consumer);
    committedAt = clock.mono();
  };
  try {
    await read(
      context,
      consumer,
      { ...reading, unprinted },
      async () => hasJoined && await hasFinalAssignment(admin, group, consumer, partitions),
      async () => {
        reportJoining();
        await commitNowAndThen();
      },
    );
    const unknown = consumer.assignment.filter((partition) => consumer.position(partition) === null);
    if (reset === "latest" && unknown.length > 0 && !context.interrupted.aborted) {
      await commit(consumer); // The lookup may wait for a leader. Do not delay the commit of the printed records.
      await seekUncommittedToEnd(consumer, unknown);
    }
    if (consumer.assignment.length === 0 && !context.interrupted.aborted) {
      context.out.note(`Other members of group "${group}" have all partitions. Stop them, or read without --group`);
    }
  } finally {
    await commit(consumer);
  }
}

/** Returns functions that commit the offsets of the printed records. The reader keeps the partitions with other records in `unprinted`. */
function commitsOf({ out }: Context, { printer, stops }: Reading) {
  const unprinted = new Set<string>();
  const commit = async (consumer: ConsumerApi) => {
    // Commit the position wherever all received records are printed: it is after transaction markers and aborted records. This includes
    // partitions without records. Otherwise a later run with --from latest would skip records that arrive between the runs.
    const positions = consumer.assignment.flatMap((partition) => {
      const offset = unprinted.has(partitionKey(partition)) ? null : consumer.position(partition);
      return offset === null ? [] : [{ ...partition, offset }];
    });
    const offsets = [...new Map([...printer.takeFlushed(), ...positions].map((row) => [partitionKey(row), row])).values()];
    if (offsets.length > 0) await consumer.commit(offsets);
  };
  let isCommitFailing = false;
  /** Commits during the run. With --follow, reports a temporary failure once and continues, because a later commit replaces this one. */
  const commitWhileReading = async (consumer: ConsumerApi) => {
    try {
      await commit(consumer);
      isCommitFailing = false;
    } catch (error) {
      if (stops !== null || !isKafkaError(error) || !(error.retriable || REBALANCE_ERRORS.has(error.error))) throw error;
      if (!isCommitFailing) out.error(`${error.message}. Records since the last commit may be printed again`);
      isCommitFailing = true;
    }
  };
  return { unprinted, commit, commitWhileReading };
}

/**
 * Looks up the end of each partition without a committed offset, so that it can be committed. --count can end a run before the consumer
 * knows all positions. The next run with --from latest would then skip the records that arrive between the runs.
 */
async function seekUncommittedToEnd(consumer: ConsumerApi, partitions: readonly TopicPartition[]): Promise<void> {
  const committed = await consumer.committed(partitions);
  const unknown = partitions.filter((partition, row) => committed[row] === null && consumer.position(partition) === null);
  await Promise.all(unknown.map((partition) => consumer.seek(partition, "latest")));
}

/**
 * Returns whether the consumer has received its final assignment. With KIP-848 or a cooperative assignor, a new member's assignment is
 * empty or partial until the other members have released the partitions.
 */
async function hasFinalAssignment(
  admin: AdminApi,
  group: string,
  consumer: ConsumerApi,
  partitions: readonly TopicPartition[],
): Promise<boolean> {
  const own = new Set(consumer.assignment.map(partitionKey));
  if (partitions.every((partition) => own.has(partitionKey(partition)))) return true;
  const { state, members } = valueOf((await admin.describeGroups([group])).get(group)!);
  const assigned = new Set(members.flatMap(({ assignment }) => assignment.map(partitionKey)));
  const areAllAssigned = partitions.every((partition) => assigned.has(partitionKey(partition)));
  const isOwn = (assignment: readonly TopicPartition[]) =>
    assignment.length === own.size && assignment.every((one) => own.has(partitionKey(one)));
  return state === "Stable" && areAllAssigned && members.some(({ assignment }) => isOwn(assignment));
}

/** Timeout of one read. Ctrl-C takes effect after this time at the latest. */
const WAIT_MS = 250;
/** Time after which --follow reports a partition that cannot be read. A normal change of the leader takes less. */
const REPORT_AFTER_MS = 5000;

/**
 * Prints records until it reaches the stop offsets, has printed `reading.count` records, or is interrupted by Ctrl-C.
 * @param between called between polls.
 */
async function read(
  context: Context,
  consumer: ConsumerApi,
  reading: Reading,
  isAssigned: () => Promise<boolean>,
  between: () => Promise<void>,
): Promise<void> {
  const { stops, printer, count, isolation, decode, unprinted = new Set() } = reading;
  const { clock } = context.io;
  const progress = new Progress(context.host, clock, {
    what: "Consuming",
    isQuiet: context.out.isQuiet || context.host.isOutTerminal,
    total: count,
  });
  let movedAt = clock.mono();
  const furthest = new Map<string, number>();
  let mayHint = decode === null && reading.search === null && context.host.isOutTerminal;
  const flushAndThrow = (error: unknown) => printer.flush().then(() => Promise.reject(error));
  const reports = stops === null ? reportLasting(context, reading.errors) : null;
  try {
    while (!context.interrupted.aborted) {
      const records = await polled(context, consumer, reading.skipErrors);
      const complete = new Set<string>();
      for (const record of records) {
        const key = partitionKey(record);
        if (unprinted.has(key)) continue;
        unprinted.add(key);
        complete.add(key);
        printer.startAt(record);
      }
      for (const record of records) {
        if (progress.records === count || record.offset >= (stops?.get(partitionKey(record)) ?? Infinity)) {
          complete.delete(partitionKey(record));
          continue;
        }
        if (reading.search?.acceptsKey(record) === false) continue;
        const shown = decode === null ? record : await decode(record).catch(flushAndThrow);
        if (shown === null || reading.search?.matches(shown) === false) continue;
        printer.print(shown);
        progress.step(1, bytesOf(record), 1);
        if (printer.isFull) await printer.flush();
      }
      await printer.flush();
      if (mayHint && records.some(hasSchemaId)) {
        mayHint = false;
        context.out.note("These records seem to have a schema. Add --decode to read them as JSON");
      }
      for (const key of complete) unprinted.delete(key);
      if (progress.records === count) return;
      await between();
      if (stops === null) {
        reading.search?.printWarnings();
        continue;
      }
      // The timeout starts only now, because a slow reader of the output can block the loop for any time.
      if (hasAdvanced(consumer, furthest) || records.length > 0) movedAt = clock.mono();
      if (isDone(consumer, stops) && await isAssigned()) return;
      if (clock.mono() - movedAt > context.clients.timeoutMs) {
        throw new CommandFailed([stalled(consumer, context.clients.timeoutMs, isolation), ...reading.errors.lines(consumer)].join("\n"));
      }
    }
  } finally {
    reports?.cancel();
    progress.end();
    if (!context.host.isOutTerminal) context.out.note(progress.summary());
  }
}

/** Prints lasting fetch errors until it is cancelled. Uses a timer, because a commit can block the reading loop during an outage. */
function reportLasting({ io, out, clients }: Context, errors: FetchErrors): { cancel(): void } {
  const report = () => {
    for (const line of errors.takeLasting(Math.min(clients.timeoutMs, REPORT_AFTER_MS))) out.error(line);
    timer = io.timers.after(WAIT_MS, report);
  };
  let timer = io.timers.after(WAIT_MS, report);
  return { cancel: () => timer.cancel() };
}

function bytesOf({ key, value }: IncomingRecord): number {
  return (key?.length ?? 0) + (value?.length ?? 0);
}

async function polled({ out }: Context, consumer: ConsumerApi, skipErrors: boolean): Promise<readonly IncomingRecord[]> {
  try {
    return await consumer.poll(WAIT_MS);
  } catch (error) {
    if (!skipErrors || !(error instanceof CorruptBatch)) throw error;
    const { topic, partition, baseOffset, nextOffset } = error;
    out.error(`${error.message}: skipped offsets ${baseOffset} to ${nextOffset - 1}`);
    await consumer.seek({ topic, partition }, nextOffset);
    return [];
  }
}

function stalled(consumer: ConsumerApi, timeoutMs: number, isolation: Reading["isolation"]): string {
  const where = consumer.assignment.map(({ topic, partition }) => `${topic}-${partition}`).slice(0, 5).join(", ");
  const advice = isolation === "read_committed" ? '. Check "barnabas transaction list --state Ongoing" for open transactions' : "";
  return `Cannot read to the end: no records arrived for ${durationText(timeoutMs)}${
    where === "" ? ", and the group assigned no partition to this consumer" : ` (${where})`
  }${advice}`;
}

/** Returns whether a position is beyond the one in `furthest`, and updates `furthest`. Aborted records also move a position. */
function hasAdvanced(consumer: ConsumerApi, furthest: Map<string, number>): boolean {
  let advanced = false;
  for (const partition of consumer.assignment) {
    const position = consumer.position(partition) ?? 0;
    if (position <= (furthest.get(partitionKey(partition)) ?? 0)) continue;
    furthest.set(partitionKey(partition), position);
    advanced = true;
  }
  return advanced;
}

/** Returns whether all assigned partitions are read up to their stop offset. Pauses each partition that has reached its stop offset. */
function isDone(consumer: ConsumerApi, stops: ReadonlyMap<string, number>): boolean {
  const reached = consumer.assignment.filter((partition) => {
    const position = consumer.position(partition);
    return position !== null && position >= (stops.get(partitionKey(partition)) ?? 0);
  });
  consumer.pause(reached);
  return reached.length === consumer.assignment.length;
}
