/** `barnabas produce`: sends records from arguments, files or a pipe. Reads input only as fast as the cluster accepts it. */
import type { Int64 } from "../../protocol/mod.ts";
import type { OutgoingRecord, RecordMetadata } from "../../client/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { explained, isKafkaError } from "../framework/errors.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { untilInterrupted } from "../framework/interrupted.ts";
import { Progress } from "../framework/progress.ts";
import { type Encode, ENCODE_FLAGS, encoderOf } from "./encoding.ts";
import { unescaped } from "./format.ts";
import { fileBytes, INPUT_FORMATS, type InputOptions, type InputRecord, recordsOf, recordsOfArguments } from "./input.ts";
import { SendWindow } from "./window.ts";
import { counted } from "../../base/mod.ts";
import { invalidTime, parsePairs, parseTime, TIME_FORM } from "../framework/values.ts";

export const produceCommand = command({
  name: "produce",
  summary: "send records to a topic",
  details: `Sends the arguments as values, or the lines of --file or standard input.

Formats:
  lines    each line is a value, or key and value with --key-separator
  json     each line is an object: key, value, headers, partition, timestamp; as "consume --json" prints them
  kcat     each line is an object as "kcat -J" prints them
  base64   as lines, each value (and key) in base64; hex likewise
  raw      the whole input is one value

With a schema, write each key or value as JSON, as "consume --decode" prints it. A string needs its quotes.`,
  connects: true,
  endsWhenInterrupted: true,
  json: "topic, records, bytes, failed, ms, and by partition the first and last offset",
  flags: {
    "file": { type: "list", short: "f", value: "FILE", help: "input file; - is standard input", completes: "file" },
    "format": { type: "choice", short: "F", choices: INPUT_FORMATS, default: "lines", help: "format of the input" },
    "key": { type: "string", short: "k", value: "KEY", help: "key of records without their own", mayBeEmpty: true },
    "key-separator": { type: "string", short: "K", value: "TEXT", help: "separator between key and value of a line; \\t is a tab" },
    "header": { type: "list", short: "H", value: "NAME=VALUE", help: "header of every record" },
    "null-value": {
      type: "string",
      short: "Z",
      value: "TEXT",
      help: "send values with this text as null (tombstones); an empty text means empty values",
      mayBeEmpty: true,
    },
    "partition": { type: "integer", short: "p", value: "N", min: 0, help: "partition of all records; default by key" },
    "timestamp": { type: "string", value: "TIME", help: `timestamp of records without their own: ${TIME_FORM}; default now` },
    "compression": {
      type: "choice",
      short: "z",
      choices: ["none", "gzip", "snappy", "lz4", "zstd"],
      default: "none",
      help: "compression of batches",
    },
    "acks": {
      type: "choice",
      choices: ["all", "1", "0"],
      default: "all",
      help: "acknowledgements that a write needs",
    },
    "idempotent": { type: "boolean", help: "prevent duplicates after retries; default unless --acks is 1 or 0" },
    "linger": { type: "duration", default: "5ms", help: "how long a batch waits for more records" },
    ...ENCODE_FLAGS,
  },
  arguments: {
    topic: { label: "TOPIC", help: "topic to write to", completes: "topic" },
    values: {
      label: "VALUE",
      help: "value of a record; without values, reads --file or standard input",
      optional: true,
      many: true,
      mayBeEmpty: true,
    },
  },
  examples: [
    { command: "barnabas produce orders hello world", does: "two records" },
    { command: "barnabas produce orders --file orders.txt --key-separator : --compression zstd", does: "a line each, like 17:{...}" },
    {
      command: "barnabas consume orders --json | barnabas produce copy --format json",
      does: "a topic into another, with keys and headers",
    },
    { command: "barnabas produce users --key 17 --null-value '' ''", does: "a tombstone" },
    { command: `barnabas produce orders --encode '{"id":17}'`, does: "with the schema of the subject orders-value" },
  ],
  async run(context, { flags, args }) {
    if (flags.idempotent && flags.acks !== "all") throw new UsageError("--idempotent needs --acks all");
    if (args.values.length > 0 && flags.file.length > 0) throw new UsageError("Choose one of values and --file");
    const hasLines = !["json", "kcat", "raw"].includes(flags.format);
    const unused = (["key-separator", "null-value"] as const).find((flag) => flags[flag] !== null && !hasLines);
    if (unused !== undefined) throw new UsageError(`--${unused} has no effect with --format ${flags.format}: leave it out`);
    const startedMs = context.io.clock.wall();
    const timestamp = flags.timestamp === null ? null : parseTime(flags.timestamp, startedMs);
    if (flags.timestamp !== null && timestamp === null) throw invalidTime("--timestamp", flags.timestamp, TIME_FORM);
    const options: InputOptions = {
      format: flags.format,
      keySeparator: flags["key-separator"] === null ? null : unescaped(flags["key-separator"]),
      nullValue: flags["null-value"],
    };
    const common: Common = {
      topic: args.topic,
      key: flags.key,
      partition: flags.partition,
      timestamp,
      headers: parsePairs("--header", flags.header).map(([key, value]) => ({ key, value: new TextEncoder().encode(value) })),
      encode: await encoderOf(context, args.topic, flags),
    };
    const producer = await context.clients.producer({
      compression: flags.compression,
      acks: flags.acks === "all" ? "all" : flags.acks === "1" ? 1 : 0,
      idempotent: flags.acks === "all",
      lingerMs: flags.linger,
      batchBytes: BATCH_BYTES,
      deliveryTimeoutMs: context.clients.timeoutMs,
    });
    const input = await inputOf(context, flags.file, args.values, options);
    const isQuiet = context.out.isQuiet || input.isTyped;
    const sent = new Sent(new Progress(context.host, context.io.clock, { what: "Producing", isQuiet, total: input.bytes }));
    const window = new SendWindow<InputRecord>(producer, (metadata, bytes) => sent.add(metadata, bytes));
    try {
      await sendAll(context, input.records((bytes) => sent.progress.step(0, 0, bytes)), common, window);
      await window.drained();
    } catch (error) {
      // Wait until the valid records before the error are written.
      await window.drained();
      // A rejected record comes earlier in the input than this error, so `report` prints that record instead.
      if (window.failure === null) {
        noteWritten(context, sent);
        throw error;
      }
    } finally {
      sent.progress.end();
    }
    await report(context, args.topic, sent, window, flags.acks !== "0");
    if (sent.oldestMs < startedMs) await warnOfExpiry(context, args.topic, sent.oldestMs);
  },
});

/** Maximum size of a batch. A larger record is sent in its own batch. */
const BATCH_BYTES = 128 * 1024;

interface Common extends Pick<OutgoingRecord, "topic"> {
  readonly key: string | null;
  readonly partition: number | null;
  readonly timestamp: Int64 | null;
  readonly headers: Extract<NonNullable<OutgoingRecord["headers"]>, readonly unknown[]>;
  readonly encode: Encode;
}

/** Sends records until the input ends, a record fails, or the user presses Ctrl-C. */
async function sendAll(
  context: Context,
  lots: AsyncIterable<readonly InputRecord[]>,
  common: Common,
  window: SendWindow<InputRecord>,
): Promise<void> {
  for await (const lot of untilInterrupted(lots, AbortSignal.any([context.interrupted, window.failureSignal]))) {
    for (const input of lot) {
      if (window.isFull) await window.waitForSpace();
      if (window.failure !== null) return;
      window.send(common.encode(completed(input.record, common), input.where), input);
    }
  }
}

function completed(record: InputRecord["record"], common: Common): OutgoingRecord {
  const partition = common.partition ?? record.partition;
  const timestamp = record.timestamp ?? common.timestamp;
  const own = (record.headers ?? []) as Common["headers"];
  return {
    topic: common.topic,
    key: record.key ?? common.key,
    value: record.value,
    headers: common.headers.length === 0 ? own : [...own, ...common.headers],
    ...(partition === undefined ? {} : { partition }),
    ...(timestamp === null ? {} : { timestamp }),
  };
}

interface Input {
  /** Whether the user types the input on the terminal. The command then shows no progress. */
  readonly isTyped: boolean;
  /** Size of the input, or null if unknown. */
  readonly bytes: number | null;
  readonly records: (onBytes: (bytes: number) => void) => AsyncIterable<readonly InputRecord[]>;
}

async function inputOf({ host, out }: Context, files: readonly string[], values: readonly string[], options: InputOptions): Promise<Input> {
  if (values.length > 0) {
    return {
      isTyped: false,
      bytes: null,
      records: async function* () {
        yield* recordsOfArguments(values, options);
      },
    };
  }
  const paths = files.length === 0 ? ["-"] : files;
  const isTyped = paths.includes("-") && host.isInTerminal;
  if (isTyped) out.note("Type one record per line. Ctrl-D ends the input");
  const sizes = await Promise.all(paths.map((path) => sizeOf(host, path)));
  return {
    isTyped,
    bytes: sizes.includes(null) ? null : sizes.reduce((sum, size) => sum! + size!, 0),
    records: async function* (onBytes) {
      for (const path of paths) yield* recordsOf(fileBytes(host, path, onBytes), path === "-" ? "standard input" : `"${path}"`, options);
    },
  };
}

async function sizeOf(host: HostProcess, path: string): Promise<number | null> {
  if (path === "-") return null;
  try {
    return await host.fileBytes(path);
  } catch (error) {
    throw new CommandFailed(`Cannot read "${path}": ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** Counts the acknowledged records of each partition, and keeps their first and last offset. */
class Sent {
  readonly progress: Progress;
  readonly partitions = new Map<number, { first: number; last: number; records: number }>();
  /** The smallest timestamp of a written record. */
  oldestMs = Infinity;

  constructor(progress: Progress) {
    this.progress = progress;
  }

  add({ partition, offset, timestamp }: RecordMetadata, bytes: number): void {
    if (timestamp >= 0 && timestamp < this.oldestMs) this.oldestMs = Number(timestamp);
    this.progress.step(1, bytes, 0);
    const known = this.partitions.get(partition);
    if (known === undefined) this.partitions.set(partition, { first: offset, last: offset, records: 1 });
    else {
      known.first = Math.min(known.first, offset);
      known.last = Math.max(known.last, offset);
      known.records++;
    }
  }
}

async function report(
  { out }: Context,
  topic: string,
  sent: Sent,
  { failure, failed }: SendWindow<InputRecord>,
  isAcknowledged: boolean,
): Promise<void> {
  const { progress, partitions } = sent;
  const rows = [...partitions].sort(([a], [b]) => a - b).map(([partition, range]) => ({ partition, ...range }));
  const value = { topic, records: progress.records, bytes: progress.bytes, failed, ms: Math.round(progress.elapsedMs), partitions: rows };
  if (out.isJson) await out.result(value, () => "");
  if (failure !== null) {
    const { error } = failure;
    const where = failure.mark.where();
    const message = isKafkaError(error) ? explained(error) : error instanceof Error ? error.message : String(error);
    const others = failed > 1 ? ` (and ${failed - 1} more that were on their way)` : "";
    out.error(`Cannot write ${where}${others}: ${message}`);
    // Later records were sent before the error arrived.
    const written = `${counted(progress.records, "other record")} ${progress.records === 1 ? "was" : "were"} written`;
    if (progress.records > 0) out.note(`${written}, from before or after it in the input`);
    throw new CommandFailed("");
  }
  const [only] = rows;
  const location = rows.length === 1 && only!.first >= 0 ? ` at ${topic}-${only!.partition} offset ${only!.first}` : "";
  const records = progress.records === 1 ? `1 record${location}` : progress.summary();
  out.note(isAcknowledged ? `Wrote ${records}` : `Sent ${records}. With --acks 0, the broker does not report records that it refuses`);
}

/** Warns of records that the topic's retention deletes at once. A copy of old records keeps their timestamps. */
async function warnOfExpiry({ io, host, clients }: Context, topic: string, oldestMs: number): Promise<void> {
  // The records are written, so a missing permission or an outage must not fail the command.
  const [outcome] = await clients.admin().then((admin) => admin.describeConfigs([{ type: "topic", name: topic }])).catch(() => []);
  const setting = (wanted: string) => (outcome?.ok ? outcome.value.find(({ name }) => name === wanted)?.value : null) ?? "";
  const retentionMs = Number(setting("retention.ms"));
  if (!setting("cleanup.policy").includes("delete") || retentionMs < 0 || io.clock.wall() - oldestMs <= retentionMs) return;
  host.writeError(
    `Warning: some of these records are older than the retention of "${topic}", which may delete them at its next check. ` +
      `To keep them, run "barnabas topic alter ${topic} --set retention.ms=-1" now\n`,
  );
}

function noteWritten({ out }: Context, { progress: { records } }: Sent): void {
  if (records > 0) out.note(`${counted(records, "record")} before it ${records === 1 ? "was" : "were"} written`);
}
