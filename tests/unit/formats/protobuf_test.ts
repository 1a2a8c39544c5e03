import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { InvalidPayload, InvalidSchema } from "../../../lib/formats/format.ts";
import { COMMON_FILES, STANDARD_FILES } from "../../../lib/formats/protobuf/well_known.ts";
import { seedCount } from "../../support/seeds.ts";
import { GROWING, LEGACY, ORDER, P3, parse } from "./protobuf_samples.ts";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const base64 = (file: MessageInitShape<typeof FileDescriptorProtoSchema>) =>
  Buffer.from(toBinary(FileDescriptorProtoSchema, create(FileDescriptorProtoSchema, file))).toString("base64");
const descriptor = (text: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(parse(text).formatted("serialized")!, "base64"));

const NAMES = { reader: "the new schema", writer: "version 1" };
const CLOSED = 'edition = "2023"; enum E { option features.enum_type = CLOSED; X = 1; }';
const flat = (text: string) => text.replace(/\s+/g, " ").trim();

/** Returns the message of a refusal, or "accepted". Other errors fail the test. */
function outcome(action: () => unknown): string {
  try {
    action();
    return "accepted";
  } catch (error) {
    if (error instanceof InvalidSchema || error instanceof InvalidPayload) return error.message;
    throw error;
  }
}

describe("parseProtobuf()", () => {
  test("keeps everything except white space and comments", () => {
    for (const text of [ORDER, LEGACY, "\noption (undeclared).a = B;\n"]) {
      expect(parse(text.replace(/\n */g, " /* a */ // b\r\n")).canonical).toBe(text);
    }
  });

  test("knows the well-known imports", () => {
    const imports = [...STANDARD_FILES.keys(), ...COMMON_FILES.keys()].map((path) => `import "${path}";`).join("");
    const schema = parse(`${P3} ${imports} message A { google.protobuf.Timestamp at = 1; google.type.Month month = 2; }`);
    expect(hex(schema.encode('{"at":"1970-01-01T00:00:05Z","month":"MAY"}'))).toBe("000a0208051005");
  });

  test("sees the types of direct and public imports only", () => {
    const load = (b: string) =>
      parse(`${P3} import "b"; message A { C c = 1; }`, { c: base64({ messageType: [{ name: "C" }] }), b }).defects().join();
    expect(load('import public "c";')).toBe("");
    expect(load('import "c";')).toBe('A.c uses C: import "c"');
    expect(load('import "b";')).toBe('A.c uses C: import "c"');
    expect(outcome(() => load("\n}"))).toStartWith('in the import "b": line 2');
  });

  test.each([
    ["AAAA", "neither .proto text nor"],
    ['edition = "2022";', '"2023" or "2024"'],
    ['edition = "2023"; message A { optional A a = 1; }', "features.field_presence"],
    ["enum E { A = 2147483648; }", "32 bits"],
    ["/* a", "end of the comment"],
    ['import "a', "end of the string"],
    ["message A { int32 a = 1; }", '"optional"'],
    [base64({ messageType: [{ name: "A {} message B" }] }), "invalid name"],
  ])("refuses %s", (text, message) => expect(outcome(() => parse(text))).toContain(message));

  test.each([
    ["", "is empty"],
    ['import "package.json"; message A { optional B b = 1; }', "add a reference"],
    ["message A {} enum A { B = 0; }", "A is declared twice"],
    ["message A { optional int32 a = 1 [default = 1.5]; }", "A.a has an invalid default"],
    ["message A {} extend A { optional A a = 1; }", "extension range"],
    ["option java_package = 1;", "option java_package"],
    [`${P3} enum E { A = 1; }`, "number 0"],
    [`${P3} message A { constructor a = 1; }`, "unknown type constructor"],
    [`${P3} message A { 1 a = 1; }`, "unknown type 1"],
    [`${P3} message A { A a = 0; }`, "A.a has the number 0"],
    [`${P3} message A { A a = 1; A b = 1; }`, "same number as a"],
    [`${P3} message A { A a = 2; reserved 1 to 3; }`, "reserved number"],
    [`${P3} message A { A a_b = 1; A aB = 2; }`, "JSON name"],
    [`${P3} message A { map<float, A> a = 1; }`, "key type"],
    [`${P3} message A { map<bool, AEntry> a = 1; }`, "AEntry"],
    [`${P3} enum E { Z = 0; } enum F { Z = 0; }`, "Z is declared twice"],
    [`${P3} enum E {} message A { E e = 1; }`, "E is empty"],
    [`${P3} message A { oneof o {} }`, "A.o is empty"],
    [`${P3} message A { oneof o { map<bool, A> a = 1; } }`, "cannot be a map"],
    [`${P3} message A { map<bool, B> a = 1; }`, "unknown type B"],
    [`${P3} message A-1 { A-1 a-b = 1; }`, "invalid name"],
    [`${P3} message A {} service A { rpc Get (B) returns (A); }`, "unknown type B"],
    [`${P3} option features.enum_type = CLOSED;`, "has features"],
    ['edition = "2023"; message A { int32 a = 1 [features.field_presence = IMPLICIT, default = 3]; }', "implicit presence"],
    [`${CLOSED} message A { message B { E e = 1 [features.field_presence = IMPLICIT]; } }`, "A.B.e cannot use this closed enum"],
    [`${CLOSED} message A { map<string, E> e = 1; }`, "closed enum"],
    ['edition = "2023"; message A { oneof o { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; } }', "is in a oneof"],
    ['edition = "2023"; enum E { A = 1; }', "number 0"],
  ])("keeps a stored %s working, but names its defect", (text, message) => {
    const schema = parse(text);
    expect(schema.defects().join()).toContain(message);
    for (const same of [schema.normalized(), schema.formatted("serialized")!]) {
      expect(parse(same).problemsReading(schema, NAMES)).toEqual([]);
    }
  });

  test.each([
    `${P3} import "validate/validate.proto"; message A { string a = 1 [(validate.rules).string.min_len = 1]; }`,
    `${P3} import "confluent/meta.proto"; message A { A a = 1 [(confluent.field_meta) = { doc: ["a", "b"] }]; }`,
    `${P3} package my-shop; enum E { LOST = -1; NEW = 0; } message A { E e = 1; }`,
    "message A { optional A a_b = 1; optional A aB = 2; }",
    `${CLOSED} enum F { option features.enum_type = CLOSED; Z = 0; } message A { E e = 1; repeated E l = 2; map<string, F> m = 3; }`,
  ])("finds no defect in %s", (text) => expect(parse(text).defects()).toEqual([]));

  test("keeps the enums of an edition open after its text has lost the first line", () => {
    const [message, constants] = ["message A { E e = 1; }", "enum E { Z = 0; }"];
    const stored = (text: string, references = {}) => parse(`edition = "2023"; ${text}`, references).normalized();
    const references = { e: stored(constants) };
    for (const schema of [parse(stored(message + constants)), parse(stored(`import "e"; ${message}`, references), references)]) {
      expect(schema.decode(Uint8Array.of(0, 8, 7))).toBe('{"e":7}');
    }
    expect(parse(`syntax = "proto2"; message A { optional E e = 1; } ${constants}`).decode(Uint8Array.of(0, 8, 7))).toBe("{}");
  });

  test.each([
    ["message B { bytes b = 1 [features.field_presence = IMPLICIT, default = LONG]; }", {}, "0a00"],
    ["message B { extensions 1; } extend B { bytes b = 1 [default = LONG]; }", { "[b]": "" }, "0a020a00"],
  ])("counts a long default for each message: %s", (text, item, bytes) => {
    const schema = parse(`edition = "2023"; message A { repeated B list = 1; } ${text.replace("LONG", `"${"x".repeat(10_000)}"`)}`);
    expect(() => schema.encode(JSON.stringify({ list: Array(500).fill(item) }))).toThrow("too large");
    expect(() => schema.decode(Buffer.from(`00${bytes.repeat(500)}`, "hex"))).toThrow("too large");
  });

  test("does not count the defects of a reference", () => {
    expect(parse(`${P3} import "e"; message A { E e = 1; }`, { e: `${P3} enum E { X = 1; }` }).defects()).toEqual([]);
  });

  test.each([
    ["enum E { V = 3; X = 1; } enum F { Z = 0; X = 2; } message A { E e = 1; F f = 2; }", "08011002", '{"e":"X","f":"X"}'],
    ["message A { int32 a_b = 1; string aB = 2; }", "0801120178", '{"a_b":1,"aB":"x"}'],
    ["message A { google.protobuf.Duration d = 1; }", "0a020805", '{"d":"5s"}'],
    ["message A { B b = 1; int32 c = 2; string d = 2; }", "1007", '{"c":7}'],
    ['import public "google/type/decimal.proto";', "0a0131", '{"value":"1"}'],
  ])("converts the records of a stored %s", (text, bytes, json) => {
    expect(parse(P3 + text).decode(Buffer.from(`00${bytes}`, "hex"))).toBe(json);
    expect(hex(parse(P3 + text).encode(json))).toBe(`00${bytes}`);
  });
});

describe("Protobuf descriptors", () => {
  test("have map entries, oneofs for optional fields, and exact defaults", () => {
    const order = descriptor(ORDER).messageType[0]!;
    expect([...order.nestedType, ...order.oneofDecl].map(({ name }) => name)).toEqual(["Line", "LinesEntry", "payment", "_note"]);
    expect(order.field[1]).toMatchObject({ proto3Optional: true, oneofIndex: 1, options: { $unknown: [{ no: 1088 }] } });
    expect(descriptor(LEGACY).messageType[0]!.field.map((field) => field.defaultValue)).toEqual([
      "18446744073709551615",
      '\\377\\000\\"',
      "B",
      "",
    ]);
  });

  test("keep the index of a message after a map entry", () => {
    const file = descriptor(ORDER);
    file.messageType[0]!.nestedType.reverse();
    const schema = parse(base64(file));
    expect(hex(schema.encode("{}", "Order.Line"))).toBe("040002");
    for (const index of [0, 2]) expect(schema.decode(Buffer.of(4, 0, index))).toBe('{"weight":0}');
  });

  test("lose their groups, but still read them", () => {
    const schema = parse(parse(LEGACY).formatted("serialized")!);
    expect(schema.canonical).toContain("repeated .Legacy.Part part = 16");
    const json = '{"id":"1","part":[{"size":2},{}]}';
    expect(schema.decode(parse(LEGACY).encode(json))).toBe(json);
    expect(schema.problemsReading(parse(LEGACY), NAMES)).toEqual([]);
    const nested = Buffer.from(`00${"0b".repeat(30_000)}${"0c".repeat(30_000)}`, "hex");
    expect(outcome(() => parse("message A { optional A a = 1; }").decode(nested))).toContain("recursion depth");
  });
});

/** The expected texts are those of Confluent Schema Registry 8.3.1, with less white space. */
describe("Protobuf texts", () => {
  const RULES = `import "google/protobuf/descriptor.proto"; package p; message R { optional R r = 1; repeated int32 n = 2; }
    extend google.protobuf.FileOptions { optional R one = 5000; repeated R many = 5001; }`;
  const META = '[(confluent.field_meta) = { tags: "t", params: { key: "scale", value: "2" } }, (own) = 1, lazy = true, deprecated = true]';
  const OWN = 'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { int32 own = 5000; }';

  test.each([
    [
      'import weak "w"; message A { reserved 2 to 2; optional string a = 010 [json_name = "b", default = 5, deprecated = true]; }',
      'message A { reserved 2 to 2; optional string a = 10 [ deprecated = true, default = "5", json_name = "b" ]; }',
    ],
    [
      'message A { optional group G = 1 {} optional bytes b = 2 [default = "abc"]; }',
      "message A { optional bytes b = 2 [default = abc]; optional group G = 1 {} }",
    ],
    [
      'option (a) = { b: 1 b: 2 c {} d: [] }; option (e) = [X]; option (f) = \'a\\x41\\351\\q"\' "\\v";',
      'option (a) = { b: [ 1, 2 ], c: { }, d: [ ] }; option (e) = [X]; option (f) = "aAéq\\"\\v";',
    ],
  ])("canonical of %s", (text, expected) => {
    const { canonical } = parse(text);
    expect(flat(canonical)).toBe(expected);
    expect(parse(canonical).canonical).toBe(canonical);
  });

  test("canonical of a descriptor has only standard options and those of Confluent", () => {
    const text = `${P3} import "confluent/meta.proto"; import "own"; message A { A a_b = 1 ${META}; }`;
    expect(flat(parse(parse(text, { own: P3 + OWN }).formatted("serialized")!, { own: P3 + OWN }).canonical)).toEndWith(
      '.A a_b = 1 [ deprecated = true, (confluent.field_meta) = { params: [ { value: "2", key: "scale" } ], tags: [ "t" ] } ]; }',
    );
  });

  test.each([
    [
      "message B { optional A b = 2; optional F a = 1; reserved 9, 8; } message A {} enum F { Z = 0; Y = 2; X = -1; } enum E { W = 1; }",
      "message B { reserved 8; reserved 9; optional .F a = 1; optional .A b = 2; } message A {} enum F { X = -1; Z = 0; Y = 2; } enum E { W = 1; }",
    ],
    [
      "option (a) = [0x1F, 017, 1.50, 1e3, 0.0625, 0.00001, 1234567.1, -2.0005000001, -inf];",
      "option (a) = [ 31, 15, 1.5, 1000, 0.062, 0, 1234567.125, -2.001, -inf ];",
    ],
    [
      'package p; import "rules"; import "rules"; option (one).n = 2; option (many).n = 1; option (one) = { r {}, n: [2, 1] }; option (x).b = 1; option (x).a = 1;',
      'package p; import "rules"; option (p.many) = { n: 1 }; option (p.one) = { n: [ 2, 1 ], r: { } }; option (x).b = 1; option (x).a = 1;',
    ],
    [
      "message A { repeated BEntry b = 1; message BEntry { option map_entry = true; optional bool key = 1; optional C value = 2; } message C {} }",
      "message A { map<bool, .A.C> b = 1; message C {} }",
    ],
    [
      "message A {} service T { rpc Z (A) returns (A); rpc Y (A) returns (A); } service S {}",
      "message A {} service T { rpc Z (.A) returns (.A); rpc Y (.A) returns (.A); } service S {}",
    ],
  ])("normalized() of %s", (text, expected) => {
    const normalized = parse(text, { rules: RULES }).normalized();
    expect(flat(normalized)).toBe(expected);
    expect(parse(normalized, { rules: RULES }).normalized()).toBe(normalized);
  });

  test("canonical leaves out the usual JSON name, unlike Confluent's registry", () => {
    expect(flat(parse('message A { optional A a_b = 1 [json_name = "aB"]; }').canonical)).toBe("message A { optional A a_b = 1; }");
  });

  test("ignore_extensions leaves out extensions and custom options", () => {
    const text =
      "option (a) = 1; message A { optional A a = 1 [(b) = 2, (confluent.field_meta).doc = 'd']; extensions 9; } extend A { optional A x = 9; }";
    expect(flat(parse(text).formatted("ignore_extensions")!)).toBe('message A { optional A a = 1 [(confluent.field_meta).doc = "d"]; }');
  });
});

describe("Protobuf editions", () => {
  const EDITION = `edition = "2024";

import option "missing.proto";

option features.field_presence = IMPLICIT;

export message A {
  reserved old;

  int32 implicit = 1;
  int32 explicit = 2 [features.field_presence = EXPLICIT];
  repeated int32 packed = 3;
  repeated int32 expanded = 4 [features.repeated_field_encoding = EXPANDED];
  A delimited = 5 [features.message_encoding = DELIMITED];
  repeated E closed = 6;
  string checked = 7;
  string unchecked = 8 [features.utf8_validation = NONE];
}
local enum E {
  option features.enum_type = CLOSED;
  X = 1;
}
`;

  test("keep their text, and have the same normalized text as their descriptor", () => {
    const schema = parse(EDITION);
    expect([schema.canonical, schema.defects()]).toEqual([EDITION, []]);
    expect(descriptor(EDITION)).toMatchObject({
      syntax: "editions",
      edition: 1001,
      messageType: [{ visibility: 2, reservedName: ["old"] }],
    });
    expect(parse(base64(descriptor(EDITION))).normalized()).toBe(schema.normalized());
  });

  test("follow their features as text and as descriptor", () => {
    for (const schema of [parse(EDITION), parse(base64(descriptor(EDITION)))]) {
      const bytes = schema.encode('{"implicit":0,"explicit":0,"packed":[1,2],"expanded":[1,2],"delimited":{"implicit":1}}');
      expect(hex(bytes)).toBe("0010001a020102200120022b08012c");
      const decode = (bytes: string) => JSON.parse(schema.decode(Buffer.from(`00${bytes}`, "hex")));
      expect(decode("2b08012c4201ff")).toMatchObject({ delimited: { implicit: 1 }, unchecked: "\ufffd" });
      expect(outcome(() => decode("3a01ff"))).toContain("not a valid A");
      expect(outcome(() => schema.encode('{"closed":[2]}'))).toContain("closed");
    }
  });

  test.each([
    [`${P3} message A { int32 a = 1; repeated int32 b = 2; }`, "int32 a = 1; repeated int32 b = 2;", ""],
    ["message A { required A a = 1; }", "A a = 1 [features.field_presence = LEGACY_REQUIRED];", ""],
    ["message A { optional group G = 1 {} }", "G g = 1 [features.message_encoding = DELIMITED]; message G {}", ""],
    ["message A { optional group G = 1 {} }", "G g = 1; message G {}", "FIELD_KIND_CHANGED"],
    [`${P3} message A { A a = 1; }`, "A a = 1 [features.message_encoding = DELIMITED];", "FIELD_KIND_CHANGED"],
    [`${P3} message A {}`, "A a = 1 [features.field_presence = LEGACY_REQUIRED];", "REQUIRED_FIELD_ADDED"],
  ])("compare %s with %s", (writer, reader, expected) => {
    const problems = parse(`edition = "2023"; message A { ${reader} }`).problemsReading(parse(writer), NAMES);
    expect(problems.map(({ rule }) => rule).join()).toBe(expected);
  });
});

describe("Protobuf records", () => {
  test("keep their JSON", () => {
    const order = '{"order_id":"-1","note":"","lines":{"__proto__":{"weight":0.1}},"states":["LOST",7],' +
      '"extra":{"weight":2,"@type":"type.googleapis.com/shop.Order.Line"},"free":{"__proto__":{"a":[1,null]}},"card":"AQI="}';
    const odd =
      `${P3} message __proto__ { bool __proto__ = 1; bool constructor = 2 [json_name = "'];throw 1//"]; optional bool has_own_property = 3; }`;
    const legacy = '{"id":"1","part":[{"size":2}],"[tag]":["a"]}';
    for (const [text, json] of [[ORDER, order], [LEGACY, legacy], [odd, '{"__proto__":true,"constructor":true}']] as const) {
      expect(parse(text).decode(parse(text).encode(json))).toBe(json);
    }
  });

  test("keep all digits of integers", () => {
    const schema = parse(ORDER);
    for (const id of ["9007199254740993", "1234567890123456800"]) {
      expect(schema.decode(schema.encode(`{"orderId":${id}}`))).toContain(`"${id}"`);
    }
  });

  test("start with message indexes", () => {
    expect([undefined, "shop.Receipt", "Order.Line"].map((name) => hex(parse(ORDER).encode("{}", name)))).toEqual(["00", "0202", "040000"]);
    expect(outcome(() => parse(ORDER).encode("{}", "B"))).toContain("such as shop.Order");
  });

  describe("of a nested type after map fields", () => {
    const TYPES = "message A { string a = 1; } message B { string b = 1; } message C { int32 c = 1; } message D { int32 d = 2; }";
    const text = (maps: string) => `${P3} message P { ${maps} ${TYPES} }`;
    const ONE_MAP = text("map<string, string> m = 1;");
    const TWO_MAPS = text("map<string, string> m = 1; map<string, string> n = 2;");
    const file = descriptor(ONE_MAP);
    file.messageType[0]!.nestedType.unshift(file.messageType[0]!.nestedType.pop()!);
    const decode = (schema: string, index: number, fields: string) =>
      parse(schema).decode(Buffer.concat([Buffer.of(4, 0, 2 * index), Buffer.from(fields, "hex")]));

    test.each([
      ["Go, where only one type is possible", ONE_MAP, 4, "", '{"d":0}'],
      ["Go, where the usual type has another wire type", ONE_MAP, 2, "0a0178", '{"b":"x"}'],
      ["Go, where the usual type lacks the field", ONE_MAP, 3, "0807", '{"c":7}'],
      ["Go, after two maps", TWO_MAPS, 4, "0807", '{"c":7}'],
      ["JavaScript, with a descriptor", base64(file), 3, "1007", '{"d":7}'],
      ["Java, where two types fit a text", ONE_MAP, 1, "0a0178", '{"b":"x"}'],
      ["Java, where two types fit a descriptor", base64(file), 1, "0a0178", '{"a":"x"}'],
      ["Java, with a field that no type has", ONE_MAP, 3, "10071801", '{"d":7}'],
    ])("are read from %s", (_, schema, index, fields, json) => expect(decode(schema, index, fields)).toBe(json));

    test("are refused if several types fit, but not the usual one", () => {
      expect(outcome(() => decode(TWO_MAPS, 2, "0a0178"))).toContain("can be a P.A or a P.B");
      expect(outcome(() => decode(TWO_MAPS, 4, ""))).toContain("can be a P.C or a P.D");
      expect(outcome(() => decode(ONE_MAP, 5, ""))).toContain("no message with the index 5");
    });
  });

  test.each([["", "indexes"], ["01", "negative"], ["0208", "index 4"], ["001001", "note has wire type 0"], [
    "00120561",
    "not a valid shop.Order",
  ]])(
    "refuse the bytes %s",
    (bytes, message) => expect(outcome(() => parse(ORDER).decode(Buffer.from(bytes, "hex")))).toContain(message),
  );

  test.each([["{}", "Legacy.id"], ['{"id":1.5}', "Legacy.id"], ['{"id":1,"typo":1}', "typo"], ["{", "not valid JSON"]])(
    "refuse the JSON %s",
    (json, message) => expect(outcome(() => parse(LEGACY).encode(json))).toContain(message),
  );
});

describe("problemsReading() of Protobuf", () => {
  const schema = (body: string) => parse(`${/required/.test(body) ? "" : P3} message A { ${body} } message B {} enum E { Z = 0; }`);

  test.each([
    ["int32 a = 1; A b = 2;", "optional E renamed = 1; B c = 3;", ""],
    ["string a = 1; A b = 2;", "repeated bytes a = 1; repeated A b = 2;", ""],
    ["map<int32, A> a = 1; map<bool, A> b = 2;", "map<int64, A> c = 1;", ""],
    ["A a = 1;", "oneof o { A a = 1; A b = 2; }", ""],
    ["oneof o { A a = 1; A b = 2; }", "oneof p { A a = 1; A b = 2; }", ""],
    ["int32 a = 1;", "repeated int32 a = 1;", ""],
    ["optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED A.a"],
    ["int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED A.a"],
    ["A a = 1;", "bytes a = 1;", "FIELD_KIND_CHANGED A.a"],
    ["map<bool, A> a = 1;", "map<bool, B> a = 1;", "FIELD_NAMED_TYPE_CHANGED A.a.value"],
    ["repeated bool a = 1;", "bool a = 1;", "FIELD_NUMERIC_LABEL_CHANGED A.a"],
    ["optional A a = 1;", "required A a = 1;", "REQUIRED_FIELD_ADDED A.a"],
    ["required A a = 1;", "", "REQUIRED_FIELD_REMOVED A.a"],
    ["message C {}", "", "MESSAGE_REMOVED A.C"],
    ["oneof o { A a = 1; A b = 2; }", "oneof o { A a = 1; }", "ONEOF_FIELD_REMOVED A.b"],
    ["A a = 1; A b = 2;", "oneof o { A a = 1; A b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF A.b"],
    ["A a = 1; oneof o { A b = 2; }", "oneof o { A a = 1; A b = 2; }", "FIELD_MOVED_TO_EXISTING_ONEOF A.a"],
  ])("compares %s with %s", (writer, reader, expected) => {
    expect(schema(reader).problemsReading(schema(writer), NAMES).map(({ rule, path }) => `${rule} ${path}`).join()).toBe(expected);
  });

  test("compares the fields of a type that moves to another package", () => {
    const using = (name: string, type: string) =>
      parse(`${P3} import "b"; message A { ${name}.B b = 1; ${name}.E e = 2; }`, {
        b: `${P3} package ${name}; message B { ${type} id = 1; } enum E { Z = 0; }`,
      });
    expect(using("v2", "int32").problemsReading(using("v1", "int32"), NAMES)).toEqual([]);
    expect(using("v2", "string").problemsReading(using("v1", "int32"), NAMES)).toMatchObject([{ path: "v1.B.id" }]);
  });

  test("compares packages and imported messages", () => {
    expect(parse("package a;").problemsReading(parse("package b;"), NAMES)).toMatchObject([{ rule: "PACKAGE_CHANGED" }]);
    const using = (type: string) => parse(`${P3} import "b"; message A { B b = 1; }`, { b: `${P3} message B { ${type} id = 1; }` });
    expect(using("string").problemsReading(using("int32"), NAMES)).toEqual([{
      rule: "FIELD_SCALAR_KIND_CHANGED",
      path: "B.id",
      message:
        "the field id (number 1) is string in the new schema but int32 in version 1: keep the type, or add a field with a new number",
    }]);
  });
});

describe("hostile Protobuf input", () => {
  test.each(Object.entries(GROWING))("has a limit for %s", (_, prepare) => {
    expect(outcome(prepare(3))).toBe("accepted");
    expect(outcome(prepare(30_000))).toMatch(/too large|more than|at most|imports deep|not a 64-bit/);
  });

  test("is refused, or gives texts that parse to themselves", () => {
    const samples = [ORDER, LEGACY].flatMap((text) => [[text, "utf8"], [parse(text).formatted("serialized")!, "base64"]] as const);
    fc.assert(
      fc.property(fc.constantFrom(...samples), fc.nat(), fc.nat(), ([sample, encoding], to, from) => {
        const bytes = Buffer.from(sample, encoding);
        bytes[to % bytes.length] = bytes[from % bytes.length]!;
        if (outcome(() => parse(bytes.toString(encoding))) !== "accepted") return;
        const schema = parse(bytes.toString(encoding));
        expect(parse(schema.canonical).canonical).toBe(schema.canonical);
        expect(parse(schema.normalized()).normalized()).toBe(schema.normalized());
      }),
      { seed: 1, numRuns: seedCount(200), unbiased: true },
    );
  });
});
