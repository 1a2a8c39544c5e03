/** The files that a schema can import without a reference, because Confluent's serializers do not register them. */

import * as wkt from "@bufbuild/protobuf/wkt";

/** References cannot replace these files, because the library depends on their content. */
export const STANDARD_FILES: ReadonlyMap<string, wkt.FileDescriptorProto> = new Map([
  wkt.file_google_protobuf_any,
  wkt.file_google_protobuf_api,
  wkt.file_google_protobuf_descriptor,
  wkt.file_google_protobuf_duration,
  wkt.file_google_protobuf_empty,
  wkt.file_google_protobuf_field_mask,
  wkt.file_google_protobuf_source_context,
  wkt.file_google_protobuf_struct,
  wkt.file_google_protobuf_timestamp,
  wkt.file_google_protobuf_type,
  wkt.file_google_protobuf_wrappers,
].map(({ proto }) => [proto.name, proto]));

const numbered = (items: string, first: number) => items.split(/,\s/).map((item, index) => `${item} = ${first + index};`).join("");
const message = (name: string, fields: string, rest = "") => `message ${name} { ${numbered(fields, 1)} ${rest} }`;
const enumeration = (name: string, constants: string) => `enum ${name} { ${numbered(constants, 0)} }`;
const uses = (name: string) => `import "google/protobuf/${name}.proto";`;
const meta = (target: string, name: string) => `extend google.protobuf.${target}Options { Meta ${name}_meta = 1088; }`;
const DATE = "int32 year, int32 month, int32 day";
const TIME = "int32 hours, int32 minutes, int32 seconds, int32 nanos";

const PACKAGES = {
  "google.type": {
    calendar_period: enumeration("CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR"),
    color: uses("wrappers") + message("Color", "float red, float green, float blue, google.protobuf.FloatValue alpha"),
    date: message("Date", DATE),
    datetime: uses("duration") +
      message("DateTime", `${DATE}, ${TIME}`, "oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }") +
      message("TimeZone", "string id, string version"),
    dayofweek: enumeration("DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY"),
    decimal: message("Decimal", "string value"),
    expr: message("Expr", "string expression, string title, string description, string location"),
    fraction: message("Fraction", "int64 numerator, int64 denominator"),
    interval: uses("timestamp") + message("Interval", "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time"),
    latlng: message("LatLng", "double latitude, double longitude"),
    localized_text: message("LocalizedText", "string text, string language_code"),
    money: message("Money", "string currency_code, int64 units, int32 nanos"),
    month: enumeration(
      "Month",
      "MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, SEPTEMBER, OCTOBER, NOVEMBER, DECEMBER",
    ),
    phone_number: `message PhoneNumber { ${message("ShortCode", "string region_code, string number")}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }`,
    postal_address: message(
      "PostalAddress",
      `int32 revision, string region_code, string language_code, string postal_code, string sorting_code, string administrative_area,
      string locality, string sublocality, repeated string address_lines, repeated string recipients, string organization`,
    ),
    quaternion: message("Quaternion", "double x, double y, double z, double w"),
    timeofday: message("TimeOfDay", TIME),
  },
  "confluent": {
    meta: uses("descriptor") + message("Meta", "string doc, map<string,string> params, repeated string tags, repeated Rule rules") +
      message("Rule", "string name, string doc, string expr, string sql") +
      meta("File", "file") + meta("Message", "message") + meta("Field", "field") + meta("Enum", "enum") + meta("EnumValue", "enum_value"),
  },
  "confluent.type": {
    decimal: message("Decimal", "bytes value, uint32 precision, int32 scale"),
    variant: message("Variant", "bytes metadata, bytes value"),
  },
  // Older clients use this path.
  "confluent.types": { decimal: 'import public "confluent/type/decimal.proto";' },
};

/** Texts by import path. A reference with the same path wins. */
export const COMMON_FILES: ReadonlyMap<string, string> = new Map(
  Object.entries(PACKAGES).flatMap(([name, files]) =>
    Object.entries(files).map(([file, text]) => [`${name.replace(".", "/")}/${file}.proto`, `syntax = "proto3"; package ${name}; ${text}`])
  ),
);
