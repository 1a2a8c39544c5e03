/** Metadata, rules and the field `version`. The expected GUIDs and answers are those of Confluent Schema Registry 8.3.1. */
import { expect, test } from "bun:test";
import { unsupportedFeatureOf } from "../../../lib/registry/state/mod.ts";
import { ID, OPTIONAL_NOTE, record, schemaRecord, startRegistry, startWith } from "../../support/registry/support.ts";

const STRING = { schema: '"string"' };
const [A, B] = [record([ID]), record([ID, OPTIONAL_NOTE])];
const properties = (properties: object) => ({ metadata: { properties } });
const rule = (name: string, others = {}) => ({ name, type: "CEL", ...others });

test.each([
  ["cecc02e2-232b-87f1-1b0c-aa0e70dbb74d", { metadata: {} }],
  ["8e0562da-2332-4679-d6fe-700f88a350ad", properties({ a: "b" })],
  ["06b372c8-1d07-b351-0b5c-99494fc7b1d3", properties({ a: "\ud800" })],
  ["b08f4373-3c0d-9c88-d2dd-9b929d7bbcb4", {
    metadata: { properties: { owner: "größe", 10: "x", 9: "y" }, tags: { b: ["PII", "A"], a: [] }, sensitive: ["z", "owner"] },
  }],
  ["0aa443ec-525c-1ae3-513a-afb985dac2b7", {
    ruleSet: {
      domainRules: [
        rule("check", {
          doc: "d",
          kind: "CONDITION",
          tags: ["b", "a"],
          params: { y: "1", x: "2" },
          expr: "true",
          onSuccess: "NONE",
          onFailure: "DLQ",
          disabled: true,
        }),
      ],
      migrationRules: [{ name: "up", type: "JSONATA", mode: "UPGRADE" }],
      encodingRules: [{ name: "zip", type: "ZIP" }],
      enableAt: "CLIENT",
    },
  }],
])("a mirrored and a new schema both have Confluent's GUID %s", async (guid, contract) => {
  await using started = await startWith([schemaRecord("old", 1, 5, { ...STRING, ...contract })]);
  expect(await started.rest(`GET /schemas/guids/${guid}`)).toMatchObject(STRING);
  expect(await started.rest("POST /subjects/old", { ...STRING, ...contract })).toMatchObject({ id: 5 });
  expect(await started.rest("POST /subjects/:.new:a/versions", { ...STRING, ...contract })).toMatchObject({ id: 1, guid });
});

test("schemas whose hashes collide get their own GUIDs", async () => {
  await using started = await startRegistry();
  const contracts = [properties({ ab: "c" }), properties({ a: "bc" })];
  for (const [at, contract] of contracts.entries()) {
    const { guid } = await started.rest(`POST /subjects/s${at}/versions`, { ...STRING, ...contract });
    expect((await started.rest(`GET /schemas/guids/${guid}`)).metadata).toEqual(contract.metadata);
  }
});

test("version -1 makes an earlier schema the latest one, and only once", async () => {
  await using started = await startRegistry();
  const register = (body: object) => started.rest("POST /subjects/a/versions", body);
  for (const body of [A, B]) await register(body);
  for (let attempt = 0; attempt < 2; attempt++) {
    expect(await register({ ...A, version: -1 })).toMatchObject({ id: 3, version: 3, ...properties({ "confluent:version": "3" }) });
  }
  expect(await register(A)).toMatchObject({ id: 1, version: 1 });
  expect(await register({ ...B, version: 5 })).toMatchObject({ error_code: 42201 });
  expect(await register({ ...B, version: 4 })).toMatchObject({ id: 4, version: 4 });
  expect(await register({ ...A, ...properties({ "confluent:version": "5" }) })).toMatchObject({ id: 5, version: 5 });
  expect(await register(record([]))).toMatchObject(properties({ "confluent:version": "6" }));
  expect(await started.rest("POST /subjects/a", record([]))).toMatchObject({ version: 6 });
  await started.rest("PUT /config/a", { compatibility: "NONE" });
  const again = { ...B, ...properties({ "confluent:version": "0" }) };
  expect([await register(again), await register(again)]).toMatchObject([{ version: 7 }, { version: 7 }]);
  expect(await started.rest("GET /subjects/a/versions/LATEST")).toMatchObject({ version: 7 });
});

test("a stranger cannot read the metadata in the settings of a context", async () => {
  await using started = await startRegistry({
    acls: [{ principal: "User:ANONYMOUS", operation: "alter-configs", resourceType: "cluster", resourceName: "kafka-cluster" }],
  });
  const { rest } = started;
  expect(await rest("GET /config")).toEqual({ compatibilityLevel: "BACKWARD" });
  for (const path of ["/config", "/contexts/.x/config"]) {
    expect(await rest(`PUT ${path}`, { defaultMetadata: { properties: { key: "secret" } } })).toHaveProperty("defaultMetadata");
    expect(await rest(`GET ${path}`)).toMatchObject({ error_code: 401 });
  }
});

test("the property confluent:version selects a version, and below 1 it asks for the latest one", async () => {
  await using started = await startRegistry();
  const register = (body: object) => started.rest("POST /subjects/a/versions", body);
  const numbered = (version: string) => ({ ...A, ...properties({ "confluent:version": version }) });
  for (const body of [A, { ...A, version: 2 }]) await register(body);
  for (const version of [1, 2]) expect(await started.rest("POST /subjects/a", numbered(`${version}`))).toMatchObject({ version });
  await register(B);
  expect(await register(numbered("-1"))).toMatchObject({ ...numbered("4"), version: 4 });
});

test("a registration can change only metadata or rules, and a lookup tells the versions apart", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  const register = (body: object) => rest("POST /subjects/a/versions", body);
  expect(await register(properties({ owner: "x" }))).toMatchObject({ error_code: 42201 });
  await register(A);
  expect(await register({})).toMatchObject({ error_code: 42201 });
  expect(await register({ ...A, ruleSet: {} })).toMatchObject({ version: 1 });
  expect(await register(properties({ owner: "x" }))).toMatchObject({ ...A, version: 2 });
  expect(await register({ ruleSet: { domainRules: [rule("r")] } })).toMatchObject({ version: 3, ...properties({ owner: "x" }) });
  expect(await register(B)).toMatchObject({ version: 4, ruleSet: { domainRules: [{ name: "r" }] } });
  const lookups = [A, { ...A, ...properties({ owner: "x" }) }, B].map((body) => rest("POST /subjects/a", body));
  expect((await Promise.all(lookups)).map(({ version }) => version)).toEqual([1, 2, 4]);
  expect((await rest("GET /schemas?ruleType=CEL")).map(({ version }: { version: number }) => version)).toEqual([3, 4]);
  expect((await register({ ...B, ruleSet: {} })).ruleSet).toEqual({});
});

test("defaults and overrides from the settings become part of a new version", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  await rest("POST /subjects/a/versions", A);
  await rest("PUT /config", {
    defaultMetadata: { properties: { team: "none", tier: "1" } },
    overrideMetadata: { properties: { region: "eu" } },
    defaultRuleSet: { domainRules: [rule("first"), rule("own", { expr: "default" })] },
    overrideRuleSet: { domainRules: [rule("last")] },
  });
  expect(await rest("POST /subjects/a", A)).toMatchObject({ version: 1 });
  const body = { ...A, ...properties({ team: "shop", region: "us" }), ruleSet: { domainRules: [rule("own", { expr: "sent" })] } };
  const expected = {
    version: 2,
    ...properties({ team: "shop", tier: "1", region: "eu" }),
    ruleSet: { domainRules: [{ name: "first" }, { name: "own", expr: "sent" }, { name: "last" }] },
  };
  for (const one of [body, body, A]) expect(await rest("POST /subjects/a/versions", one)).toMatchObject(expected);
  expect(Object.keys(await rest("PUT /config", { defaultMetadata: null, defaultRuleSet: null }))).toEqual([
    "overrideMetadata",
    "overrideRuleSet",
  ]);
});

test.each([
  [{ domainRules: [rule("a"), rule("a")] }],
  [{ domainRules: [rule("1a")] }],
  [{ domainRules: [{ name: "a" }] }],
  [{ domainRules: [rule("a", { mode: "UPGRADE" })] }],
  [{ migrationRules: [rule("a")] }],
  [{ domainRules: [rule("a", { mode: "WRITE", onFailure: "ERROR,NONE" })] }],
  [{ domainRule: [rule("a")] }],
])("the rule set %j is refused", async (ruleSet) => {
  await using started = await startRegistry();
  expect(await started.rest("POST /subjects/a/versions", { ...A, ruleSet })).toMatchObject({ error_code: 42210 });
  expect(await started.rest("PUT /config/a", { defaultRuleSet: ruleSet })).toMatchObject({ error_code: 42210 });
});

test("a schema with encrypted properties keeps its id and GUID in all subjects, and the ciphertext stays hidden", async () => {
  const encrypted = (secret: string) => ({
    ...STRING,
    md5: btoa("\x01".repeat(16)),
    metadata: { properties: { __enc__: "true", open: "yes", secret }, sensitive: ["secret"] },
  });
  const records = [schemaRecord("a", 1, 5, encrypted("AAAA")), schemaRecord("b", 1, 5, encrypted("BBBB"))];
  await using started = await startWith(records);
  const found = await started.rest("GET /subjects/b/versions/1");
  expect([found.guid, found.metadata.properties]).toEqual(["01010101-0101-0101-0101-010101010101", { open: "yes" }]);
});

test.each([
  ["SCHEMA", { md5: "AA==", metadata: { properties: { __enc__: "true" } } }, "sensitive"],
  ["SCHEMA", { ruleSet: { domainRules: [{ name: "pii", type: "ENCRYPT" }] } }, '"pii"'],
  ["SCHEMA", { ruleSet: { domainRules: [rule("r")] } }, null],
  ["CONFIG", { compatibilityPolicy: "LENIENT" }, "compatibilityPolicy"],
  ["CONFIG", { validateFields: false, alias: "b" }, null],
  ["ASSOC", { subject: "a" }, "associations"],
])("a %s record with %j is reported with %j", (keytype, value, words) => {
  const [keyBytes, valueBytes] = [{ keytype }, value].map((one) => Buffer.from(JSON.stringify(one)));
  expect(unsupportedFeatureOf(keyBytes!, valueBytes!)).toEqual(words && expect.stringContaining(words));
});
