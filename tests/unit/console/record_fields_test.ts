/** Tests how the console reads, proposes and compares the fields of records. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import type { ShownRecord } from "../../../console/records/bytes.ts";
import { CHANGES_MAX, changesBetween, predecessorsOf } from "../../../console/records/fields/changes.ts";
import { conditionOn, withCondition } from "../../../console/records/fields/condition.ts";
import { fieldAt, isContainer } from "../../../console/records/fields/field.ts";
import { parsePaths, type Path, pathText } from "../../../console/records/fields/path.ts";
import { proposeColumns } from "../../../console/records/fields/survey.ts";
import { compileFilter } from "../../../lib/search/filter/mod.ts";

function payload(text: string, length = Infinity) {
  const bytes = Buffer.from(text);
  return {
    format: "base64" as const,
    data: bytes.subarray(0, length).toBase64(),
    sizeBytes: bytes.length,
    truncated: length < bytes.length,
  };
}

const record = (value: unknown, rest: Partial<ShownRecord> = {}): ShownRecord => ({
  partition: 0,
  offset: 0,
  timestamp: 0,
  timestampType: "create",
  transaction: null,
  key: null,
  value: payload(typeof value === "string" ? value : JSON.stringify(value)),
  headers: [],
  truncated: false,
  ...rest,
});

const proposed = (recordOf: (n: number) => ShownRecord) => proposeColumns(Array.from({ length: 100 }, (_, n) => recordOf(n))).map(pathText);
const changes = (from: ShownRecord, to: ShownRecord) =>
  changesBetween(from, to).map(({ path, before, after }) => [pathText(path), before?.text, after?.text]);

test("parsePaths() reads what pathText() writes, and nothing else", () => {
  const step = fc.oneof(fc.nat(), fc.string(), fc.string({ unit: "binary" }), fc.constantFrom("in", "a", "0", '"],key'));
  const paths = fc.array(fc.array(step).map((steps) => ["value", ...steps]));
  fc.assert(fc.property(paths, (paths) => void expect(parsePaths(paths.map(pathText).join())).toEqual(paths)), { seed: 1 });
  for (const text of ["status", "value.", "key,x,value", 'value["\\x"]', "value[01]"]) expect(parsePaths(text)).toBeNull();
});

test("fieldAt() keeps digits, the order of names, and names that objects have anyway", () => {
  const odd = record('{"b":9007199254740993,"1":1.10,"__proto__":{"a":1},"b":2}');
  expect(fieldAt(odd, ["value"])!.children.map(({ text }) => text)).toEqual(["9007199254740993", "1.10", '{"a":1}', "2"]);
  expect(fieldAt(odd, ["value", "b"])!.text).toBe("2");
  expect(fieldAt(odd, ["value", "constructor"])).toBeUndefined();
});

test("fieldAt() treats invalid and very deep JSON as text", () => {
  for (const text of ['{"a":1', '{"a":1,}', "[INFO] started", "[1]// note", "[".repeat(100_000)]) {
    expect(fieldAt(record(text), ["value"])!.kind).toBe("string");
  }
});

test("fieldAt() reads JSON with a byte order mark or a control character, as filters do", async () => {
  for (const json of ['\ufeff{"a":1}', '{"a":1,"b":"it\u0092s"}']) {
    expect([fieldAt(record(json), ["value", "a"])?.text, await matches("value.a == 1", json)]).toEqual(["1", true]);
  }
});

test("fieldAt() finds the fields before a cut, and never takes a part of a value for all of it", () => {
  const json = '{"a":1,"b":{"c":[-123.5e3,true,"x\\u00e9\\"é"]},"d":null}';
  for (let length = '{"a":1,'.length; length < json.length; length++) {
    const cut = record("", { value: payload(json, length) });
    expect([length, fieldAt(cut, ["value", "a"])?.text]).toEqual([length, "1"]);
    expect(changesBetween(record(json), cut).filter(({ after }) => after && after.kind !== "raw")).toEqual([]);
  }
});

test("proposeColumns() passes over constants, long ids, times and copies of the key", () => {
  const event = (n: number) => ({
    specversion: "1.0",
    id: `9b1deb4d-3b7d-4bad-9bdd-${100_000_000_000 + n}`,
    time: new Date(n).toISOString(),
    sentMs: 1_760_000_000_000 + n,
    data: { order: `A-${n}`, status: n % 3 ? "paid" : "new", currency: "EUR", total: n * 1.5, customer: { id: n % 7, vip: n % 2 === 0 } },
  });
  expect(proposed((n) => record(event(n), { key: payload(`A-${n}`) })))
    .toEqual(["key", "value.data.status", "value.data.total", "value.data.customer.id", "value.data.customer.vip"]);
});

test("proposeColumns() shows a long type of event, and passes over fields that rarely change", () => {
  const event = (n: number) => ({ type: `com.example.shop.order.step${n % 3}`, isTest: n === 7, a: n % 2, b: n % 4, c: n % 5, d: n });
  expect(proposed((n) => record(event(n)))).toEqual(["value.type", "value.a", "value.b", "value.c"]);
});

test("proposeColumns() shows the id and the new row of a change from Debezium", () => {
  const wrapped = (payload: object) => JSON.stringify({ schema: { type: "struct" }, payload });
  const row = (id: number) => ({ id, name: `n${id}`, email: `user${id}@example.com`, age: id % 50 });
  const change = (n: number) => ({ before: row(n + 1), after: row(n), source: { txId: n >> 1, lsn: 80 * n }, op: "cu"[n % 2] });
  expect(proposed((n) => record(wrapped(change(n)), { key: payload(wrapped({ id: n })) })))
    .toEqual(["key.payload.id", ...["after.name", "after.email", "after.age", "op"].map((name) => `value.payload.${name}`)]);
});

test("proposeColumns() shows the whole value if most records have no field that differs", () => {
  expect(proposed(() => record({ a: 1 }))).toEqual(["value"]);
  expect(proposed((n) => record(n < 5 ? { n } : `line ${n}`))).toEqual(["value.n", "value"]);
});

test("changesBetween() finds changed, added and removed fields, also in repeated headers", () => {
  const headers = (...values: string[]) => ({ headers: values.map((value) => ({ key: "h", value: payload(value) })) });
  const from = record('{"same":{"x":1,"y":2},"id":9007199254740992,"type":1,"list":[1],"gone":null}', headers("a", "z"));
  const to = record('{"id":9007199254740993,"type":"1","list":[1,2],"same":{"y":2, "x":1}}', headers("b", "z"));
  expect(changes(from, to)).toEqual([
    ["value.id", "9007199254740992", "9007199254740993"],
    ["value.type", "1", "1"],
    ["value.list[1]", undefined, "2"],
    ["value.gone", "null", undefined],
    ["headers.h", "a", "b"],
  ]);
  expect(changes(record([]), record(new Array(1_000).fill(0)))).toHaveLength(CHANGES_MAX);
});

test("predecessorsOf() passes over aborted records", () => {
  const [first, aborted, last] = [record(1), record(2, { transaction: "aborted" }), record(3)];
  expect([...predecessorsOf([first, aborted, last])]).toEqual([[aborted, first], [last, first]]);
});

async function matches(filter: string, json: string) {
  const compiled = await compileFilter({ filter }, { filter: Infinity, regex: Infinity });
  return compiled.test({ partition: 0, offset: 0, timestamp: 0, key: null, value: Buffer.from(json), headers: [] });
}

test("conditionOn() writes filters that find the clicked record, or leave it out", async () => {
  const numbers = "0,-0,1.10,-3,1E+21,1e-7,9007199254740993,-9223372036854775808,18446744073709551615,123456789012345678901234567890";
  const names = '{"in":1,"if":1,"null":1,"a-b":1,"":1,"0":1,"size":1,"__proto__":1,"constructor":1,"prototype":1,"and":1,"é":1}';
  const text = JSON.stringify(['"\\/\b\f\n\0\u2028😀', "a and b = c", "42"]);
  const random = fc.sample(fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 2 }), { maxKeys: 2 }), { seed: 1, numRuns: 10 });
  const wrong: unknown[] = [];
  for (const json of [...numbers.split(",").map((n) => `{"n":${n}}`), names, text, '[[{"x":[null,true]}],{}]', JSON.stringify(random)]) {
    const [shown, paths] = [record(json), [["value"]] as Path[]];
    for (const path of paths) {
      const field = fieldAt(shown, path)!;
      paths.push(...field.children.map(({ name }) => [...path, name]));
      const operators = isContainer(field) ? [] : field.kind === "number" ? ["==", "!=", ">=", "<="] as const : ["==", "!="] as const;
      for (const operator of operators) {
        const filter = conditionOn(path, operator, field);
        const result = await matches(filter, json).catch(String);
        if (result !== (operator !== "!=")) wrong.push([filter, result]);
      }
    }
  }
  expect(wrong).toEqual([]);
});

test("withCondition() narrows a filter with alternatives or a comment", async () => {
  for (const filter of ["", "value.a == 1 || value.a == 2", "value.a == 1 ? true : false", 'value.a != "//" // note']) {
    const narrowed = withCondition(filter, "value.b");
    expect([await matches(narrowed, '{"a":1,"b":true}'), await matches(narrowed, '{"a":1,"b":false}')]).toEqual([true, false]);
  }
});
