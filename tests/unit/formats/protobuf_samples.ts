/** Protobuf schemas and records for tests. */

import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { parseProtobuf } from "../../../lib/formats/protobuf/mod.ts";

export const parse = (text: string, references: Record<string, string> = {}) =>
  parseProtobuf({ type: "PROTOBUF", text, references: new Map(Object.entries(references)) });
export const P3 = 'syntax = "proto3";';

/** Both samples are in canonical form. */
export const ORDER = `syntax = "proto3";
package shop;

import "confluent/meta.proto";
import "google/protobuf/any.proto";
import "google/protobuf/struct.proto";
import public "google/type/money.proto";

option optimize_for = CODE_SIZE;
option java_package = "SPEED";

message Order {
  reserved 20, 30 to max;
  reserved "old";

  int64 order_id = 1;
  optional string note = 2 [(confluent.field_meta) = {
    params: {
      key: "k",
      value: "é\\n"
    },
    tags: [
      "a",
      "b"
    ]
  }];
  map<string, Line> lines = 3;
  repeated State states = 4 [
    packed = false,
    json_name = "history"
  ];
  google.protobuf.Any extra = 5;
  google.protobuf.Struct free = 6;

  oneof payment {
    google.type.Money cash = 7;
    bytes card = 8;
  }

  message Line {
    double weight = 1;
  }
}
message Receipt {}
enum State {
  NEW = 0;
  LOST = -1 [deprecated = true];
}

service Shop {
  rpc Buy (stream Order) returns (Receipt) {
    option deprecated = true;
  };
}
`;

export const LEGACY = `syntax = "proto2";

import "google/protobuf/descriptor.proto";

message Legacy {
  option (range).low = -1.5e-3;
  option (range).high = inf;

  required uint64 id = 1 [default = 18446744073709551615];
  optional bytes raw = 2 [default = "\\377\\000\\""];
  optional Kind kind = 3 [default = B];

  repeated group Part = 16 {
    optional int32 size = 1 [default = 0x10];
  }

  extensions 100 to max;
}
message Range {
  required double low = 1;
  required double high = 2;
}
enum Kind {
  A = 2;
  B = 1;
}

extend Legacy {
  repeated string tag = 100;
}
extend google.protobuf.MessageOptions {
  optional Range range = 50000;
}
`;

const times = (count: number, item: (i: number) => string, separator = "") =>
  Array.from({ length: count }, (_, i) => item(i + 1)).join(separator);
const delimited = (number: number, bytes: Uint8Array) => new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(bytes).finish();
const repeated = (count: number, hex: string) => Buffer.from(hex.repeat(count), "hex");
const fields = (count: number, type: string) => times(count, (i) => `${type} f${i}=${i};`);
const TARGET = `import "google/protobuf/any.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/descriptor.proto";
  message A { repeated Wide wide = 1; repeated E e = 2; repeated int64 n = 3; optional google.protobuf.Any any = 4;
    optional google.protobuf.Struct free = 5; map<string, Wide> by = 6; optional string text = 7; repeated A a = 8; extensions 9; }
  message Wide { ${fields(500, "repeated int32")} } enum E { ${fields(1000, "")} }
  extend A { repeated int32 x = 9; } extend google.protobuf.FileOptions { optional A o = 5000; }`;

const loading = (text: string, references?: Record<string, string>) => () => parse(text, references);
function decoding(bytes: Uint8Array) {
  const [schema, payload] = [parse(TARGET), Buffer.concat([Buffer.of(0), bytes])];
  return () => schema.decode(payload);
}
function encoding(json: string) {
  const schema = parse(TARGET);
  return () => schema.encode(json);
}

/** Calls whose input grows with `n`. */
export const GROWING: Record<string, (n: number) => () => unknown> = {
  "fields": (n) => loading(`${P3} message A { ${fields(n, "A")} }`),
  "optional fields": (n) => loading(`${P3} message A { ${fields(n, "optional bool")} }`),
  "constants": (n) => loading(`enum E { ${fields(n, "")} }`),
  "empty statements": (n) => loading(P3 + ";".repeat(10 * n)),
  "nested messages": (n) => loading("message A {".repeat(n) + "}".repeat(n)),
  "chained messages": (n) => () => {
    const schema = parse(`${P3} ${times(n, (i) => `message M${i} { repeated M${i % n + 1} m = 1; }`)}`);
    return schema.decode(schema.encode("{}"));
  },
  "chained imports": (n) =>
    loading('import "0";', Object.fromEntries(Array.from({ length: n + 1 }, (_, i) => [i, i < n ? `import public "${i + 1}";` : ";"]))),
  "defects": (n) => loading(`${P3} message A { ${times(n, (i) => `Unknown f${i}=1 [deprecated=1.5];`)} }`),
  "duplicate messages": (n) => loading("message A {}".repeat(n)),
  "option names": (n) => loading(`option ${"a.(b).".repeat(n)}c = 1;`),
  "nested maps": (n) => loading(`message A { ${"map<bool,".repeat(n)}A${">".repeat(n)} a = 1; }`),
  "numbers in options": (n) => () => parse(`option (o) = [${"1.0005e-30,".repeat(n)}];`).normalized(),
  "escapes": (n) => loading(`option java_package = "${"\\377".repeat(3 * n)}";`),
  "options": (n) =>
    loading(`${P3} import "confluent/meta.proto"; message A { ${times(n, (i) => `A f${i}=${i} [(confluent.field_meta).doc=""];`)} }`),
  "nested options": (n) => loading(`option a = ${"{a".repeat(n)}{}${"}".repeat(n)};`),
  "wide options": (n) => loading(`${TARGET} option (o) = { ${"wide {}".repeat(n)} };`),
  "extensions in options": (n) => loading(`${TARGET} option (o) = { ${"[x]: 1 ".repeat(n)} };`),
  "options in a descriptor": (n) =>
    loading(
      Buffer.from(
        delimited(5, Buffer.from(`\n\x01E${times(n, (i) => `\x12\x0e\n\x06V${10000 + i}\x10\0\x1a\x02\x08\x01`)}\x1a\x02\x10\x01`)),
      ).toString("base64"),
    ),
  "wide messages": (n) => decoding(repeated(n, "0a00")),
  "small messages": (n) => decoding(repeated(n, "4200")),
  "unexpected groups": (n) => decoding(repeated(n, "4344")),
  "wide map values": (n) => decoding(repeated(n, "3200")),
  "wide messages in a split Any": (n) =>
    decoding(Buffer.concat([delimited(4, delimited(1, Buffer.from("/A"))), delimited(4, delimited(2, repeated(n, "0a00")))])),
  "merged Structs": (n) => decoding(Buffer.from(times(n, (i) => `\x2a\x0d\n\x0b\n\x05${10000 + i}\x12\x02\x20\x01`))),
  "enum values": (n) => decoding(delimited(2, repeated(n, "e807"))),
  "packed numbers": (n) => decoding(delimited(3, repeated(10 * n, "01"))),
  "extension values": (n) => decoding(repeated(n, "4801")),
  "unknown fields": (n) => decoding(repeated(10 * n, "7801")),
  "control characters": (n) => decoding(delimited(7, repeated(50 * n, "01"))),
  "wide messages in JSON": (n) => encoding(`{"any":{"@type":"/A","wide":[${times(n, () => "{}", ",")}]}}`),
  "numbers in JSON": (n) => encoding(`{"n":[${"1,".repeat(10 * n)}1]}`),
  "keys in JSON": (n) => encoding(`{"free":{${times(n, (i) => `"k${i}":{}`, ",")}}}`),
  "digits in JSON": (n) => encoding(`{"n":["${"1".repeat(n)}"]}`),
  "text in JSON": (n) => encoding(`{"text":"${"a".repeat(50 * n)}"}`),
};
