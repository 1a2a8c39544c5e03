/** Tests how the console prints and exports the bytes of records. */
import { expect, test } from "bun:test";
import { prettyJson, type ShownRecord } from "../../../console/records/bytes.ts";
import { csvLine, jsonLine } from "../../../console/records/export.ts";

const payload = (content: string | number[]) => {
  const bytes = Buffer.from(content);
  return { format: "base64" as const, data: bytes.toString("base64"), sizeBytes: bytes.length, truncated: false };
};
const record: ShownRecord = {
  partition: 1,
  offset: 2,
  timestamp: "9007199254740993",
  transaction: null,
  timestampType: "create",
  key: payload([0xff]),
  value: payload('=SUM("a")'),
  headers: [{ key: "bom", value: payload("\ufeff") }],
  truncated: false,
};

test("prettyJson() changes only white space", () => {
  expect(prettyJson('{"a": 1.10,"a":[ ],"b":["x, \\" {",9007199254740993]}'))
    .toBe('{\n  "a": 1.10,\n  "a": [],\n  "b": [\n    "x, \\" {",\n    9007199254740993\n  ]\n}');
  expect(prettyJson("{")).toBeNull();
});

test("jsonLine() loses no byte and no digit", () => {
  expect(JSON.parse(jsonLine("t", record))).toMatchObject({
    timestamp: "9007199254740993",
    keyBase64: "/w==",
    headers: [{ value: "\ufeff" }],
  });
});

test("csvLine() quotes cells and disarms formulas", () => {
  expect(csvLine({ ...record, headers: [] })).toBe(`1,2,9007199254740993,"base64:/w==","'=SUM(""a"")","[]"\r\n`);
});

test("a record with a schema is exported decoded in CSV, and as its bytes in JSON lines", () => {
  const decoded = { schemaId: 1, subject: null, version: null, json: "[7]", truncated: false, problem: null };
  const withSchema = { ...record, value: { ...payload([0xff]), decoded } };
  expect(csvLine(withSchema)).toContain(',"[7]",');
  expect(JSON.parse(jsonLine("t", withSchema)).valueBase64).toBe("/w==");
});
