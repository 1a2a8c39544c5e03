/** `barnabas search`: prints the records that match a filter. Reads like a consumer, so it works with any Kafka cluster. */
import { compileFilter, InvalidFilter, RECORD_PARTS } from "../../search/filter/mod.ts";
import { command } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";
import { printRecords, READ_FLAGS } from "./consume.ts";
import { unescaped } from "./format.ts";

/** The limit of a filter bounds its memory. It allows JSON of about 20 MB. */
const COST_LIMITS = { regex: Infinity, filter: 50_000_000 };
const FORMAT = "%p:%o %D %k %v\\n";

export const searchCommand = command({
  name: "search",
  summary: "print the records of a topic that match a text, pattern, filter or key",
  details: `Searches keys, values and headers, oldest records first. The search is case-sensitive; a regular expression can start with (?i).
A record must match all of TERM, --filter and --key.

A filter is a condition in CEL, with == != < <= > >= in && || ! and the variables key, value, keyText, valueText, headers, partition, offset,
timestamp and timestampMs. key and value are JSON if possible, and otherwise text. A record that lacks a field does not match.

A search with --filter exits with 1 if records need --decode or are too large. It also does if it finds nothing while some records are not
JSON, or while a part of the filter has worked for no record.`,
  connects: true,
  endsWhenInterrupted: true,
  json: 'one object per line, as for "barnabas consume"',
  flags: {
    "regex": { type: "boolean", short: "E", help: "TERM is a regular expression in RE2 syntax" },
    "in": { type: "choice", choices: RECORD_PARTS, default: "all", help: "part of the record in which to find TERM" },
    "filter": { type: "string", value: "CONDITION", help: "only records for which this condition in CEL is true" },
    "key": { type: "string", value: "KEY", help: "only records with exactly this key; write other bytes as \\xNN", mayBeEmpty: true },
    ...READ_FLAGS,
    "format": { ...READ_FLAGS.format, help: `output format, see "barnabas consume --help"; default "${FORMAT}"` },
  },
  arguments: {
    topic: { label: "TOPIC", help: "the topic to search", completes: "topic" },
    term: { label: "TERM", help: "the text to find", optional: true },
  },
  examples: [
    { command: "barnabas search orders A-1042", does: "records that contain this text" },
    { command: "barnabas search orders --filter 'value.total >= 100' --from 1h", does: "large orders of the last hour" },
    { command: `barnabas search orders --filter 'value.items.exists(x, x.sku == "A")'`, does: "orders with this item" },
    { command: "barnabas search orders --key A-1042", does: "the history of a key" },
    { command: "barnabas search orders --regex '(?i)refund' --follow", does: "existing matches, then new ones" },
    { command: `barnabas search orders --decode --filter 'value.customer.name == "Ada"'`, does: "in records that have a schema" },
  ],
  async run(context, { flags, args }) {
    if ((args.term ?? flags.filter ?? flags.key) === null) throw new UsageError("Add TERM, --filter or --key");
    if (args.term === null && (flags.regex || flags.in !== "all")) {
      throw new UsageError("--regex and --in apply only to TERM, which is missing");
    }
    const terms = {
      [flags.regex ? "regex" : "contains"]: args.term ?? undefined,
      in: flags.in,
      filter: flags.filter ?? undefined,
      key: flags.key === null ? undefined : unescaped(flags.key),
    };
    const filter = await compileFilter(terms, COST_LIMITS).catch((error: unknown) => {
      throw error instanceof InvalidFilter ? new UsageError(explained(error, flags.filter ?? "")) : error;
    });
    const format = flags.format ?? (context.out.isJson ? null : FORMAT);
    await printRecords(context, { ...flags, format, group: null }, [args.topic], filter);
  },
});

/** Returns the message of an error. For a filter, carets mark the wrong part. */
function explained({ message, accepted, span }: InvalidFilter, filter: string): string {
  if (span === undefined) return `TERM must be ${accepted}`;
  const [before, marked] = [[...filter.slice(0, span.start)], [...filter.slice(span.start, span.end)]];
  return `${message}\n  ${filter.replace(/\s/g, " ")}\n  ${" ".repeat(before.length)}${"^".repeat(marked.length || 1)}`;
}
