/** `barnabas schema`, `--encode` and `--decode`, against an embedded broker. */
import { afterEach, beforeEach, expect, setDefaultTimeout, test } from "bun:test";
import { ID, NOTE, OPTIONAL_NOTE, record, startRegistry } from "../../support/registry/support.ts";
import { runWith, type World } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

const files = {
  "1.avsc": record([ID]).schema,
  "2.avsc": record([ID, OPTIONAL_NOTE]).schema,
  "bad.avsc": record([ID, NOTE]).schema,
  "key.schema.json": '{"type":"string"}',
  "unit.proto": 'syntax = "proto3"; enum Unit { EUR = 0; USD = 1; }',
  "money.proto": 'syntax = "proto3"; import "unit.proto"; message Money { Unit unit = 1; }',
  "order.proto": 'syntax = "proto3"; import "money.proto"; message Other {} message Order { Money total = 1; }',
};

let registry: Awaited<ReturnType<typeof startRegistry>>;
beforeEach(async () => {
  registry = await startRegistry();
  await ok("topic create t --partitions 1");
  expect(await ok("schema register t-value 1.avsc")).toBe('The schema is version 1 of "t-value", with id 1\n');
});
afterEach(() => registry.broker.close());

function run(line: string, world: World = {}) {
  const env = { BARNABAS_BOOTSTRAP: registry.broker.bootstrapServers, BARNABAS_SCHEMA_REGISTRY_URL: registry.broker.schemaRegistryUrl! };
  return runWith({ isReal: true, env, files, ...world }, ...line.split(" "));
}
async function ok(line: string, world: World = {}): Promise<string> {
  const { out, error, code } = await run(line, world);
  expect(code, error).toBe(0);
  return out;
}
const json = async (line: string) => JSON.parse(await ok(`${line} --json`));
const failure = (code: number, text: string) => ({ code, error: expect.stringContaining(text) });

test("schema list, show and completion find subjects and versions", async () => {
  await ok("schema register t-value 2.avsc");
  await ok("schema register a/b? key.schema.json");
  expect(await ok("schema list")).toBe("SUBJECT  VERSION  ID  TYPE\na/b?           1   3  JSON\nt-value        2   2  AVRO\n");
  expect(await json("schema list t-value")).toMatchObject([{ version: 1 }, { version: 2 }]);
  expect(await ok("schema show t-value")).toBe(`${files["2.avsc"]}\n`);
  expect(await ok("schema show t-value --version 1")).toBe(`${files["1.avsc"]}\n`);
  expect(await ok("schema show --id 3")).toBe(`${files["key.schema.json"]}\n`);
  expect(await ok("__complete bash -- schema show t")).toStartWith("t-value\t");
});

test("schema check and register follow the settings of schema config", async () => {
  await ok("schema check t-value 2.avsc");
  expect(await run("schema check typo bad.avsc")).toMatchObject(failure(0, "does not exist yet"));
  expect(await run("schema check t-value bad.avsc")).toMatchObject({ code: 1, out: expect.stringContaining("note") });
  expect(await run("schema register t-value bad.avsc")).toMatchObject(failure(1, "READER_FIELD_MISSING_DEFAULT_VALUE"));
  expect(await json("schema config t-value --compatibility none")).toEqual({ compatibility: "NONE", mode: "READWRITE" });
  await ok("schema check t-value bad.avsc");
  expect(await json("schema config t-value --compatibility default")).toMatchObject({ compatibility: "BACKWARD" });
  expect(await run("schema config --mode IMPORT")).toMatchObject({ code: 1 });
  expect(await json("schema config --mode IMPORT --force")).toMatchObject({ mode: "IMPORT" });
});

test("schema delete keeps the id, unless it is permanent", async () => {
  await ok("schema register t-value 2.avsc");
  expect(await json("schema delete t-value --version 2 --permanent -y")).toMatchObject({ versions: [2] });
  await ok("schema delete t-value -y");
  expect(await json("schema list")).toEqual([]);
  expect(await json("schema list --deleted")).toMatchObject([{ version: 1 }]);
  await ok("schema show --id 1");
  await ok("schema delete t-value --permanent -y");
  expect(await run("schema show --id 1")).toMatchObject(failure(1, "not found"));
});

test("commands explain wrong input", async () => {
  for (
    const [line, code, text] of [
      ["schema delete t-value", 64, "--yes"],
      ["schema show", 64, "SUBJECT and --id"],
      ["schema register a a.json", 64, "--type"],
      ["schema register a missing.avsc", 1, "Cannot read"],
      ["schema config . --mode READONLY", 64, "Invalid subject"],
      ["schema config --mode on", 64, "READWRITE"],
      ["schema list -X basic.auth.user.info=a:b", 64, "other users can see"],
      ["produce other --encode {}", 1, "schema register other-value"],
      ["produce t --encode --value-message A {}", 64, "Protobuf"],
      ['produce t --encode {"id":1} {"id":true}', 1, 'value of argument 2 with version 1 of "t-value"'],
    ] as const
  ) expect(await run(line)).toMatchObject(failure(code, text));
});

test("consume and search decode only on request, and give a hint on a terminal", async () => {
  await ok("schema register t-key key.schema.json");
  await ok('produce t --encode --key "k" -Z gone {"id":1} {"id":9007199254740993} gone');
  await ok("produce t plain");
  expect(await ok("consume t --decode -F %k=%v;")).toBe('"k"={"id":1};"k"={"id":9007199254740993};"k"=;=plain;');
  expect(await ok("search t --decode --filter int(value.id)>1 -F %o")).toBe("1");
  expect(await ok("consume t -n 1 --decode-only value -F %k%v")).toBe('\0\0\0\0\x02"k"{"id":1}');
  expect(await run("consume t -n 1")).toMatchObject({ out: "\0\0\0\0\x01\x02\n", error: expect.not.stringContaining("--decode") });
  expect((await run("search t --filter int(value.id)>1", { isOutTerminal: true })).error).toContain("Add --decode");
  expect(await run("search t --filter int(value.id)>1")).toMatchObject({
    code: 1,
    error: expect.stringContaining("2 records with a schema"),
  });
  expect(await run("search t --filter int(value.id)>1 --skip-errors")).toMatchObject({ code: 0, out: "" });
  expect(await run("search t 9007199254740993")).toMatchObject({ out: "", error: expect.stringContaining("Add --decode") });
  expect((await run("consume t --decode", { isOutTerminal: true })).error).toBe("");
});

test("produce and consume follow indirect references", async () => {
  await ok("schema register unit unit.proto");
  await ok("schema register money money.proto --reference unit.proto=unit");
  await ok("schema register order order.proto --reference money.proto=money:1");
  await ok('produce t --value-schema order:1 --value-message Order {"total":{"unit":1}}');
  expect(await ok("consume t --decode")).toBe('{"total":{"unit":"USD"}}\n');
});

test("a record with a GUID in its header can be decoded and encoded again", async () => {
  const id = Buffer.from(`01${(await json("schema show t-value")).guid.replaceAll("-", "")}`, "hex").toString("base64");
  await ok("produce t -F json", { input: JSON.stringify({ value: "\x0e", headers: [{ key: "__value_schema_id", valueBase64: id }] }) });
  await ok("produce t -F json --encode", { input: await ok("consume t --decode --json") });
  expect(await ok("consume t --decode")).toBe('{"id":7}\n{"id":7}\n');
});

test("consume stops at a record that it cannot decode, and commits only the earlier ones", async () => {
  await ok("produce t -F hex 000000000102 000000006302 0000000001ff 000000000104");
  expect(await run("consume t --decode -g g")).toMatchObject({ out: '{"id":1}\n', ...failure(1, "t-0 offset 1 with schema 99") });
  expect(await run("consume t --decode -g g --skip-errors")).toMatchObject({ out: '{"id":2}\n', ...failure(0, "offset 1") });
});

test("the client properties choose the URLs and the login of another registry", async () => {
  const http: World["http"] = async (url, _, headers) => {
    if (!url.startsWith("https://b/api/")) throw new Error("down");
    if (headers?.["authorization"] !== `Basic ${btoa("u:p:q")}`) return { status: 401, text: "" };
    return { status: 200, text: url.endsWith("/versions") ? '{"id":5}' : '{"id":5,"version":3}' };
  };
  const register = (f: string) => run("schema register s 1.avsc --command-config f", { isReal: false, http, files: { ...files, f } });
  const urls = "schema.registry.url=https://a, https://b/api/";
  expect((await register(`${urls}\nbasic.auth.user.info=u:p:q`)).out).toContain('version 3 of "s", with id 5');
  expect(await register(urls)).toMatchObject(failure(1, "needs a valid login"));
  expect(await register("schema.registry.url=far:8081")).toMatchObject(failure(69, '"http://far:8081": down'));
  const unconfirmed = await run("schema delete s --permanent --registry far:8081", { isReal: false });
  expect(unconfirmed.error).toStartWith('Schema registry at http://far:8081: Delete all versions of "s" permanently, so that consumers');
});
