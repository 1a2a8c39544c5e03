/** `barnabas search`: prints the records that match a filter. Reads like a consumer, so it works with any Kafka cluster. */
import { compileFilter, InvalidFilter, RECORD_PARTS } from "../../protocol/mod.ts";
import { command } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";
import { printRecords, READ_FLAGS } from "./consume.ts";

const FORMAT = "%p:%o %D %k %v\\n";

export const searchCommand = command({
  name: "search",
  summary: "print the records of a topic that match a text, pattern or JSON field",
  details: `Searches keys, values and headers, oldest records first. The search is case-sensitive; a regular expression can start with (?i).
A comparison has a path with dots, one of = != < <= > >=, and a value. Numbers and times are compared exactly. A time without a zone is in UTC, and a date means its midnight.
There is no "and" or "or", and there are no wildcards.
Put names and values with spaces or other special characters in double quotes. items.0.sku is a field of the first element of an array, and items.sku of any element.

A field search exits with 1 if records with a schema need --decode, or if it finds nothing while some records are not JSON.`,
  connects: true,
  endsWhenInterrupted: true,
  json: 'one object per line, as for "barnabas consume"',
  flags: {
    "regex": { type: "boolean", short: "E", help: "TERM is a regular expression in RE2 syntax" },
    "field": { type: "boolean", help: "TERM is a comparison of a JSON field" },
    "in": { type: "choice", choices: RECORD_PARTS, default: "all", help: "part of the record to search" },
    ...READ_FLAGS,
    "format": { ...READ_FLAGS.format, help: `output format, see "barnabas consume --help"; default "${FORMAT}"` },
  },
  arguments: {
    topic: { label: "TOPIC", help: "the topic to search", completes: "topic" },
    term: { label: "TERM", help: "the text to find" },
  },
  examples: [
    { command: "barnabas search orders A-1042", does: "records that contain this text" },
    { command: "barnabas search orders --field 'total>=100' --from 1h", does: "large orders of the last hour" },
    { command: `barnabas search orders --field 'note="tea and milk"'`, does: "a value with spaces" },
    { command: "barnabas search orders --regex '(?i)refund' --follow", does: "existing matches, then new ones" },
    { command: "barnabas search orders --decode --field customer.name=Ada", does: "in records that have a schema" },
  ],
  async run(context, { flags, args }) {
    if (flags.regex && flags.field) throw new UsageError("Choose one of --regex and --field");
    const terms = { [flags.regex ? "regex" : flags.field ? "field" : "contains"]: args.term, in: flags.in };
    const filter = await compileFilter(terms).catch((error: unknown) => {
      throw error instanceof InvalidFilter ? new UsageError(`TERM must be ${error.accepted}`) : error;
    });
    const format = flags.format ?? (context.out.isJson ? null : FORMAT);
    await printRecords(context, { ...flags, format, group: null }, [args.topic], filter);
  },
});
