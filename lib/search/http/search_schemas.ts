/** Parameters and responses of the operations that search and tail a topic. */
import { z } from "@hono/zod-openapi";
import { RECORD_PARTS, TERM_LENGTH_MAX } from "../filter/mod.ts";
import { count, field, flag, int64Param, integerParam, OFFSET_MAX, partitionIndex, text } from "../../http/api/mod.ts";
import { fromBase64 } from "../records/payload.ts";
import { READ_PARAMS, RECORD_FIELDS, transactionField } from "../records/record_json.ts";

export const LIMIT = 50;
export const LIMIT_MAX = 1_000;
/** Length of 4 KiB in base64. */
const KEY_LENGTH_MAX = 5_464;

const term = (description: string, example: string) => z.string().max(TERM_LENGTH_MAX).optional().openapi({ description, example });

export const TAIL_PARAMS = {
  partitions: z.string().max(1_000).regex(/^\d{1,9}(-\d{1,9})?(,\d{1,9}(-\d{1,9})?)*$/, "a list such as 0,3-5").optional()
    .openapi({ description: "Partitions to read, at most 500. Default: all", example: "0" }),
  contains: term("Only records that contain this text. Case-sensitive, and by far the fastest filter", "A-1042"),
  regex: term("Only records with a match of this regular expression, in RE2 syntax", "(?i)refund(ed)?"),
  in: z.enum(RECORD_PARTS).optional().openapi({
    description: "Part of the record to which `contains` and `regex` apply. `headers` means their names and values",
    default: "all",
    example: "value",
  }),
  filter: z.string().optional().openapi({
    description: "Only records for which this condition in CEL is true. It has up to 2000 characters, and the variables `key`, `value`, " +
      "`keyText`, `valueText`, `headers`, `partition`, `offset`, `timestamp` and `timestampMs`",
    example: 'value.status == "paid" && value.total > 100',
  }),
  key: z.string().max(KEY_LENGTH_MAX).refine(
    (text) => !/\s/.test(text) && fromBase64(text) !== null,
    "base64 with its padding, and %2B for a plus sign",
  ).optional()
    .openapi({ description: "Only records with exactly this key: its bytes in base64, up to 4 KiB", example: "QS0xMDQy" }),
  ...READ_PARAMS,
  cursor: z.string().optional().openapi({
    description: "Continues after an earlier response. Repeat the other parameters",
    example: "q1Sh-9_ISia_zwGINzRvyQ.0.0.sy",
  }),
};

export const SEARCH_PARAMS = {
  order: z.enum(["newest", "oldest"]).optional().openapi({ description: "Records to return first", default: "newest", example: "oldest" }),
  offset: integerParam({ min: 0, max: OFFSET_MAX, example: 1042 }, "Offset at which each partition begins, in the direction of `order`")
    .optional(),
  since: int64Param("Omits all before a partition's first record at or after this time, in milliseconds since 1970", 1760000000000)
    .optional(),
  until: int64Param("Omits a partition's first record at or after this time, and all that follow", 1760003600000).optional(),
  limit: integerParam({ min: 1, max: LIMIT_MAX, default: LIMIT, example: 10 }, "Maximum number of records").optional(),
  ...TAIL_PARAMS,
};

export type SearchQuery = z.output<z.ZodObject<typeof SEARCH_PARAMS>>;

const FoundRecord = z.object({
  partition: partitionIndex,
  ...RECORD_FIELDS,
  transaction: transactionField,
  truncated: flag("Whether bytes or headers are missing. Read the record from its partition to get all of it", false),
}).openapi("FoundRecord");
export type FoundRecord = z.output<typeof FoundRecord>;

const notes = (description: string, example: string) =>
  field(z.array(z.object({ partition: partitionIndex, detail: text("The reason", example) })), description, []);

export const FoundRecords = z.object({
  records: field(z.array(FoundRecord), "Matching records, merged by timestamp. The records of one partition are ordered by offset", []),
  unavailable: notes("Partitions that cannot be read now. They stay in the cursor", "Partition 2 has no leader"),
  skipped: notes(
    "Records that might match, but were too large, could not be decoded, or are not JSON for `filter`, at most ten reasons for each partition",
    "Offset 7 is too large for this filter",
  ),
  warnings: field(
    z.array(z.string()),
    "Parts of `filter` that have worked for none of the examined records, such as a misspelled field",
    [],
  ),
}).openapi("FoundRecords");
export type FoundRecords = z.output<typeof FoundRecords>;

export const SearchPage = z.object({
  ...FoundRecords.shape,
  searchedOffsets: count("Number of offsets that this response covers", 120_000),
  remainingOffsets: count("Number of offsets that remain in the available partitions", 380_000),
  cursor: field(z.string().nullable(), "Value of `cursor` for the next request. Null if only unavailable partitions remain, or none", null),
}).openapi("SearchPage");
export type SearchPage = z.output<typeof SearchPage>;
