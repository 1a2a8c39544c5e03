import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { InvalidPayload, InvalidSchema } from "../../lib/formats/format.ts";
import { COMMON_FILES, STANDARD_FILES } from "../../lib/formats/protobuf/well_known.ts";
import { seedCount } from "../support/seeds.ts";
import { GROWING, LEGACY, ORDER, P3, parse } from "./protobuf_samples.ts";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const base64 = (file: MessageInitShape<typeof FileDescriptorProtoSchema>) =>
  Buffer.from(toBinary(FileDescriptorProtoSchema, create(FileDescriptorProtoSchema, file))).toString("base64");
const descriptor = (text: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(parse(text).formatted("serialized")!, "base64"));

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
      outcome(() => parse(`${P3} import "b"; message A { C c = 1; }`, { c: base64({ messageType: [{ name: "C" }] }), b }));
    expect(load('import public "c";')).toBe("accepted");
    expect(load('import "c";')).toBe('A.c uses C: import "c"');
    expect(load('import "b";')).toContain("imports itself");
    expect(load("\n}")).toStartWith('in the import "b": line 2');
  });

  test.each([
    ["", "is empty"],
    ["AAAA", "neither .proto text nor"],
    ['edition = "2023";', "editions are not supported"],
    ["/* a", "end of the comment"],
    ['import "a', "end of the string"],
    ['import "package.json";', "add a reference"],
    ['import "http://localhost/a.proto";', "add a reference"],
    ["message A { int32 a = 1; }", '"optional"'],
    ["message A {} enum A { B = 0; }", "A is declared twice"],
    ["message A { optional int32 a = 1 [default = 1.5]; }", "A.a has an invalid default"],
    ["message A {} extend A { optional A a = 1; }", "extension range"],
    ["option java_package = 1;", "option java_package"],
    [`${P3} enum E { A = 1; }`, "number 0"],
    [`${P3} message A { constructor a = 1; }`, "unknown type constructor"],
    [`${P3} message A { A a = 0; }`, "A.a has the number 0"],
    [`${P3} message A { A a = 1; A b = 1; }`, "same number as a"],
    [`${P3} message A { A a = 2; reserved 1 to 3; }`, "reserved number"],
    [`${P3} message A { A a_b = 1; A aB = 2; }`, "JSON name"],
    [`${P3} message A { map<float, A> a = 1; }`, "key type"],
    [`${P3} message A { map<bool, AEntry> a = 1; }`, "AEntry"],
    [base64({ messageType: [{ name: "A {} message B" }] }), "invalid name"],
  ])("refuses %s", (text, message) => expect(outcome(() => parse(text))).toContain(message));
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

  test("become text without loss", () => {
    for (const serialized of [ORDER, LEGACY].map((text) => parse(text).formatted("serialized")!)) {
      expect(parse(parse(serialized).canonical).formatted("serialized")!).toBe(serialized);
    }
    expect(parse(parse(ORDER).formatted("serialized")!).normalized()).toBe(parse(ORDER).normalized());
  });

  test("keep the index of a message after a map entry", () => {
    const file = descriptor(ORDER);
    file.messageType[0]!.nestedType.reverse();
    const schema = parse(base64(file));
    for (const text of [schema.canonical, schema.normalized()]) expect(hex(parse(text).encode("{}", "Order.Line"))).toBe("040002");
    for (const index of [0, 2]) expect(schema.decode(Buffer.of(4, 0, index))).toBe('{"weight":0}');
  });
});

test("normalized() sorts Protobuf declarations, but keeps message indexes and the default of an enum", () => {
  const text = "message B { optional A b = 2; optional E a = 1; reserved 9, 8; } message A {} enum E { Z = 3; Y = 2; X = 1; }";
  expect(parse(`option (o).b = 1; option (o).a = [2]; ${text}`).normalized().replace(/\s+/g, " ")).toBe(
    " option (o) = { a: 2, b: 1 }; message B { reserved 8; reserved 9; optional .E a = 1; optional .A b = 2; } message A {} enum E { Z = 3; X = 1; Y = 2; } ",
  );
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
  const names = { reader: "the new schema", writer: "version 1" };
  const schema = (body: string) => parse(`${/required/.test(body) ? "" : P3} message A { ${body} } message B {} enum E { Z = 0; }`);

  test.each([
    ["int32 a = 1; A b = 2;", "optional E renamed = 1; B c = 3;", ""],
    ["string a = 1; A b = 2;", "repeated bytes a = 1; repeated A b = 2;", ""],
    ["map<int32, A> a = 1; map<bool, A> b = 2;", "map<int64, A> c = 1;", ""],
    ["A a = 1;", "oneof o { A a = 1; A b = 2; }", ""],
    ["oneof o { A a = 1; A b = 2; }", "oneof p { A a = 1; A b = 2; }", ""],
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
    expect(schema(reader).problemsReading(schema(writer), names).map(({ rule, path }) => `${rule} ${path}`).join()).toBe(expected);
  });

  test("compares packages and imported messages", () => {
    expect(parse("package a;").problemsReading(parse("package b;"), names)).toMatchObject([{ rule: "PACKAGE_CHANGED" }]);
    const using = (type: string) => parse(`${P3} import "b"; message A { B b = 1; }`, { b: `${P3} message B { ${type} id = 1; }` });
    expect(using("string").problemsReading(using("int32"), names)).toEqual([{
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
